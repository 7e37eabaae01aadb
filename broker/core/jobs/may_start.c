/* may_start.c: the conditions for starting a job that depend on lane, session and job together. */
#include "broker/core/jobs/may_start.h"

#include "broker/core/jobs/inner.h"

/* A retry that waits at a worker could no longer give way to a newer job. */
static bool may_prefetch(const struct job *job)
{
    bool may_give_way =
        job->head.failures && (job->head.flags & JOB_SCHEDULE || job->spec->unique_key.len);
    return job->head.losses == 0 && !(job->head.flags & JOB_SPENT) && !job_begins_total(job) &&
           !may_give_way;
}

bool may_start(struct core *core, struct session *s, const struct band *band, bool prefetch)
{
    if (s->handled != band->lane->serial) {
        if (!session_handles(s, band->lane))
            return false;
        s->handled = band->lane->serial;
    }
    if (s->breakers[BREAKER_STARTS].count > 0 && !start_failures_allow_job(core, s, band, prefetch))
        return false;
    if (s->breakers[BREAKER_RUNS].count > 0 && !set_aside_allow_job(core, s, band, prefetch))
        return false;
    if (s->suspects > 0 && band_head(band) && !suspects_allow_job(s, band_head(band))) {
        core->refused = band_head(band);
        return false;
    }
    return !prefetch || !band_ready(band) || may_prefetch(band_head(band));
}

/* Lowers `max_jobs` to the number that the limiter lets start at once. With `now`, the jobs that
 * are at workers count against the limit. */
static uint32_t cap_starts_by_limiter(const struct limiter *l, bool now, uint32_t max_jobs)
{
    if (!l)
        return max_jobs;
    if (now ? l->closed : l->closed == WAITS_HOLD)
        return 0;
    const struct limit *limit = &l->row.limit;
    uint32_t slots = limit->concurrency - (now ? l->used : 0);
    if (limit->capped && slots < max_jobs)
        max_jobs = slots;
    return limit->rate_count && limit_burst(limit) < max_jobs ? limit_burst(limit) : max_jobs;
}

uint32_t lane_max_burst(const struct lane *lane)
{
    return cap_starts_by_limiter(lane->limiter, false,
                                 cap_starts_by_limiter(lane->queue->limiter, false, UINT32_MAX));
}

uint32_t lane_starts_allowed_now(const struct lane *lane)
{
    return cap_starts_by_limiter(lane->limiter, true,
                                 cap_starts_by_limiter(lane->queue->limiter, true, UINT32_MAX));
}

/* Returns the Unix time at which the oldest batch was sealed whose answers are not all processed,
 * or the current time if there is none. */
static uint64_t oldest_pending_commit_ms(const struct core *core)
{
    const struct batch *b = core->stored;
    if (!b && core->in_flight_count > 0)
        b = core->in_flight[0];
    return b && b->wall_ms < core->wall_ms ? b->wall_ms : core->wall_ms;
}

/* A debounced submit that is being stored may extend the expiry of a unique job. */
bool is_expired(const struct core *core, const struct job_head *head, const struct job_spec *spec)
{
    if (!spec->expires_ms)
        return false;
    bool absorbs = spec->unique_key.len && !(head->flags & JOB_STARTED);
    return (absorbs ? oldest_pending_commit_ms(core) : core->wall_ms) >= spec->expires_ms;
}

bool is_overdue(const struct core *core, const struct job_head *head, const struct job_spec *spec)
{
    return head->flags & JOB_UNWANTED || is_expired(core, head, spec) ||
           core_smooth_ms(core) >= total_ends_ms(head, spec);
}

bool is_waiting_and_overdue(const struct core *core, const struct job *job)
{
    bool waits = job->head.state == JOB_READY || job->head.state == JOB_SCHEDULED;
    return waits && job->place != PLACE_DOUBT && is_overdue(core, &job->head, job->spec);
}

enum waits_reason lane_wait_reason(const struct core *core, const struct lane *lane)
{
    if (lane->queue->paused)
        return WAITS_PAUSED;
    if (lane->servers == 0)
        return drain_keeps(core, lane) ? WAITS_DRAINED : WAITS_NO_WORKER;
    if (lane_starters(lane) == 0)
        return WAITS_CANNOT_START;
    bool slot_withheld = false;
    LIST_FOREACH (it, &core->hungry) {
        const struct session *s = CONTAINER_OF(it, const struct session, hungry);
        if (!session_handles(s, lane) || breaker_is_open(s, BREAKER_STARTS, lane->kind))
            continue;
        if (lane_able_servers(lane) > 0 && breaker_is_open(s, BREAKER_RUNS, lane->kind))
            slot_withheld |= session_has_free_slot(s, lane->queue);
        else if (session_queue_room(s, lane->queue) > 0)
            return WAITS_BEHIND;
    }
    if (slot_withheld)
        return WAITS_SET_ASIDE;
    return are_all_servers_reserved(core, lane) ? WAITS_APART : WAITS_NO_CREDIT;
}
