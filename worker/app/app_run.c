/* app_run.c: a job in a process: its line, its reports, stopping it, and its outcome. */
#include <stdio.h>
#include <stdlib.h>

#include "proto/base/os/handle.h"
#include "proto/base/text/clean.h"
#include "proto/base/text/text.h"
#include "worker/app/app_large_values.h"
#include "worker/app/app_state.h"
#include "worker/job_io/exec_outcome.h"
#include "worker/job_io/exit_status.h"
#include "worker/job_io/serve_outcome.h"
#include "worker/lib/handler/run.h"

/* How long a suspect waits for a process. */
#define WAIT_US   (RUN_TIMEOUT_GRACE_MS * UINT64_C(1000) / 2)
#define REPORT_MS 5000u /* the margin for receiving a job, killing it and reporting it */
/* How long interrupted jobs may clean up, and error trackers send. A worker that drains has less
 * time, since most platforms kill it 5 s after its default drain timeout. */
#define CLEANUP_US       (2 * SECOND_US)
#define DRAIN_CLEANUP_US SECOND_US
#define OTHERS_NAMED     3u
#define OTHERS_BYTES     640u
#define RESULT_WAS_CUT                                                                             \
    "muster: the result was truncated because it exceeds the broker's max-payload\n"
#define KEEP_BYTES 262144u

/* Lets the muster_run_* functions refer to this job, until run_leave(). */
static muster_run_t *set_current_run(const struct app_run *r)
{
    run_enter(r->job);
    return run_of(r->job);
}

static const char *format_token(const struct app_run *r, char token[MUSTER_RUN_TOKEN_BYTES])
{
    muster_run_token(set_current_run(r), token);
    run_leave();
    return token;
}

/* ---- beginning and end ---- */

void app_add_finished_job(struct app *a, struct job *job)
{
    if (!job->decided)
        job->outcome = OUTCOME_RELEASED;
    job->next = NULL;
    *a->done_end = job;
    a->done_end = &job->next;
}

/* There is no thread to wake: the I/O thread itself writes these logs, and answers their readers in
 * every turn. */
static void ignore_log_append(void *unused)
{
    (void)unused;
}

struct app_run *run_new(struct app *a, struct job *job)
{
    struct app_run *r = calloc(1, sizeof *r);

    if (!r) {
        app_add_finished_job(a, job);
        return NULL;
    }
    r->place.pool = &a->pool;
    live_log_init(&r->place.log, ignore_log_append, NULL);
    list_init(&r->link);
    r->job = job;
    r->claimed_us = a->now_us;
    job->value = atomic_load(&a->handle->value);
    atomic_store(&job->place, r);
    return r;
}

void run_free(struct app_run *r)
{
    atomic_store(&r->job->place, NULL);
    list_remove(&r->link);
    if (r->has_log)
        report_lines_fini(&r->reports);
    capture_fini(&r->log);
    live_log_fini(&r->place.log);
    free(r->others);
    free(r);
}

static void store_log_in_job(struct app_run *r)
{
    struct slice log;

    report_lines_repeat_warnings(&r->reports);
    log = capture_kept_output(&r->log);
    if (log.len)
        muster_run_set_log(run_of(r->job), log.data, log.len);
    run_hide_log(&r->log);
}

static void append_other_jobs_to_note(struct job_note *note, const char *others)
{
    char own[MESSAGE_MAX_BYTES - OTHERS_BYTES];

    clean_line(slice_str(note->message), own, sizeof own);
    snprintf(note->message, sizeof note->message, "%s%.*s", own, (int)OTHERS_BYTES, others);
}

/* Frees the run and passes its job back to the session. Call this after set_current_run(), when the
 * job has its outcome. */
static void finish_run(struct app *a, struct app_run *r)
{
    struct app_process *p = r->process;
    struct job *job = r->job;

    if (r->has_log)
        store_log_in_job(r);
    run_leave();
    if (r->others && job->outcome == OUTCOME_TIMEOUT && job->note)
        append_other_jobs_to_note(job->note, r->others);
    if (job->decided && job->outcome != OUTCOME_COMPLETED)
        command_log_if_attempt_failed(&a->command, job);
    if (p) {
        uint64_t run_us = a->now_us - atomic_load(&job->started_us) + 1;
        bool is_withdrawn = r->flagged && !r->cell;
        /* Without a run time, the broker records no run in the job's history. */
        job->run_us = is_withdrawn ? 0 : (uint32_t)min_u64(run_us, UINT32_MAX);
        start_marks_return_cell(&p->marks, r->cell, r->flagged);
        idmap_remove(&a->runs, run_key(job->id, job->run));
        p->run_count--;
        if (r->stuck)
            p->stuck_count--;
        if (!p->run_count)
            p->group_size = 0;
    }
    run_free(r);
    app_add_finished_job(a, job);
}

