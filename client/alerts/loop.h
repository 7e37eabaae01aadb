/* loop.h: the main loop of muster-alerts. */
#ifndef CLIENT_ALERTS_LOOP_H
#define CLIENT_ALERTS_LOOP_H

#include "client/alerts/options.h"
#include "client/alerts/send/sender.h"

/* Watches the brokers of `client`, which has own_loop, until SIGTERM or SIGINT arrives on
 * `signal_fd`. Returns 0 then, or an error with its reason in `why` if it cannot start. SIGHUP
 * replaces `rules`. */
int alerts_run(const struct options *o, struct rules *rules, muster_client_t *client,
               struct sender *sender, int signal_fd, char *why, size_t why_size) MUSTER_MUSTCHECK;

#endif
