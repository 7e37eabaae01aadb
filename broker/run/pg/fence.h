/* fence.h: keeps a broker from sending while its database cannot be used, because another broker
 * may have taken over. Meanwhile, clients learn only that a submit was not accepted, and the state
 * of this process. Only the loop's thread may call these functions. */
#ifndef BROKER_RUN_PG_FENCE_H
#define BROKER_RUN_PG_FENCE_H

#include "broker/run/broker.h"

struct fence;

/* NULL when out of memory. */
struct fence *fence_new(void);
void fence_free(struct fence *f);

/* Call this before sending anything. If another broker may have taken over, waits until the
 * database says which one serves. Returns false if this broker must not send; it then exits after
 * this turn. */
bool fence_wait_for_lease(struct broker *b);
/* Call for each frame of b->from while the broker serves. Returns true if nothing can be committed
 * and the frame was a SUBMIT, which has been answered with BUSY. */
bool fence_refuse_submit_in_outage(struct broker *b, struct blob *frame);

#endif