static void remove_from_waiting(struct app *a, struct app_run *r)
{
    if (!list_empty(&r->link))
        a->waiting_count--;
    list_remove(&r->link);
}

bool run_can_await_extra_process(const struct app *a, const struct job *job)
{
    return !a->broken && load_allowance_us(a) / 1000 < job->run_timeout_ms / 2;
}

void run_queue_as_suspect(struct app *a, struct app_run *r, uint32_t group_size)
{
    r->group_size = group_size;
    r->due_us = a->now_us + WAIT_US;
    /* Released too soon, the job would move from worker to worker while their processes load. */
    if (must_rerun_alone(a, r->job) && run_can_await_extra_process(a, r->job))
        r->due_us += load_allowance_us(a);
    list_push_back(&a->waiting, &r->link);
    a->waiting_count++;
}

void run_release_unstarted(struct app *a, struct app_run *r)
{
    muster_run_t *run = set_current_run(r);

    if (!r->process)
        remove_from_waiting(a, r);
    if (run_stop(run) == STOP_CANCEL)
        run_stopped(run, OUTCOME_CANCELLED, "cancelled", "");
    finish_run(a, r);
}

/* The broker has been timing the job while it waited, and its grace only covers WAIT_US. */
static void deduct_long_wait(const struct app *a, struct app_run *r)
{
    uint64_t waited_us = a->now_us - r->claimed_us;

    if (waited_us <= WAIT_US)
        return;
    r->job->run_timeout_ms -= (uint32_t)((waited_us - WAIT_US) / 1000);
    r->claimed_us = a->now_us - WAIT_US;
}

void run_start(struct app_run *r, struct app_process *p)
{
    struct app *a = p->app;
    struct job *job = r->job;
    uint64_t key = run_key(job->id, job->run);
    size_t before = p->out.len;
    muster_run_t *run = set_current_run(r);
    bool is_token_in_use = idmap_get(&a->runs, key) || idmap_get(&p->withdrawn, key);
    bool begins = job_may_begin(job, a->boot_us) && !is_token_in_use;
    int err;

    deduct_long_wait(a, r);
    err = begins ? serve_line_job(run, &p->out) : MUSTER_ESTATE;
    if (!err)
        err = token_add_cell_to_line(r, p);
    remove_from_waiting(a, r);
    if (err == MUSTER_EPROTO)
        muster_run_fail(run, "invalid_args", "the args could not be encoded as JSON", 0);
    if (err || idmap_put(&a->runs, key, r)) {
        p->out.len = before;
        p->out.error = 0;
        start_marks_return_cell(&p->marks, r->cell, false);
        finish_run(a, r);
        return;
    }
    run_leave();
    atomic_store_explicit(&job->started_us, a->now_us, memory_order_relaxed);
    atomic_store_explicit(&job->alive_us, a->now_us, memory_order_relaxed);
    a->deadline_us = min_u64(a->deadline_us, job_deadline_us(job));
    r->due_us = NEVER;
    r->process = p;
    list_push_back(&p->runs, &r->link);
    p->run_count++;
    p->group_size = r->group_size;
    p->had_job = true;
    read_watch_on_job(&p->read_watch, p->out.len - p->written);
}

/* ---- stopping ---- */

static void queue_stop_line(const struct app_run *r, enum job_stop stop)
{
    static const char *const reasons[] = {
        [STOP_RESUMABLE] = "drain", [STOP_DRAIN] = "drain",     [STOP_TIMEOUT] = "timeout",
        [STOP_CANCEL] = "cancel",   [STOP_ABANDON] = "abandon", [STOP_NOW] = "drain",
    };
    char token[MUSTER_RUN_TOKEN_BYTES];

    (void)buf_printf(&r->process->out, "{\"stop\":\"%s\",\"token\":\"%s\"%s}\n", reasons[stop],
                     format_token(r, token),
                     r->process->stage == APP_INTERRUPTED ? ",\"interrupt\":true" : "");
}

