/* duplicate_key.h: if a submit's idempotency key or unique key is in use, reports the job that has
 * the key, and its state. */
#ifndef CLIENT_CLI_SUBMIT_DUPLICATE_KEY_H
#define CLIENT_CLI_SUBMIT_DUPLICATE_KEY_H

#include "client/cli/cli.h"

/* With the same kind and args: "ID duplicate: running" to standard error, or the job as JSON to
 * standard output. */
void duplicate_key_tell(const struct cli *cli, uint64_t id);
/* With other ones: `text`, which names the job, as an error. Returns the exit status. */
int duplicate_key_tell_conflict(const struct cli *cli, uint64_t id, const char *text);

#endif
