/* commit_log.c: appends commits to the log in PostgreSQL. If the connection breaks during a commit,
 * it reads the log to find out whether the commit has happened. */
#include "broker/store/pg/commit_log.h"

#include <poll.h>
#include <stdio.h>

#include "proto/base/os/clock.h"

#define PAUSE_MAX 200 /* ms between retries; the first ones come sooner */

static int send_commit(struct commit_log *l, struct slice changes)
{
    unsigned long long epoch = l->epoch, number = l->number + 1;
    if (!l->taken.len)
        return db_run_with_bytes(&l->db, changes, NULL, "SELECT muster.append(%u, %llu, %llu, $1)",
                                 l->shard, epoch, number);
    l->taken.data[l->taken.len - 1] = '\0'; /* replaces the last comma */
    return db_run_with_bytes(
        &l->db, changes, (const char *)l->taken.data,
        "SELECT muster.append(%u, %llu, %llu, $1, string_to_array($2, ',')::int8[])", l->shard,
        epoch, number);
}

/* The timeout makes a commit fail instead of waiting silently for another session's lock. A custom
 * plan would contain a copy of all changes, and a plan that was made while the tables were small
 * would scan them completely. */
int commit_log_set_session_options(struct commit_log *l)
{
    return db_run(&l->db, "SET lock_timeout = '1s'; SET plan_cache_mode = force_generic_plan;"
                          " SET enable_seqscan = off");
}

/* Reconnects, and reads the number of the last commit. Locking the shard's row first waits until
 * none of our commits is in progress. That takes two statements, because a statement that has
 * waited does not see what was committed meanwhile. Taking the lock is a commit too, so once a
 * synchronous replica has confirmed it, the replica also has our earlier commits. */
static int reconnect_and_read_last_commit(struct commit_log *l, uint64_t *ret)
{
    uint64_t epoch;
    int error = db_reopen(&l->db);
    if (!error)
        error = commit_log_set_session_options(l);
    if (!error)
        error = db_query_numbers(&l->db, &epoch, 1,
                                 "SELECT epoch FROM muster.shard WHERE shard = %u FOR UPDATE",
                                 l->shard);
    if (error == MUSTER_ENOTFOUND || (!error && epoch < l->epoch))
        return MUSTER_EGONE;
    if (!error && epoch > l->epoch) {
        snprintf(l->db.error, sizeof l->db.error, "another broker serves shard %u", l->shard);
        return MUSTER_EINUSE;
    }
    return error
               ? error
               : db_query_numbers(&l->db, ret, 1,
                                  "SELECT max(number) FROM muster.log WHERE shard = %u", l->shard);
}

static int reconnect_and_resend_if_missing(struct commit_log *l, struct slice changes)
{
    uint64_t last;
    int error = reconnect_and_read_last_commit(l, &last);
    if (error == MUSTER_ENOSPACE)
        return MUSTER_ECLOSED; /* the commit may have succeeded, so the caller must ask again */
    if (error || last == l->number + 1)
        return error;
    return last == l->number ? send_commit(l, changes) : MUSTER_EGONE;
}

/* Ignores sessions that only read, since they block nobody. */
static void describe_lock_holder(struct commit_log *l)
{
    uint64_t pid;
    int error =
        db_query_numbers(&l->db, &pid, 1,
                         "SELECT pid FROM pg_locks JOIN pg_stat_activity USING (pid)"
                         " WHERE relation IN ('muster.shard'::regclass, 'muster.log'::regclass)"
                         " AND granted AND mode <> 'AccessShareLock' AND pid <> pg_backend_pid()"
                         " ORDER BY xact_start LIMIT 1");
    if (!error)
        snprintf(l->db.error, sizeof l->db.error,
                 "an open transaction is holding a lock on muster's tables: end it, if necessary "
                 "with SELECT pg_terminate_backend(%llu)",
                 (unsigned long long)pid);
}

int commit_log_append(struct commit_log *l, struct slice changes)
{
    int error = send_commit(l, changes);
    for (int pause_ms = 1; (error == MUSTER_ECLOSED || error == MUSTER_EBUSY) &&
                           !serving_shutdown_deadline_passed(l->db.serving);) {
        if (error == MUSTER_EBUSY)
            describe_lock_holder(l);
        serving_set_problem(l->db.serving, l->db.part, l->db.error);
        poll(NULL, 0, pause_ms);
        pause_ms = pause_ms < PAUSE_MAX / 2 ? 2 * pause_ms : PAUSE_MAX;
        error = reconnect_and_resend_if_missing(l, changes);
    }
    if (error == MUSTER_EGONE)
        snprintf(l->db.error, sizeof l->db.error, "%s", LOG_ROLLED_BACK);
    if (error)
        return error;
    serving_set_problem(l->db.serving, l->db.part, NULL);
    l->number++;
    return 0;
}
