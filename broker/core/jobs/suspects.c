/* suspects.c: how many suspects may share a worker, and those that wait for one. It all follows
 * from each job's `losses`, so it survives a restart. */
#include "broker/core/jobs/suspects.h"

#include "broker/core/jobs/inner.h"
#include "proto/base/compare.h"

#define SPLIT 4 /* a higher one finds the cause after fewer losses, but the others wait longer */

static uint32_t split(uint32_t count)
{
    return count < SPLIT ? 1 : count / SPLIT;
}

/* How many suspects the session may run, if this job is one of them: a quarter of its slots, and a
 * quarter of that after each further loss. After 1 comes 0, which reserves the session. */
static uint32_t share_of(const struct session *s, const struct job *job)
{
    uint32_t share = split(s->slots);
    for (uint32_t loss = MAX_LOSSES; loss <= job->head.losses && share > 0; loss++)
        share = share == 1 ? 0 : split(share);
    return share;
}

bool suspects_admit(const struct session *s, const struct job *job)
{
    return s->suspects == 0 || !job_is_suspect(job) ||
           s->suspects < min_u64(s->suspects_max, share_of(s, job));
}

void suspects_add(struct core *core, struct job *job)
{
    struct session *s = job->session;
    uint32_t share = share_of(s, job);
    job->suspect = true;
    if (s->suspects++ == 0 || share < s->suspects_max)
        s->suspects_max = share;
    if (session_is_reserved(s))
        session_refresh(core, s);
}

void suspects_remove(struct job *job)
{
    job->suspect = false;
    job->session->suspects--;
    job->session->apart_seen = 0;
}

/* ---- suspects that wait ---- */

void suspects_set_aside(struct core *core, struct job *job)
{
    window_leave(core, job);
    job->place = PLACE_APART;
    list_push_back(&core->apart, &job->link);
    core->apart_serial++;
}

static bool fits(const struct core *core, const struct session *s, const struct job *job)
{
    return suspects_admit(s, job) && session_handles(s, lane_at(core, job->head.lane));
}

bool suspects_await(const struct core *core, struct session *s)
{
    if (s->apart_seen == core->apart_serial)
        return false;
    LIST_FOREACH (it, &core->apart)
        if (fits(core, s, CONTAINER_OF(it, const struct job, link)))
            return true;
    s->apart_seen = core->apart_serial;
    return false;
}

static void recall_for(struct core *core, const struct session *s)
{
    LIST_FOREACH_SAFE (it, &core->apart) {
        struct job *job = CONTAINER_OF(it, struct job, link);
        if (!fits(core, s, job))
            continue;
        job_unplace(core, job);
        window_place(core, job);
    }
}

void suspects_recall(struct core *core)
{
    LIST_FOREACH (it, &core->hungry) {
        struct session *s = CONTAINER_OF(it, struct session, hungry);
        if (s->out < s->slots && suspects_await(core, s))
            recall_for(core, s);
    }
}

bool suspects_occupy(const struct core *core, const struct lane *lane)
{
    uint32_t reserved = 0;
    LIST_FOREACH (it, &core->sessions) {
        const struct session *s = CONTAINER_OF(it, const struct session, link);
        reserved += session_is_reserved(s) && s->serving && session_handles(s, lane);
    }
    return reserved == lane->servers;
}
