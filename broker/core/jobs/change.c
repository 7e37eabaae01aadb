/* change.c: every change of a job that is written; on_stored_change.c has what follows. */
#include "broker/core/hooks.h"
#include "broker/core/jobs/inner.h"
#include "broker/model/failures.h"

#define MASS_FAILURES    1000 /* in a queue within ten seconds */
#define JITTER_NEIGHBORS 16   /* this many consecutive jobs then get the same delay */

#define NO_ATTEMPT ATTEMPT_OUTCOME_COUNT /* as an outcome: the job gives way, and has not run */

static struct slice worker_of(struct core *core, const struct job *job, const struct run_end *end)
{
    return core_keep(core, job->session ? job->session->name : end ? end->worker : SLICE_EMPTY);
}

/* Describes the attempt that has just ended, to be recorded with the change. Returns NULL for
 * NO_ATTEMPT. */
static struct attempt *attempt_of(struct core *core, struct job *job, enum attempt_outcome outcome,
                                  const struct run_end *end)
{
    if (outcome == NO_ATTEMPT)
        return NULL;
    struct attempt *a = batch_alloc(core_batch(core), sizeof *a);
    if (!a) {
        core_fail(core, "out of memory for an attempt");
        return NULL;
    }
    a->number = ++job->head.attempts;
    a->run = job->head.run;
    a->outcome = (uint8_t)outcome;
    a->exit_status = end ? end->exit_status : -1;
    a->started_ms = job->started_wall_ms;
    a->ended_ms = core->wall_ms;
    a->worker = worker_of(core, job, end);
    a->progress = progress_take(core, job);
    if (end) {
        a->code = core_keep(core, end->code);
        a->message = core_keep(core, end->message);
        a->log = core_keep(core, end->log);
        a->log_bytes = end->log_bytes;
        a->signal = core_keep(core, end->signal);
    }
    return a;
}

static bool runs(const struct job *job)
{
    return job->place == PLACE_OUT && !job->unsent;
}

bool job_leave(struct core *core, struct job *job)
{
    struct session *s = job->session;
    bool ran = runs(job);
    window_leave(core, job);
    if (s)
        session_refresh(core, s);
    return ran;
}

static struct op *update(struct core *core, struct job *job, uint64_t old_seq, bool ran)
{
    struct op *op = core_op(core, OP_UPDATE);
    op->update.ran = ran;
    lane_at(core, job->head.lane)->uncommitted_ends += ran;
    op->update.head = job->head;
    if (job->head.state == JOB_RUNNING)
        op->update.head.state = JOB_READY;
    op->update.old_seq = old_seq;
    op->update.never_expires = !job->spec->expires_ms;
    op->update.job = job;
    job->head.flags |= JOB_HAS_ROW;
    op->update.batches = job_count_related_batches(job->spec);
    if (job->head.flags & JOB_GROUPED || op->update.batches)
        unblock_on_job_change(core, job);
    job->changes++;
    job->batch = core->batch_last;
    return op;
}

/* Whether the store should return the args, because the job can be handed out soon. */
static bool wants_args(const struct core *core, const struct job *job)
{
    return lane_is_open(lane_at(core, job->head.lane));
}

/* Not beyond the end of its total_timeout, when it is parked. */
static void schedule(struct core *core, struct job *job, uint64_t delay_ms)
{
    uint64_t now = core_smooth_ms(core), ends = total_ends_ms(&job->head, job->spec);
    if (ends < now + delay_ms)
        delay_ms = ends > now ? ends - now : 0;
    job->head.due_ms = now + delay_ms;
    job->head.delay_ms = delay_ms;
    job->head.flags &= ~(uint32_t)JOB_AT;
}

static void new_run(struct job *job)
{
    job->head.run++;
    job->head.flags &= ~(uint32_t)(JOB_SPENT | JOB_LOSS_PARKED | JOB_LOSS_COUNTED |
                                   JOB_STARTS_TOTAL | JOB_GAVE_WAY);
}

