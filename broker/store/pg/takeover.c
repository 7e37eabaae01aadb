/* takeover.c: a standby's wait for the shard. The shard's lock decides which broker serves, and the
 * server releases it when its owner's connection ends. A new epoch then keeps the previous broker
 * from writing. */
#include "broker/store/pg/takeover.h"

#include <poll.h>
#include <stdio.h>

#include "broker/store/pg/heartbeat.h"
#include "broker/store/pg/schema.h"

#define POLL_MS     50
#define SILENCE_MS  3000 /* longer than a broker keeps answering without a beat (heartbeat.c) */
#define RETRY_MS    500  /* between attempts to connect */
#define GIVE_WAY_MS 1000 /* head start for the previous broker after the database was away */
#define SCHEMA_MS   1000 /* between checks of the schema's version */

struct standby {
    struct local_copy *copy;
    struct db *log, *lock;
    const struct pg_options *options;
    uint64_t beat, moved_ms; /* the last beat seen, and when it changed */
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

/* Shows the serving broker whether this one has enough disk space, through the name of a
 * connection. */
static int publish_disk_state(struct standby *s)
{
    char name[DB_NAME_BYTES];
    uint32_t shard = s->options->shard;
    int host_at = snprintf(
        name, sizeof name,
        local_copy_has_disk_room(s->copy, DISK_ROOM_BYTES) ? STANDBY_NAME : NO_ROOM_NAME, shard);
    snprintf(name + host_at, sizeof name - (size_t)host_at, "%s", s->log->name + host_at);
    return strcmp(name, s->lock->name) == 0 ? 0 : db_set_application_name(s->lock, name);
}

/* Terminates the connections of a broker whose beat has stopped, because they may hold locks,
 * including the shard's. The same goes for a standby that got the lock and was cut off before it
 * could serve. */
static int terminate_broker_if_silent(struct standby *s, uint64_t beat)
{
    uint32_t shard = s->options->shard;
    uint64_t now_ms = clock_ms(), ended;
    if (beat != s->beat)
        s->moved_ms = now_ms;
    s->beat = beat;
    if (now_ms - s->moved_ms < SILENCE_MS)
        return 0;
    s->moved_ms = now_ms;
    return db_query_numbers(
        s->lock, &ended, 1,
        "SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity"
        " WHERE datname = current_database() AND (application_name = '" SERVING_NAME
        "' OR pid IN (SELECT pid FROM " LOCK_HOLDER " AND application_name ~ '^(" STANDBY_NAME
        "|" NO_ROOM_NAME ")'))",
        shard, LOCK_CLASS, shard, shard, shard);
}

/* A standby that could not take over has to exit now, so that the serving broker warns in time. */
static bool has_schema_become_too_new(struct standby *s)
{
    if (clock_ms() - s->schema_checked_ms < SCHEMA_MS)
        return false;
    s->schema_checked_ms = clock_ms();
    return schema_check(s->lock) == MUSTER_ENEWER;
}

static int watch_serving_broker(struct standby *s, uint64_t beat)
{
    if (has_schema_become_too_new(s))
        return MUSTER_ENEWER;
    s->options->serving->stood_by = true;
    int error = publish_disk_state(s);
    return error ? error : terminate_broker_if_silent(s, beat);
}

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

/* Takes over if the lock is free, and otherwise applies the new commits. *ret_epoch stays 0 while
 * another broker serves. */
static int take_over_or_catch_up(struct standby *s, uint64_t *ret_epoch)
{
    uint32_t shard = s->options->shard;
    uint64_t found[2] = {0}; /* whether we have the lock; the beat */
    int error = db_query_numbers(s->lock, found, 2,
                                 "SELECT pg_try_advisory_lock(%d, %u)::int,"
                                 " (SELECT beat FROM muster.beat WHERE shard = %u)",
                                 LOCK_CLASS, shard, shard);
    if (!error && found[0]) /* the database may have been migrated meanwhile */
        error = schema_check(s->lock);
    if (!error && found[0])
        error = raise_epoch_unless_moved(s, ret_epoch);
    else if (!error)
        error = watch_serving_broker(s, found[1]);
    return error || found[0] ? copy_lock_connection_error(s, error)
                             : local_copy_catch_up(s->copy, s->log, shard);
}

/* Tries until both connections are back. */
static void reconnect_until_success(struct standby *s)
{
    while (db_reopen(s->log) || db_reopen(s->lock))
        poll(NULL, 0, RETRY_MS);
    poll(NULL, 0, GIVE_WAY_MS);
    s->moved_ms = clock_ms();
}

int takeover_wait_for_shard(struct local_copy *c, struct db *log, struct db *lock,
                            const struct pg_options *options, uint64_t *ret_epoch)
{
    struct standby s = {
        .copy = c, .log = log, .lock = lock, .options = options, .moved_ms = clock_ms()};
    for (;;) {
        *ret_epoch = 0;
        int error = take_over_or_catch_up(&s, ret_epoch);
        serving_set_problem(options->serving, SERVING_BEAT, error ? c->why : NULL);
        if (*ret_epoch || (error && error != MUSTER_ECLOSED))
            return error;
        options->standby(options->user);
        if (error)
            reconnect_until_success(&s);
        else
            poll(NULL, 0, POLL_MS);
    }
}
