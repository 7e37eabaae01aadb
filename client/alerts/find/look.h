/* look.h: finds a rule's events, or what its condition holds for, in the answers of one broker. A
 * step machine: it says what to ask, and reports to the rule's watch what the answers show. */
#ifndef CLIENT_ALERTS_FIND_LOOK_H
#define CLIENT_ALERTS_FIND_LOOK_H

#include "client/alerts/watch/watch.h"
#include "client/lib/reply_fields.h"
#include "client/schedules/status.h"
#include "proto/wire/msg.h"

/* What is known of a broker without asking it for a rule. */
struct pulse {
    const char *endpoint;
    struct slice stats;     /* its last STATS; empty if it does not answer */
    uint64_t silent_ms;     /* if not: since when */
    const char *why_silent; /* for people */
};

struct look;
/* Takes the answer to look.request, which it may keep by setting *reply to NULL. Returns 0 or an
 * error. */
typedef int look_fn(struct look *l, muster_reply_t **reply);

struct look {
    const struct rules *rules;
    struct zones *zones;
    struct watch *watch;
    size_t broker;
    uint64_t began_ms;
    struct msg request; /* what to ask next; borrows from the look */
    look_fn *take;      /* NULL: everything was read */
    /* A page whose entries need questions of their own. */
    muster_reply_t *page;
    struct field_list left;
    struct slice entry;
    struct msg next_page;
    struct schedules_cursor cursor;
    uint8_t id_column[sizeof(uint64_t)];
    /* The member of the current batch that failed first, as far as is known. */
    uint64_t member, member_ms;
    size_t states_searched;
    bool newly_parked[4096]; /* by the hash of a batch's name: it may have such a member */
};

/* Begins a look, after watch_look(). `rules`, `zones`, `watch` and `broker` must be set. */
void look_begin(struct look *l, const struct pulse *pulse, uint64_t now_ms);
/* Frees what it holds, complete or not. */
void look_end(struct look *l);

/* Returns a number from STATS that changes when there are events of this trigger. */
uint64_t look_counter(enum trigger on, struct slice stats);

#endif
