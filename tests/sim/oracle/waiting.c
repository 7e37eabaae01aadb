/* waiting.c: checks jobs that wait for other jobs, either in an ordered group or for batches. */
#include "tests/sim/oracle/inner.h"

static bool may_have_ended(const struct oracle *o, const struct seen_job *j)
{
    const struct msg_submit *m = j->origin->options;
    return has_reported(j, OUTCOME_COMPLETED) || has_reported(j, OUTCOME_DISCARDED) ||
           may_have_received_order(j, CANCEL | DELETE) || m->expires_in_ms || m->after.len ||
           o->defaults_set || (m->discard_failed && may_be_parked(j)) || may_be_superseded(j);
}

static bool may_have_parked(const struct oracle *o, const struct seen_job *j)
{
    return j->origin->options->total_timeout_ms || (j->run && (j->run->older || !is_running(o, j)));
}

/* ---- order ---- */

static bool are_distinct_in_same_group(const struct seen_job *a, const struct seen_job *b)
{
    return a != b && slice_eq(a->group, b->group) && slice_eq(a->queue, b->queue);
}

static bool is_ordered(const struct seen_job *j)
{
    return j->origin && j->origin->ordered;
}

/* A job joins its group only once it is due. */
static bool must_block_later_ordered_jobs(const struct oracle *o, const struct seen_job *j)
{
    const struct msg_submit *m = j->origin->options;
    return !m->delay_ms && !m->at_ms && !m->debounce_ms && !may_have_ended(o, j) &&
           !(j->origin->skip_parked && may_have_parked(o, j));
}

void check_group_order(const struct oracle *o, const struct seen_job *j)
{
    size_t at = 0;
    if (!j->group.len)
        return;
    LIST_FOREACH (it, &o->out) {
        const struct seen_job *other = CONTAINER_OF(it, const struct seen_job, link);
        if ((is_ordered(j) || is_ordered(other)) && are_distinct_in_same_group(j, other) &&
            is_running(o, other))
            fail_promise(o, PROMISE_ORDER, j->id, "starts beside another of the group %.*s",
                         SLICE_FMT(j->group));
    }
    for (const struct seen_job *other; is_ordered(j) && (other = idmap_next(&o->jobs, &at, NULL));)
        if (other->id < j->id && is_ordered(other) && must_block_later_ordered_jobs(o, other) &&
            are_distinct_in_same_group(j, other))
            fail_promise(o, PROMISE_ORDER, j->id, "overtakes an earlier one of the group %.*s",
                         SLICE_FMT(j->group));
}

/* ---- batches ---- */

static bool is_member_of_named_batches(const struct seen_job *j, struct slice names)
{
    while (j->origin && j->origin->options->batch.len && names.len)
        if (slice_eq(job_batch_names_shift(&names), j->origin->options->batch))
            return true;
    return false;
}

/* A member that was not needed counts as completed. A batch with a retried member is open again,
 * so members that came after the waiter prove nothing about an end. */
static bool must_block_waiter(const struct oracle *o, const struct seen_job *member,
                              const struct origin *waiter)
{
    if (waiter->options->run_if == RUN_IF_COMPLETED)
        return !has_reported(member, OUTCOME_COMPLETED) &&
               member->origin->options->run_if != RUN_IF_FAILED;
    return waiter->options->run_if == RUN_IF_ENDED && member->known_ms < waiter->arrived_ms &&
           !may_have_ended(o, member) && !may_have_parked(o, member);
}

void check_awaited_batches(const struct oracle *o, const struct seen_job *j)
{
    size_t at = 0;
    struct slice after = j->origin ? j->origin->options->after : SLICE_EMPTY;
    for (const struct seen_job *other; after.len && (other = idmap_next(&o->jobs, &at, NULL));)
        if (is_member_of_named_batches(other, after) && must_block_waiter(o, other, j->origin))
            fail_promise(o, PROMISE_BATCHES, j->id, "starts before a member of %.*s is done",
                         SLICE_FMT(other->origin->options->batch));
}
