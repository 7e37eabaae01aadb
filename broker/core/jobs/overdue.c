/* overdue.c: ends waiting jobs whose time is up, wherever they wait. Each commit says when the
 * store may have some. */
#include "broker/core/jobs/inner.h"

#define OVERDUE_SLICE 1024 /* jobs in one commit */
#define CLOCK_MS      1000 /* the wall clock may be changed, so check it again after this time */

void overdue_tick(struct core *core)
{
    if (core->overdue_loading || core->overdue_ms > core->wall_ms)
        return;
    core_op(core, OP_OVERDUE)->overdue.most = OVERDUE_SLICE;
    core->overdue_loading = true;
}

uint64_t overdue_deadline(const struct core *core)
{
    if (core->overdue_loading || core->overdue_ms == UINT64_MAX)
        return UINT64_MAX;
    uint64_t wait_ms = core->overdue_ms > core->wall_ms ? core->overdue_ms - core->wall_ms : 0;
    return core->now_ms + (wait_ms < CLOCK_MS ? wait_ms : CLOCK_MS);
}

/* A job in memory is newer than its row. One in doubt may be running. */
static bool should_end(const struct core *core, const struct job *job)
{
    bool waits = job->head.state == JOB_READY || job->head.state == JOB_SCHEDULED;
    return waits && job->place != PLACE_DOUBT && is_overdue(core, &job->head, job->spec);
}

void on_stored_overdue(struct core *core, struct op *op)
{
    core->overdue_loading = false;
    for (uint32_t i = 0; i < op->overdue.count && !core->failed; i++) {
        const struct record *r = &op->overdue.records[i];
        struct job *job = job_find(core, r->head.id);
        if (!job && is_overdue(core, &r->head, &r->spec))
            job = job_load(core, &r->head, &r->spec);
        if (job && should_end(core, job))
            change_overdue(core, job);
    }
}
