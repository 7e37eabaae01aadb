/* run.c: what a handler can ask about its job and do with it (the muster_run_* functions in
 * muster/worker.h). If the handle is not that of this thread's current job, they return an
 * error. */
#include "worker/lib/handler/run.h"

#include <stdio.h>
#include <stdlib.h>

#include "proto/base/os/handle.h"
#include "proto/base/text/clean.h"
#include "proto/base/text/text.h"
#include "proto/wire/wire.h"
#include "worker/lib/handler/capture_buffer.h"
#include "worker/lib/handler/live_log.h"
#include "worker/lib/handler/pool.h"
#include "worker/lib/handler/report.h"
#include "worker/lib/handler/secrets.h"

_Static_assert(MUSTER_RUN_ID_BYTES == JOB_ID_TEXT_BYTES, "one length for ids");

static _Thread_local struct job *current;

/* ---- finding the job ---- */

void run_enter(struct job *job)
{
    current = job;
}

void run_leave(void)
{
    current = NULL;
}

struct job *run_current(void)
{
    return current;
}

/* Returns this thread's job if `run` is its handle, otherwise NULL. */
static struct job *own_job(const muster_run_t *run)
{
    return current && current->value == (uintptr_t)run && !handle_check(run, HANDLE_RUN) ? current
                                                                                         : NULL;
}

/* Finds the job. Returns 0; MUSTER_EINVAL: NULL, or not a run; MUSTER_ESTATE: its handler has
 * returned, or is running in another thread. */
static int find(const muster_run_t *run, struct job **ret)
{
    int error = handle_check(run, HANDLE_RUN);
    *ret = own_job(run);
    return error ? error : *ret ? 0 : MUSTER_ESTATE;
}

/* ---- about the job ---- */

const char *muster_run_id(const muster_run_t *run, char out[MUSTER_RUN_ID_BYTES])
{
    const struct job *job = own_job(run);

    if (!out)
        return NULL;
    *out = '\0';
    if (job)
        job_id_format(job->id, out);
    return out;
}

const char *muster_run_token(const muster_run_t *run, char out[MUSTER_RUN_TOKEN_BYTES])
{
    const struct job *job = own_job(run);
    char id[JOB_ID_TEXT_BYTES];

    if (!out)
        return NULL;
    *out = '\0';
    if (job) {
        job_id_format(job->id, id);
        snprintf(out, MUSTER_RUN_TOKEN_BYTES, "%s.%u", id, job->run);
    }
    return out;
}

static const void *give(struct slice s, size_t *ret_bytes)
{
    if (ret_bytes)
        *ret_bytes = s.len;
    return s.data;
}

const char *muster_run_kind(const muster_run_t *run, size_t *ret_bytes)
{
    const struct job *job = own_job(run);
    return give(job ? job->lane->kind : SLICE_EMPTY, ret_bytes);
}

const char *muster_run_queue(const muster_run_t *run, size_t *ret_bytes)
{
    const struct job *job = own_job(run);
    return give(job ? job->lane->queue : SLICE_EMPTY, ret_bytes);
}

const char *muster_run_schedule(const muster_run_t *run, size_t *ret_bytes)
{
    const struct job *job = own_job(run);
    uint64_t nominal_ms;
    return give(job ? job_schedule(job, &nominal_ms) : SLICE_EMPTY, ret_bytes);
}

uint64_t muster_run_nominal_time_ms(const muster_run_t *run)
{
    const struct job *job = own_job(run);
    uint64_t nominal_ms = 0;
    if (job)
        (void)job_schedule(job, &nominal_ms);
    return nominal_ms;
}

const char *run_nominal_time(const muster_run_t *run, char *out)
{
    static const char whole[] = ".000Z";
    uint64_t nominal_ms = muster_run_nominal_time_ms(run);
    size_t len;

    *out = '\0';
    if (!nominal_ms)
        return out;
    time_format(nominal_ms, out);
    len = strlen(out);
    if (len > sizeof whole - 1 && strcmp(out + len - (sizeof whole - 1), whole) == 0)
        memcpy(out + len - (sizeof whole - 1), "Z", 2);
    return out;
}

