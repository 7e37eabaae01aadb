/* health.h: decides whether the broker is healthy, with a table, from what the core has recorded.
 * Durations are in ms. */
#ifndef BROKER_CORE_INSPECT_HEALTH_H
#define BROKER_CORE_INSPECT_HEALTH_H

#include <stdbool.h>
#include <stdint.h>

#define HEALTH_REASONS    5
#define HEALTH_TEXT_BYTES 128

/* Inputs of the decision. An "ago" of UINT64_MAX means never. */
struct health_inputs {
    uint64_t undispatched_ms; /* how long jobs could have been handed out, but none was */
    uint64_t commit_limit_ms; /* the setting */
    uint64_t owed_ms;         /* how long the store has owed an answer; 0: it owes none */
    uint64_t slow_ms;         /* duration of the last commit that took longer, */
    uint64_t slow_ago_ms;     /* and how long ago it ended */
    uint64_t refused_ago_ms;  /* since the store last had no room for submits */
    int64_t jump_ms;          /* size of the last jump of the wall clock, */
    uint64_t jump_ago_ms;     /* and how long ago that was */
};

struct health {
    uint32_t count; /* number of reasons; 0: healthy */
    struct health_reason {
        const char *code;
        char text[HEALTH_TEXT_BYTES]; /* for people */
    } reasons[HEALTH_REASONS];
    bool is_store_stalled;
    uint64_t slow_commit_ms; /* of the stalled commit, or else of a recent slow one; or 0 */
};

void health_judge(const struct health_inputs *inputs, struct health *ret);

#endif
