/* watchdog.c: tells a hang from slowness. The broker hangs only if nothing at all has advanced for
 * a long time: not its loop, its disk, its connection, or PostgreSQL's work on its commit. */
#include "broker/store/pg/watchdog.h"

#include <inttypes.h>
#include <sys/resource.h>

#include "broker/store/engine/files.h"
#include "proto/base/compare.h"
#include "proto/base/os/file_stamp.h"

#define HANG_MS 20000
/* A longer gap between two checks means that the database was away or the process suspended. */
#define GAP_MAX_MS   (2ull * WATCHDOG_CHECK_MS)
#define COMPUTING_US 20000 /* a thread that only waits uses less between two checks */

void watchdog_on_transaction(struct watchdog *w)
{
    clockid_t clock;
    if (pthread_getcpuclockid(pthread_self(), &clock) == 0)
        w->cpu_clock = clock;
    serving_note_progress(w->serving);
}

/* If a hung filesystem blocks this call, the beats stop, and the standby takes over. */
static uint64_t copy_written_ns(const struct watchdog *w)
{
    char path[FILE_PATH_BYTES], why[SERVING_WHY_BYTES];
    if (file_path(path, w->copy_directory, DATA_FILE, why, sizeof why))
        return 0;
    return (uint64_t)file_stamp_of(path).modified_ns;
}

static bool has_local_work_advanced(struct watchdog *w)
{
    struct rusage usage = {0};
    (void)getrusage(RUSAGE_SELF, &usage);
    const struct local_activity before = w->activity;
    const struct local_activity now = {.written_ns = copy_written_ns(w),
                                       .page_ins = (uint64_t)usage.ru_majflt,
                                       .cpu_us = clock_read_us(w->cpu_clock)};
    w->activity = now;
    return now.written_ns != before.written_ns || now.page_ins != before.page_ins ||
           now.cpu_us >= before.cpu_us + COMPUTING_US;
}

/* If PostgreSQL is waiting for its disk, a replica or a lock, another broker would wait, too. */
static bool is_commit_running_in_server(const struct watchdog *w, struct db *db)
{
    uint64_t running;
    int error = db_query_numbers(db, &running, 1,
                                 "SELECT count(*) FROM pg_stat_activity"
                                 " WHERE pid = %" PRIu64 " AND " DB_SESSION_IS_BUSY,
                                 w->commit->pid);
    return error || running;
}

static bool is_stuck(struct watchdog *w, struct db *db)
{
    uint64_t before = w->progress;
    w->progress = w->serving->progress;
    if (w->progress != before)
        return false;
    if (!serving_lease_is_valid(w->serving))
        return false; /* the loop waits for the lease */
    if (!w->serving->committing && has_local_work_advanced(w))
        return false;
    return !is_commit_running_in_server(w, db);
}

enum hang watchdog_check(struct watchdog *w, struct db *db)
{
    uint64_t now_ms = clock_ms();
    uint64_t gap_ms = min_u64(now_ms - w->checked_ms, GAP_MAX_MS);
    w->checked_ms = now_ms;
    w->stuck_ms = is_stuck(w, db) ? w->stuck_ms + gap_ms : 0;
    if (w->stuck_ms < HANG_MS)
        return HANG_NONE;
    return w->serving->committing ? HANG_CONNECTION : HANG_LOCAL;
}

/* The old session is terminated because it may hold the lock on the shard's row. */
void watchdog_replace_connection(struct watchdog *w, struct db *db)
{
    uint64_t pid = w->commit->pid;
    w->commit->abandoned = true;
    w->stuck_ms = 0;
    (void)!db_run(db,
                  "SELECT pg_terminate_backend(pid) FROM pg_stat_activity"
                  " WHERE pid = %" PRIu64 " AND application_name = '%s'",
                  pid, db->name);
}
