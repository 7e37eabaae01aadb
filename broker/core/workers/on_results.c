/* on_results.c: handles the outcomes of runs. Only the last run of a job can change it. */
#include "broker/core/workers/inner.h"
#include "proto/base/compare.h"

#define DELAYED_BYTES_MAX 65536 /* more results than this may fill the worker's window */

struct results { /* a RESULTS that is being processed */
    struct session *s;
    const struct event *e;
    struct end_row *rows;
    uint32_t row_count;
    uint64_t args_bytes; /* of those rows' jobs */
    struct slice worker;
    uint32_t *missing; /* indexes of jobs that are not in memory */
    uint32_t missing_count;
    size_t result_at;       /* offset of this job's result */
    uint64_t flight_offset; /* the highest of its jobs */
    bool kept;              /* the open batch holds the frame */
    bool awaited;           /* somebody waits for one of the rows */
};

struct run_end run_end_of(const struct event *e, uint32_t at, struct slice result)
{
    struct run_end end = {.exit_status = -1, .result = result};
    uint32_t run_us = results_run_us(e, at);
    end.ran = run_us > 0;
    end.started_ms = end.ran ? e->wall_ms - run_us / 1000 : 0;
    if (!e->results.details)
        return end;
    const struct detail *d = &e->results.details[at];
    end.code = d->code;
    end.message = d->message;
    end.log = d->log;
    end.log_bytes = d->log_bytes;
    end.signal = d->signal;
    end.exit_status = d->exit_status;
    end.delay_ms = d->delay_ms;
    end.has_delay = d->has_delay;
    end.hold = d->hold;
    end.discard = d->discard;
    end.handled = d->handled;
    end.requeue = d->requeue && (d->hold || !end.has_delay);
    end.failed = d->failed && !end.requeue;
    return end;
}

static void named(struct run_end *end, const char *code)
{
    if (end->code.len == 0)
        end->code = slice_str(code);
}

/* Whether the host may be to blame instead of the job, so that another host may be able to run
 * it. */
static bool is_fault(enum outcome outcome, struct slice code)
{
    return outcome == OUTCOME_FAILED &&
           (slice_is(code, "not_executable") || slice_is(code, "cannot_start"));
}

static void apply_fault(struct core *core, struct job *job, const struct run_end *end)
{
    struct session *s = job->session; /* NULL: a late result */
    if (job->head.state != JOB_PARKED && job_given_back(&job->head) < GIVEN_BACK_MAX)
        change_give_back(core, job, end);
    else
        change_fail(core, job, end, ATTEMPT_FAILED, false);
    if (s)
        start_failures_add(core, s, job, end);
}

/* The run was started, whatever its outcome. */
static void has_run(struct core *core, struct job *job, const struct run_end *end)
{
    job->head.flags &= ~(uint32_t)(JOB_GIVEN_BACK | JOB_INTERRUPTED);
    if (slice_is(end->code, "process_ended"))
        job->head.flags |= JOB_INTERRUPTED;
    if (job->session)
        start_failures_on_success(core, job->session, job);
}

static void fail_run(struct core *core, struct job *job, const struct run_end *end,
                     enum attempt_outcome outcome, bool park)
{
    set_aside_on_failure(core, job, end, park);
    change_fail(core, job, end, outcome, park);
}

/* Appends the worker's message. `text` has room for MESSAGE_MAX_BYTES. */
static struct slice total_over(struct slice words, char *text)
{
    static const char begin[] = "its total timeout expired: ";
    size_t room = MESSAGE_MAX_BYTES - (sizeof begin - 1);
    size_t len = words.len < room ? words.len : room;
    while (len > 0 && len < words.len && (words.data[len] & 0xc0) == 0x80)
        len--; /* do not cut a character */
    memcpy(text, begin, sizeof begin - 1);
    memcpy(text + sizeof begin - 1, words.data, len);
    return slice_of(text, sizeof begin - 1 + len);
}

/* The worker only knows one limit: that of the run, or what was left of the job's total. */
static void timed_out(struct core *core, struct job *job, struct run_end *end)
{
    char text[MESSAGE_MAX_BYTES];
    bool total = core_smooth_ms(core) >= total_ends_ms(&job->head, job->spec);
    if (total)
        end->code = slice_str("total_timeout");
    if (total && end->message.len > 0)
        end->message = total_over(end->message, text);
    named(end, "timeout");
    fail_run(core, job, end, ATTEMPT_TIMEOUT, total);
}