void change_not_lost(struct job *job)
{
    if (job->head.flags & JOB_LOSS_COUNTED)
        job->head.losses--;
    job->head.flags &= ~(uint32_t)JOB_LOSS_COUNTED;
}

/* It was parked, and goes on. */
static void revived(struct core *core, const struct job *job)
{
    if (job->head.flags & JOB_SCHEDULE)
        run_revived(core, job->spec->schedule, job->head.id);
}

/* Never NULL, like core_op(): a job that has ended must leave its place. */
static struct end_row *end_op(struct core *core)
{
    static struct end_row lost;
    struct end_row *row = batch_alloc(core_batch(core), sizeof *row);
    if (!row) {
        core_fail(core, "out of memory for the end of a job");
        return &lost;
    }
    struct op *op = core_op(core, OP_END);
    op->end.rows = row;
    op->end.count = 1;
    return row;
}

static void fill_row(struct core *core, struct job *job, struct end_row *row)
{
    row->id = job->head.id;
    row->seq = job->head.seq;
    row->lane = job->head.lane;
    row->run = job->head.run;
    row->created_ms = job->head.created_ms;
    row->started_ms = job->started_wall_ms;
    row->finished_ms = core->wall_ms;
    row->flags = job->head.flags;
    row->priority = job->head.priority;
    row->state = job->head.state;
    row->ran = runs(job);
    if (job->head.flags & JOB_GROUPED || job_has_batches(job->spec) ||
        job->spec->handle_cancelled) {
        row->batches = job_count_related_batches(job->spec);
        row->keeps_result = job->spec->keep_result;
        row->doubt = job->place == PLACE_DOUBT;
        unblock_on_job_change(core, job);
    }
    lane_at(core, job->head.lane)->uncommitted_ends += row->ran;
    row->job = job;
    job->changes++;
    job->batch = core->batch_last;
}

/* Ends a job that would be parked. */
static void discard(struct core *core, struct job *job, enum attempt_outcome outcome,
                    const struct run_end *end, enum update_cause cause)
{
    if (!job_move(core, job, JOB_EV_DISCARD))
        return;
    struct end_row *row = end_op(core);
    row->worker = worker_of(core, job, end);
    row->attempt = attempt_of(core, job, outcome, end);
    row->code = core_keep(core, end->code);
    row->message = core_keep(core, end->message);
    row->cause = (uint8_t)cause;
    fill_row(core, job, row);
    (void)job_leave(core, job);
}

/* Every job that fails for good comes here before it is parked, and gets its handler. Returns true
 * if it was discarded instead. A late result for one that is parked already is not a new failure.
 */
static bool give_up(struct core *core, struct job *job, enum attempt_outcome outcome,
                    const struct run_end *end, enum update_cause cause)
{
    if (job->head.state == JOB_PARKED)
        return false;
    if (job->spec->on_failure.len && !end->handled &&
        !failure_handler_submit(core, job, end->code, end->message, false))
        return false;
    meter_count(core, lane_at(core, job->head.lane), RATE_PARKED, 1);
    bool discards = job->spec->discard_failed || end->discard;
    if (discards)
        discard(core, job, outcome, end, cause);
    return discards;
}

/* Jitter would shuffle a failing backlog, and each retry would then rewrite a page for a single
 * job. When many of a queue's jobs fail at once, neighbors in the store share their jitter and stay
 * together. */
static uint64_t draw_backoff_ms(struct core *core, const struct job *job)
{
    struct queue *queue = lane_at(core, job->head.lane)->queue;
    uint64_t neighborhood = job->head.id / (JITTER_NEIGHBORS * ID_STEP);
    struct rng shared = {.state = neighborhood << 16 ^ job->head.failures};
    bool is_mass_failure = meter_recent_count(core, queue, RATE_FAILED) > MASS_FAILURES;
    return backoff_delay_ms(&job->spec->backoff, job->head.failures,
                            is_mass_failure ? &shared : &core->rng);
}

