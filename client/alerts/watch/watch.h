/* watch.h: decides what one rule tells, and when. Pure: findings and the time go in, messages come
 * out. Decision 19 gives the reasons.
 *
 * For events, a rule has a position in each broker's time, which passes an event only when that has
 * been delivered. For conditions, it has a subject for each thing that the condition holds for.
 * `now_ms` is near Unix time and never goes back; brokers are numbered from 0. */
#ifndef CLIENT_ALERTS_WATCH_WATCH_H
#define CLIENT_ALERTS_WATCH_WATCH_H

#include "client/alerts/watch/digest.h"

#define WATCH_SUBJECTS_MAX 1000 /* further ones wait until there is room */
#define WATCH_RETRY_MS     1000 /* after a failed delivery; doubles each time */
#define WATCH_RETRY_MAX_MS 60000
#define WATCH_SHORTEN_MS   2000  /* the backoff from which the message itself is suspected */
#define WATCH_REWIND_MS    10000 /* read again, before the time that a clock was set back to */

/* A rule's position. All times are by the broker's clock, and ranges exclude their end. */
struct position {
    uint64_t told_ms;    /* earlier events were delivered */
    uint64_t read_ms;    /* earlier ones were delivered, or are in the digest */
    uint64_t reading_ms; /* the end of the range that is being read */
    uint64_t clock_ms;   /* the broker's latest time */
    uint64_t counter;    /* changes with events */
    uint64_t changed_ms; /* when it last did */
};

enum subject_state {
    SUBJECT_YOUNG, /* it has not lasted long enough */
    SUBJECT_OWED,  /* it has, and will be told even if it ends before that */
    SUBJECT_TOLD,
    SUBJECT_ENDING, /* its end is being delivered */
    SUBJECT_STATES
};

struct subject {
    struct message_group group; /* owns its texts */
    size_t broker;
    uint64_t key;
    uint64_t since_ms; /* the start of the episode that `state` is about */
    uint64_t ended_ms; /* 0 while it holds */
    enum subject_state state;
    bool seen; /* by the current look */
    bool in_message;
};

struct watch {
    const struct rule *rule;
    struct position *positions; /* for each broker */
    size_t broker_count;
    struct subject *subjects;
    size_t subject_count;
    struct digest digest;
    struct message message; /* to be delivered, if it has a rule */
    char id[MESSAGE_ID_BYTES];
    bool sending;
    bool receiver_changed;                  /* since the last attempt began */
    uint64_t made_ms, retry_ms, backoff_ms; /* of the message */
    uint64_t quiet_ms[2];                   /* no message before this; by message.over */
    bool unsaved;                           /* something has changed that must survive a restart */
};

/* Begins at `now_ms`: nothing earlier is told. Borrows the rule. Returns 0 or MUSTER_ENOMEM; call
 * watch_fini() in any case. */
int watch_init(struct watch *w, const struct rule *rule, size_t broker_count,
               uint64_t now_ms) MUSTER_MUSTCHECK;
void watch_fini(struct watch *w);
/* Switches to a new version of its rule, with the same trigger. The old one must still exist. */
void watch_set_rule(struct watch *w, const struct rule *rule, uint64_t now_ms);

/* A broker has told its time, and a counter that usually changes when there is an event. */
void watch_clock(struct watch *w, size_t broker, uint64_t broker_ms, uint64_t counter);

/* A look reads one broker. Returns whether one is of use now, and begins it if so. It then reports
 * what it finds, and calls watch_looked() if it has read everything. */
bool watch_look(struct watch *w, size_t broker, uint64_t now_ms);
/* Whether the look is for events of this time. */
bool watch_covers(const struct watch *w, size_t broker, uint64_t at_ms);
/* Reports g->count events. Those of other times are ignored. */
void watch_event(struct watch *w, size_t broker, const struct message_group *g, uint64_t at_ms);
/* Reports that the condition has held for `g` since `since_ms` or earlier. Returns its subject, or
 * NULL if the watch already has WATCH_SUBJECTS_MAX or memory runs out. */
struct subject *watch_holds(struct watch *w, size_t broker, const struct message_group *g,
                            uint64_t since_ms);
void watch_looked(struct watch *w, size_t broker, uint64_t now_ms);

/* Returns the message to deliver now, or NULL. Not during a look for events. Save the watch before
 * sending, and call watch_delivered() afterwards. */
const struct message *watch_message(struct watch *w, uint64_t now_ms);
void watch_delivered(struct watch *w, const struct delivery_result *result, uint64_t now_ms);

#endif
