/* takeover.c: a standby's wait for the shard. The shard's lock decides which broker serves, and the
 * server releases it when its owner's connection ends. A new epoch then keeps the previous broker
 * from writing. */
#include "broker/store/pg/takeover.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>

#include "broker/store/pg/heartbeat.h"
#include "broker/store/pg/origin.h"
#include "broker/store/pg/schema.h"
#include "broker/store/pg/standby_state.h"
#include "proto/base/compare.h"

#define POLL_MS     50
#define SILENCE_MS  3000 /* without a beat, after which the serving broker counts as dead */
#define STALL_MS    500  /* a longer gap between two polls may have delayed the beats, too */
#define RETRY_MS    500  /* between attempts to connect, or to terminate a broker */
#define SCHEMA_MS   1000 /* between checks of the schema's version */
#define TRUST_BEATS 2    /* the first beat seen after trouble may date from before it */

_Static_assert(SILENCE_MS > SERVING_LEASE_MS, "a silent broker's lease ends before a takeover");

struct standby {
    struct local_copy *copy;
    struct db *log, *lock;
    const struct pg_options *options;
    uint64_t polled_ms;
    uint64_t beat;      /* the last one seen */
    uint64_t silent_ms; /* since the beat changed, not counting stalls */
    /* After trouble with the database, a free lock does not mean that its owner has stopped. That
     * broker may be reconnecting, or still hold a lease from a former primary. So until this many
     * more beats have been seen, a takeover needs the full silence. */
    uint32_t beats_until_trust;
    uint32_t published_keys;
    bool warned_unserved;
    uint64_t terminated_pid; /* of the session that last held the lock in silence */
    uint64_t schema_checked_ms;
};

static int copy_lock_connection_error(struct standby *s, int error)
{
    if (error)
        snprintf(s->copy->why, sizeof s->copy->why, "%s", s->lock->error);
    return error;
}

bool local_copy_has_disk_room(const struct local_copy *c, uint64_t bytes)
{
    return folder_disk(c->directory).free >= c->options.disk_reserve + bytes;
}

/* ---- watching the serving broker ---- */

static void distrust_free_lock(struct standby *s)
{
    s->beats_until_trust = TRUST_BEATS;
    s->silent_ms = 0;
    s->polled_ms = clock_ms();
}

/* Whether a broker may hold a lease that this server knows nothing about: the server was a replica,
 * or has only just started or recovered from a crash, which resets its statistics. The time of a
 * promotion is not available. If the server cannot tell, the answer is yes. */
static bool may_lease_outlive_lock(struct standby *s)
{
    uint64_t found;
    int error = db_query_numbers(
        s->lock, &found, 1,
        "SELECT count(*) FROM muster.beat WHERE shard = %u"
        " AND (pg_last_xact_replay_timestamp() IS NOT NULL OR now() - interval '%d ms' <"
        "  greatest(pg_postmaster_start_time(), pg_stat_get_bgwriter_stat_reset_time()))",
        s->options->shard, SERVING_LEASE_MS);
    return error || found;
}

static void count_silence(struct standby *s, uint64_t beat)
{
    uint64_t gap_ms = clock_ms() - s->polled_ms;
    bool has_beaten = beat != s->beat;
    s->polled_ms += gap_ms;
    s->beat = beat;
    s->silent_ms = has_beaten ? 0 : s->silent_ms + min_u64(gap_ms, STALL_MS);
    if (has_beaten && s->beats_until_trust)
        s->beats_until_trust--;
    if (gap_ms > STALL_MS && s->beats_until_trust < TRUST_BEATS)
        distrust_free_lock(s);
}

