/* doubt.c: jobs that may have been handed out before the broker started. A session that lists one
 * adopts it. When all stored sessions have reported, the others never ran, unless the data is from
 * a backup. If the restart grace is over first, they may have run, too: they count as lapsed, but
 * not as lost. */
#include "broker/core/state.h"

#define DOUBT_SLICE 4000 /* jobs released in one step */

static void boot_worker(struct core *core, const struct boot_worker *w)
{
    if (session_is_unknown(w->session)) {
        core->restored = core->may_have_run = true;
        return;
    }
    struct session *s = session_new(core, w->session);
    if (!s) {
        core_fail(core, "out of memory for the sessions");
        return;
    }
    s->drained = w->drained;
    if (!w->lapsed) {
        s->awaited = true;
        core->awaited++;
    }
}

static void boot_doubt(struct core *core, const struct boot *boot)
{
    for (uint32_t i = 0; i < boot->doubt_count; i++) {
        const struct record *r = &boot->doubt[i];
        struct job *job = lane_at(core, r->head.lane) ? job_load(core, &r->head, &r->spec) : NULL;
        if (!job)
            continue;
        job->place = PLACE_DOUBT;
        list_push_back(&core->doubt, &job->link);
        core->doubt_count++;
    }
}

static void boot_queues(struct core *core, const struct boot *boot)
{
    for (uint32_t i = 0; i < boot->queue_count && !core->failed; i++) {
        struct queue *q = queue_get(core, boot->queues[i].name);
        if (!q) {
            core_fail(core, "out of memory for the queues");
            return;
        }
        q->exists = true;
        q->paused = boot->queues[i].paused;
    }
}

static void boot_lanes(struct core *core, const struct boot *boot)
{
    for (uint32_t i = 0; i < boot->lane_count && !core->failed; i++) {
        struct queue *q = queue_get(core, boot->lanes[i].queue);
        struct lane *lane = q ? lane_new(core, q, boot->lanes[i].kind, boot->lanes[i].lane) : NULL;
        if (!lane) {
            core_fail(core, "out of memory for the lanes");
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
    boot_queues(core, boot);
    boot_lanes(core, boot);
    for (uint32_t i = 0; i < boot->worker_count; i++)
        boot_worker(core, &boot->workers[i]);
    defaults_boot(core, boot);
    schedules_boot(core, boot);
    boot_doubt(core, boot);
    core->grace_until = core_serving_ms(core) + core->options.restart_grace_ms;
    due_tick(core); /* requests the first page of scheduled jobs */
}

void doubt_heard(struct core *core, struct session *s)
{
    if (s->awaited) {
        s->awaited = false;
        core->awaited--;
    }
}

static void lapse_awaited(struct core *core)
{
    LIST_FOREACH (it, &core->lapsed) {
        struct session *s = CONTAINER_OF(it, struct session, link);
        if (!s->awaited)
            continue;
        doubt_heard(core, s);
        s->heard = core_serving_ms(core);
        session_write(core, s, true);
    }
}

/* Not earlier: if the broker stops while jobs are in doubt, the next start has to know who may have
 * run them. */
static void doubt_over(struct core *core)
{
    if (core->awaited > 0)
        lapse_awaited(core);
    if (core->restored)
        core_op(core, OP_WORKER)->worker.drop = true; /* the session of zeros */
    core->restored = core->may_have_run = false;
}

void doubt_tick(struct core *core)
{
    if (core->grace_until && (core->awaited == 0 || core_serving_ms(core) >= core->grace_until)) {
        core->grace_until = 0;
        core->may_have_run = core->may_have_run || core->awaited > 0;
    }
    if (core->grace_until)
        return;
    for (uint32_t i = 0; i < DOUBT_SLICE && !list_empty(&core->doubt); i++)
        change_lapse(core, CONTAINER_OF(core->doubt.next, struct job, link), false);
    if (list_empty(&core->doubt))
        doubt_over(core);
}