uint32_t muster_run_attempt(const muster_run_t *run)
{
    const struct job *job = own_job(run);
    return job ? job->attempt : 0;
}

uint32_t muster_run_max_attempts(const muster_run_t *run)
{
    const struct job *job = own_job(run);
    return job ? job->max_attempts : 0;
}

uint64_t muster_run_timeout_ms(const muster_run_t *run)
{
    const struct job *job = own_job(run);
    return job ? job->run_timeout_ms : 0;
}

const void *muster_run_args(const muster_run_t *run, size_t *ret_bytes)
{
    static const uint8_t nil[] = {0xc0};
    const struct job *job = own_job(run);

    if (!job)
        return give(SLICE_EMPTY, ret_bytes);
    return give(job->args.len ? job->args : slice_of(nil, 1), ret_bytes);
}

const void *muster_run_meta(const muster_run_t *run, size_t *ret_bytes)
{
    const struct job *job = own_job(run);
    return give(job && job->meta.len ? job->meta : SLICE_EMPTY, ret_bytes);
}

const char *muster_run_traceparent(const muster_run_t *run, size_t *ret_bytes)
{
    const struct job *job = own_job(run);
    return give(job ? job_traceparent(job) : SLICE_EMPTY, ret_bytes);
}

const char *muster_run_batch(const muster_run_t *run, size_t *ret_bytes)
{
    const struct job *job = own_job(run);
    return give(job ? job_batch_name(job) : SLICE_EMPTY, ret_bytes);
}

const char *muster_run_after(const muster_run_t *run, size_t *ret_bytes)
{
    const struct job *job = own_job(run);
    return give(job ? job_after(job) : SLICE_EMPTY, ret_bytes);
}

const char *muster_run_group(const muster_run_t *run, size_t *ret_bytes)
{
    const struct job *job = own_job(run);
    return give(job ? job_group(job) : SLICE_EMPTY, ret_bytes);
}

size_t muster_run_result_max(const muster_run_t *run)
{
    const struct job *job = own_job(run);
    return job ? job->bundle->result_max : 0;
}

const void *muster_run_last_checkpoint(const muster_run_t *run, size_t *ret_bytes)
{
    const struct job *job = own_job(run);
    struct slice last = job ? job_checkpoint(job) : SLICE_EMPTY;
    return give(last.len ? last : SLICE_EMPTY, ret_bytes);
}

enum job_stop run_stop(const muster_run_t *run)
{
    const struct job *job = own_job(run);
    return job ? (enum job_stop)atomic_load(&job->stop) : STOP_ABANDON;
}

uint32_t run_stalled_ms(const muster_run_t *run)
{
    const struct job *job = own_job(run);
    return job && atomic_load(&job->stalled) ? job->stall_ms : 0;
}

bool muster_run_cancelled(const muster_run_t *run)
{
    const struct job *job = own_job(run);

    if (job)
        return atomic_load_explicit(&job->stop, memory_order_relaxed) != STOP_NONE;
    return handle_raised(run, HANDLE_RUN);
}

int muster_run_cancel_fd(const muster_run_t *run)
{
    struct job *job;
    int error = find(run, &job);

    return error ? error : pool_cancel_fd(job);
}

/* ---- while it runs ---- */

_Static_assert(MUSTER_TOTAL_UNKNOWN == PROGRESS_COUNT, "the total is sent as it is");

int muster_run_progress(muster_run_t *run, uint64_t done, uint64_t total, const char *text)
{
    struct progress p = {.done = done < total ? done : total, .total = total};
    struct job *job;
    int error = find(run, &job);

    if (error)
        return error;
    if (!total)
        return MUSTER_EINVAL;
    p.text_len = (uint32_t)clean_line(slice_str(text), p.text, sizeof p.text);
    return report_store_progress(job, &p);
}

int muster_run_checkpoint(muster_run_t *run, const void *value, size_t value_bytes)
{
    struct job *job;
    int error = find(run, &job);

    if (error)
        return error;
    if (value_bytes > CHECKPOINT_MAX_BYTES)
        return MUSTER_ETOOBIG;
    if (!value || wire_value_check(slice_of(value, value_bytes)))
        return MUSTER_EINVAL;
    return report_store_checkpoint(job, slice_of(value, value_bytes));
}

