/* standby_watch.h: the serving broker watches its standbys. It logs when none is fit to take over,
 * and hands over when its own disk is full. Only the loop's thread may call these functions. */
#ifndef BROKER_RUN_PG_STANDBY_WATCH_H
#define BROKER_RUN_PG_STANDBY_WATCH_H

#include "broker/store/serving_lease.h"

struct broker;

/* The states of a standby, from the best to the worst. */
enum standby_watch_state {
    STANDBY_READY,
    STANDBY_NO_ROOM,
    STANDBY_MISCONFIGURED,
    STANDBY_LAGS,
    STANDBY_NONE
};

struct standby_watch {
    bool expected; /* there has been another broker, so its absence is a problem */
    enum standby_watch_state reported; /* what log and health say */
    bool reported_full;                /* the log has said that this broker's disk is full */
    bool reported_keys;                /* log and health say that the keys differ */
    uint64_t checked_ms;
    uint64_t unready_since_ms; /* since when no standby has been ready; or 0 */
    uint64_t keys_since_ms;    /* since when a standby's keys have differed; or 0 */
    uint64_t
        handover_since_ms; /* since when a standby has had the room that this broker lacks; or 0 */
};

struct standby_watch_warning {
    const char *code, *text;
};

/* Call once per turn. */
void standby_watch_check(struct broker *b);
/* Returns the warning about the standbys, or NULL if there is none. */
const struct standby_watch_warning *standby_watch_warning(const struct broker *b);
/* The same for keys that differ, which do not keep a standby from taking over. */
const struct standby_watch_warning *standby_watch_keys_warning(const struct broker *b);
/* Returns why none of these standbys is ready. */
const char *standby_watch_why_unready(const struct standbys *all);

#endif