void apply_outcome(struct core *core, struct job *job, enum outcome outcome,
                   const struct run_end *given, const struct access *access)
{
    struct run_end end = *given;
    if (!job->started_wall_ms)
        job->started_wall_ms = end.started_ms;
    change_not_lost(job);
    if (is_fault(outcome, end.code)) {
        apply_fault(core, job, &end);
        return;
    }
    if (end.ran || (outcome != OUTCOME_RELEASED && outcome != OUTCOME_CANCELLED))
        has_run(core, job, &end);
    switch (outcome) {
    case OUTCOME_COMPLETED:
        change_end(core, job, JOB_EV_COMPLETE, &end);
        break;
    case OUTCOME_FAILED:
        named(&end, "failed");
        fail_run(core, job, &end, ATTEMPT_FAILED, false);
        break;
    case OUTCOME_TIMEOUT:
        timed_out(core, job, &end);
        break;
    case OUTCOME_PARKED:
        named(&end, "parked");
        fail_run(core, job, &end, ATTEMPT_FAILED, true);
        break;
    case OUTCOME_DISCARDED:
        end.code = slice_str("discarded");
        change_end(core, job, JOB_EV_DISCARD, &end);
        break;
    case OUTCOME_SNOOZED:
        if (end.hold)
            apply_handler_hold(core, job, &end, access);
        if (end.failed) {
            named(&end, "failed");
            set_aside_on_failure(core, job, &end, false);
        }
        change_snooze(core, job, &end);
        break;
    default: /* released, or stopped because of a cancel that never reached this job */
        change_release(core, job, end.ran ? &end : NULL);
        break;
    }
}

enum ignore_reason result_refused(const struct core *core, const struct job *job, uint32_t run,
                                  const struct session *s, const struct access *access)
{
    uint8_t state = job->head.state;
    bool ended = state == JOB_COMPLETED || state == JOB_CANCELLED || state == JOB_EXPIRED;
    bool lost = (job->head.flags & JOB_SPENT) && (state == JOB_READY || state == JOB_PARKED);
    if (job->head.run != run)
        return WHY_OLD_RUN;
    if (ended)
        return WHY_HAS_ENDED;
    if (job->place == PLACE_OUT ? job->unsent : job->place != PLACE_DOUBT && !lost)
        return WHY_NOT_GIVEN;
    if (job->place == PLACE_OUT && job->session != s)
        return WHY_OTHER_WORKER;
    return access_reaches(core, access, job) ? WHY_NONE : WHY_NO_ACCESS;
}

void result_stale(struct core *core, enum ignore_reason why, uint64_t id, uint32_t run)
{
    core->stats.stale_results++;
    report_ignored(core, why, id, run);
}

static void hold_frame(struct core *core, struct results *r)
{
    if (r->kept || !r->e->results.frame)
        return;
    r->kept = true;
    if (batch_hold(core_batch(core), r->e->results.frame) != 0)
        core_fail(core, "out of memory for results");
}

static void store_rows(struct core *core, struct results *r)
{
    struct op *op = r->awaited ? core_op(core, OP_END) : core_op_delayed_end(core);
    op->end.rows = r->rows;
    op->end.count = r->row_count;
    r->rows += r->row_count;
    r->row_count = 0;
    r->args_bytes = 0;
}

/* For most completions, there is nothing to record except the result, the worker and the times. */
static void completed(struct core *core, struct results *r, struct job *job, uint32_t at,
                      struct slice result)
{
    const struct detail *d = r->e->results.details ? &r->e->results.details[at] : NULL;
    struct end_row *row = &r->rows[r->row_count++];
    hold_frame(core, r);
    r->awaited = r->awaited || job_is_awaited(core, job);
    if (r->s->breakers[BREAKER_STARTS].count > 0)
        start_failures_on_success(core, r->s, job);
    set_aside_on_completion(core, job);
    if ((d && (d->exit_status >= 0 || d->log.len)) || job->progress) {
        struct run_end end = run_end_of(r->e, at, result);
        change_complete_row(core, job, row, result, &end);
    } else {
        change_complete_row(core, job, row, result, NULL);
    }
    row->worker = r->worker;
    /* The history may get a copy of the args, and the store cannot split one operation. */
    r->args_bytes += job->head.args_bytes;
    if (r->args_bytes >= SLICE_ARGS_BYTES)
        store_rows(core, r);
}

/* Call this before the job changes its place. */
static void measure(struct core *core, const struct results *r, const struct job *job, uint32_t at)
{
    const struct event *e = r->e;
    uint64_t us = e->results.run_us.len > 0 ? slice_u32_at(e->results.run_us, at) : UINT32_MAX;
    /* missing, or longer than the message can express: 71 minutes */
    if (us == UINT32_MAX && job->started_wall_ms)
        us = core_us_since(core, job->started_wall_ms);
    meters_count_run(core, job, r->s, us);
}

