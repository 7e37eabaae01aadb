/* runs.c: follows each run from JOBS through its handler to RESULTS and their acknowledgement. */
#include "tests/sim/oracle/inner.h"

bool has_reported(const struct seen_job *j, enum outcome outcome)
{
    return j->run && j->run->reported && j->run->outcome == outcome;
}

/* ---- starts ---- */

static void check_run_may_follow(const struct oracle *o, const struct start *start)
{
    const struct seen_job *j = start->job;
    if (j->done_number && j->done_state != JOB_PARKED)
        fail_promise(o, PROMISE_ENDS_ONCE, j->id, "starts after it was told to be %s",
                     job_state_name(j->done_state));
    if (!j->run)
        return;
    if (start->run <= j->run->number)
        fail_promise(o, PROMISE_TOKEN, j->id, "gets run %u after run %u", start->run,
                     j->run->number);
    if (is_running(o, j))
        fail_promise(o, PROMISE_LEASE, j->id, "gets run %u beside run %u", start->run,
                     j->run->number);
    if (j->run->counted || lease_holds(o, j->run)) /* so its report has been acted on */
        check_retry_is_allowed(o, start);
}

static void record_granted_run(struct oracle *o, const struct start *start)
{
    struct seen_job *j = start->job;
    struct seen_run *r = alloc_in_arena(o, sizeof *r);
    *r = (struct seen_run){.older = j->run,
                           .number = start->run,
                           .attempt = start->attempt,
                           .holder = start->worker,
                           .granted_ms = now_ms(o),
                           .lapses = start->worker->lapses,
                           .has_total = !j->origin || j->origin->options->total_timeout_ms,
                           .args = copy_to_arena(o, start->args),
                           .limit_ms = start->timeout_ms,
                           .timeout_ms = now_ms(o) + start->timeout_ms};
    j->run = r;
    if (!j->queue.len) {
        j->queue = copy_to_arena(o, start->queue);
        j->kind = copy_to_arena(o, start->kind);
        j->group = copy_to_arena(o, start->group);
    }
    list_remove(&j->link);
    list_push_back(&o->out, &j->link);
}

static void check_and_record_start(struct oracle *o, const struct start *start)
{
    const struct seen_job *failed = mark_failed_job_handled(o, start->meta);
    if (failed)
        check_failure_handler(o, start, failed);
    else if (start->schedule.len)
        check_nominal_time(o, start);
    else
        check_and_bind_origin(o, start);
    check_run_may_follow(o, start);
    check_attempts_and_start_time(o, start);
    check_start_checkpoint(o, start);
    record_granted_run(o, start);
    check_limits(o, start);
    check_queue_slots_not_exceeded(o, start);
    check_group_order(o, start->job);
    check_awaited_batches(o, start->job);
}

/* Returns the name with this number, counted from 1, or an empty slice for 0. */
static struct slice name_at(const struct strs *names, uint32_t number)
{
    struct slice name = SLICE_EMPTY;
    for (size_t cursor = 0; number > 0 && strs_next(names, &cursor, &name);)
        number--;
    return name;
}

void on_jobs(struct oracle *o, struct seen_session *s, const struct msg_jobs *m)
{
    struct msg_jobs rest = *m;
    for (uint32_t i = 0; i < m->count; i++) {
        struct start start = {
            .job = find_or_add_job(o, id_at(m->ids, m->first_id, i)),
            .worker = s,
            .hello = m->hello,
            .run = u32_at_or_default(m->runs, i, 1),
            .attempt = u32_at_or_default(m->attempts, i, 1),
            .timeout_ms =
                u32_at_or_default(m->run_timeouts_ms, i, (uint32_t)job_spec_default.run_timeout_ms),
            .queue = name_at(&m->queues, u32_at_or_default(m->lanes, i, 0) + 1),
            .kind = name_at(&m->kinds, u32_at_or_default(m->lanes, i, 0) + 1),
            .group = column_shift(&rest.group_lengths, &rest.group_keys),
            .args = column_shift(&rest.arg_lengths, &rest.args),
            .meta = column_shift(&rest.meta_lengths, &rest.metas),
            .checkpoint = column_shift(&rest.checkpoint_lengths, &rest.checkpoints),
            .schedule = name_at(&m->schedules, u32_at_or_default(m->schedule_of, i, 0)),
            .nominal_ms = m->nominals_ms.len ? slice_u64_at(m->nominals_ms, i) : 0};
        check_and_record_start(o, &start);
    }
}

