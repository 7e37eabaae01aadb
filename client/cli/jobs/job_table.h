/* job_table.h: prints a list of jobs as a table. Scripts get fixed columns, and a terminal gets
 * what fits. */
#ifndef CLIENT_CLI_JOBS_JOB_TABLE_H
#define CLIENT_CLI_JOBS_JOB_TABLE_H

#include "client/cli/term/table.h"

struct job_table {
    bool has_one_state; /* the user has asked for a state, so a terminal may do without it */
    bool needs_args;    /* the args show why a job matches, so errors give way to them */
    /* Without a terminal, the first rows decide the columns, and the widths only grow. */
    struct table_column columns[TABLE_COLUMNS_MAX];
    int widths[TABLE_COLUMNS_MAX];
};

/* Prints an array of jobs, which it may change. Besides their own keys, they have `args_text`, and
 * may have `error_text`, `waits_for`, and `last_worker` or `last_worker_piped`. On a terminal, each
 * call prints titles. */
void job_table_print(const struct cli *cli, struct job_table *table, json_t *jobs);

#endif