/* Reads the beat, and tests the lock without keeping it. */
static int poll_shard(struct standby *s, bool *ret_is_locked)
{
    enum { IS_FREE, BEAT, COLUMNS };
    uint32_t shard = s->options->shard;
    uint64_t found[COLUMNS];
    int error = db_query_numbers(s->lock, found, COLUMNS,
                                 "SELECT pg_try_advisory_xact_lock_shared(%d, %u)::int,"
                                 " (SELECT beat FROM muster.beat WHERE shard = %u)",
                                 LOCK_CLASS, shard, shard);
    if (error)
        return error;
    *ret_is_locked = !found[IS_FREE];
    count_silence(s, found[BEAT]);
    return 0;
}

static void warn(const struct standby *s, const char *text)
{
    if (s->options->warn)
        s->options->warn(s->options->user, text);
}

static void warn_of_termination(struct standby *s, uint64_t pid)
{
    char text[SERVING_WHY_BYTES];
    snprintf(text, sizeof text,
             "the active broker is not responding; taking over as soon as its session has ended "
             "(process %" PRIu64 " on the database server)",
             pid);
    if (pid != s->terminated_pid)
        warn(s, text);
    s->terminated_pid = pid;
}

/* Terminates the connections of a broker whose beat has stopped, because they may hold locks,
 * including the shard's. The same goes for a standby that got the lock and was cut off before it
 * could serve. A broker that is waiting for the server, or has just spoken to it, is spared. */
static int terminate_silent_broker(struct standby *s)
{
    uint32_t shard = s->options->shard;
    s->silent_ms = SILENCE_MS - RETRY_MS;
    uint64_t holder;
    int error = db_query_numbers(
        s->lock, &holder, 1,
        "WITH holder AS (SELECT * FROM " LOCK_HOLDER ")"
        " SELECT (SELECT max(pid) FROM holder), pg_terminate_backend(pid) FROM pg_stat_activity"
        " WHERE datname = current_database() AND (application_name = '" SERVING_NAME "'"
        "  OR pid IN (SELECT pid FROM holder"
        "   WHERE application_name ~ '^(" STANDBY_NAME "|" NO_ROOM_NAME ")'))"
        " AND NOT EXISTS (SELECT FROM holder WHERE " DB_SESSION_IS_BUSY
        "  OR state_change > now() - interval '1s')"
        " AND NOT EXISTS (SELECT FROM muster.beat WHERE shard = %u AND beat <> %" PRIu64 ")",
        LOCK_CLASS, shard, shard, shard, shard, shard, s->beat);
    if (!error)
        warn_of_termination(s, holder);
    return error == MUSTER_ENOTFOUND ? 0 : error;
}

static int publish_state(struct standby *s)
{
    uint32_t keys = s->options->serving->keys_digest;
    int error = standby_state_publish_room(s->lock, s->options->shard,
                                           local_copy_has_disk_room(s->copy, DISK_ROOM_BYTES));
    if (error || keys == s->published_keys)
        return error;
    error = standby_state_publish_keys(s->lock, s->published_keys, keys);
    s->published_keys = keys;
    return error;
}

/* A standby that could not take over has to exit now, so that the serving broker warns in time. */
static bool has_schema_become_too_new(struct standby *s)
{
    if (clock_ms() - s->schema_checked_ms < SCHEMA_MS)
        return false;
    s->schema_checked_ms = clock_ms();
    return schema_check_version(s->lock) == MUSTER_ENEWER;
}

/* ---- taking over ---- */

/* Call while holding the shard's lock. Waits for a commit that is in progress. */
static int raise_epoch_unless_moved(struct standby *s, uint64_t *ret_epoch)
{
    uint32_t shard = s->options->shard;
    PGresult *moved;
    int error = db_query_rows(
        s->lock, &moved, NULL,
        "SELECT moved_to FROM muster.shard WHERE shard = %u AND moved_to <> ''", shard);
    if (!error && PQntuples(moved)) {
        snprintf(s->lock->error, sizeof s->lock->error,
                 "the jobs of shard %u were moved to %.100s: serve them there, or move them back "
                 "with musterd --restore",
                 shard, PQgetvalue(moved, 0, 0));
        error = MUSTER_ENOTFOUND;
    }
    PQclear(moved);
    return error ? error
                 : db_query_numbers(s->lock, ret_epoch, 1, "SELECT muster.take_over(%u)", shard);
}