void change_fail(struct core *core, struct job *job, const struct run_end *end,
                 enum attempt_outcome outcome, bool park)
{
    bool was_parked = job->head.state == JOB_PARKED;
    struct job_head told = job->head; /* events name the attempt that failed */
    if (end->handled)
        job->head.flags &= ~(uint32_t)JOB_ADVANCED;
    failures_forgive(&job->head, job->spec->max_attempts);
    park = park || job_used_attempts(&job->head) + 1 >= job->spec->max_attempts;
    struct slice worker = worker_of(core, job, end);
    meters_count_failure(core, job);
    if (park && give_up(core, job, outcome, end, CAUSE_FAILED)) {
        publish_job(core, TOPIC_JOB_FAILED, job->batch, &told, worker, end->code);
        return;
    }
    if (!job_move(core, job, park ? JOB_EV_PARK : JOB_EV_RETRY))
        return;
    if (!park) /* a parked job has no attempts to keep, so it shows all its failures */
        failures_drop_uncounted(&job->head);
    job->head.failures++;
    struct attempt *a = attempt_of(core, job, outcome, end);
    new_run(job);
    if (park)
        job->head.due_ms = core->wall_ms;
    else
        schedule(core, job, end->has_delay ? end->delay_ms : draw_backoff_ms(core, job));
    bool ran = job_leave(core, job);
    struct op *op = update(core, job, job->head.seq, ran);
    op->update.attempt = a;
    op->update.cause = CAUSE_FAILED;
    publish_job(core, TOPIC_JOB_FAILED, job->batch, &told, worker, end->code);
    if (park)
        publish_job(core, TOPIC_JOB_PARKED, job->batch, &told, worker, end->code);
    else if (was_parked)
        revived(core, job);
}

void change_snooze(struct core *core, struct job *job, const struct run_end *end)
{
    bool was_parked = job->head.state == JOB_PARKED;
    struct job_head told = job->head; /* job.failed names the attempt that failed */
    if (!job_move(core, job, JOB_EV_SNOOZE))
        return;
    if (end->failed) {
        failures_add_uncounted(&job->head, job->spec->max_attempts);
        meters_count_failure(core, job);
    }
    enum attempt_outcome outcome = end->failed ? ATTEMPT_FAILED : ATTEMPT_SNOOZED;
    /* A requeue may repeat for hours, and would push the job's failures out of its history. */
    struct attempt *a = end->requeue ? NULL : attempt_of(core, job, outcome, end);
    uint64_t delay_ms = end->has_delay ? end->delay_ms : job->spec->backoff.base_ms;
    new_run(job);
    schedule(core, job, end->requeue ? 0 : delay_ms);
    bool ran = job_leave(core, job);
    struct op *op = update(core, job, job->head.seq, ran);
    op->update.attempt = a;
    op->update.cause = end->failed ? CAUSE_FAILED : CAUSE_NONE;
    if (a && end->failed)
        publish_job(core, TOPIC_JOB_FAILED, job->batch, &told, a->worker, a->code);
    else if (a)
        publish_job(core, TOPIC_JOB_SNOOZED, job->batch, &job->head, a->worker, a->code);
    if (was_parked)
        revived(core, job);
}

/* `attempt` is recorded, unless it is NULL. */
void change_release(struct core *core, struct job *job, const struct run_end *end)
{
    if (!job_move(core, job, JOB_EV_RELEASE))
        return;
    const struct attempt *a = end ? attempt_of(core, job, ATTEMPT_RELEASED, end) : NULL;
    if (!end)
        job_undo_total(&job->head);
    new_run(job);
    bool had_run = job_leave(core, job);
    struct op *op = update(core, job, job->head.seq, had_run);
    op->update.attempt = a;
    op->update.wants_args = wants_args(core, job);
    if (a)
        publish_job(core, TOPIC_JOB_RELEASED, job->batch, &job->head, a->worker, a->code);
}

void change_give_back(struct core *core, struct job *job, const struct run_end *end)
{
    job->head.flags += GIVEN_BACK_ONCE;
    job_undo_total(&job->head);
    change_release(core, job, end);
}

