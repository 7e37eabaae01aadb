/* request_checks.c: what all requests of clients share: checking the sender and its rights, and
 * reading the jobs that they are about. */
#include "broker/core/clients/inner.h"

void request_refuse(struct core *core, const struct event *e, int error, enum ignore_reason why)
{
    report_ignored(core, why, 0, 0);
    struct action *a = core_emit(core, ACT_REPLY_CODE, e->route, e->request);
    a->reply.error = error;
    a->reply.text = ignore_reason_text(why);
}

/* The sender must have sent HELLO, because the answer goes to the route of a known session.
 * Otherwise, it gets UNKNOWN. */
bool request_require_session(struct core *core, const struct event *e)
{
    if (e->route == 0)
        return true; /* the broker itself asks */
    struct client *c = client_on(core, e->route);
    if (!c) {
        report_ignored(core, WHY_NOT_GREETED, 0, 0);
        core_emit(core, ACT_CLIENT_UNKNOWN, e->route, 0);
        return false;
    }
    client_touch(core, c);
    return true;
}

/* An order is answered with its second read. */
static bool is_answered_with_values(const struct request *r)
{
    return !r->schedule && r->type != EV_LOG &&
           (r->type == EV_GET || r->type == EV_WAIT || r->changed);
}

void request_read_jobs_from_store(struct core *core, struct request *r, const uint64_t *ids,
                                  uint32_t count)
{
    uint64_t *copy = batch_alloc(core_batch(core), (count ? count : 1) * sizeof *copy);
    if (!r || !copy) {
        core_fail(core, "out of memory for a request");
        return;
    }
    if (count)
        memcpy(copy, ids, count * sizeof *ids);
    struct op *op = core_op(core, OP_JOBS);
    op->jobs.ids = copy;
    op->jobs.count = count;
    op->jobs.lane_probe = true;
    op->jobs.with_steps = (r->type == EV_GET || r->type == EV_WAIT) && r->route != 0;
    op->jobs.may_defer = op->jobs.with_steps;
    op->jobs.preview = is_answered_with_values(r) ? r->preview : PREVIEW_MIN;
    op->jobs.step = r->step;
    op->jobs.after_order = r->effects.len > 0;
    op->owner = r;
    core_add_read_cost(core, count + core->lane_count);
}

void request_reread_jobs(struct core *core, const struct request *like, bool changed,
                         const uint64_t *ids, uint32_t count)
{
    struct request *r = batch_alloc(core_batch(core), sizeof *r);
    if (r) {
        *r = *like;
        r->changed = changed;
        r->effects = core_keep(core, like->effects);
        r->step = core_keep(core, like->step);
    }
    request_read_jobs_from_store(core, r, ids, count);
}

bool request_may_access(const struct core *core, const struct request *r, struct slice queue)
{
    if (r->whole)
        return true;
    const struct client *c = client_on(core, r->route);
    return c && access_covers(c->access, queue);
}

static bool may_see_job(const struct core *core, const struct request *r,
                        const struct job_view *view)
{
    const struct lane *lane = lane_at(core, view->head.lane);
    return request_may_access(core, r, view->queue.len || !lane ? view->queue : lane->queue->name);
}

/* A hidden job is reported as "gone", as the store reports an ID that no longer exists. Any other
 * answer would reveal that there is such a job. */
void hide_forbidden_jobs(const struct core *core, const struct request *r, struct job_view *views,
                         uint32_t count)
{
    for (uint32_t i = 0; i < count && !r->whole; i++)
        if (views[i].error == 0 && !may_see_job(core, r, &views[i]))
            views[i] = (struct job_view){.id = views[i].id, .error = MUSTER_EGONE};
}
