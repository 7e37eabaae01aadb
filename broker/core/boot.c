/* boot.c: builds the core's state from what the store has read at the start. */
#include "broker/core/clients/inner.h"

static void restore_worker_session(struct core *core, const struct boot_worker *w)
{
    if (session_is_unknown(w->session)) {
        core->restored = core->may_have_run = true;
        return;
    }
    struct session *s = session_new(core, w->session);
    if (!s) {
        core_fail(core, "out of memory while restoring sessions");
        return;
    }
    s->name = core_own(core, w->name);
    s->lost_ms = w->lost_ms;
    s->drained = w->drained;
    if (!w->lapsed) {
        s->awaited = true;
        core->awaited++;
    }
}

static void load_jobs_in_doubt(struct core *core, const struct boot *boot, bool small)
{
    for (uint32_t i = 0; i < boot->doubt_count; i++) {
        const struct record *r = &boot->doubt[i];
        if ((r->head.args_bytes <= SMALL_ARGS_BYTES) != small)
            continue;
        struct job *job = lane_at(core, r->head.lane) ? job_load(core, &r->head, &r->spec) : NULL;
        if (!job)
            continue;
        job_set_baseline(job, r->checkpoint);
        job->place = PLACE_DOUBT;
        list_push_back(&core->doubt, &job->link);
        core->doubt_count++;
    }
}

static void load_queues(struct core *core, const struct boot *boot)
{
    for (uint32_t i = 0; i < boot->queue_count && !core->failed; i++) {
        struct queue *q = queue_get(core, boot->queues[i].name);
        if (!q)
            return;
        q->exists = true;
        q->paused = boot->queues[i].paused;
    }
}

static void load_lanes_and_marks(struct core *core, const struct boot *boot)
{
    for (uint32_t i = 0; i < boot->lane_count && !core->failed; i++) {
        struct queue *q = queue_get(core, boot->lanes[i].queue);
        struct lane *lane = q ? lane_new(core, q, boot->lanes[i].kind, boot->lanes[i].lane) : NULL;
        if (!lane) {
            core_fail(core, "out of memory while restoring lanes");
            return;
        }
        lane->stored = boot->lanes[i].priorities;
    }
    for (uint32_t i = 0; i < boot->mark_count && !core->failed; i++) {
        struct lane *lane = lane_at(core, boot->marks[i].lane);
        struct band *band = lane ? band_get(core, lane, boot->marks[i].priority) : NULL;
        if (band)
            band->mark = band->mark_stored = boot->marks[i].seq;
    }
}

void core_on_boot(struct core *core, const struct event *event)
{
    const struct boot *boot = event->boot.boot;
    core->booted = true;
    core->epoch = boot->epoch;
    core->id_counter = boot->id_high >> 8;
    core->smooth_offset = (int64_t)event->wall_ms - (int64_t)event->now_ms;
    core->clock_second = core_serving_ms(core) / 1000;
    limiters_boot(core, boot);
    load_queues(core, boot);
    load_lanes_and_marks(core, boot);
    for (uint32_t i = 0; i < boot->worker_count; i++)
        restore_worker_session(core, &boot->workers[i]);
    defaults_boot(core, boot);
    schedules_boot(core, boot);
    load_jobs_in_doubt(core, boot, true); /* they are released in this order */
    load_jobs_in_doubt(core, boot, false);
    unblock_on_store_report(core, &boot->flow);
    unblock_mark_admissions_stale(core);
    core->unblock.unsettled = boot->stopping;
    core->grace_until = core_serving_ms(core) + core->options.restart_grace_ms;
    due_tick(core); /* requests the first page of scheduled jobs */
    core->overdue_ms = boot->lane_count ? 0 : UINT64_MAX;
    overdue_tick(core);
}
