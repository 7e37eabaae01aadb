/* beat.c: the broker may answer while it has the shard's lock and its last beat is recent. */
#include "store/pg/beat.h"

#include <poll.h>
#include <stdio.h>

#include "store/pg/takeover.h"

#define BEAT_MS      250
#define BEATS_A_LOOK 4    /* between checks for standbys */
#define AGAIN_MS     50   /* between attempts to get the lock back */
#define SPEAK_MS     2000 /* after a beat was sent; another broker only takes over later */

/* If only the network connection broke, the server may still have the old session, which holds the
 * lock. */
static void end_former_session(struct beat *b)
{
    int error = db_run(&b->db,
                       "SELECT pg_terminate_backend(pid) FROM pg_stat_activity"
                       " WHERE pid = %d AND application_name = '%s'",
                       b->pid, b->db.name);
    (void)error; /* the next attempt shows whether it worked */
}

static bool regain(struct beat *b)
{
    uint64_t got;
    if (db_reopen(&b->db) ||
        db_ask(&b->db, &got, 1, "SELECT pg_try_advisory_lock(%d, %u)::int", LOCK_CLASS, b->shard))
        return false;
    if (got)
        b->pid = PQbackendPID(b->db.conn);
    else
        end_former_session(b);
    return got;
}

/* MUSTER_ENOTFOUND: the epoch has changed. */
static int beat(struct beat *b)
{
    uint64_t beat;
    return db_ask(&b->db, &beat, 1,
                  "UPDATE muster.beat SET beat = beat + 1 WHERE shard = %u AND epoch = %llu"
                  " RETURNING beat",
                  b->shard, (unsigned long long)b->epoch);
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
static void look_for_standbys(struct beat *b)
{
    struct standbys found = {0};
    if (db_each(&b->db, add_standby, &found,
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

/* Returns true to stop. If the server closes the connection, it releases the lock, and another
 * broker may serve from that moment on. */
static bool wait(struct beat *b, int ms)
{
    struct pollfd fds[] = {{.fd = b->stop_fd, .events = POLLIN},
                           {.fd = PQsocket(b->db.conn), .events = POLLIN}};
    (void)poll(fds, 2, ms);
    if (fds[1].revents)
        b->serving->until_ms = 0;
    return fds[0].revents != 0;
}

static void *run(void *arg)
{
    struct beat *b = arg;
    bool locked = true;
    for (uint32_t turn = 0; !wait(b, locked ? BEAT_MS : AGAIN_MS); turn++) {
        locked = locked || regain(b);
        uint64_t sent_ms = serving_clock_ms();
        int error = beat(b);
        serving_note(b->serving, SERVING_BEAT, error ? b->db.error : NULL);
        b->serving->until_ms = locked && !error ? sent_ms + SPEAK_MS : 0;
        if (error == MUSTER_ENOTFOUND) {
            b->serving->over = true;
            break;
        }
        locked = locked && !error;
        if (locked && turn % BEATS_A_LOOK == 0)
            look_for_standbys(b);
    }
    b->serving->until_ms = 0;
    return NULL;
}

int beat_start(struct beat *b)
{
    uint64_t sent_ms = serving_clock_ms();
    int error = beat(b);
    if (error)
        return error;
    b->pid = PQbackendPID(b->db.conn);
    look_for_standbys(b);
    b->serving->over = false;
    b->serving->until_ms = sent_ms + SPEAK_MS;
    b->runs = pthread_create(&b->thread, NULL, run, b) == 0;
    return b->runs ? 0 : MUSTER_ENOMEM;
}

void beat_end(struct beat *b)
{
    if (b->runs)
        pthread_join(b->thread, NULL);
    b->runs = false;
    db_close(&b->db);
}
