/* doubt.c: jobs that may have been handed out before the broker started. A session that lists one
 * adopts it. When all stored sessions have reported, the others never ran, unless the data is from
 * a backup. If the restart grace is over first, they may have run, too: they count as lapsed, but
 * not as lost. */
#include "broker/core/workers/inner.h"

#define DOUBT_SLICE 4000 /* jobs released in one step */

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
        s->lost_ms = core->wall_ms;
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

static void release_some_jobs(struct core *core)
{
    for (uint32_t i = 0; i < DOUBT_SLICE && !list_empty(&core->doubt); i++) {
        if (core->rewritten.doubt >= SLICE_ARGS_BYTES)
            return;
        struct job *job = CONTAINER_OF(core->doubt.next, struct job, link);
        core->rewritten.doubt += job->head.args_bytes;
        change_lapse(core, job, LOSS_UNCOUNTED);
    }
}

void doubt_tick(struct core *core)
{
    if (core->grace_until && (core->awaited == 0 || core_serving_ms(core) >= core->grace_until)) {
        core->grace_until = 0;
        core->may_have_run = core->may_have_run || core->awaited > 0;
    }
    if (core->grace_until)
        return;
    release_some_jobs(core);
    if (list_empty(&core->doubt))
        doubt_over(core);
}
