/* ends.c: checks how jobs have ended, both as reported to clients and as the final store has it. */
#include "broker/store/backup/verify.h"
#include "broker/store/store.h"
#include "tests/sim/oracle/inner.h"

#define PAGE_JOBS 1000

/* Whether something that was seen explains that the job has ended like this. */
static bool is_end_explained(const struct oracle *o, const struct seen_job *j, uint8_t state)
{
    const struct msg_submit *m = j->origin ? j->origin->options : NULL;
    if (!m || o->defaults_set)
        return true;
    if (state == JOB_CANCELLED)
        return may_have_received_order(j, CANCEL) || has_reported(j, OUTCOME_DISCARDED) ||
               m->after.len || (m->discard_failed && may_be_parked(j)) || may_be_superseded(j);
    if (state == JOB_EXPIRED)
        return m->expires_in_ms && !j->never_expires;
    return j->run || m->total_timeout_ms; /* it may have been parked before its newest run */
}

static void check_end_is_justified(const struct oracle *o, const struct seen_job *j, uint8_t state,
                                   struct slice result)
{
    if (state == JOB_COMPLETED &&
        !(has_reported(j, OUTCOME_COMPLETED) && slice_eq(result, j->run->result)))
        fail_promise(o, PROMISE_NEWEST, j->id, "is completed with a result that its run %u lacks",
                     j->run ? j->run->number : 0);
    if (!is_end_explained(o, j, state))
        fail_promise(o, PROMISE_ENDS_ONCE, j->id, "is %s without a cause", job_state_name(state));
    if (j->done_number && j->done_state != JOB_PARKED && j->done_state != state)
        fail_promise(o, PROMISE_ENDS_ONCE, j->id, "is %s, and was told to be %s",
                     job_state_name(state), job_state_name(j->done_state));
}

/* ---- what clients are told ---- */

void on_done(struct oracle *o, const struct msg_done *m)
{
    struct msg_done rest = *m;
    for (uint32_t i = 0; i < m->count; i++) {
        struct seen_job *j = find_or_add_job(o, slice_u64_at(m->ids, i));
        uint64_t number = m->number - m->count + 1 + i;
        struct slice result = column_shift(&rest.result_lengths, &rest.results);
        if (j->done_number && j->done_number != number)
            fail_promise(o, PROMISE_ENDS_ONCE, j->id, "has the ends %" PRIu64 " and %" PRIu64,
                         j->done_number, number);
        if (j->origin && !j->origin->options->notify)
            fail_promise(o, PROMISE_TOLD, j->id, "has its end told, for which nobody has asked");
        check_end_is_justified(o, j, m->states.data[i], result);
        j->done_number = number;
        j->done_state = m->states.data[i];
    }
}

void oracle_on_end_reported(struct oracle *o, uint64_t process, uint64_t id, uint8_t state,
                            struct slice result)
{
    struct seen_job *j = find_or_add_job(o, id);
    if (j->told || !j->done_number || j->done_state != state)
        fail_promise(o, PROMISE_TOLD, id, "is told to be %s in process %" PRIu64 ", %s",
                     job_state_name(state), process,
                     j->told ? "for the second time" : "which the broker has not said");
    check_end_is_justified(o, j, state, result);
    j->told = true;
}

/* ---- the final store ---- */

/* Looks for an unacknowledged submit that may have created the job, and binds it to the job, since
 * one submit explains only one job. Returns whether there is one. */
static bool claim_unacked_origin(struct oracle *o, const struct job_view *v)
{
    LIST_FOREACH (it, &o->origins) {
        struct origin *from = CONTAINER_OF(it, struct origin, link);
        if (!from->id && !from->acked && slice_eq(from->options->queue, v->queue) &&
            slice_eq(from->options->kind, v->kind)) {
            from->id = v->id;
            return true;
        }
    }
    return false;
}

/* A job that waits for a failure may be cancelled as not needed, which gets no handler. */
static bool surely_handles_cancel(const struct seen_job *j)
{
    const struct msg_submit *m = j->origin ? j->origin->options : NULL;
    return m && m->handle_cancelled && m->on_failure.len && m->run_if != RUN_IF_FAILED;
}

