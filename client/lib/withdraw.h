/* withdraw.h: gives up SUBMITs that the broker has no room for, instead of resending them until it
 * has. This applies to jobs with `withdrawable`, and runs in the handle's thread. */
#ifndef CLIENT_LIB_WITHDRAW_H
#define CLIENT_LIB_WITHDRAW_H

#include <stdbool.h>

struct outbox_batch;
struct route;

/* Call this for each CLIENT_DO_DEFERRED. If it returns true, CLIENT_DO_REFUSED follows. */
bool withdraw_on_busy(struct route *r, struct outbox_batch *b, int error);
/* Call this for each CLIENT_DO_SUBMIT. Returns true if the SUBMIT must not be sent, since it would
 * overtake a withdrawn one. Then CLIENT_DO_REFUSED follows. */
bool withdraw_on_send(struct route *r, struct outbox_batch *b);
/* Call this for each CLIENT_DO_REFUSED. Returns true if the batch was given to another broker,
 * which may have room for it. */
bool withdraw_to_next_route(const struct route *r, struct outbox_batch *b, int error);
/* Whether the route takes no new SUBMITs until withdraw_resend_held() has acted. */
bool withdraw_is_draining(const struct route *r);
/* Call this after each event. Ends the wait of in_order SUBMITs whose turn has come. */
void withdraw_resend_held(struct route *r);

#endif
