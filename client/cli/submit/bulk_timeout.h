/* bulk_timeout.h: how long `submit --file` and `import` wait for the broker to store jobs. */
#ifndef CLIENT_CLI_SUBMIT_BULK_TIMEOUT_H
#define CLIENT_CLI_SUBMIT_BULK_TIMEOUT_H

#include "client/cli/cli.h"
#include "client/cli/term/progress.h"

/* Returns the time limit for a request that waits for a commit. */
uint64_t bulk_timeout_ms(const struct cli *cli);
/* Like muster_client_ready(). A broker welcomes clients only after its current commit, so it gets
 * more time once it has accepted the connection. */
int bulk_await_broker(const struct cli *cli, struct muster_broker_info *ret_broker);
/* Whether to give up on the submitted jobs, if none was acknowledged after `since_ms`. The first
 * time that it waits longer than other commands would, it clears the bar and says so. */
bool bulk_timeout_expired(const struct cli *cli, struct progress *bar, uint64_t since_ms);

#endif