/* ---- outcomes ---- */

/* Finds the job if it has no outcome yet. */
static int find_undecided(const muster_run_t *run, struct job **ret)
{
    int error = find(run, ret);

    if (!error && (*ret)->decided)
        error = MUSTER_ESTATE;
    return error;
}

static int decide(muster_run_t *run, enum outcome outcome)
{
    struct job *job;
    int error = find_undecided(run, &job);

    if (error)
        return error;
    job->decided = true;
    job->outcome = (uint8_t)outcome;
    return 0;
}

/* Sets the outcome with a code, a message and a delay. */
static int note_outcome(struct job *job, enum outcome outcome, const char *code,
                        const char *message, uint64_t delay_ms)
{
    struct job_note *note = job_note(job);

    if (!note)
        return MUSTER_ENOMEM;
    secrets_mask(note->code, clean_line(slice_str(code), note->code, sizeof note->code));
    secrets_mask(note->message,
                 clean_line(slice_str(message), note->message, sizeof note->message));
    note->delay_ms = delay_ms < DELAY_MAX_MS ? delay_ms : DELAY_MAX_MS;
    job->decided = true;
    job->outcome = (uint8_t)outcome;
    return 0;
}

static int decide_noted(muster_run_t *run, enum outcome outcome, const char *code,
                        const char *message, uint64_t delay_ms)
{
    struct job *job;
    int error = find_undecided(run, &job);

    return error ? error : note_outcome(job, outcome, code, message, delay_ms);
}

int muster_run_complete(muster_run_t *run, const void *result, size_t result_bytes)
{
    struct job *job;
    int error = find_undecided(run, &job);

    if (error)
        return error;
    if (!result_bytes)
        return decide(run, OUTCOME_COMPLETED);
    if (result_bytes > job->bundle->result_max)
        return MUSTER_ETOOBIG;
    if (!result || wire_value_check(slice_of(result, result_bytes)))
        return MUSTER_EINVAL;
    job->result = malloc(result_bytes);
    if (!job->result)
        return MUSTER_ENOMEM;
    memcpy(job->result, result, result_bytes);
    secrets_mask_value(job->result, result_bytes);
    job->result_len = (uint32_t)result_bytes;
    return decide(run, OUTCOME_COMPLETED);
}

int muster_run_fail(muster_run_t *run, const char *code, const char *message,
                    uint64_t retry_after_ms)
{
    return decide_noted(run, OUTCOME_FAILED, code, message, retry_after_ms);
}

int muster_run_park(muster_run_t *run, const char *code, const char *message)
{
    return decide_noted(run, OUTCOME_PARKED, code, message, 0);
}

int muster_run_discard(muster_run_t *run)
{
    return decide(run, OUTCOME_DISCARDED);
}

int run_fail_and_discard(muster_run_t *run, const char *code, const char *message)
{
    struct job *job;
    int error = find_undecided(run, &job);

    if (!error)
        error = note_outcome(job, OUTCOME_PARKED, code, message, 0);
    if (!error)
        job->note->discard = true;
    return error;
}

int run_fail_and_snooze(muster_run_t *run, const char *code, const char *message, uint64_t delay_ms)
{
    struct job *job;
    int error = find_undecided(run, &job);

    if (!error)
        error = note_outcome(job, OUTCOME_SNOOZED, code, message, delay_ms);
    if (!error)
        job->note->failed = true;
    return error;
}

int muster_run_snooze(muster_run_t *run, uint64_t delay_ms)
{
    if (!delay_ms)
        return decide(run, OUTCOME_SNOOZED);
    return decide_noted(run, OUTCOME_SNOOZED, NULL, NULL, delay_ms);
}

int muster_run_hold(muster_run_t *run, uint64_t delay_ms, enum muster_hold_scope scope)
{
    struct job *job;
    int error = find_undecided(run, &job);

    if (error)
        return error;
    if (!delay_ms || scope < MUSTER_HOLD_GROUP || scope > MUSTER_HOLD_QUEUE)
        return MUSTER_EINVAL;
    error = note_outcome(job, OUTCOME_SNOOZED, NULL, NULL, delay_ms);
    if (!error)
        job->note->hold = (uint8_t)scope;
    return error;
}