static void check_final_stored_job(struct oracle *o, const struct job_view *v)
{
    struct seen_job *j = find_or_add_job(o, v->id);
    uint8_t state = v->head.state;
    bool own = mark_failed_job_handled(o, v->spec.meta) || v->spec.nominal_ms;
    j->needs_handler = state == JOB_PARKED ? v->spec.on_failure.len > 0
                                           : state != JOB_COMPLETED && surely_handles_cancel(j);
    /* A handler inherits retain_for, so one that is cancelled unseen may be gone before its job. */
    j->needs_handler &= v->spec.retain_for_ms == RETAIN_FOR_UNSET;
    if (!j->origin && !own && !claim_unacked_origin(o, v))
        fail_promise(o, PROMISE_ORIGIN, j->id, "is in the store, and nobody has submitted it");
    if (j->in_store)
        fail_promise(o, PROMISE_ENDS_ONCE, j->id, "is in the store twice");
    j->in_store = true;
    if (state == JOB_SCHEDULED && !(v->head.flags & JOB_BLOCKED))
        check_no_missed_signal(o, j);
    if (state == JOB_READY || state == JOB_SCHEDULED)
        fail_promise(o, PROMISE_LIVENESS, j->id, "is still %s, in run %u",
                     v->head.flags & JOB_BLOCKED ? "blocked" : job_state_name(state), v->head.run);
    check_end_is_justified(o, j, state, v->result);
    if (has_reported(j, OUTCOME_COMPLETED) && j->run->counted && state != JOB_COMPLETED &&
        !may_have_received_order(j, CANCEL))
        fail_promise(o, PROMISE_ENDS_ONCE, j->id, "is %s, and its completion was acknowledged",
                     job_state_name(state));
}

static void check_all_final_stored_jobs(struct oracle *o, struct store *store)
{
    char why[VERIFY_TEXT_BYTES];
    struct batch *b = batch_new();
    assert_allocated(o, b);
    for (uint64_t after = 0, more = true; more; batch_reset(b)) {
        struct op *op = batch_op(b, OP_LIST);
        assert_allocated(o, op);
        b->wall_ms = *o->options.wall_ms;
        op->list.state = LIST_ANY;
        op->list.after = after;
        op->list.limit = PAGE_JOBS;
        if (store_commit(store, &b, 1, why, sizeof why) != 0)
            fail_promise(o, PROMISE_STORE, 0, "it cannot be read: %s", why);
        for (uint32_t i = 0; i < op->list.count; i++)
            check_final_stored_job(o, &op->list.views[i]);
        after = op->list.last;
        more = op->list.more;
    }
    batch_free(b);
}

static void verify_store(const struct oracle *o, struct store *store)
{
    struct verify v = {.engine = store_engine(store)};
    if (engine_begin(v.engine) != 0 || verify_records(&v) != 0 || v.problems > 0)
        fail_promise(o, PROMISE_STORE, 0, "it does not verify: %s", v.first);
    engine_abort(v.engine);
}

static void check_submitter_was_informed(const struct oracle *o, const struct call *c)
{
    const struct origin *from = strmap_get(&o->by_args, c->args);
    const struct seen_job *j = from ? idmap_get(&o->jobs, from->id) : NULL;
    if (from && from->repeated)
        return;
    if (c->refused && j && j->origin == from)
        fail_promise(o, PROMISE_TOLD, j->id, "is stored, and was reported as refused");
    if (idmap_get(&o->ended, c->process))
        return;
    if (c->unanswered)
        fail_promise(o, PROMISE_LIVENESS, 0, "process %" PRIu64 " has no answer to a submit",
                     c->process);
    if (j && from->options->notify && !j->told)
        fail_promise(o, PROMISE_TOLD, j->id, "has ended, and its program was not told");
}

static bool may_be_missing_from_store(const struct oracle *o, const struct seen_job *j)
{
    bool ended = has_reported(j, OUTCOME_COMPLETED) || is_end_explained(o, j, JOB_CANCELLED) ||
                 is_end_explained(o, j, JOB_EXPIRED);
    bool may_lapse =
        j->origin ? j->origin->options->has & MSG_BIT(submit, retain_for_ms) : o->retains;
    return (ended && (o->options.forgets || may_lapse)) ||
           (may_have_received_order(j, DELETE) && may_be_parked(j));
}

void oracle_check_final_state(struct oracle *o, struct store *store)
{
    size_t at = 0;
    check_all_final_stored_jobs(o, store);
    for (const struct seen_job *j; (j = idmap_next(&o->jobs, &at, NULL));) {
        if (!j->in_store && !may_be_missing_from_store(o, j))
            fail_promise(o, PROMISE_ENDS_ONCE, j->id, "is lost: the store does not have it");
        if (j->needs_handler && !j->handled && !o->options.forgets)
            fail_promise(o, PROMISE_HANDLERS, j->id,
                         "is parked, cancelled or expired, and has none");
    }
    at = 0;
    for (const struct call *c; (c = strmap_next(&o->calls, &at));)
        check_submitter_was_informed(o, c);
    verify_store(o, store);
    o->at_rest = true;
}
