/* agenda.h: all schedules of the broker, sorted by the next time that each owes. Pure: it uses
 * neither sockets nor the clock. All times are the broker's, in Unix milliseconds.
 *
 * The caller adds what SCHEDULES returns, sends what agenda_due() returns as FIRE, and passes on
 * the broker's verdicts. While nominal times of a schedule are being judged, it is not returned
 * again. */
#ifndef CLIENT_SCHEDULER_AGENDA_H
#define CLIENT_SCHEDULER_AGENDA_H

#include "client/cron/zone/zones.h"
#include "client/scheduler/arrears.h"
#include "client/schedules/answers.h"
#include "proto/base/heap.h"
#include "proto/base/map.h"

#define AGENDA_LATER_MS 20   /* for `later`: when to ask again */
#define AGENDA_FULL_MS  1000 /* for `full`, no room for the job: when to ask again */
#define AGENDA_WHY_SIZE 512

struct agenda {
    struct zones *zones;   /* borrowed */
    struct strmap by_name; /* struct agenda_entry, owned by this map */
    struct idmap by_revision;
    struct heap due;  /* schedules that owe something, now or later */
    struct heap late; /* those that already owe several nominal times; they take turns */
    bool late_first;
    uint64_t turns;
    struct strmap sources; /* names of sources, each once */
    uint64_t now_ms;       /* the latest known time */
    size_t broken;         /* schedules that cannot run because they cannot be read */
};

/* Nominal times sent to the broker. */
struct agenda_fire {
    uint32_t count;
    uint64_t revisions[FIRE_MAX];
    struct due_item items[FIRE_MAX];
};

void agenda_init(struct agenda *a, struct zones *zones);
void agenda_fini(struct agenda *a);
/* Forgets all schedules. */
void agenda_clear(struct agenda *a);

/* Replaces what is known about a schedule. Returns 0; MUSTER_EINVAL if it cannot run, with the
 * reason in `why`, which does not affect others; MUSTER_ENOMEM. */
int agenda_put(struct agenda *a, const struct told_schedule *told,
               char why[AGENDA_WHY_SIZE]) MUSTER_MUSTCHECK;
/* Call this when the rules of time zones have changed. */
void agenda_recompute(struct agenda *a);

/* Number of schedules that can run, including paused ones. */
size_t agenda_count(const struct agenda *a);
/* Returns the source of a schedule; NULL if it does not exist. */
const char *agenda_source_of(const struct agenda *a, struct slice name);
/* Iterates over all: start with *cursor = 0; returns false at the end. */
bool agenda_each(const struct agenda *a, size_t *cursor, struct slice *ret_name,
                 const char **ret_source);

/* When agenda_due() has something to do; UINT64_MAX: not before another agenda_put(). */
uint64_t agenda_deadline_ms(const struct agenda *a);
/* Returns what to send now. False: nothing; the deadline says when to ask again, which may be
 * now. */
bool agenda_due(struct agenda *a, uint64_t now_ms, struct agenda_fire *ret);
/* Handles the broker's verdicts. */
void agenda_judged(struct agenda *a, const struct agenda_fire *fire,
                   const struct fire_answer *answer);
/* The broker refused, or its answer cannot be read: everything will be sent again a second
 * later. */
void agenda_refused(struct agenda *a, const struct agenda_fire *fire, uint64_t now_ms);

#endif
