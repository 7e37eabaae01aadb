/* watch.h: a watch decides which messages one rule sends, and when. It does no I/O: findings and
 * the time go in, and messages come out. Decision 19 gives the reasons.
 *
 * For events, a watch has a position in each broker's time, which passes an event only when that
 * has been delivered. For conditions, it has a subject for each thing that the condition holds for.
 * `now_ms` is near Unix time and never goes back; brokers are numbered from 0. */
#ifndef CLIENT_ALERTS_WATCH_WATCH_H
#define CLIENT_ALERTS_WATCH_WATCH_H

#include "client/alerts/watch/digest.h"

#define WATCH_SUBJECTS_MAX 1000 /* further subjects are ignored until there is room */
#define WATCH_RETRY_MS     1000 /* after a failed delivery; doubles each time */
#define WATCH_RETRY_MAX_MS 60000
#define WATCH_SHORTEN_MS   2000 /* from this backoff on, a refused message is shortened */
/* After a broker's clock was set back, so much before its new time is read again. */
#define WATCH_REWIND_MS 10000

/* How far a rule has read one broker's events. All times are by the broker's clock, and ranges
 * exclude their end. */
struct position {
    uint64_t delivered_ms; /* earlier events were delivered */
    uint64_t read_ms;      /* earlier ones were delivered, or are in the digest */
    uint64_t reading_ms;   /* the end of the range that is being read */
    uint64_t clock_ms;     /* the broker's latest time */
    uint64_t counter;      /* a number from STATS that changes when there are events */
    uint64_t changed_ms;   /* when `counter` last changed */
};

enum subject_state {
    SUBJECT_PENDING, /* the condition has not lasted long enough */
    SUBJECT_DUE,     /* its start will be reported, even if it ends before that */
    SUBJECT_REPORTED,
    SUBJECT_ENDING, /* its end is being delivered */
    SUBJECT_STATES
};

struct subject {
    struct message_group group; /* owns its texts */
    size_t broker;
    uint64_t key;
    uint64_t since_ms; /* the start of the episode that `state` is about */
    uint64_t ended_ms; /* 0 while the condition holds */
    enum subject_state state;
    bool seen; /* the current scan has found the condition to hold */
    bool in_message;
};

struct watch {
    const struct rule *rule;
    struct position *positions; /* for each broker */
    size_t broker_count;
    struct subject *subjects;
    size_t subject_count;
    struct digest digest;
    struct message message; /* the message to deliver; none if its `rule` is NULL */
    char id[MESSAGE_ID_BYTES];
    bool sending;
    bool receiver_changed;                  /* since the last attempt began */
    uint64_t made_ms, retry_ms, backoff_ms; /* of the message */
    /* No message is made before this time. The index is message.over, so ends have a time of their
     * own. */
    uint64_t quiet_ms[2];
    bool unsaved; /* something has changed that must survive a restart */
};

/* Starts a watch that reports nothing from before `now_ms`. Borrows the rule. Returns 0 or
 * MUSTER_ENOMEM; call watch_fini() in any case. */
int watch_init(struct watch *w, const struct rule *rule, size_t broker_count,
               uint64_t now_ms) MUSTER_MUSTCHECK;
void watch_fini(struct watch *w);
/* Switches to a new version of its rule, with the same trigger. The old one must still exist. */
void watch_apply_reloaded_rule(struct watch *w, const struct rule *rule, uint64_t now_ms);

/* Records a broker's time, and a counter that usually changes when there is an event. */
void watch_update_clock_and_counter(struct watch *w, size_t broker, uint64_t broker_ms,
                                    uint64_t counter);

/* Returns whether a scan of this broker is useful now, and begins it if so. The caller then reports
 * what it finds, and calls watch_end_scan() if it has read everything. */
bool watch_begin_scan_if_due(struct watch *w, size_t broker, uint64_t now_ms);
/* Whether events of this time belong to the current scan. */
bool watch_scan_covers_time(const struct watch *w, size_t broker, uint64_t at_ms);
/* Reports g->count events that happened at `at_ms`. Events outside the current scan are ignored. */
void watch_add_event_if_covered(struct watch *w, size_t broker, const struct message_group *g,
                                uint64_t at_ms);
/* Reports that the condition has held for `g` since `since_ms` or earlier. Returns its subject, or
 * NULL if the watch already has WATCH_SUBJECTS_MAX or memory runs out. */
struct subject *watch_record_condition(struct watch *w, size_t broker,
                                       const struct message_group *g, uint64_t since_ms);
void watch_end_scan(struct watch *w, size_t broker, uint64_t now_ms);

/* Returns the message to deliver now, or NULL. Do not call this during a scan for events. Save the
 * watch before sending, and call watch_on_delivery_end() afterwards. */
const struct message *watch_claim_due_message(struct watch *w, uint64_t now_ms);
void watch_on_delivery_end(struct watch *w, const struct delivery_result *result, uint64_t now_ms);

#endif
