/* scan.h: a scan finds a rule's events, or the things for which its condition holds, in the replies
 * of one broker. It does no I/O: it sets the next request, and reports what the replies show to the
 * rule's watch. */
#ifndef CLIENT_ALERTS_FIND_SCAN_H
#define CLIENT_ALERTS_FIND_SCAN_H

#include "client/alerts/find/failing.h"
#include "client/alerts/watch/watch.h"
#include "client/lib/reply_fields.h"
#include "client/schedules/status.h"
#include "proto/wire/msg.h"

/* What the regular STATS requests have shown about a broker. */
struct broker_status {
    const char *endpoint;
    struct slice stats;     /* the last reply to STATS; empty if the broker is down */
    uint64_t silent_ms;     /* since when the broker has not answered */
    const char *why_silent; /* for people */
};

struct scan;
/* Handles the reply to scan.request. It may keep the reply by setting *reply to NULL. Returns 0 or
 * an error. */
typedef int scan_reply_fn(struct scan *scan, muster_reply_t **reply);

struct scan {
    const struct rules *rules;
    struct zones *zones;
    struct watch *watch;
    size_t broker;
    uint64_t began_ms;
    struct msg request;      /* what to send next; it borrows from the scan */
    scan_reply_fn *on_reply; /* NULL: the scan is complete */
    /* A page of a list whose entries need further requests, and the position in it. */
    muster_reply_t *page;
    struct field_list left;
    struct slice entry;
    struct msg next_page;
    struct schedules_cursor cursor;
    uint8_t id_column[sizeof(uint64_t)];
    /* The member of the current batch that failed first, as far as is known. */
    uint64_t member, member_ms;
    size_t states_searched;        /* for the rule's jobs, and then for each batch's members */
    struct replaced_jobs replaced; /* kept from scan to scan */
    /* By the hash of a batch's name: a member that matches the rule may have been parked since the
     * last scan. */
    bool newly_parked[4096];
};

/* Begins a scan, after watch_begin_scan_if_due() has returned true. `rules`, `zones`, `watch` and
 * `broker` must be set. */
void scan_begin(struct scan *scan, const struct broker_status *broker_status, uint64_t now_ms);
/* Frees what the scan holds, whether or not it is complete. */
void scan_end(struct scan *scan);

/* Returns a number from STATS that changes when there are events of this trigger. */
uint64_t scan_sum_trigger_counters(enum trigger on, struct slice stats);

#endif