static void park_lost(struct core *core, struct job *job)
{
    struct run_end end = {.code = slice_str("lost"),
                          .message = slice_str("its worker was lost every time it ran this job"),
                          .exit_status = -1};
    struct slice worker = worker_of(core, job, &end);
    if (give_up(core, job, ATTEMPT_LOST, &end, CAUSE_LOST)) {
        publish_job(core, TOPIC_JOB_LOST, job->batch, &job->head, worker, end.code);
        return;
    }
    if (!job_move(core, job, JOB_EV_PARK))
        return;
    struct attempt *a = attempt_of(core, job, ATTEMPT_LOST, &end);
    job->head.flags |= JOB_SPENT | JOB_LOSS_PARKED;
    job->head.due_ms = core->wall_ms;
    bool ran = job_leave(core, job);
    struct op *op = update(core, job, job->head.seq, ran);
    op->update.attempt = a;
    op->update.cause = CAUSE_LOST;
    publish_job(core, TOPIC_JOB_LOST, job->batch, &job->head, worker, end.code);
    publish_job(core, TOPIC_JOB_PARKED, job->batch, &job->head, worker, end.code);
}

/* For a run that does not count as lost, since it may never have started. The attempt says why. */
static struct run_end uncounted(const struct job *job)
{
    struct run_end end = {
        .code = slice_str("prefetched"),
        .message = slice_str("its worker was lost before it reported this run; it may have run"),
        .exit_status = -1};
    if (job->place == PLACE_DOUBT) {
        end.code = slice_str("broker_restart");
        end.message =
            slice_str("the broker restarted, and no worker reported this run; it may have run");
    }
    return end;
}

/* No worker can have started it. */
static bool never_ran(const struct core *core, const struct job *job)
{
    return job->unsent || (job->place == PLACE_DOUBT && !core->may_have_run);
}

void change_lapse(struct core *core, struct job *job, enum loss loss)
{
    bool never = never_ran(core, job);
    bool counted = loss != LOSS_UNCOUNTED && !job->prefetched && !job->unsent;
    if (counted) {
        failures_forgive(&job->head, job->spec->max_attempts);
        job->head.losses++;
        job->head.flags |= JOB_LOSS_COUNTED;
        if (job->head.losses >= MAX_LOSSES && loss == LOSS_ALONE) {
            park_lost(core, job);
            return;
        }
    }
    if (!job_move(core, job, JOB_EV_LAPSE))
        return;
    if (never)
        job_undo_total(&job->head);
    struct run_end end = uncounted(job);
    struct attempt *a = never ? NULL : attempt_of(core, job, ATTEMPT_LOST, counted ? NULL : &end);
    struct slice worker = worker_of(core, job, NULL);
    job->head.flags |= JOB_SPENT;
    bool ran = job_leave(core, job);
    struct op *op = update(core, job, job->head.seq, ran);
    op->update.attempt = a;
    op->update.cause = counted ? CAUSE_LOST : CAUSE_NONE;
    op->update.wants_args = wants_args(core, job);
    if (worker.len > 0)
        publish_job(core, TOPIC_JOB_LOST, job->batch, &job->head, worker, SLICE_EMPTY);
}

static void become_due(struct core *core, struct job *job, enum parked_action action)
{
    uint64_t old_seq = job->head.seq;
    if (!job_move(core, job, JOB_EV_DUE))
        return;
    job->head.seq = core_draw_ids(core, 1);
    bool ran = job_leave(core, job);
    struct op *op = update(core, job, old_seq, ran);
    op->update.wants_args = wants_args(core, job);
    op->update.from_start = parked_starts_over(action);
    op->update.new_keys = parked_renews_keys(action);
    struct band *band = band_get(core, lane_at(core, job->head.lane), job->head.priority);
    if (band)
        band->marked_coming -= marks_cover_submit(core, band, job->head.seq, 1);
}

