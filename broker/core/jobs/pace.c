/* pace.c: adapts the limit for due jobs to the speed of the disk. */
#include "broker/core/jobs/pace.h"

#include "proto/base/compare.h"

/* A commit of this size takes as long as its sync, on any disk. A burst starts with two of them,
 * because one may include a write-back of the log. */
#define SMALL_COMMIT_BYTES (64u << 10)
#define PROBES             2
#define PROBE_JOBS         8
#define PAUSE_MS           1000 /* without due jobs, after which a burst is over */

/* Even if other work makes commits slow, the limit allows this many jobs, and more in proportion to
 * the size of those commits. */
#define LEAST_LIMIT       128
#define BYTES_PER_DUE_JOB (8u << 10)

/* How long a job may wait, in addition to the syncs of its own commit and the previous one. */
#define TARGET_MS      220
#define SYNCS_PER_WAIT 8

/* A cloud volume is fast only until it has used up its burst allowance, so the limit grows by just
 * an eighth per commit. If syncs are slow, everybody waits anyway, and only large commits make
 * progress, so it grows faster. */
#define GROWTH_DIVISOR     8
#define GROWTH_PER_SYNC_MS 15

void pace_tick(struct pace *pace, uint32_t due_jobs, uint64_t now_ms)
{
    if (pace->uncommitted > 0 || now_ms < pace->expires_ms)
        return;
    pace->probes = due_jobs > LEAST_LIMIT ? PROBES : 0;
    pace->limit = pace->probes ? PROBE_JOBS : LEAST_LIMIT;
}

void pace_add_job(struct pace *pace, struct batch *b, uint64_t now_ms)
{
    if (b->due_jobs++ == 0)
        b->due_since_ms = now_ms;
    pace->uncommitted++;
}

/* How many uncommitted jobs would have made the wait as long as it may be. */
static uint64_t jobs_at_target(const struct pace *pace, uint64_t waited_ms)
{
    uint64_t syncs_ms = SYNCS_PER_WAIT * pace->sync_us / 1000;
    if (waited_ms <= syncs_ms)
        return UINT64_MAX;
    return pace->uncommitted * TARGET_MS / (waited_ms - syncs_ms);
}

static uint64_t next_limit(const struct pace *pace, const struct batch *b, uint64_t now_ms)
{
    uint64_t grown = pace->uncommitted + pace->uncommitted / GROWTH_DIVISOR +
                     GROWTH_PER_SYNC_MS * pace->sync_us / 1000;
    uint64_t least = max_u64(LEAST_LIMIT, b->commit_bytes / BYTES_PER_DUE_JOB);
    return max_u64(least, min_u64(grown, jobs_at_target(pace, now_ms - b->due_since_ms)));
}

void pace_on_commit(struct pace *pace, const struct batch *b, uint64_t now_ms)
{
    if (b->commit_bytes > 0 && b->commit_bytes <= SMALL_COMMIT_BYTES) {
        pace->sync_us = min_u64(pace->small_us, b->commit_us);
        pace->small_us = b->commit_us;
    }
    if (b->due_jobs == 0)
        return;
    if (pace->probes > 0)
        pace->probes--;
    if (pace->probes == 0)
        pace->limit = next_limit(pace, b, now_ms);
    pace->uncommitted -= b->due_jobs;
    pace->expires_ms = now_ms + PAUSE_MS;
}
