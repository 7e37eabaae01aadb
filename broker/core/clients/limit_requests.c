/* limit_requests.c: handles LIMIT_SET, which changes a limit or hold, and LIMITS, which lists
 * them. */
#include <stdlib.h>

#include "broker/core/clients/inner.h"

static void reply_with_limit(struct core *core, uint64_t after, const struct event *e,
                             const struct limit_view *view)
{
    struct limit_view *copy = core_memory(core, after, sizeof *copy);
    if (!copy)
        return;
    *copy = *view;
    copy->row.name = core_copy(core, after, view->row.name);
    copy->row.hold = hold_to_unix_time(core, view->row.hold);
    struct action *a = core_emit_after(core, after, ACT_REPLY_LIMITS, e->route, e->request);
    a->limits.views = copy;
    a->limits.count = 1;
    a->limits.one = true;
}

void on_stored_group_limit(struct core *core, struct op *op)
{
    const struct request *r = op->owner;
    if (!r)
        return; /* a handler requested this hold, and nobody waits for a reply */
    struct event e = {.route = r->route, .request = r->request};
    work_for(core, EV_LIMIT_SET, r->route);
    if (op->result)
        request_refuse(core, &e, MUSTER_EINVAL, WHY_BURST_ALONE);
    else
        reply_with_limit(core, 0, &e, &op->group_limit.view);
}

void core_on_limit_set(struct core *core, const struct event *e)
{
    struct limit_change change = e->limit_set;
    struct limit_row *to = &change.to;
    if (!request_require_session(core, e))
        return;
    if (to->hold.until_ms)
        to->hold.until_ms += core_smooth_ms(core);
    if (to->scope == LIMIT_OF_GROUP) {
        struct request *r = request_new(core, e);
        add_group_limit_op(core, change)->owner = r;
        return;
    }
    enum ignore_reason why = limiter_change(core, &change);
    if (why) {
        request_refuse(core, e, why == WHY_LIMITS_FULL ? MUSTER_EFULL : MUSTER_EINVAL, why);
        return;
    }
    const struct limiter *l = limiter_find(core, to->scope, to->name);
    struct limit_view view = {.row = {.scope = to->scope, .name = to->name}};
    if (l)
        view = (struct limit_view){l->row, l->used};
    reply_with_limit(core, core->limiters.batch, e, &view);
}

/* Sorts kinds first, then queues by name. The limit for a queue's groups follows that of the
 * queue. */
static int compare_limits(const void *a, const void *b)
{
    const struct limit_row *x = &((const struct limit_view *)a)->row;
    const struct limit_row *y = &((const struct limit_view *)b)->row;
    bool alike = (x->scope == LIMIT_OF_KIND) == (y->scope == LIMIT_OF_KIND);
    int order = alike ? slice_compare(x->name, y->name) : 0;
    return order ? order : x->scope - y->scope;
}

/* Leaves out queues that the sender's key does not include. Replies at once, because replies that
 * wait for a hanging store would fill the memory. */
void core_on_limits(struct core *core, const struct event *e)
{
    const struct strmap *maps = core->limiters.by_name;
    size_t most = 1;
    uint32_t count = 0;
    if (!request_require_session(core, e))
        return;
    for (int scope = 0; scope < LIMIT_OF_GROUP; scope++)
        most += maps[scope].count;
    struct limit_view *views = core_memory(core, 0, most * sizeof *views);
    if (!views)
        return;
    for (int scope = 0; scope < LIMIT_OF_GROUP; scope++) {
        size_t cursor = 0;
        for (const struct limiter *l; (l = strmap_next(&maps[scope], &cursor));) {
            if (scope == LIMIT_OF_KIND || access_covers(e->access, l->row.name))
                views[count++] = limiter_view(core, l);
        }
    }
    qsort(views, count, sizeof *views, compare_limits);
    struct action *a = core_emit(core, ACT_REPLY_LIMITS, e->route, e->request);
    a->limits.views = views;
    a->limits.count = count;
}
