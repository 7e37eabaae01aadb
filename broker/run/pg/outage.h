/* outage.h: whether the broker's database is unusable, for the log, the health report and
 * clients. */
#ifndef BROKER_RUN_PG_OUTAGE_H
#define BROKER_RUN_PG_OUTAGE_H

#include "broker/store/serving_lease.h"

struct broker;

struct outage {
    bool reported;    /* there is an outage, and it has been logged */
    uint64_t over_ms; /* when the last outage ended */
    char reason[SERVING_WHY_BYTES + 64];
};

/* Checks whether the database has been unusable for long enough to report that to clients and in
 * the log. Call once per turn. */
void outage_update_and_log(struct broker *b);
/* Returns the description of the current outage, or NULL if there is none. */
const char *outage_reason(const struct broker *b);
/* Returns the time since the last outage ended; 0 during an outage. */
uint64_t outage_ms_since_end(const struct broker *b);

#endif
