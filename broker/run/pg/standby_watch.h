/* standby_watch.h: the standbys, as the serving broker sees them: logs when none is fit to take
 * over, and hands over when this broker's own disk is full. For the loop's thread. */
#ifndef BROKER_RUN_PG_STANDBY_WATCH_H
#define BROKER_RUN_PG_STANDBY_WATCH_H

#include "broker/store/serving.h"

struct broker;

/* The state of the best standby. */
enum pair_state { PAIR_WELL, PAIR_NO_ROOM, PAIR_LAGS, PAIR_NONE };

struct pair {
    bool expected;        /* there has been another broker, so its absence is a problem */
    enum pair_state told; /* what log and health say */
    bool told_full;       /* the log has said that this broker's disk is full */
    uint64_t looked_ms;
    uint64_t wrong_ms; /* since when the state has not been PAIR_WELL; or 0 */
    uint64_t leave_ms; /* since when a standby has had the room that this broker lacks; or 0 */
};

struct pair_warning {
    const char *code, *text;
};

/* Call once per turn. */
void pair_look(struct broker *b);
/* Returns what is wrong with the standbys; NULL: nothing. */
const struct pair_warning *pair_warning(const struct broker *b);

#endif