static void park_waiting_job(struct core *core, struct job *job, enum attempt_outcome outcome,
                             const struct run_end *end)
{
    job->started_wall_ms = 0; /* no run has ended */
    if (give_up(core, job, outcome, end, CAUSE_NONE) || !job_move(core, job, JOB_EV_PARK))
        return;
    struct attempt *a = attempt_of(core, job, outcome, end);
    new_run(job);
    if (outcome == NO_ATTEMPT)
        job->head.flags |= JOB_GAVE_WAY;
    job->head.due_ms = core->wall_ms;
    bool ran = job_leave(core, job);
    update(core, job, job->head.seq, ran)->update.attempt = a;
    publish_job(core, TOPIC_JOB_PARKED, job->batch, &job->head, SLICE_EMPTY, end->code);
}

void change_forgo_retry(struct core *core, struct job *job, struct slice code, struct slice message)
{
    struct run_end end = {.code = code, .message = message, .exit_status = -1};
    park_waiting_job(core, job, NO_ATTEMPT, &end);
}

void change_overdue(struct core *core, struct job *job)
{
    if (job->head.flags & JOB_UNWANTED) {
        cancel_unwanted_job(core, job);
        return;
    }
    if (is_expired(core, &job->head, job->spec)) {
        change_end(core, job, JOB_EV_EXPIRE, NULL);
        return;
    }
    struct run_end end = {.code = slice_str("total_timeout"),
                          .message = slice_str("its total timeout expired before the next attempt"),
                          .exit_status = -1};
    park_waiting_job(core, job, ATTEMPT_TIMEOUT, &end);
}

void change_due(struct core *core, struct job *job)
{
    become_due(core, job, PARKED_RUN_NOW);
}

void change_run_now(struct core *core, struct job *job, enum parked_action action)
{
    job_set_expiry(core, job, 0);
    job->head.due_ms = core->wall_ms;
    become_due(core, job, action);
}

void change_revive(struct core *core, struct job *job, enum parked_action action)
{
    uint64_t old_seq = job->head.seq;
    if (!job_move(core, job, JOB_EV_REVIVE))
        return;
    new_run(job);
    job->head.failures = job->head.losses = job->head.forgiven = 0;
    job->head.begun_ms = 0;
    job->head.flags &= ~(uint32_t)(JOB_GIVEN_BACK | JOB_UNCOUNTED);
    job->head.seq = core_draw_ids(core, 1);
    job->head.due_ms = core->wall_ms;
    job_set_expiry(core, job, 0);
    bool ran = job_leave(core, job);
    struct op *op = update(core, job, old_seq, ran);
    op->update.wants_args = wants_args(core, job);
    op->update.from_start = parked_starts_over(action);
    op->update.new_keys = parked_renews_keys(action);
    revived(core, job);
}

void change_adopt(struct core *core, struct job *job)
{
    bool was_parked = job->head.state == JOB_PARKED;
    if (!(job->head.flags & JOB_SPENT) || (was_parked && !job_move(core, job, JOB_EV_REVIVE)))
        return;
    change_not_lost(job);
    job->head.flags &= ~(uint32_t)(JOB_SPENT | JOB_LOSS_PARKED);
    update(core, job, job->head.seq, false);
    if (was_parked)
        revived(core, job);
}

void change_forgive(struct core *core, struct job *job)
{
    bool granted = job->place == PLACE_OUT || job->place == PLACE_DOUBT;
    if (!granted || job->head.failures + job->head.losses == 0)
        return;
    job->head.flags |= JOB_ADVANCED;
    failures_forgive(&job->head, job->spec->max_attempts);
    failures_drop_uncounted(&job->head);
    if (job->head.failures + job->head.losses == 0)
        update(core, job, job->head.seq, false);
}

