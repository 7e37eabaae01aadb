/* slow_store.h: logs when commits take longer than commit-limit, and when that is over. */
#ifndef BROKER_RUN_SLOW_STORE_H
#define BROKER_RUN_SLOW_STORE_H

#include <stdint.h>

struct broker;

struct slow_store {
    uint64_t checked_ms;
    uint64_t warned_ms;  /* when the log last said that the store is slow; 0: it is not */
    uint64_t longest_ms; /* the longest commit since it became slow */
};

/* Call once per turn. */
void slow_store_check(struct broker *b);
/* Names what a running commit waits for. */
const char *slow_store_cause(const struct broker *b);

#endif