/* A commit whose connection hung halfway would hold the lock on the shard's row forever. Errors are
 * ignored, since the session may belong to another role. */
static void terminate_unfinished_commits(struct standby *s)
{
    (void)!db_run(s->lock,
                  "SELECT pg_terminate_backend(pid) FROM pg_stat_activity"
                  " WHERE datname = current_database() AND application_name = '" SERVING_NAME "'"
                  " AND xact_start IS NOT NULL AND wait_event_type = 'Client'",
                  s->options->shard);
}

static int try_to_take_over(struct standby *s, uint64_t *ret_epoch)
{
    uint64_t got;
    int error = db_query_numbers(s->lock, &got, 1, "SELECT pg_try_advisory_lock(%d, %u)::int",
                                 LOCK_CLASS, s->options->shard);
    if (error || !got)
        return error;
    error = schema_check(s->lock); /* the database may have been migrated meanwhile */
    if (!error)
        error = origin_check(s->copy, s->lock, s->options->shard);
    if (error)
        return error;
    terminate_unfinished_commits(s);
    return raise_epoch_unless_moved(s, ret_epoch);
}

static void warn_if_unserved(struct standby *s, bool is_unserved)
{
    if (is_unserved && !s->warned_unserved)
        warn(s, "no broker is serving, but this standby cannot take over: fix the key file or "
                "address reported earlier in this log");
    s->warned_unserved = is_unserved;
}

/* *ret_epoch stays 0 unless this broker has taken over. */
static int compete_for_shard(struct standby *s, uint64_t *ret_epoch)
{
    struct serving *serving = s->options->serving;
    bool is_locked;
    int error = poll_shard(s, &is_locked);
    if (error)
        return error;
    bool is_silent = s->silent_ms >= SILENCE_MS;
    if (serving->keys_digest == DIGEST_MISCONFIGURED) {
        warn_if_unserved(s, is_silent);
        return 0;
    }
    if (is_locked) {
        serving->stood_by = true;
        return is_silent ? terminate_silent_broker(s) : 0;
    }
    return is_silent || s->beats_until_trust == 0 ? try_to_take_over(s, ret_epoch) : 0;
}

static int take_over_or_catch_up(struct standby *s, uint64_t *ret_epoch)
{
    int error = compete_for_shard(s, ret_epoch);
    if (!error && !*ret_epoch)
        error = has_schema_become_too_new(s) ? MUSTER_ENEWER : publish_state(s);
    if (error || *ret_epoch)
        return copy_lock_connection_error(s, error);
    return local_copy_catch_up(s->copy, s->log, s->options->shard);
}

/* Tries until both connections are back. */
static void reconnect_until_success(struct standby *s)
{
    db_close(s->lock); /* it may hold the lock */
    while (db_reopen(s->log) || db_reopen(s->lock))
        poll(NULL, 0, RETRY_MS);
    s->published_keys = DIGEST_UNKNOWN;
    distrust_free_lock(s);
}

int takeover_wait_for_shard(struct local_copy *c, struct db *log, struct db *lock,
                            const struct pg_options *options, uint64_t *ret_epoch)
{
    struct standby s = {.copy = c, .log = log, .lock = lock, .options = options};
    if (may_lease_outlive_lock(&s))
        distrust_free_lock(&s);
    s.polled_ms = clock_ms();
    for (;;) {
        *ret_epoch = 0;
        int error = take_over_or_catch_up(&s, ret_epoch);
        serving_set_problem(options->serving, SERVING_BEAT, error ? c->why : NULL);
        if (*ret_epoch || (error && error != MUSTER_ECLOSED))
            return error;
        if (options->serving->stood_by)
            options->standby(options->user);
        if (error)
            reconnect_until_success(&s);
        else
            poll(NULL, 0, POLL_MS);
    }
}
