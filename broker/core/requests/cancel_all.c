/* cancel_all.c: cancel by filter, in slices of limited size. The store finds the matching jobs, and
 * each is then cancelled as by ID. The answer says where the slice ended, and the client continues
 * from there, so nothing needs to be remembered here. */
#include "broker/core/requests/inner.h"

/* Jobs per slice: one commit, which takes the store some milliseconds. */
#define SLICE_PLAIN 4096
#define SLICE_BY_ID 512 /* each of these changes rows in several tables */

/* Progress of a slice. */
struct cancelling {
    route_t route;
    uint64_t request, upto;
    int state;
    uint64_t after; /* the last batch that changed any of its jobs */
    uint32_t cancelled, running;
};

static void answer(struct core *core, const struct cancelling *x, const struct match_at *at,
                   bool more)
{
    struct action *a = core_emit_after(core, x->after, ACT_REPLY_CANCELLED, x->route, x->request);
    a->cancelled.count = x->cancelled;
    a->cancelled.running = x->running;
    a->cancelled.more = more;
    if (more)
        a->cancelled.at = *at;
    a->cancelled.upto = x->upto;
}

static void take(struct core *core, struct cancelling *x, struct job *job)
{
    uint8_t state = job->head.state;
    bool lives = state == JOB_SCHEDULED || state == JOB_READY || state == JOB_RUNNING;
    if (lives && (x->state < 0 || x->state == state)) {
        cancel_job(core, job);
        x->cancelled++;
        x->running += state == JOB_RUNNING;
    }
    if (job->batch > x->after) /* includes changes that others have just made */
        x->after = job->batch;
}

/* All running jobs are in memory. A cancelled job is no longer running, so the next slice starts
 * from the beginning again. */
static void cancel_running(struct core *core, const struct event *e, struct cancelling *x)
{
    LIST_FOREACH (si, &core->sessions) {
        struct session *s = CONTAINER_OF(si, struct session, link);
        LIST_FOREACH_SAFE (ji, &s->jobs) {
            struct job *job = CONTAINER_OF(ji, struct job, link);
            const struct lane *lane = lane_at(core, job->head.lane);
            if (job->place != PLACE_OUT || job->head.id > x->upto ||
                !group_filter_matches(e->cancel_all.group, job->spec->group_key) ||
                !job_batch_filter_matches(e->cancel_all.batch, job->spec->batch) ||
                !access_selects(e->access, e->cancel_all.queue, e->cancel_all.kind,
                                lane->queue->name, lane->kind))
                continue;
            if (x->cancelled == SLICE_PLAIN) {
                answer(core, x, &e->cancel_all.from, true);
                return;
            }
            take(core, x, job);
        }
    }
    answer(core, x, &e->cancel_all.from, false);
}

static uint64_t highest_id(const struct core *core)
{
    return core->id_counter << 8 | 0xff;
}

/* Batches come first, in slices of their own: then they take no members that the walk would miss.
 */
static void cancel_batches(struct core *core, const struct event *e, struct cancelling *x)
{
    struct slice name = core_keep(core, e->cancel_all.batch);
    const struct access *access = access_for_store(core, e->access);
    struct op *op = core_op(core, OP_BATCH_CANCEL);
    op->batch_cancel.name = name;
    op->batch_cancel.after = e->cancel_all.from.seq;
    op->access = access;
    op->owner = x;
    core_add_read_cost(core, job_batch_filter_is_exact(name) ? 1 : SLICE_PLAIN);
}

void on_stored_batch_cancel(struct core *core, struct op *op)
{
    struct cancelling *x = op->owner;
    uint64_t last = op->batch_cancel.last;
    work_for(core, EV_CANCEL_ALL, x->route);
    x->upto = highest_id(core);
    answer(core, x, &(struct match_at){.batches = last != 0, .seq = last}, true);
}

static void ask_store(struct core *core, const struct event *e, struct cancelling *x)
{
    struct slice queue = core_keep(core, e->cancel_all.queue);
    struct slice kind = core_keep(core, e->cancel_all.kind);
    struct slice group = core_keep(core, e->cancel_all.group);
    struct slice batch = core_keep(core, e->cancel_all.batch);
    const struct access *access = access_for_store(core, e->access);
    struct op *op = core_op(core, OP_MATCH);
    op->match.queue = queue;
    op->match.kind = kind;
    op->match.group = group;
    op->match.batch = batch;
    op->access = access;
    op->match.upto = x->upto;
    op->match.from = e->cancel_all.from;
    if (x->state == JOB_SCHEDULED || group.len) /* such jobs have rows by ID */
        op->match.from.by_id = true;
    op->match.limit = op->match.from.by_id ? SLICE_BY_ID : SLICE_PLAIN;
    op->owner = x;
    core_add_read_cost(core, op->match.limit + core->lane_count);
}

/* With further filters, the rest of a batch is to go on. */
static bool means_whole_batches(const struct event *e)
{
    return e->cancel_all.batch.len && e->cancel_all.state < 0 && !e->cancel_all.queue.len &&
           !e->cancel_all.kind.len && !e->cancel_all.group.len;
}

void core_on_cancel_all(struct core *core, const struct event *e)
{
    if (!request_require_session(core, e))
        return;
    struct cancelling x = {.route = e->route, .request = e->request, .state = e->cancel_all.state};
    x.upto = e->cancel_all.upto ? e->cancel_all.upto : highest_id(core);
    bool batches = means_whole_batches(e) && (!e->cancel_all.upto || e->cancel_all.from.batches);
    if (x.state == JOB_RUNNING) {
        cancel_running(core, e, &x);
        return;
    }
    struct cancelling *kept = batch_alloc(core_batch(core), sizeof *kept);
    if (!kept) {
        core_fail(core, "out of memory for a request");
        return;
    }
    *kept = x;
    (batches ? cancel_batches : ask_store)(core, e, kept);
}

void on_stored_match(struct core *core, struct op *op)
{
    struct cancelling *x = op->owner;
    work_for(core, EV_CANCEL_ALL, x->route);
    for (uint32_t i = 0; i < op->match.count && !core->failed; i++) {
        const struct record *r = &op->match.records[i];
        struct job *job = job_find(core, r->head.id);
        if (!job && lane_at(core, r->head.lane))
            job = job_load(core, &r->head, &r->spec);
        if (!job)
            continue;
        take(core, x, job);
        job_seen(core, job);
    }
    answer(core, x, &op->match.at, op->match.more);
}
