/* outage.h: answers clients while the broker's database cannot be used. Another broker may have
 * taken over by then, so the answers only say that a submit was not accepted, and how this process
 * is. */
#ifndef BROKER_RUN_PG_OUTAGE_H
#define BROKER_RUN_PG_OUTAGE_H

#include "broker/run/broker.h"

struct outage;

/* NULL when out of memory. */
struct outage *outage_new(void);
void outage_free(struct outage *a);

/* Checks whether the database has been away for long enough to tell clients and the log. Call once
 * per turn. */
void outage_look(struct broker *b);
/* Call for each frame of b->from while the broker serves. Returns true if nothing can be committed
 * and the frame was a SUBMIT, which has been answered with BUSY. */
bool outage_takes(struct broker *b, struct blob *frame);
/* Reads and answers the frontend's messages while it is unknown whether the broker still serves.
 * May be called while a message or action is being handled, and does not change its data. */
void outage_answer(struct broker *b);
/* Returns what is wrong, for the broker's health; NULL: nothing. */
const char *outage_reason(const struct broker *b);
/* Returns how long ago, in ms, the database was last reported as away. */
uint64_t outage_over_ms(const struct broker *b);

#endif
