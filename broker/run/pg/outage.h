/* outage.h: whether the broker's database is away, for the log, the health and clients. */
#ifndef BROKER_RUN_PG_OUTAGE_H
#define BROKER_RUN_PG_OUTAGE_H

#include "broker/store/serving_lease.h"

struct broker;

struct outage {
    bool told;        /* the problem has been reported */
    uint64_t over_ms; /* when the last one ended */
    char reason[SERVING_WHY_BYTES + 64];
};

/* Checks whether the database has been away for long enough to tell clients and the log. Call once
 * per turn. */
void outage_look(struct broker *b);
/* Returns what is wrong, for the broker's health; NULL: nothing. */
const char *outage_reason(const struct broker *b);
/* Returns how long ago, in ms, the database was last reported as away. */
uint64_t outage_over_ms(const struct broker *b);

#endif
