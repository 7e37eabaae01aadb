/* loop.c: watches the brokers, and tells by the rules. */
#include "client/alerts/loop.h"

#include <stdio.h>

int alerts_run(const struct options *o, const struct rules *rules, muster_client_t *client,
               struct sender *sender, int signal_fd, char *why, size_t why_size)
{
    (void)o, (void)rules, (void)client, (void)sender, (void)signal_fd;
    (void)snprintf(why, why_size, "this build has only `check` and `test`");
    return MUSTER_EINVAL;
}
