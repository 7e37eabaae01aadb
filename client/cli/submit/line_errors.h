/* line_errors.h: errors in a file of jobs. The first ones are reported, and all are counted. The
 * caller must hold a lock. */
#ifndef CLIENT_CLI_SUBMIT_LINE_ERRORS_H
#define CLIENT_CLI_SUBMIT_LINE_ERRORS_H

#include "client/cli/cli.h"
#include "client/cli/term/progress.h"

struct line_errors {
    const struct cli *cli;
    struct progress *progress; /* cleared before anything is printed */
    uint64_t count;            /* lines refused */
    uint64_t queue_full;       /* lines refused by a full queue; people see only the first */
    uint64_t printed;
    uint64_t moved, first_moved; /* lines whose number's key belongs to another job */
};

/* Returns how many errors are reported one by one. Programs can read more than people. */
static inline uint64_t max_reported_errors(const struct cli *cli)
{
    return cli->json ? 10000 : 20;
}

void line_errors_init(struct line_errors *r, const struct cli *cli, struct progress *progress);
/* Counts a line that was refused, and reports it if it is among the first. */
void line_errors_add(struct line_errors *r, uint64_t line, int error, const char *why);
/* Counts a line whose idempotency key, derived from its number, belongs to another job. */
void line_errors_add_key_conflict(struct line_errors *r, uint64_t line, int error, const char *why);
/* Prints the closing remarks about refused lines. `key` is the prefix of the idempotency keys, or
 * NULL. `submitted` is the number of jobs that this run has added. */
void line_errors_print_closing_remarks(const struct line_errors *r, const char *key,
                                       uint64_t submitted);

#endif