/* ---- handlers ---- */

static struct seen_run *find_granted_run_or_fail(const struct oracle *o, uint64_t id,
                                                 uint32_t number)
{
    const struct seen_job *j = idmap_get(&o->jobs, id);
    for (struct seen_run *r = j ? j->run : NULL; r; r = r->older)
        if (r->number == number)
            return r;
    fail_promise(o, PROMISE_TOKEN, id, "has run %u at a worker, which was never granted", number);
}

void oracle_handler_began(struct oracle *o, struct oracle_run run, struct slice args)
{
    struct seen_run *r = find_granted_run_or_fail(o, run.id, run.run);
    if (r->began || r->reported)
        fail_promise(o, PROMISE_TOKEN, run.id, "begins run %u, which has %s", run.run,
                     r->began ? "begun before" : "been given back");
    if (!slice_eq(args, r->args))
        fail_promise(o, PROMISE_ORIGIN, run.id, "reaches its handler with other args");
    check_handler_may_begin(o, find_or_add_job(o, run.id), r, run.clock_us);
    r->began = true;
}

void oracle_handler_ended(struct oracle *o, struct oracle_run run, uint8_t outcome,
                          struct slice result)
{
    struct seen_run *r = find_granted_run_or_fail(o, run.id, run.run);
    r->returned = true;
    r->outcome = outcome;
    r->result = copy_to_arena(o, result);
}

/* ---- results ---- */

static bool report_matches_run(const struct seen_run *r, uint8_t outcome, struct slice result)
{
    if (!r->began)
        return outcome == OUTCOME_RELEASED || outcome == OUTCOME_CANCELLED;
    return r->returned && outcome == r->outcome && slice_eq(result, r->result);
}

void on_results(struct oracle *o, const struct seen_session *s, const struct msg_results *m)
{
    struct msg_results rest = *m;
    for (uint32_t i = 0; i < m->count; i++) {
        uint64_t id = id_at(m->ids, m->first_id, i);
        struct seen_run *r = find_granted_run_or_fail(o, id, u32_at_or_default(m->runs, i, 1));
        uint8_t outcome = m->outcomes.len ? m->outcomes.data[i] : (uint8_t)OUTCOME_COMPLETED;
        struct slice result = column_shift(&rest.result_lengths, &rest.results);
        struct slice detail = column_shift(&rest.detail_lengths, &rest.details);
        if (r->holder != s || !report_matches_run(r, outcome, result))
            fail_promise(o, PROMISE_NEWEST, id, "has a report that run %u has not made", r->number);
        if (r->reported)
            continue;
        r->reported = true;
        r->outcome = outcome;
        r->results_number = m->number;
        r->reported_ms = now_ms(o);
        if (detail.len && wire_decode_detail(copy_to_arena(o, detail), &r->detail) != 0)
            fail_promise(o, PROMISE_NEWEST, id, "has a report with a malformed DETAIL");
    }
}

void on_results_ack(struct oracle *o, const struct seen_session *s, uint64_t number)
{
    LIST_FOREACH_SAFE (it, &o->out) {
        struct seen_run *r = CONTAINER_OF(it, struct seen_job, link)->run;
        if (r->holder != s || !r->reported || r->results_number > number)
            continue;
        r->counted = lease_holds(o, r);
        r->lease_lost = !r->counted;
        list_remove(it);
    }
}
