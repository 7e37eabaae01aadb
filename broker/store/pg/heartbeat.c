/* heartbeat.c: renews the broker's serving lease. The broker may answer only while it has the
 * shard's lock and its last beat is recent. */
#include "broker/store/pg/heartbeat.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>

#include "broker/store/pg/commit_log.h"
#include "broker/store/pg/standby_state.h"
#include "proto/base/compare.h"

#define BEAT_MS         250
#define RETRY_MS        50    /* between attempts to get the lock back */
#define CHECK_MAX_MS    10000 /* between checks, however slow they are */
#define UNSYNCED_MAX_MS 10000 /* how long after a synced write the beats may be unsynced */

#define REPLACED                                                                                   \
    "another broker has taken over, or the jobs were moved: this broker is exiting and can be "    \
    "restarted as a standby"

static const char *const hang_texts[] = {
    [HANG_LOCAL] = "the broker's local disk is not responding, or its event loop is blocked",
    [HANG_CONNECTION] =
        "the connection used for commits is stalled, although PostgreSQL is responding",
};

/* ---- the lock and the lease ---- */

/* If only the network connection broke, the server or a pooler may still have our old session,
 * which holds the lock. No other broker has this name while the epoch is ours. */
static int terminate_former_connection(struct heartbeat *b)
{
    int error = db_run(
        &b->db, "SELECT pg_terminate_backend(pid) FROM " LOCK_HOLDER " AND application_name = '%s'",
        LOCK_CLASS, b->shard, b->db.name);
    if (!error)
        snprintf(b->db.error, sizeof b->db.error, "another session holds the lock on shard %u",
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

/* A beat skips PostgreSQL's sync where that is safe, so that a slow disk does not end the lease.
 * With a synchronous replica it is never safe: after a promotion, the former primary would keep
 * confirming beats. Replicated storage cannot be detected, so a recent synced write is needed, too.
 *
 * Returns MUSTER_ENOTFOUND if the epoch has changed, or if a pooler has given us a different
 * session from the one that holds the lock. */
static int increment_stored_beat(struct heartbeat *b)
{
    bool needs_sync = clock_ms() >= b->synced_ms + UNSYNCED_MAX_MS;
    uint64_t beat;
    int error = db_query_numbers(
        &b->db, &beat, 1,
        "UPDATE muster.beat SET beat = beat + 1"
        " WHERE shard = %u AND epoch = %" PRIu64 " AND pg_backend_pid() = %" PRIu64
        " RETURNING beat, CASE WHEN %s AND current_setting('synchronous_standby_names') = ''"
        "  THEN set_config('synchronous_commit', 'off', true) END",
        b->shard, b->epoch, b->db.pid, needs_sync ? "false" : "true");
    if (error == MUSTER_ENOTFOUND)
        snprintf(b->db.error, sizeof b->db.error, "this broker has lost shard %u", b->shard);
    if (!error && needs_sync)
        b->synced_ms = clock_ms();
    return error;
}

/* The lease counts from before the beat was sent, so it may be over when the answer comes. */
static int renew_lease(struct heartbeat *b, bool locked)
{
    int error = locked ? 0 : regain_lock(b);
    uint64_t sent_ms = serving_clock_ms();
    if (!error)
        error = increment_stored_beat(b);
    b->serving->until_ms = error ? 0 : sent_ms + SERVING_LEASE_MS;
    const char *problem = error ? b->db.error : SERVING_TOO_SLOW;
    serving_set_problem(b->serving, SERVING_BEAT,
                        serving_lease_is_valid(b->serving) ? NULL : problem);
    return error;
}

/* ---- checks between beats ---- */

/* After an error, the previous findings stay until the next check. */
static void check_settings_and_standbys(struct heartbeat *b)
{
    struct standbys found;
    durability_warn_of_risks(&b->durability, &b->db);
    if (standby_state_read_all(&b->db, b->shard, &found))
        return;
    (void)pthread_mutex_lock(&b->serving->lock);
    b->serving->standbys = found;
    (void)pthread_mutex_unlock(&b->serving->lock);
}

/* The lease must end before the lock is free. Exiting alone would not free the lock, because a
 * thread that hangs in the kernel keeps the process's connections open. */
static void step_down(struct heartbeat *b, const char *why)
{
    b->serving->until_ms = 0;
    db_close(&b->db);
    if (b->exit_after_hang)
        b->exit_after_hang(why);
    b->serving->over = why;
}

/* Without a standby, this broker is the only one that can resume the work, so it stays. */
static void check_for_hang(struct heartbeat *b)
{
    enum hang hang = watchdog_check(&b->watchdog, &b->db);
    b->serving->hangs = hang == HANG_LOCAL;
    if (hang == HANG_NONE)
        return;
    struct standbys standbys = serving_copy_standbys(b->serving);
    if (standbys_count_ready(&standbys))
        step_down(b, hang_texts[hang]);
    else if (hang == HANG_CONNECTION)
        watchdog_replace_connection(&b->watchdog, &b->db);
}

/* Returns the time at which the next checks are due. No beat is sent while they run, so slow checks
 * are spaced further apart. */
static uint64_t run_checks(struct heartbeat *b)
{
    uint64_t began_ms = clock_ms();
    check_settings_and_standbys(b);
    check_for_hang(b);
    return began_ms +
           max_u64(WATCHDOG_CHECK_MS, min_u64(3 * (clock_ms() - began_ms), CHECK_MAX_MS));
}

/* ---- the thread ---- */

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

static int ms_until(uint64_t due_ms)
{
    uint64_t now_ms = clock_ms();
    return due_ms > now_ms ? (int)(due_ms - now_ms) : 0;
}

static void *heartbeat_thread(void *arg)
{
    struct heartbeat *b = arg;
    bool locked = true;
    uint64_t beat_due_ms = clock_ms() + BEAT_MS, check_due_ms = 0;
    while (!b->serving->over && !wait_for_stop(b, locked ? ms_until(beat_due_ms) : RETRY_MS)) {
        beat_due_ms = clock_ms() + BEAT_MS;
        locked = renew_lease(b, locked) == 0;
        if (locked && clock_ms() >= check_due_ms)
            check_due_ms = run_checks(b);
    }
    b->serving->until_ms = 0;
    return NULL;
}

int heartbeat_start(struct heartbeat *b)
{
    b->synced_ms = clock_ms(); /* by the takeover */
    int error = renew_lease(b, true);
    if (error)
        return error;
    check_settings_and_standbys(b);
    b->serving->over = NULL;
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
