/* fence.h: keeps a broker from sending while another one may have taken over, because its database
 * cannot be used. Meanwhile, clients only learn that a submit was not accepted, and how this
 * process is. For the loop's thread. */
#ifndef BROKER_RUN_PG_FENCE_H
#define BROKER_RUN_PG_FENCE_H

#include "broker/run/broker.h"

struct fence;

/* NULL when out of memory. */
struct fence *fence_new(void);
void fence_free(struct fence *f);

/* Call this before sending anything. If another broker may have taken over, it waits until the
 * database says which one serves. False: this broker must not send, and ends after this turn. */
bool fence_may_send(struct broker *b);
/* Call for each frame of b->from while the broker serves. Returns true if nothing can be committed
 * and the frame was a SUBMIT, which has been answered with BUSY. */
bool fence_takes(struct broker *b, struct blob *frame);

#endif
