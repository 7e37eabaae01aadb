/* import.h: the steps of `muster import`. The input is read into a spool of jobs; so nothing
 * is submitted before all is checked, and what is submitted is what was checked. Each step returns
 * 0, or the exit status after printing the error. */
#ifndef CLIENT_CLI_IMPORT_IMPORT_H
#define CLIENT_CLI_IMPORT_IMPORT_H

#include <limits.h>
#include <sys/stat.h>

#include "client/cli/import/spool.h"
#include "client/cli/submit/submit.h"
#include "client/cli/term/progress.h"
#include "client/input/rows.h"

struct import_values {
    /* must be first: the shared option rows have offsets from this struct's start */
    struct submit_values submit;
    const char *kind, *delimiter, *quoting, *encoding, *columns, *rejected;
    struct option_number rows, skip, max_rejected;
    bool each, again, dry_run;
};

/* How the rows divide into jobs under one max-payload. An import can only be resumed under the
 * limit that it began with, because that decides where slices end and which rows are too large. */
struct slicing {
    uint32_t max_payload;
    uint64_t content; /* hash of the rows */
    uint64_t source;  /* a hash of the content, the kind, the queue and the slices */
    struct {
        uint64_t line;
        uint32_t rows;
        size_t bytes;
    } open; /* the slice that is being filled */
};

struct import {
    struct cli *cli;
    const struct import_values *values;
    const char *name; /* of the input, for messages */
    const char *path; /* of the input, or "stdin" */
    struct stat input;
    struct rows_options reading;
    struct progress progress;
    struct new_job job; /* what all jobs have in common */
    char batch[NAME_MAX_BYTES + 1];
    bool awaits_then; /* --wait has seen all jobs complete, so the --then job is next */

    struct spool copy; /* the bytes of an input that cannot be read twice, such as a pipe */
    struct spool args; /* the args of each job */
    /* With --wait, the real line number and the text of each row. The key is the line number that a
     * handler would count. */
    struct spool texts;
    uint64_t rows, jobs, duplicates, rejected;
    struct slicing slicing; /* of the spooled jobs */
    struct slicing former;  /* what the default max-payload of 0.3.0 and earlier would give */
    bool rereading;

    char rejected_path[PATH_MAX];
    FILE *rejected_file; /* NULL until a row is rejected */
    bool keeps_rejected; /* a dry run leaves the file of an earlier run alone */
};

/* slices.c: checks the input, fills the spools, and sets the counts and hashes. A second call
 * replaces what the first has found. */
int import_read_into_spool(struct import *im, int fd, uint32_t max_payload);
/* Reports the errno of a failed spool function, and returns the exit status. */
int import_report_spool_error(const struct import *im);

/* sending.c: sets the batch's name to that of an import with this slicing. */
void import_name_batch(struct import *im, const struct slicing *slicing);
/* Finds the max-payload under which the rows must be sliced: the one that their batch began with,
 * or for a new batch one that all brokers accept. */
int import_choose_max_payload(struct import *im, uint32_t *ret);
/* Submits the jobs that the batch does not have yet. With --again, it may change the
 * batch's name. */
int import_submit_jobs(struct import *im);
/* Prints the jobs instead of submitting them, for --dry-run. */
int import_print_jobs(struct import *im);

/* rejected.c: adds a row to the file of rejected rows. `line` is 0 if it is unknown. */
int import_record_rejected_row(struct import *im, uint64_t line, struct slice reason,
                               struct slice text);
/* Adds the rows that the handlers' results reject. Fails if a result cannot be read. */
int import_collect_rejected_rows(struct import *im, bool all_completed);
/* Deletes the file of rejected rows that an earlier run has left. */
void import_delete_old_rejected(struct import *im);
/* Closes the file of rejected rows, if it was opened. */
int import_close_rejected(struct import *im);

#endif
