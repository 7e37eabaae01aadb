/* ops_groups.c: lists the groups of a queue, and describes the group of a blocked job. */
#include "broker/store/flow/flow.h"
#include "broker/store/ops/view.h"

/* Converts a time from the clock for delays to Unix ms. Returns 0 if the time has passed, or never
 * comes. */
static uint64_t future_time_to_unix_ms(const struct store *s, uint64_t ms)
{
    return ms > s->smooth_ms && ms != UINT64_MAX ? s->now_ms + (ms - s->smooth_ms) : 0;
}

static int fill_group_view(struct store *s, struct slice queue, const struct group_state *g,
                           struct group_view *ret)
{
    uint64_t until_ms = future_time_to_unix_ms(s, g->hold.until_ms);
    ret->state = *g;
    ret->state.hold = (struct hold){until_ms, until_ms ? g->hold.by : 0};
    return group_effective_limit(s, queue, g, &ret->limit);
}

/* Finds the job that `job` waits behind. An unordered job does not wait for unordered jobs of other
 * kinds, and is then first itself. */
static int describe_blocking_job(struct store *s, const struct group_record *g,
                                 const struct job_view *job, struct group_view *view)
{
    struct line_record first;
    struct record owner;
    int error = line_first(s, g, &first);
    if (!error) {
        if (!first.ordered && !job->spec.ordered && first.lane != job->head.lane)
            first = (struct line_record){.id = job->id, .lane = job->head.lane};
        view->first = (struct job_head){.id = first.id, .lane = first.lane};
        view->verdict =
            group_find_obstacle(&g->state, &view->limit, first.id, first.ordered, s->smooth_ms);
        view->verdict.until_ms = future_time_to_unix_ms(s, view->verdict.until_ms);
    } else if (error == MUSTER_ENOTFOUND && g->state.owner) {
        const struct job_head stopping = {.id = g->state.owner, .state = JOB_CANCELLED};
        error = job_get(s, g->state.owner, &owner);
        view->first = error ? stopping : owner.head;
        view->verdict.obstacle = GROUP_OWNED;
        return error == MUSTER_ENOTFOUND ? 0 : error;
    }
    return error;
}

int view_add_group(struct store *s, struct page *page, struct job_view *job)
{
    struct key k;
    struct group_record g;
    struct group_view *view = page_alloc(page, sizeof *view);
    if (!view)
        return store_nomem(s);
    view->name = job->spec.group_key;
    job->group = view;
    struct slice key = key_group(&k, job->queue, view->name);
    int error = group_read(s, key, &g);
    if (!error)
        error = fill_group_view(s, job->queue, &g.state, view);
    if (!error)
        error = describe_blocking_job(s, &g, job, view);
    return error == MUSTER_ENOTFOUND ? store_damaged(s, TABLE_GROUP, key) : error;
}

/* A group's row outlives its jobs until its rate has recovered. Such a row has nothing to show, and
 * is not listed. */
static bool should_list_group(const struct store *s, const struct op *op,
                              const struct group_state *g)
{
    bool limited = limit_is_set(&g->own) || g->hold.until_ms > s->smooth_ms;
    return limited || (!op->groups.limited && (g->active || g->blocked || g->owner));
}

static int append_group_view(struct store *s, struct op *op, struct page *page, struct slice name,
                             const struct group_state *g)
{
    struct group_view *view = &op->groups.views[op->groups.count++];
    view->name = page_copy(page, name);
    return fill_group_view(s, op->groups.queue, g, view);
}

static int list_groups(struct store *s, struct op *op, struct page *page)
{
    struct key from, k;
    struct dec d;
    struct group_record g;
    struct slice only = op->groups.only, queue, name;
    size_t prefix = op->groups.queue.len + 1;
    key_group(&from, op->groups.queue, only.len ? only : op->groups.after);
    if (!only.len)
        key_add_u8(&from, 0); /* makes the key of the next possible name */
    int error = flow_flush(s);
    for (uint32_t rows_read = 0; !error; rows_read++) {
        error = row_first(s, TABLE_GROUP, key_slice(&from), prefix, &k, &d);
        if (error)
            break;
        if (!key_group_split(key_slice(&k), &queue, &name) || !group_decode(&d, &g))
            return store_damaged(s, TABLE_GROUP, key_slice(&k));
        if (only.len && !slice_eq(name, only))
            break;
        if (rows_read == LOOK_MAX || op->groups.count == op->groups.limit) {
            op->groups.last = page_copy(page, slice_of(from.bytes + prefix, from.len - prefix - 1));
            return 0;
        }
        error =
            should_list_group(s, op, &g.state) ? append_group_view(s, op, page, name, &g.state) : 0;
        key_after(&from, key_slice(&k));
    }
    return error == MUSTER_ENOTFOUND ? 0 : error;
}

int op_groups(struct store *s, struct batch *b, struct op *op)
{
    (void)b;
    struct page *page = page_new();
    op->groups.views = page ? page_alloc(page, op->groups.limit * sizeof *op->groups.views) : NULL;
    op->groups.count = 0;
    op->groups.last = SLICE_EMPTY;
    return page_answer(page, op, op->groups.views ? list_groups(s, op, page) : store_nomem(s));
}
