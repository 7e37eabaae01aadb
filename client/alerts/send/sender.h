/* sender.h: delivers messages by their rules' actions, any number at once, without blocking. It
 * makes one attempt, which ends within the rule's timeout. For one thread. */
#ifndef CLIENT_ALERTS_SEND_SENDER_H
#define CLIENT_ALERTS_SEND_SENDER_H

#include <muster/client.h>

#include "client/alerts/send/message.h"

struct sender;

/* The result is valid during the call, which must not start a delivery. */
typedef void sender_done_fn(void *user, const struct delivery_result *result);

/* Returns advice for people if a rule needs HTTPS and the system has no certificates; otherwise
 * NULL. */
const char *sender_check_certificates(const struct rules *rules);

/* Borrows `page` (see message.h) and `client`, which has own_loop. Returns NULL if it lacks memory
 * or descriptors. */
struct sender *sender_new(muster_client_t *client, const char *page);
/* Ends all deliveries without calling back. Destroy the client first. NULL is allowed. */
void sender_free(struct sender *s);

/* Starts a delivery; nothing of `m` has to outlive the call. Unless it returns MUSTER_ENOMEM,
 * `done` is called exactly once, from sender_process(). */
int sender_start_delivery(struct sender *s, const struct message *m, sender_done_fn *done,
                          void *user) MUSTER_MUSTCHECK;
/* Ends the deliveries of `user` without calling back. */
void sender_cancel(struct sender *s, const void *user);
/* A descriptor that is readable when sender_process() has something to do, timeouts included. */
int sender_fd(const struct sender *s);
void sender_process(struct sender *s);

#endif
