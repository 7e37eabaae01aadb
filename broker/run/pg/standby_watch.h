/* standby_watch.h: the standbys, as the serving broker sees them: logs when none is fit to take
 * over, and hands over when this broker's own disk is full. For the loop's thread. */
#ifndef BROKER_RUN_PG_STANDBY_WATCH_H
#define BROKER_RUN_PG_STANDBY_WATCH_H

#include "broker/store/serving_lease.h"

struct broker;

/* The state of the best standby. */
enum standby_watch_state { STANDBY_WELL, STANDBY_NO_ROOM, STANDBY_LAGS, STANDBY_NONE };

struct standby_watch {
    bool expected;                 /* there has been another broker, so its absence is a problem */
    enum standby_watch_state told; /* what log and health say */
    bool told_full;                /* the log has said that this broker's disk is full */
    uint64_t looked_ms;
    uint64_t wrong_ms; /* since when the state has not been STANDBY_WELL; or 0 */
    uint64_t leave_ms; /* since when a standby has had the room that this broker lacks; or 0 */
};

struct standby_watch_warning {
    const char *code, *text;
};

/* Call once per turn. */
void standby_watch_look(struct broker *b);
/* Returns what is wrong with the standbys; NULL: nothing. */
const struct standby_watch_warning *standby_watch_warning(const struct broker *b);

#endif
