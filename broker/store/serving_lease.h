/* serving_lease.h: tells the loop what the store's threads know about a shared database: whether
 * this broker may still answer, and what is wrong. While this process is suspended or cut off from
 * the database, another broker can take over the shard; then this one must not answer. */
#ifndef BROKER_STORE_SERVING_LEASE_H
#define BROKER_STORE_SERVING_LEASE_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>

#include "proto/base/os/clock.h"

#define SERVING_ALWAYS    UINT64_MAX /* no other broker can serve */
#define SERVING_WHY_BYTES 256
#define SERVING_TOO_SLOW                                                                           \
    "PostgreSQL is not responding in time: its network or disk may be slow, or its synchronous "   \
    "replica may be slow or missing"

/* The connections to the database. Each reports its own problems. */
enum serving_part { SERVING_BEAT, SERVING_COMMIT, SERVING_PARTS };

#define STANDBYS_MAX    8
#define STANDBY_BYTES   40
#define STANDBY_LAGS_MS 3000

/* Special values of the digest of a broker's keys. */
#define DIGEST_UNKNOWN       0u /* the standby has not published one yet */
#define DIGEST_MISCONFIGURED 1u /* it could not serve: a key file or an address is unusable */
#define DIGEST_NO_KEYS       2u /* it runs without keys */

static inline bool keys_digest_is_comparable(uint32_t digest)
{
    return digest != DIGEST_UNKNOWN && digest != DIGEST_MISCONFIGURED;
}

/* The standby brokers, by host. */
struct standbys {
    uint32_t count;
    struct standby_host {
        char name[STANDBY_BYTES];
        uint64_t lag_ms; /* time since the standby last had the whole log and asked for the lock */
        bool has_room;   /* the standby's own disk has enough space, with a margin */
        uint32_t keys_digest;
    } list[STANDBYS_MAX];
};

static inline bool standby_is_ready(const struct standby_host *standby)
{
    return standby->lag_ms < STANDBY_LAGS_MS && standby->keys_digest != DIGEST_MISCONFIGURED;
}

/* Returns how many standbys are ready to take over. */
uint32_t standbys_count_ready(const struct standbys *all);

/* Written by the store's threads, read by the loop. */
struct serving {
    _Atomic uint64_t until_ms;    /* when the lease ends, by serving_clock_ms() */
    const char *_Atomic over;     /* why this broker has to stop; NULL: it may go on */
    atomic_bool stood_by;         /* this broker has had to wait for another one */
    atomic_bool disk_full;        /* new jobs are refused because of this broker's own disk */
    atomic_bool committing;       /* the store waits for PostgreSQL, not for its own disk */
    atomic_bool hangs;            /* this broker is stuck, and the database is not the cause */
    _Atomic uint64_t progress;    /* see serving_note_progress() */
    _Atomic uint32_t keys_digest; /* of this broker's keys; written by the main thread */
    /* Written by the loop when this broker shuts down: from this time on (clock_ms()), the store no
     * longer waits for its database. 0: it is not shutting down. */
    _Atomic uint64_t ends_ms;
    pthread_mutex_t lock; /* protects the following */
    struct standbys standbys;
    struct {
        uint64_t since_ms; /* 0: nothing is wrong */
        char why[SERVING_WHY_BYTES];
    } troubles[SERVING_PARTS];
};

/* Unlike clock_ms(), this clock includes the time for which the machine was asleep. */
static inline uint64_t serving_clock_ms(void)
{
    return clock_read_us(CLOCK_BOOTTIME) / 1000;
}

static inline bool serving_lease_is_valid(const struct serving *s)
{
    uint64_t until_ms = s->until_ms;
    return until_ms == SERVING_ALWAYS || serving_clock_ms() < until_ms;
}

static inline bool serving_shutdown_deadline_passed(const struct serving *s)
{
    uint64_t ends_ms = s->ends_ms;
    return ends_ms && clock_ms() >= ends_ms;
}

/* Tells the watchdog that the store has advanced, or that the loop runs and the store is idle. Any
 * thread may call this. */
static inline void serving_note_progress(struct serving *s)
{
    atomic_fetch_add_explicit(&s->progress, 1, memory_order_relaxed);
}

/* Sets the current problem of a connection; NULL clears it. Any thread may call this. */
void serving_set_problem(struct serving *s, enum serving_part part, const char *why);
/* Returns the age of the oldest current problem in ms, and copies its description. Returns 0 if
 * there is none. */
uint64_t serving_oldest_problem_age(struct serving *s, char ret_why[SERVING_WHY_BYTES]);

static inline struct standbys serving_copy_standbys(struct serving *s)
{
    (void)pthread_mutex_lock(&s->lock);
    struct standbys standbys = s->standbys;
    (void)pthread_mutex_unlock(&s->lock);
    return standbys;
}

#endif
