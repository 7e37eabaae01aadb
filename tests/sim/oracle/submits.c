/* submits.c: tracks which submit each job comes from, and which orders were sent for it. */
#include "tests/sim/oracle/inner.h"

#define KEY_KEPT_MS 86400000u

void oracle_on_submit(struct oracle *o, uint64_t process, struct slice args)
{
    struct call *c = find_or_add_entry(o, &o->calls, args, SLICE_EMPTY, sizeof *c);
    c->process = process;
    c->args = copy_to_arena(o, args);
    c->unanswered++;
}

void oracle_on_submit_answer(struct oracle *o, uint64_t process, struct slice args, uint64_t id)
{
    struct call *c = find_or_add_entry(o, &o->calls, args, SLICE_EMPTY, sizeof *c);
    const struct origin *from = strmap_get(&o->by_args, args);
    if (c->unanswered-- == 0)
        fail_promise(o, PROMISE_TOLD, id, "is answered twice in process %" PRIu64, process);
    c->refused = !id;
    if (id && !(from && (from->repeated || from->acked_id == id)))
        fail_promise(o, PROMISE_TOLD, id, "is reported as stored, which the broker has not said");
}

/* ---- SUBMIT ---- */

static void register_submitted_job(struct oracle *o, struct origin *from)
{
    struct origin *twin = strmap_get(&o->by_args, from->args);
    list_push_back(&o->origins, &from->link);
    if (twin && !from->key.len && !from->options->source)
        fail_promise(o, PROMISE_ORIGIN, twin->id, "is submitted under a second number");
    if (twin)
        twin->repeated = from->repeated = true;
    else
        assert_allocated(o, strmap_put(&o->by_args, from->args, from) == 0);
}

void on_submit(struct oracle *o, struct seen_session *s, const struct msg_submit *m)
{
    if (idmap_get(&s->submits, m->number))
        return;
    struct msg_submit rest = *m, *options = alloc_in_arena(o, sizeof *options);
    struct origin *all = alloc_in_arena(o, m->count * sizeof *all);
    *options = *m;
    o->retains |= (m->has & MSG_BIT(submit, retain_for_ms)) != 0;
    options->queue = copy_to_arena(o, m->queue);
    options->kind = copy_to_arena(o, m->kind);
    options->batch = copy_to_arena(o, m->batch);
    options->after = copy_to_arena(o, m->after);
    options->on_failure = copy_to_arena(o, m->on_failure);
    assert_allocated(o, idmap_put(&s->submits, m->number, all) == 0);
    for (uint32_t i = 0; i < m->count; i++) {
        struct slice group = column_shift(&rest.group_lengths, &rest.group_keys);
        struct slice unique = column_shift(&rest.unique_lengths, &rest.unique_keys);
        bool own_group = unique.len && !group.len;
        all[i] =
            (struct origin){.options = options,
                            .args = copy_to_arena(o, column_shift(&rest.arg_lengths, &rest.args)),
                            .key = copy_to_arena(o, column_shift(&rest.key_lengths, &rest.keys)),
                            .group = copy_to_arena(o, own_group ? unique : group),
                            .arrived_ms = now_ms(o),
                            .ordered = m->ordered || own_group,
                            .gives_way = unique.len && (own_group || !m->ordered),
                            .skip_parked = m->skip_parked || own_group};
        register_submitted_job(o, &all[i]);
    }
}

static void check_and_claim_idempotency_key(struct oracle *o, const struct origin *from,
                                            const struct seen_job *j)
{
    const struct seen_job **holder = find_or_add_entry(o, &o->by_key, from->options->queue,
                                                       from->key, sizeof(struct seen_job *));
    const struct seen_job *first = *holder && (*holder)->id > j->id ? j : *holder;
    if (first && !may_have_received_order(first, CANCEL | DELETE) &&
        !first->origin->options->temporary_keys && !first->origin->options->idempotency_until &&
        !o->clock_set && now_ms(o) < first->origin->arrived_ms + KEY_KEPT_MS)
        fail_promise(o, PROMISE_ORIGIN, j->id, "is the second with the idempotency key %.*s",
                     SLICE_FMT(from->key));
    if (!first || first == *holder)
        *holder = j;
}

