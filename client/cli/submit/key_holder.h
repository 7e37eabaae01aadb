/* key_holder.h: if a submit's idempotency key was used before, reports the job that has the key,
 * and its state. */
#ifndef CLIENT_CLI_SUBMIT_KEY_HOLDER_H
#define CLIENT_CLI_SUBMIT_KEY_HOLDER_H

#include "client/cli/cli.h"

/* With the same kind and args: "ID duplicate: running" to standard error, or the job as JSON to
 * standard output. */
void key_holder_tell_duplicate(const struct cli *cli, uint64_t id);
/* With other ones: `text`, which names the job, as an error. Returns the exit status. */
int key_holder_tell_conflict(const struct cli *cli, uint64_t id, const char *text);

#endif