void run_send_stop(struct app *a, struct app_run *r)
{
    enum job_stop stop = (enum job_stop)atomic_load(&r->job->stop);

    a->pending = true;
    if (!r->process) {
        run_release_unstarted(a, r);
        return;
    }
    if (r->process->stage != APP_INTERRUPTED)
        queue_stop_line(r, stop);
    else if (stop == STOP_NOW)
        r->process->due_us = a->now_us;
    if (a->parent)
        return; /* it cannot be killed, so the job keeps its slot until it answers */
    r->due_us = min_u64(r->due_us, a->now_us + command_stop_grace_ms(&a->command, stop) * 1000);
    a->deadline_us = min_u64(a->deadline_us, r->due_us);
}

void run_withdraw_if_unstarted(struct app_run *r)
{
    char token[MUSTER_RUN_TOKEN_BYTES];

    if (!token_withdraw(r, format_token(r, token)))
        return;
    queue_stop_line(r, STOP_ABANDON);
    r->job->withdrawn = true;
    run_release_unstarted(r->process->app, r);
}

void run_stop_if_checkpointed(struct app *a, struct app_run *r)
{
    const struct report *report = r->job->report;

    if (report && atomic_load(&report->checkpoint_number) && job_ask_stop(r->job, STOP_RESUMABLE))
        run_send_stop(a, r);
}

/* Names the other jobs in the process of a job that has timed out, since one of them may have
 * blocked it. Returns at most OTHERS_BYTES for the caller to free, or NULL. */
static char *describe_jobs_sharing_process(const struct app_run *r)
{
    const struct app_process *p = r->process;
    char id[JOB_ID_TEXT_BYTES];
    uint32_t named = 0;
    struct buf text;

    buf_init(&text, OTHERS_BYTES);
    (void)buf_printf(&text, "; it may have been blocked by another job in the same process:");
    for (struct list *it = p->runs.next; it != &p->runs && named < OTHERS_NAMED; it = it->next) {
        const struct job *other = run_at(it)->job;
        if (other == r->job)
            continue;
        job_id_format(other->id, id);
        (void)buf_printf(&text, "%s %s (%.*s)", named ? "," : "", id, SLICE_FMT(other->lane->kind));
        named++;
    }
    if (p->run_count - 1 > named)
        (void)buf_printf(&text, " and %u more", p->run_count - 1 - named);
    if (buf_append(&text, "", 1) == 0)
        return (char *)text.data;
    buf_fini(&text);
    return NULL;
}

/* A job that was not alone may have timed out only because another job blocked the process. */
static enum job_stop stop_that_counts(const struct app_run *r)
{
    enum job_stop stop = (enum job_stop)atomic_load(&r->job->stop);

    return stop == STOP_TIMEOUT && r->process->was_shared ? STOP_NONE : stop;
}

/* Interrupts all jobs of the process, and schedules its kill. The process is never kept, because an
 * exception at an arbitrary point may have corrupted its state. */
static void interrupt_stuck_process(const struct app_run *r)
{
    struct app_process *p = r->process;
    char id[JOB_ID_TEXT_BYTES];

    p->was_shared = p->run_count > 1;
    if (atomic_load(&r->job->stop) == STOP_NOW) {
        channel_close_and_schedule_kill(p, CAUSE_STUCK, "was stopped together with the worker", 0);
        return;
    }
    job_id_format(r->job->id, id);
    snprintf(p->why, sizeof p->why, "was %s because job %s (%.*s) did not stop when requested",
             p->control < 0 ? "disconnected" : "killed", id, SLICE_FMT(r->job->lane->kind));
    p->stage = APP_INTERRUPTED;
    p->cause = CAUSE_STUCK;
    p->due_us = p->app->now_us + (p->app->draining ? DRAIN_CLEANUP_US : CLEANUP_US);
    LIST_FOREACH (it, &p->runs) {
        enum job_stop stop = stop_that_counts(run_at(it));
        queue_stop_line(run_at(it), stop == STOP_NONE ? STOP_DRAIN : stop);
    }
}

/* Returns how long the neighbours of a stuck job may keep running. Without "signals", the hello's
 * drain timeout only applies to the shutdown of the whole worker, and may be years. */
static uint64_t neighbour_grace_us(const struct app_process *p)
{
    return p->signals ? drain_timeout_us(p->app) : p->app->options.drain_ms * 1000;
}

/* Returns the latest time to interrupt the job. Soon afterwards, the broker would let it run
 * elsewhere. */
