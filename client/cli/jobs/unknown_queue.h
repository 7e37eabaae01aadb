/* unknown_queue.h: reports a queue that does not exist, because its name is probably mistyped. */
#ifndef CLIENT_CLI_JOBS_UNKNOWN_QUEUE_H
#define CLIENT_CLI_JOBS_UNKNOWN_QUEUE_H

#include "client/cli/cli.h"

#define QUEUE_MEANT_BYTES 160

/* Whether the broker has no such queue. Then `meant` is " (did you mean NAME?)", or empty. */
bool queue_is_missing(const struct cli *cli, const char *queue, char meant[QUEUE_MEANT_BYTES]);
/* Prints a remark if the queue does not exist, and returns whether it did. It is for commands that
 * have found nothing. `queue` may be NULL. */
bool queue_report_if_missing(const struct cli *cli, const char *queue);

#endif
