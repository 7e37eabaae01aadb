/* metrics_overdue.h: how long the most overdue run of any schedule has been waiting for a
 * scheduler. The broker does not know when schedules are due.
 *
 * Each reading checks one page of up to a thousand schedules, so with more, it takes several
 * readings to check all. */
#ifndef CLIENT_WEB_API_METRICS_OVERDUE_H
#define CLIENT_WEB_API_METRICS_OVERDUE_H

#include "client/schedules/answers.h"
#include "muster/client.h"
#include "proto/base/buf.h"

struct zones;

struct overdue {
    struct schedules_cursor cursor;
    uint64_t ms, before_ms; /* the maximum of this round so far, and of the previous round */
};

/* Checks the page of schedules in `reply`, and appends the map {"owed_s": seconds} with the longest
 * delay that is known. */
void overdue_update_and_encode_max(struct overdue *o, struct zones *zones,
                                   const muster_reply_t *reply, struct buf *out);

#endif