static uint64_t interrupt_deadline_us(const struct app_run *r)
{
    uint64_t limit_ms = (uint64_t)r->job->run_timeout_ms + RUN_TIMEOUT_GRACE_MS - REPORT_MS;

    return r->claimed_us + limit_ms * 1000 - CLEANUP_US;
}

/* Only a kill ends a job that ignores its stop. Unless that is urgent, the other jobs of its
 * process finish first, so that their work is not repeated. */
static void on_stop_ignored(struct app *a, struct app_run *r)
{
    struct app_process *p = r->process;
    enum job_stop stop = (enum job_stop)atomic_load(&r->job->stop);
    char id[JOB_ID_TEXT_BYTES];

    if (r->stuck || (stop != STOP_CANCEL && stop != STOP_TIMEOUT)) {
        interrupt_stuck_process(r);
        return;
    }
    r->stuck = true;
    r->due_us = min_u64(a->now_us + neighbour_grace_us(p), interrupt_deadline_us(r));
    p->stuck_count++;
    if (p->stuck_count == p->run_count)
        return;
    job_id_format(r->job->id, id);
    command_log(&a->command, true,
                ": job %s (%.*s) is not stopping; its process gets no new jobs and will be "
                "terminated when its other jobs finish",
                id, SLICE_FMT(r->job->lane->kind));
}

void runs_end_process_if_all_stuck(struct app_process *p)
{
    if (p->stuck_count == p->run_count)
        interrupt_stuck_process(run_at(p->runs.next));
}

static void enforce_run_deadlines(struct app *a, struct app_run *r)
{
    struct job *job = r->job;

    if (job_deadline_us(job) <= a->now_us && job_expire(job, a->now_us)) {
        if (r->process->run_count > 1)
            r->others = describe_jobs_sharing_process(r);
        run_send_stop(a, r);
    }
    if (r->due_us <= a->now_us)
        on_stop_ignored(a, r);
    a->deadline_us = min_u64(a->deadline_us, r->due_us);
    if (atomic_load(&job->stop) < STOP_TIMEOUT)
        a->deadline_us = min_u64(a->deadline_us, job_deadline_us(job));
}

void runs_enforce_deadlines(struct app *a)
{
    if (a->now_us < a->deadline_us)
        return;
    a->deadline_us = NEVER;
    LIST_FOREACH (at, &a->processes) {
        struct app_process *p = process_at(at);
        for (struct list *it = p->runs.next; it != &p->runs && p->stage < APP_INTERRUPTED;
             it = it->next)
            enforce_run_deadlines(a, run_at(it));
    }
}

/* ---- lines ---- */

static void apply_log_progress_checkpoint(struct app_run *r, const struct serve_answer *answer)
{
    if (!r->has_log) {
        r->has_log = true;
        capture_init(&r->log, LOG_LAST_BYTES, true);
        report_lines_init(&r->reports, run_of(r->job), &r->log);
        run_show_log(&r->log);
    }
    if (answer->log.len) {
        capture_add(&r->log, answer->log.data, answer->log.len);
        report_mark_alive(r->job);
    }
    report_lines_apply_progress_checkpoint(&r->reports, answer);
    if (answer->flush)
        report_flush_checkpoint(r->job);
}

/* An interrupted job may still be running after its answer, so the end of its process decides the
 * outcome. Only work that was completed at the last moment is not repeated. */
static bool ends_run(const struct app_run *r, const struct serve_answer *answer)
{
    if (r->process->stage == APP_INTERRUPTED)
        return answer->verdict == SERVE_OK && atomic_load(&r->job->stop) != STOP_TIMEOUT;
    return answer->verdict != SERVE_NOTHING;
}

