/* refusals.h: errors in a file of jobs. The first ones are reported, and all are counted. The
 * caller must hold a lock. */
#ifndef CLIENT_CLI_SUBMIT_REFUSALS_H
#define CLIENT_CLI_SUBMIT_REFUSALS_H

#include "client/cli/cli.h"
#include "client/cli/term/progress.h"

struct refusals {
    const struct cli *cli;
    struct progress *progress; /* cleared before anything is printed */
    uint64_t count;            /* lines refused */
    uint64_t told;
    uint64_t moved, first_moved; /* lines whose number's key belongs to another job */
};

/* How many errors are reported one by one: programs can read more than people. */
static inline uint64_t told_max(const struct cli *cli)
{
    return cli->json ? 10000 : 20;
}

void refusals_init(struct refusals *r, const struct cli *cli, struct progress *progress);
/* A line that is not a valid job. */
void refusals_add(struct refusals *r, uint64_t line, int error, const char *why);
/* A line whose idempotency key, derived from its number, belongs to another job. */
void refusals_add_moved(struct refusals *r, uint64_t line, int error, const char *why);
/* At the end, reports the rest. `key` is what the idempotency keys were derived from, or NULL;
 * `submitted`: jobs of this run. */
void refusals_end(const struct refusals *r, const char *key, uint64_t submitted);

#endif
