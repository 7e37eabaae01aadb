/* heartbeat.c: renews the broker's serving lease. The broker may answer only while it has the
 * shard's lock and its last beat is recent. */
#include "broker/store/pg/heartbeat.h"

#include <poll.h>
#include <stdio.h>

#include "broker/store/pg/commit_log.h"
#include "broker/store/pg/takeover.h"

#define BEAT_MS         250
#define BEATS_PER_CHECK 4    /* between checks of the settings and the standbys */
#define RETRY_MS        50   /* between attempts to get the lock back */
#define LEASE_MS        2000 /* the lease after a beat was sent; a standby waits longer than this */

#define REPLACED                                                                                   \
    "another broker has taken over, or the jobs were moved: this one ends, and can be "            \
    "started to stand by"

/* If only the network connection broke, the server or a pooler may still have our old session,
 * which holds the lock. No other broker has this name while the epoch is ours. */
static int terminate_former_connection(struct heartbeat *b)
{
    int error = db_run(
        &b->db, "SELECT pg_terminate_backend(pid) FROM " LOCK_HOLDER " AND application_name = '%s'",
        LOCK_CLASS, b->shard, b->db.name);
    if (!error)
        snprintf(b->db.error, sizeof b->db.error, "another session holds the lock of shard %u",
                 b->shard);
    return error ? error : MUSTER_EBUSY;
}

/* Gets the lock back on a new connection. If the epoch is no longer ours, sets serving->over to the
 * reason. */
static int regain_lock(struct heartbeat *b)
{
    uint64_t epoch, got;
    int error = db_reopen(&b->db);
    if (!error)
        error = db_query_numbers(&b->db, &epoch, 1,
                                 "SELECT max(epoch) FROM muster.beat WHERE shard = %u", b->shard);
    if (!error && epoch != b->epoch) {
        b->serving->over = epoch > b->epoch ? REPLACED : LOG_ROLLED_BACK;
        return MUSTER_EINUSE;
    }
    if (!error)
        error = db_query_numbers(&b->db, &got, 1, "SELECT pg_try_advisory_lock(%d, %u)::int",
                                 LOCK_CLASS, b->shard);
    return error || got ? error : terminate_former_connection(b);
}

/* Returns MUSTER_ENOTFOUND if the epoch has changed, or if a pooler has given us a different
 * session from the one that holds the lock. */
static int increment_stored_beat(struct heartbeat *b)
{
    uint64_t beat;
    int error =
        db_query_numbers(&b->db, &beat, 1,
                         "UPDATE muster.beat SET beat = beat + 1 WHERE shard = %u AND epoch = %llu"
                         " AND pg_backend_pid() = %llu RETURNING beat",
                         b->shard, (unsigned long long)b->epoch, (unsigned long long)b->db.pid);
    if (error == MUSTER_ENOTFOUND)
        snprintf(b->db.error, sizeof b->db.error, "this broker has lost shard %u", b->shard);
    return error;
}

static int add_standby(void *user, uint64_t lag_ms, uint64_t has_room, struct slice host)
{
    struct standbys *found = user;
    struct standby_host *standby = &found->list[found->count++];
    *standby = (struct standby_host){.lag_ms = lag_ms, .has_room = has_room};
    (void)snprintf(standby->name, sizeof standby->name, "%.*s", SLICE_FMT(host));
    return 0;
}

/* Finds the brokers that are waiting to take over. A standby that keeps up uses its two connections
 * in turn, many times a second, so the one that has waited longer shows its lag. */
static void refresh_standby_list(struct heartbeat *b)
{
    struct standbys found = {0};
    if (db_for_each_row(
            &b->db, add_standby, &found,
            "SELECT greatest(0, 1000 * extract(epoch FROM now() - min(state_change)))::int8,"
            " bool_and(starts_with(application_name, '" STANDBY_NAME "'))::int::int8,"
            " convert_to(split_part(application_name, ' at ', 2), 'UTF8')"
            " FROM pg_stat_activity WHERE datname = current_database()"
            " AND application_name LIKE ANY (ARRAY['" STANDBY_NAME "%%', '" NO_ROOM_NAME "%%'])"
            " GROUP BY 3 ORDER BY 3 LIMIT %d",
            b->shard, b->shard, b->shard, STANDBYS_MAX))
        return;
    (void)pthread_mutex_lock(&b->serving->lock);
    b->serving->standbys = found;
    (void)pthread_mutex_unlock(&b->serving->lock);
}

/* The findings are only reported, so errors are ignored. */
static void check_settings_and_standbys(struct heartbeat *b)
{
    durability_warn_of_risks(&b->durability, &b->db);
    refresh_standby_list(b);
}

/* Waits up to `ms`, and returns true if the thread has to stop. If the server closes the connection
 * meanwhile, the lease ends at once: the lock is free, and another broker may serve. */
static bool wait_for_stop(struct heartbeat *b, int ms)
{
    struct pollfd fds[] = {{.fd = b->stop_fd, .events = POLLIN},
                           {.fd = PQsocket(b->db.conn), .events = POLLIN}};
    (void)poll(fds, 2, ms);
    if (fds[1].revents)
        b->serving->until_ms = 0;
    return fds[0].revents != 0;
}

static void *heartbeat_thread(void *arg)
{
    struct heartbeat *b = arg;
    bool locked = true;
    for (uint32_t beats = 0; !b->serving->over && !wait_for_stop(b, locked ? BEAT_MS : RETRY_MS);
         beats++) {
        int error = locked ? 0 : regain_lock(b);
        uint64_t sent_ms = serving_clock_ms();
        if (!error)
            error = increment_stored_beat(b);
        locked = !error;
        serving_set_problem(b->serving, SERVING_BEAT, locked ? NULL : b->db.error);
        b->serving->until_ms = locked ? sent_ms + LEASE_MS : 0;
        if (locked && beats % BEATS_PER_CHECK == 0)
            check_settings_and_standbys(b);
    }
    b->serving->until_ms = 0;
    return NULL;
}

int heartbeat_start(struct heartbeat *b)
{
    uint64_t sent_ms = serving_clock_ms();
    int error = increment_stored_beat(b);
    if (error)
        return error;
    check_settings_and_standbys(b);
    b->serving->over = NULL;
    b->serving->until_ms = sent_ms + LEASE_MS;
    b->runs = pthread_create(&b->thread, NULL, heartbeat_thread, b) == 0;
    return b->runs ? 0 : MUSTER_ENOMEM;
}

void heartbeat_join_and_close(struct heartbeat *b)
{
    if (b->runs)
        pthread_join(b->thread, NULL);
    b->runs = false;
    db_close(&b->db);
}