static void apply_report_or_outcome(struct app_run *r, const struct serve_answer *answer,
                                    const char *inexact)
{
    struct app_process *p = r->process;
    struct app *a = p->app;
    muster_run_t *run = set_current_run(r);

    if (answer->log.len || answer->progress.len || answer->checkpoint.len)
        apply_log_progress_checkpoint(r, answer);
    if (!ends_run(r, answer)) {
        run_leave();
        /* When the whole worker drains, the session stops the job instead. */
        if (p->stage == APP_DRAINING && !a->draining)
            run_stop_if_checkpointed(a, r);
        return;
    }
    if (answer->verdict == SERVE_OK && answer->result.len > muster_run_result_max(run))
        apply_log_progress_checkpoint(r, &(struct serve_answer){.log = slice_str(RESULT_WAS_CUT)});
    if (*inexact && a->now_us >= a->inexact_us) {
        exec_tell_near(run, &a->command, inexact);
        /* This is logged once a second at most, because a slow log would hold up the I/O thread. */
        a->inexact_us = a->now_us + SECOND_US;
    }
    p->has_answered = true;
    serve_outcome_answer(run, &a->command, answer);
    if (answer->handled && !atomic_load(&r->job->stop) && job_note(r->job))
        r->job->note->handled = true;
    if (answer->requeue && job_note(r->job))
        r->job->note->requeue = true;
    suspects_forget(a, r->job);
    finish_run(a, r);
}

struct process_request runs_on_line(struct app_process *p, struct slice line)
{
    struct app *a = p->app;
    struct serve_answer answer;
    char why[200] = "";
    struct app_run *r;
    struct buf copy;
    int err;

    buf_init(&copy, 3 * line.len);
    err = serve_line_channel(app_stringify_oversized_json_values(line, a->value_max, &copy),
                             &a->scratch, &answer, why, sizeof why);
    buf_fini(&copy);
    r = err ? NULL : token_find_run(p, answer.id);
    if (err)
        channel_close_for_bad_line(p, *why ? why : err_text(err), line);
    else if (r)
        apply_report_or_outcome(r, &answer, why);
    /* A report after the job's end is ignored. */
    else if (answer.verdict != SERVE_NOTHING && !token_forget_withdrawn(p, answer.id))
        channel_close_for_bad_line(p, "no running job has this token", line);
    buf_clear(&a->scratch, KEEP_BYTES);
    return err ? (struct process_request){0} : answer.request;
}

/* ---- the process has ended ---- */

/* If the process has marked its only job as started, it has left something else unread: a ping. */
static bool is_sole_job_unread(const struct app_process *p)
{
    const struct app_run *r = run_at(p->runs.next);
    char token[MUSTER_RUN_TOKEN_BYTES];

    if (!p->unread || !r->cell)
        return p->unread;
    return !start_marks_is_started(&p->marks, r->cell, format_token(r, token));
}

/* Whether the only job of a process is blamed for its end. */
static bool did_sole_job_end_process(const struct app_process *p)
{
    bool unread = is_sole_job_unread(p);

    if (p->cause != CAUSE_ITSELF && p->cause != CAUSE_BAD_LINE)
        return false;
    /* An earlier job may have caused the crash after its answer. Ruling that out takes another run,
     * which rerun_alone forbids. */
    if (p->extra && !must_rerun_alone(p->app, run_at(p->runs.next)->job))
        return !p->has_answered;
    /* The process may have exited after a fixed number of jobs, without reading this one. */
    if (unread && p->has_answered)
        return false;
    return p->group_size == 1 || (p->app->slots == 1 && !unread);
}

static void set_outcome_after_process_exit(struct app_run *r, muster_run_t *run, bool culprit)
{
    const struct app_process *p = r->process;
    enum job_stop stop = stop_that_counts(r);
    bool stuck = p->cause == CAUSE_STUCK;
    char text[APP_WHY_BYTES + 80];

    /* A runtime reports its crash on standard error, which is not part of any job's log. */
    snprintf(text, sizeof text, "the job's process %s%s", p->why,
             p->has_status ? "; check the worker's output for the cause" : "");
    if (stuck && stop != STOP_NONE)
        snprintf(text, sizeof text, "the job did not stop when requested, so its process was %s",
                 p->app->options.command ? "killed" : "disconnected");
    if (exec_outcome_if_stopped(run, stop, "", text))
        return;
    if (!culprit) {
        run_stopped(run, OUTCOME_RELEASED, "process_ended", text);
        return;
    }
    if (p->has_status)
        exit_status_store_in_run(run, p->end.status);
    muster_run_fail(run, p->cause == CAUSE_BAD_LINE ? "bad_output" : "process_died", text, 0);
}

void runs_finish_after_process_exit(struct app_process *p)
{
    bool culprit = p->run_count == 1 && did_sole_job_end_process(p);

    suspects_add_jobs_of(p, culprit);
    LIST_FOREACH_SAFE (it, &p->runs) {
        struct app_run *r = run_at(it);
        set_outcome_after_process_exit(r, set_current_run(r), culprit);
        finish_run(p->app, r);
    }
}