void change_regrant(struct core *core, struct job *job)
{
    struct band *band = lane_at(core, job->head.lane)->bands[job->head.priority];
    if (job->head.flags & JOB_SPENT)
        new_run(job);
    if (job_begins_total(job)) {
        job->head.begun_ms = core_smooth_ms(core);
        job->head.flags |= JOB_STARTS_TOTAL;
    }
    mark_raise(core, band, job->head.seq);
    struct op *op = update(core, job, job->head.seq, false);
    op->update.starts = job->head.flags & JOB_GROUPED;
    bool may_have_newer_args = job_begins_flow(job) && job->spec->unique_key.len;
    op->update.needs_args = !job->blob || may_have_newer_args;
    job_note_start(&job->head, job->spec);
}

void change_requeue(struct core *core, struct job *job)
{
    if (job->head.flags & JOB_SPENT)
        new_run(job);
    (void)job_leave(core, job);
    update(core, job, job->head.seq, false)->update.requeue = true;
}

void change_complete_row(struct core *core, struct job *job, struct end_row *row,
                         struct slice result, const struct run_end *more)
{
    (void)job_move(core, job, JOB_EV_COMPLETE);
    if (more)
        row->attempt = attempt_of(core, job, ATTEMPT_COMPLETED, more);
    fill_row(core, job, row);
    row->result = result;
    job_unplace(core, job);
}

/* A parked job has had its handler, and one that was not needed counts as a success. */
static bool end_needs_handler(const struct job *job, enum job_event event,
                              const struct run_end *end)
{
    if (end && end->handled)
        return false;
    bool not_needed = event == JOB_EV_DISCARD && job->head.flags & JOB_NOT_NEEDED;
    return job->spec->handle_cancelled && job->spec->on_failure.len && event != JOB_EV_COMPLETE &&
           job->head.state != JOB_PARKED && !not_needed;
}

void change_end(struct core *core, struct job *job, enum job_event event, const struct run_end *end)
{
    static const uint8_t outcomes[JOB_EV_COUNT] = {[JOB_EV_COMPLETE] = ATTEMPT_COMPLETED,
                                                   [JOB_EV_DISCARD] = ATTEMPT_CANCELLED,
                                                   [JOB_EV_CANCEL] = ATTEMPT_CANCELLED};
    bool needs_handler = end_needs_handler(job, event, end);
    if (!job_move(core, job, event))
        return;
    if (needs_handler) {
        bool stopping = event == JOB_EV_CANCEL && (runs(job) || job->place == PLACE_DOUBT);
        (void)failure_handler_submit(core, job, end ? end->code : slice_str("expired"),
                                     end ? end->message : SLICE_EMPTY, stopping);
    }
    struct end_row *row = end_op(core);
    row->worker = worker_of(core, job, end);
    if (row->worker.len > 0) {
        row->attempt = attempt_of(core, job, outcomes[event], end);
    } else if (job->place == PLACE_DOUBT) {
        struct run_end lost = uncounted(job);
        row->attempt = attempt_of(core, job, ATTEMPT_LOST, &lost);
    } else if (event != JOB_EV_EXPIRE) {
        job->started_wall_ms = 0; /* or the history would show one more attempt */
    }
    fill_row(core, job, row);
    row->by_hand = event == JOB_EV_CANCEL;
    if (end) {
        row->result = end->result;
        row->code = core_keep(core, end->code);
        row->message = core_keep(core, end->message);
    }
    if (job->place == PLACE_OUT && event == JOB_EV_CANCEL && !job->unsent)
        grant_stopping(core, job);
    else
        (void)job_leave(core, job);
}

void change_delete(struct core *core, struct job *job)
{
    if (!job_move(core, job, JOB_EV_DELETE))
        return;
    struct end_row *row = end_op(core);
    fill_row(core, job, row);
    row->state = JOB_STATE_COUNT;
    row->by_hand = true;
    job->head.flags &= ~(uint32_t)JOB_SPENT; /* its lost run may no longer come back */
    (void)job_leave(core, job);
}

void cancel_job(struct core *core, struct job *job)
{
    struct run_end end = {.code = slice_str("cancelled"), .exit_status = -1};
    change_end(core, job, JOB_EV_CANCEL, &end);
    if (job->place == PLACE_STOPPING)
        tell_stop(core, job);
}