int run_snooze(muster_run_t *run, struct snooze snooze)
{
    return snooze.hold ? muster_run_hold(run, snooze.delay_ms, snooze.hold)
                       : muster_run_snooze(run, snooze.delay_ms);
}

uint8_t run_hold_scope(struct slice word)
{
    if (slice_is(word, "group"))
        return MUSTER_HOLD_GROUP;
    if (slice_is(word, "kind"))
        return MUSTER_HOLD_KIND;
    return slice_is(word, "queue") ? MUSTER_HOLD_QUEUE : 0;
}

int muster_run_release(muster_run_t *run)
{
    return decide(run, OUTCOME_RELEASED);
}

int run_stopped(muster_run_t *run, enum outcome outcome, const char *code, const char *message)
{
    return decide_noted(run, outcome, code, message, 0);
}

int muster_run_set_log(muster_run_t *run, const void *log, size_t log_bytes)
{
    struct job *job;
    int error = find(run, &job);
    struct job_note *note = error ? NULL : job_note(job);
    uint8_t *copy = NULL;

    if (error)
        return error;
    if (!log && log_bytes)
        return MUSTER_EINVAL;
    if (!note)
        return MUSTER_ENOMEM;
    if (log_bytes > LOG_LAST_BYTES) {
        log = (const uint8_t *)log + (log_bytes - LOG_LAST_BYTES);
        log_bytes = LOG_LAST_BYTES;
    }
    if (log_bytes) {
        copy = malloc(log_bytes);
        if (!copy)
            return MUSTER_ENOMEM;
        memcpy(copy, log, log_bytes);
    }
    report_mark_alive(job);
    free(note->log);
    note->log = copy;
    note->log_len = log_bytes;
    return 0;
}

void run_show_log(struct capture *log)
{
    live_log_attach(pool_log(current), current, log);
}

void run_hide_log(struct capture *log)
{
    uint64_t all = live_log_detach(log);

    /* For a job with reports, always records the size of its log, so that the missing part is
     * known. Other jobs do not need this, and it would require a newer data format. */
    if (current && current->report && log->total > LOG_EARLIER_BYTES)
        all = log->total;
    if (current && current->note)
        current->note->log_bytes = all;
}

int muster_run_set_exit(muster_run_t *run, int exit_status, const char *signal)
{
    struct job *job;
    int error = find(run, &job);
    struct job_note *note = error ? NULL : job_note(job);

    if (error)
        return error;
    if (!note)
        return MUSTER_ENOMEM;
    note->exit_status = exit_status >= 0 && exit_status <= 255 ? exit_status : -1;
    clean_line(slice_str(signal), note->signal, sizeof note->signal);
    return 0;
}

/* ---- after the handler ---- */

static void drop_result(struct job *job)
{
    free(job->result);
    job->result = NULL;
    job->result_len = 0;
}

void run_conclude(struct job *job)
{
    static const uint8_t silent[] = {
        [STOP_NONE] = OUTCOME_COMPLETED,   [STOP_RESUMABLE] = OUTCOME_RELEASED,
        [STOP_DRAIN] = OUTCOME_RELEASED,   [STOP_TIMEOUT] = OUTCOME_TIMEOUT,
        [STOP_CANCEL] = OUTCOME_CANCELLED, [STOP_ABANDON] = OUTCOME_CANCELLED,
        [STOP_NOW] = OUTCOME_RELEASED,
    };
    enum job_stop stop = (enum job_stop)atomic_load(&job->stop);
    bool late = stop == STOP_TIMEOUT && job->outcome != OUTCOME_TIMEOUT;

    if (job->decided && !late)
        return;
    if (late) {
        drop_result(job);
        bool stalled = atomic_load(&job->stalled);
        if (note_outcome(job, OUTCOME_TIMEOUT, stalled ? "stalled" : "timeout",
                         stalled ? "the handler went too long without reporting any activity"
                                 : "the handler exceeded its run timeout",
                         0) == 0)
            return;
    }
    job->decided = true;
    job->outcome = silent[stop];
}
