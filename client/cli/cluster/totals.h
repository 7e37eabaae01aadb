/* totals.h: adds up the rows of several brokers, so that people see one system. */
#ifndef CLIENT_CLI_CLUSTER_TOTALS_H
#define CLIENT_CLI_CLUSTER_TOTALS_H

#include "client/cli/cli.h"

enum total_rule {
    TOTAL_IDENTITY, /* rows are merged if they agree in all of these */
    TOTAL_SUM,
    TOTAL_HIGHEST, /* of numbers, booleans, texts, or percentiles by their p95 */
    TOTAL_JOINED,  /* arrays */
    TOTAL_PARTLY,  /* a boolean, which becomes "partly" if the brokers disagree */
    TOTAL_RULES
};

/* The keys to which each rule applies, separated by commas. A key without a rule keeps its value
 * only if the brokers agree, and otherwise becomes null. */
struct totals {
    const char *keys[TOTAL_RULES];
};

/* The rules for the answers about queues, kinds and workers. */
extern const struct totals totals_of_queues, totals_of_kinds, totals_of_workers;

/* With several brokers, merges the rows in place. Each then has "brokers", the number of rows that
 * it stands for. */
void totals_merge_broker_rows(const struct cli *cli, json_t *rows, const struct totals *rules);

/* Returns the number under a key of a row, or 0 if there is none. */
static inline double row_number(const json_t *row, const char *key)
{
    return json_number_value(json_object_get(row, key));
}
double rows_sum(const json_t *rows, const char *key);
/* Raises each queue's "oldest_ready_s" to its "oldest_waiting_s". A job that waits for its group's
 * turn is not ready, but only lacks a worker. */
void totals_take_longest_wait(json_t *queues);
/* Gives each merged worker "mean_ms", the mean time of its runs, unless it has had none. */
void totals_add_mean_run_time(json_t *workers);

#endif