static void one(struct core *core, struct results *r, uint32_t at)
{
    const struct event *e = r->e;
    uint64_t id = job_refs_id(&e->results.jobs, at);
    uint32_t run = job_refs_run(&e->results.jobs, at);
    enum outcome outcome = results_outcome(e, at);
    size_t len = e->results.result_lengths.len ? slice_u32_at(e->results.result_lengths, at) : 0;
    struct slice result = slice_of(e->results.results.data + r->result_at, len);
    r->result_at += len;

    struct job *job = job_find(core, id);
    if (job_is_leaving(job)) {
        r->missing[r->missing_count++] = at;
        return;
    }
    session_after(r->s, job);
    bool holds_run = job->session == r->s && job->head.run == run;
    if (holds_run) {
        r->flight_offset = max_u64(r->flight_offset, job->flight_offset);
        uint64_t ended_ms = job->granted_ms + results_run_us(e, at) / 1000;
        r->s->reported_ms = max_u64(r->s->reported_ms, ended_ms);
    }
    enum ignore_reason refused = result_refused(core, job, run, r->s, r->s->access);
    if (job->place == PLACE_STOPPING && holds_run) {
        report_ignored(core, WHY_STOPPED, id, run);
        struct run_end end = run_end_of(e, at, SLICE_EMPTY);
        if (end.log.len)
            hold_frame(core, r);
        job_stopped(core, job, &end);
    } else if (refused) {
        result_stale(core, refused, id, run);
    } else if (outcome == OUTCOME_COMPLETED && job->place == PLACE_OUT) {
        measure(core, r, job, at);
        r->s->rates.counts[RATE_COMPLETED]++;
        completed(core, r, job, at, result);
    } else {
        struct run_end end = run_end_of(e, at, result);
        end.worker = r->worker;
        if (end.ran)
            measure(core, r, job, at);
        r->s->rates.counts[RATE_COMPLETED] += outcome == OUTCOME_COMPLETED;
        hold_frame(core, r);
        apply_outcome(core, job, outcome, &end, r->s->access);
    }
}

static bool prepare(struct core *core, struct results *r)
{
    uint32_t n = r->e->results.jobs.count;
    r->rows = batch_alloc(core_batch(core), n * sizeof *r->rows);
    r->missing = core_memory(core, 0, n * sizeof *r->missing);
    r->worker = core_keep(core, r->s->name);
    return r->rows && r->missing;
}

static void finish(struct core *core, struct results *r)
{
    struct session *s = r->s;
    if (r->row_count > 0)
        store_rows(core, r);
    if (r->missing_count > 0)
        not_resident_look_up_results(core, s, r->e, r->missing, r->missing_count);
    session_after_open(core, s);
    s->results_next++;
    session_expect_results(core, s);
    flight_confirm(core, s, r->flight_offset);
}

void results_acknowledge(struct core *core, struct session *s)
{
    if (s->lookups == 0)
        core_emit_after(core, s->batch, ACT_RESULTS_ACK, s->route, 0)->number = s->results_next - 1;
}

static bool any_missing(const struct core *core, const struct event *e)
{
    for (uint32_t i = 0; i < e->results.jobs.count; i++)
        if (job_is_leaving(job_find(core, job_refs_id(&e->results.jobs, i))))
            return true;
    return false;
}

void core_on_results(struct core *core, const struct event *e)
{
    struct session *s = session_on(core, e->route);
    if (!s || e->results.hello != s->hello) {
        report_ignored(core, s ? WHY_OLD_HELLO : WHY_NOT_GREETED, 0, 0);
        core_emit(core, ACT_WORKER_UNKNOWN, e->route, 0);
        return;
    }
    session_touch(core, s);
    core->dispatch_wanted = true;
    bool next = e->results.number == s->results_next;
    /* An earlier one is missing, or there is no room now. After HELLO, the worker sends them
     * again. */
    if (e->results.number > s->results_next ||
        (next && not_resident_lookups_full(core) && any_missing(core, e))) {
        report_ignored(core, next ? WHY_LATE_FULL : WHY_RESULTS_GAP, 0, 0);
        core_emit(core, ACT_WORKER_UNKNOWN, e->route, 0);
        return;
    }
    if (next) {
        struct results r = {.s = s, .e = e};
        r.awaited =
            e->results.jobs.count > DELAYED_JOBS_MAX || e->results.results.len > DELAYED_BYTES_MAX;
        if (!prepare(core, &r)) {
            core_fail(core, "out of memory for results");
            return;
        }
        core->stats.results += e->results.jobs.count;
        worker_health_on_results(core, s, e);
        for (uint32_t i = 0; i < e->results.jobs.count; i++)
            one(core, &r, i);
        finish(core, &r);
        session_refresh(core, s);
    } else {
        report_ignored(core, WHY_RESULTS_KNOWN, 0, 0);
    }
    results_acknowledge(core, s);
}
