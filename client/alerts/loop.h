/* loop.h: watches the brokers, and tells by the rules. */
#ifndef CLIENT_ALERTS_LOOP_H
#define CLIENT_ALERTS_LOOP_H

#include "client/alerts/options.h"
#include "client/alerts/send/sender.h"

/* Returns 0 after SIGTERM, or an error with `why`. */
int alerts_run(const struct options *o, const struct rules *rules, muster_client_t *client,
               struct sender *sender, int signal_fd, char *why, size_t why_size);

#endif
