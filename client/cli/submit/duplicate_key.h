/* duplicate_key.h: if a submit's idempotency key or unique key is in use, reports the job that has
 * the key, and its state. */
#ifndef CLIENT_CLI_SUBMIT_DUPLICATE_KEY_H
#define CLIENT_CLI_SUBMIT_DUPLICATE_KEY_H

#include "client/cli/cli.h"

/* Reports a job that has the same key, kind and args: as "ID duplicate: running" on standard error,
 * or as JSON on standard output. */
void duplicate_key_report(const struct cli *cli, uint64_t id);
/* Reports a job that has the same key, but another kind or other args. `text` is the error message,
 * which names the job. Returns the exit status. */
int duplicate_key_report_conflict(const struct cli *cli, uint64_t id, const char *text);

#endif