/* Records that the submit `from` has created job `j`. */
static void bind_origin(struct oracle *o, struct origin *from, struct seen_job *j)
{
    if (j->origin == from)
        return;
    if (from->id)
        fail_promise(o, PROMISE_ORIGIN, j->id, "is the second that one submit has created");
    if (j->origin)
        fail_promise(o, PROMISE_ENDS_ONCE, j->id, "stands for two different submits");
    from->id = j->id;
    j->origin = from;
    j->queue = from->options->queue;
    j->kind = from->options->kind;
    j->group = from->group;
    if (from->key.len)
        check_and_claim_idempotency_key(o, from, j);
}

void on_submit_ack(struct oracle *o, const struct seen_session *s, const struct msg_submit_ack *m)
{
    struct origin *all = idmap_get(&s->submits, m->number);
    if (!all || all->options->count != m->count)
        fail_promise(o, PROMISE_ORIGIN, m->first_id, "is acknowledged, and was not submitted");
    for (uint32_t i = 0; i < m->count; i++) {
        uint64_t id = id_at(m->ids, m->first_id, i);
        if (all[i].acked && all[i].acked_id != id)
            fail_promise(o, PROMISE_ENDS_ONCE, all[i].acked_id, "is acknowledged again as another");
        all[i].acked = true;
        all[i].acked_id = id;
        if (!m->outcomes.len || m->outcomes.data[i] == SUBMIT_NEW)
            bind_origin(o, &all[i], find_or_add_job(o, id));
        else if (id)
            (void)find_or_add_job(o, id); /* the job that it duplicates must end, too */
    }
}

void check_and_bind_origin(struct oracle *o, const struct start *start)
{
    struct seen_job *j = start->job;
    struct origin *from = strmap_get(&o->by_args, start->args);
    if (!from)
        fail_promise(o, PROMISE_ORIGIN, j->id, "starts with args that nobody has submitted");
    if (from->repeated)
        return;
    if (!slice_eq(from->options->queue, start->queue) ||
        !slice_eq(from->options->kind, start->kind))
        fail_promise(o, PROMISE_ORIGIN, j->id, "starts in another queue or as another kind");
    /* with a debounce, a later submit may have replaced the args */
    if (!from->options->debounce_ms)
        bind_origin(o, from, j);
}

/* ---- orders ---- */

static void record_order_by_ids(struct oracle *o, struct slice ids, unsigned orders)
{
    for (uint32_t i = 0; i < ids.len / sizeof(uint64_t); i++) {
        struct seen_job *j = idmap_get(&o->jobs, slice_u64_at(ids, i));
        if (j)
            j->orders |= orders;
    }
}

static bool filter_is_empty_or_equal(struct slice filter, struct slice name)
{
    return !filter.len || slice_eq(filter, name);
}

static void record_order_by_filter(struct oracle *o, const struct msg_cancel *filter,
                                   unsigned orders)
{
    LIST_FOREACH (it, &o->origins) {
        struct origin *from = CONTAINER_OF(it, struct origin, link);
        if (filter_is_empty_or_equal(filter->queue, from->options->queue) &&
            filter_is_empty_or_equal(filter->kind, from->options->kind) &&
            filter_is_empty_or_equal(filter->group_key, from->group) &&
            (!filter->batch.len || from->options->batch.len))
            from->orders |= orders;
    }
}

void on_cancel(struct oracle *o, const struct msg_cancel *m)
{
    record_order_by_ids(o, m->ids, CANCEL);
    if (m->all)
        record_order_by_filter(o, m, CANCEL);
}

void on_parked_order(struct oracle *o, const struct msg_parked *m)
{
    static const unsigned orders[] = {[PARKED_RETRY] = RETRY,
                                      [PARKED_DELETE] = DELETE,
                                      [PARKED_RUN_NOW] = RETRY | HURRY,
                                      [PARKED_FROM_START] = RETRY | HURRY | FROM_START,
                                      [PARKED_RETRY_FROM_START] = RETRY | FROM_START,
                                      [PARKED_RUN_DELAYED] = HURRY,
                                      [PARKED_NEW_KEYS] = RETRY | HURRY | FROM_START | NEW_KEYS,
                                      [PARKED_RETRY_NEW_KEYS] = RETRY | FROM_START | NEW_KEYS};
    struct msg_cancel filter = {
        .queue = m->queue, .kind = m->kind, .group_key = m->group_key, .batch = m->batch};
    record_order_by_ids(o, m->ids, orders[m->action]);
    if (m->all)
        record_order_by_filter(o, &filter, orders[m->action]);
}

/* A job without an origin may have got any order, since schedules cancel their own runs. */
bool may_have_received_order(const struct seen_job *j, unsigned orders)
{
    return !j->origin || (j->orders | j->origin->orders) & orders;
}
