/* drops.h: logs what was dropped or refused, with at most one line per second and reason. */
#ifndef BROKER_RUN_DROPS_H
#define BROKER_RUN_DROPS_H

#include "broker/run/broker.h"

struct drop_report;

/* NULL when out of memory. */
struct drop_report *drops_new(void);
void drops_free(struct drop_report *d);
/* Counts a refused frame, and keeps its message for the log. */
void drops_count(struct broker *b, enum side side, const struct refusal *refusal);
/* A SUBMIT was answered with BUSY for this reason. */
void drops_put_off(struct broker *b, int reason);
/* Logs what is new, unless there was a similar line within the last second. Call this once per
 * turn. */
void drops_report(struct broker *b);
/* When drops_report can log what it could not log yet (monotonic ms); UINT64_MAX: nothing. */
uint64_t drops_deadline(const struct broker *b);

#endif
