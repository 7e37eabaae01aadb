/* suspects.c: decides how many suspects may share a worker, and keeps those that wait for one. All
 * decisions follow from each job's `losses`, so they survive a restart. */
#include "broker/core/jobs/suspects.h"

#include "broker/core/jobs/inner.h"
#include "proto/base/compare.h"

/* The divisor of a session's share of suspects. A higher one finds the guilty job after fewer
 * losses, but the other suspects wait longer. */
#define SPLIT 4

static uint32_t quarter_at_least_one(uint32_t count)
{
    return count < SPLIT ? 1 : count / SPLIT;
}

/* Returns how many suspects the session may run if this job is one of them: a quarter of its slots,
 * and a quarter of that after each further loss. After 1 comes 0, which reserves the session for
 * this job. */
static uint32_t max_suspects_for_job(const struct session *s, const struct job *job)
{
    uint32_t share = quarter_at_least_one(s->slots);
    for (uint32_t loss = MAX_LOSSES; loss <= job->head.losses && share > 0; loss++)
        share = share == 1 ? 0 : quarter_at_least_one(share);
    return share;
}

bool suspects_allow_job(const struct session *s, const struct job *job)
{
    return s->suspects == 0 || !job_is_suspect(job) ||
           s->suspects < min_u64(s->suspects_max, max_suspects_for_job(s, job));
}

void suspects_add_to_session(struct core *core, struct job *job)
{
    struct session *s = job->session;
    uint32_t share = max_suspects_for_job(s, job);
    job->suspect = true;
    if (s->suspects++ == 0 || share < s->suspects_max)
        s->suspects_max = share;
    if (session_is_reserved_for_suspect(s))
        session_refresh(core, s);
}

void suspects_remove_from_session(struct job *job)
{
    job->suspect = false;
    job->session->suspects--;
    job->session->apart_seen = 0;
}

/* ---- suspects that wait ---- */

void suspects_move_apart(struct core *core, struct job *job)
{
    window_leave(core, job);
    job_drop_args(job);
    job->place = PLACE_APART;
    list_push_back(&core->apart, &job->link);
    core->apart_serial++;
}

static bool can_run_suspect(const struct core *core, const struct session *s, const struct job *job)
{
    return suspects_allow_job(s, job) && session_handles(s, lane_at(core, job->head.lane));
}

bool suspects_any_fits_session(const struct core *core, struct session *s)
{
    if (s->apart_seen == core->apart_serial)
        return false;
    LIST_FOREACH (it, &core->apart)
        if (can_run_suspect(core, s, CONTAINER_OF(it, const struct job, link)))
            return true;
    s->apart_seen = core->apart_serial;
    return false;
}

static void requeue_suspects_for(struct core *core, const struct session *s)
{
    LIST_FOREACH_SAFE (it, &core->apart) {
        struct job *job = CONTAINER_OF(it, struct job, link);
        if (!can_run_suspect(core, s, job))
            continue;
        job_unplace(core, job);
        window_place(core, job);
    }
}

void suspects_requeue(struct core *core)
{
    LIST_FOREACH (it, &core->hungry) {
        struct session *s = CONTAINER_OF(it, struct session, hungry);
        if (s->out < s->slots && !flight_is_full(&s->flight) && suspects_any_fits_session(core, s))
            requeue_suspects_for(core, s);
    }
}

bool are_all_servers_reserved(const struct core *core, const struct lane *lane)
{
    uint32_t reserved = 0;
    LIST_FOREACH (it, &core->sessions) {
        const struct session *s = CONTAINER_OF(it, const struct session, link);
        if (session_is_reserved_for_suspect(s) && s->serving && session_handles(s, lane))
            reserved++;
    }
    return reserved == lane->servers;
}
