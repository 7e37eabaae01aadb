/* reply.c: writes jobs and workers as people see them. */
#include "broker/run/out/reply.h"

#include <stdio.h>

#include "broker/core/jobs/breakers.h"
#include "broker/run/out/health_report.h"
#include "broker/run/out/pairs.h"
#include "proto/base/text/utf8.h"
#include "proto/wire/option_fields.h"

#define WORKER_JOBS_MAX 1000 /* maximum number of job IDs shown for a worker */

static const char *const attempt_outcomes[ATTEMPT_OUTCOME_COUNT] = {
    [ATTEMPT_COMPLETED] = "completed", [ATTEMPT_FAILED] = "failed",
    [ATTEMPT_LOST] = "lost",           [ATTEMPT_TIMEOUT] = "timeout",
    [ATTEMPT_SNOOZED] = "snoozed",     [ATTEMPT_RELEASED] = "released",
    [ATTEMPT_CANCELLED] = "cancelled",
};

static const char *const session_states[SESSION_STATE_COUNT] = {
    [SESSION_ALIVE] = "alive",
    [SESSION_SUSPECT] = "suspect",
    [SESSION_DRAINING] = "draining",
    [SESSION_LAPSED] = "lapsed",
};

/* ---- values ---- */

/* Text from a handler; invalid UTF-8 becomes U+FFFD. */
static void put_log(struct map_writer *map, struct slice text)
{
    size_t rest = utf8_cut_at_start(text); /* only the end of a long log is kept */
    if (rest)
        slice_skip(&text, rest);
    if (utf8_is_text(text)) {
        put_text(map, "log", text);
        return;
    }
    struct buf clean;
    buf_init(&clean, text.len * 3);
    (void)utf8_mend(text, &clean);
    put_text(map, "log", buf_slice(&clean));
    buf_fini(&clean);
}

/* ---- jobs ---- */

static void put_percent(struct map_writer *map, const char *key, uint64_t done, uint64_t total)
{
    if (total == PROGRESS_COUNT)
        put_value(map, key, SLICE_EMPTY);
    else
        put_float(map, key, total ? (double)done * 100 / (double)total : (double)done / 100);
}

/* {done, total, percent, text, at}, and for a current run {first_percent, first_at}; nil if none
 * was reported. */
static void put_progress(struct map_writer *map, const struct progress *p)
{
    struct buf *out = put_key(map, "progress");
    if (!p->at_ms) {
        wire_nil(out);
        return;
    }
    struct map_writer inner = wire_map_begin(out);
    put_number_or_nil(&inner, "done", p->total != 0, p->done);
    put_nonzero(&inner, "total", p->total == PROGRESS_COUNT ? 0 : p->total);
    put_percent(&inner, "percent", p->done, p->total);
    put_text(&inner, "text", p->text);
    put_time(&inner, "at", p->at_ms);
    if (p->first.at_ms) {
        put_percent(&inner, "first_percent", p->first.done, p->first.total);
        put_time(&inner, "first_at", p->first.at_ms);
    }
    wire_map_end(&inner);
}

void reply_progress_event(struct buf *out, const struct action *a, const char *topic)
{
    struct map_writer map = wire_map_begin(out);
    put_time(&map, "time", a->event.wall_ms);
    put_text(&map, "topic", slice_str(topic));
    put_id(put_key(&map, "id"), a->event.id);
    put_text(&map, "kind", a->event.kind);
    put_text(&map, "queue", a->event.queue);
    put_number(&map, "attempt", a->event.attempt);
    put_text(&map, "worker", a->event.worker);
    put_progress(&map, &a->event.progress);
    wire_map_end(&map);
}

static void put_attempt(struct buf *out, const struct attempt *a)
{
    struct map_writer map = wire_map_begin(out);
    put_number(&map, "attempt", a->number);
    put_text(&map, "worker", a->worker);
    put_time(&map, "started_at", a->started_ms);
    put_time(&map, "ended_at", a->ended_ms);
    put_cstr(&map, "outcome",
             a->outcome < ATTEMPT_OUTCOME_COUNT ? attempt_outcomes[a->outcome] : NULL);
    put_text(&map, "code", a->code);
    put_text(&map, "message", a->message);
    put_number_or_nil(&map, "exit_status", a->exit_status >= 0, (uint64_t)a->exit_status);
    put_text(&map, "signal", a->signal);
    put_log(&map, a->log);
    put_progress(&map, &a->progress);
    wire_map_end(&map);
}

static void put_waits(struct map_writer *map, const struct job_view *view)
{
    enum waits_reason waits = view->waits;
    struct buf *out = put_key(map, "waits");
    if (waits == WAITS_NONE || waits >= WAITS_COUNT) {
        wire_nil(out);
        return;
    }
    struct map_writer inner = wire_map_begin(out);
    put_cstr(&inner, "reason", waits_name(waits));
    put_text(&inner, "text",
             view->waits_text.len ? view->waits_text : slice_str(waits_text(waits)));
    put_id(put_key(&inner, "job"), view->waits_job);
    wire_map_end(&inner);
}

static const char *shown_state(const struct job_view *view)
{
    return job_state_name(view->running ? JOB_RUNNING : (enum job_state)view->head.state);
}

static void put_times(struct map_writer *map, const struct job_view *view)
{
    const struct job_head *head = &view->head;
    bool waits = head->state == JOB_SCHEDULED || head->state == JOB_READY;
    uint64_t due_ms =
        head->due_ms > view->spec.postponed_ms ? head->due_ms : view->spec.postponed_ms;
    uint64_t finished_ms = view->finished_ms;
    if (!finished_ms && head->state == JOB_PARKED)
        finished_ms = head->due_ms; /* parked since */
    put_time(map, "created_at", head->created_ms);
    put_time(map, "run_at", waits && !(head->flags & JOB_BLOCKED) ? due_ms : 0);
    put_time(map, "started_at", view->started_ms);
    put_time(map, "finished_at", finished_ms);
}

/* What was submitted as meta: text or bytes. */
static void put_meta(struct map_writer *map, const char *key, struct slice meta)
{
    if (utf8_is_text(meta)) {
        put_text(map, key, meta);
        return;
    }
    wire_bin(put_key(map, key), meta);
}

static void put_duration(struct map_writer *map, const char *key, uint64_t ms, uint64_t none)
{
    char text[DURATION_TEXT_BYTES] = "";
    if (ms != none)
        duration_format(ms, text);
    put_text(map, key, slice_str(text));
}

/* A fixed backoff has no longest delay. */
static void put_backoff(struct map_writer *map, const char *key, struct backoff b)
{
    char base[DURATION_TEXT_BYTES], cap[DURATION_TEXT_BYTES], text[2 * DURATION_TEXT_BYTES + 16];
    bool grows = b.kind != BACKOFF_FIXED || b.cap_ms < b.base_ms;
    duration_format(b.base_ms, base);
    duration_format(b.cap_ms, cap);
    (void)snprintf(text, sizeof text, "%s:%s%s%s", backoff_kind_name(b.kind), base,
                   grows ? ":" : "", grows ? cap : "");
    put_text(map, key, slice_str(text));
}

/* The job's options, as in a submit. A duration that is `none` is nil. */
#define PUT_NUMBER(map, key, value, none)   put_number(map, key, value)
#define PUT_DURATION(map, key, value, none) put_duration(map, key, value, none)
#define PUT_BACKOFF(map, key, value, none)  put_backoff(map, key, value)
#define PUT_META(map, key, value, none)     put_meta(map, key, value)
#define PUT_TRACE(map, key, value, none)    put_text(map, key, value)
#define PUT_HANDLER(map, key, value, none)  put_text(map, key, value)
#define PUT_FLAG(map, key, value, none)     put_bool(map, key, value)

/* Where each option comes from that has an unusual value or a default. */
static void put_set_by(struct map_writer *map, const struct job_view *view)
{
    const struct job_spec *spec = &view->spec;
    struct job_request asked = job_request_empty();
    asked.priority = view->head.priority;
    asked.expires_in_ms = spec->expires_ms;
    asked.spec = *spec;
    uint32_t options =
        job_request_non_default_bits(&asked) | spec->of_kind | spec->of_queue | spec->of_submit;
    struct buf *out = put_key(map, "set_by");
    struct map_writer inner = wire_map_begin(out);
    for (enum job_option i = 0; i < JOB_OPTIONS; i++) {
        const char *who = spec->of_kind >> i & 1    ? "kind"
                          : spec->of_queue >> i & 1 ? "queue"
                                                    : "submit";
        if (options >> i & 1)
            put_text(&inner, job_option_rows[i].key, slice_str(who));
    }
    wire_map_end(&inner);
}

static void put_spec(struct map_writer *map, const struct job_view *view)
{
    const struct job_spec *spec = &view->spec;
#define IF_KEPT(...) __VA_ARGS__
#define IF_ALONE     IF_KEPT
#define IF_BOTH(...)
#define IF_SUBMIT(...)
#define JOB_OPTION(key, flag, KIND, member, place, unsaid, ...)                                    \
    IF_##place(PUT_##KIND(map, #key, spec->member, unsaid);)
#include "proto/model/job_options.def"
    put_time(map, "expires_at", spec->expires_ms);
    put_set_by(map, view);
}

static void put_group_and_unique(struct map_writer *map, const struct job_spec *spec)
{
    const char *until = spec->unique_until ? "ended" : "started";
    put_text(map, "group_key", spec->group_key);
    put_bool(map, "ordered", spec->ordered);
    put_bool(map, "skip_parked", spec->skip_parked);
    put_text(map, "unique_key", spec->unique_key);
    put_cstr(map, "unique_until", spec->unique_key.len ? until : NULL);
    put_duration(map, "debounce", spec->debounce_ms, 0);
    put_duration(map, "debounce_max", spec->debounce_max_ms, 0);
}

static void put_batches(struct map_writer *map, const struct job_spec *spec)
{
    const char *run_if = spec->run_if == RUN_IF_ENDED    ? "ended"
                         : spec->run_if == RUN_IF_FAILED ? "failed"
                                                         : "completed";
    put_text(map, "batch", spec->batch);
    put_bool(map, "keep_result", spec->keep_result);
    if (spec->after.len)
        put_job_batch_names(put_key(map, "after"), spec->after);
    else
        put_cstr(map, "after", NULL);
    put_cstr(map, "run_if", spec->after.len ? run_if : NULL);
}

/* What an order did to it; nothing if the request was not an order. */
static void put_changed(struct map_writer *map, const struct job_view *view)
{
    if (view->order != ORDER_NONE)
        put_bool(map, "changed", view->order == ORDER_CHANGED);
}

static void put_cut_value(struct map_writer *map, const char *key, const struct cut_value *cut)
{
    if (!cut->bytes)
        return;
    struct map_writer inner = wire_map_begin(put_key(map, key));
    put_number(&inner, "bytes", cut->bytes);
    put_value(&inner, "start", cut->start);
    wire_map_end(&inner);
}

static void put_cut_values(struct map_writer *map, const struct job_view *view)
{
    if (!view->cut_args.bytes && !view->cut_checkpoint.bytes && !view->cut_result.bytes)
        return;
    struct map_writer inner = wire_map_begin(put_key(map, "cut"));
    put_cut_value(&inner, "args", &view->cut_args);
    put_cut_value(&inner, "checkpoint", &view->cut_checkpoint);
    put_cut_value(&inner, "result", &view->cut_result);
    wire_map_end(&inner);
}

static void put_only_error(struct buf *out, const struct job_view *view)
{
    struct map_writer map = wire_map_begin(out);
    put_id(put_key(&map, "id"), view->id);
    put_error(&map, slice_str(err_code(view->error)), slice_str(err_text(view->error)));
    put_changed(&map, view);
    wire_map_end(&map);
}

void reply_job(struct buf *out, const struct job_view *view)
{
    const struct job_head *head = &view->head;
    if (view->error) {
        if (view->error == MUSTER_ENOTFOUND)
            wire_nil(out);
        else
            put_only_error(out, view);
        return;
    }
    struct map_writer map = wire_map_begin(out);
    put_id(put_key(&map, "id"), view->id);
    put_text(&map, "kind", view->kind);
    put_text(&map, "queue", view->queue);
    put_cstr(&map, "state", shown_state(view));
    put_number(&map, "priority", head->priority);
    put_value(&map, "args", view->args);
    put_progress(&map, &view->progress);
    put_value(&map, "checkpoint", view->cut_checkpoint.bytes ? SLICE_EMPTY : view->checkpoint);
    put_times(&map, view);
    put_text(&map, "schedule", view->spec.schedule);
    put_time(&map, "nominal_time", view->spec.nominal_ms);
    put_spec(&map, view);
    put_group_and_unique(&map, &view->spec);
    put_batches(&map, &view->spec);
    put_text(&map, "unwatched", slice_str(view->stall_unwatched ? "stall" : ""));
    put_number(&map, "failures", head->failures);
    if (job_used_attempts(head) < head->failures)
        put_bool(&map, "failures_uncounted", true);
    put_number(&map, "losses", head->losses);
    put_value(&map, "result", view->result);
    put_cut_values(&map, view);
    put_error(&map, view->code, view->message);
    put_bool(&map, "blocked", head->flags & JOB_BLOCKED);
    put_waits(&map, view);
    put_bool(&map, "stopping", view->stopping);
    put_text(&map, "worker", view->worker);
    wire_array(put_key(&map, "attempts"), view->attempt_count);
    for (uint32_t i = 0; i < view->attempt_count; i++)
        put_attempt(out, &view->attempts[i]);
    if (view->steps.count > 0)
        put_step_list(put_key(&map, "steps"), &view->steps);
    put_changed(&map, view);
    wire_map_end(&map);
}

void reply_jobs(struct buf *out, const struct job_view *views, uint32_t count)
{
    wire_array(out, count);
    for (uint32_t i = 0; i < count; i++)
        reply_job(out, &views[i]);
}

void reply_log(struct buf *out, const struct action *a)
{
    uint8_t outcome = a->log.outcome;
    struct map_writer map = wire_map_begin(out);
    put_id(put_key(&map, "id"), a->log.id);
    put_cstr(&map, "state", job_state_name((enum job_state)a->log.state));
    put_nonzero(&map, "attempt", a->log.attempt);
    put_cstr(&map, "outcome", outcome < ATTEMPT_OUTCOME_COUNT ? attempt_outcomes[outcome] : NULL);
    put_number(&map, "offset", a->log.offset);
    wire_bin(put_key(&map, "log"), a->log.bytes);
    wire_map_end(&map);
}

void reply_cancelled(struct buf *out, uint64_t count, uint64_t running)
{
    struct map_writer map = wire_map_begin(out);
    put_number(&map, "cancelled", count);
    put_number(&map, "running", running);
    wire_map_end(&map);
}

/* ---- defaults ---- */

void reply_defaults(struct buf *out, const struct defaults *d)
{
    struct map_writer map = wire_map_begin(out);
    put_text(&map, d->of_kind ? "kind" : "queue", d->name);
#define DEFAULT_KEPT(KIND, key, member) PUT_##KIND(&map, key, d->asked.spec.member, UINT64_MAX);
#define DEFAULT_BOTH(KIND, key, member)                                                            \
    REQUEST_##KIND(PUT_##KIND(&map, key, d->asked.member, UINT64_MAX);)
#define DEFAULT_SUBMIT(KIND, key, member)
#define DEFAULT_ALONE(KIND, key, member)
#define JOB_OPTION(key, flag, KIND, member, place, ...)                                            \
    if (d->asked.said & JOB_OPTION_BIT(JOB_OPTION_##key)) {                                        \
        DEFAULT_##place(KIND, #key, member)                                                        \
    }
#include "proto/model/job_options.def"
    wire_map_end(&map);
}

/* ---- workers ---- */

static void put_names(struct map_writer *map, const char *key, const struct slice *names,
                      uint32_t count)
{
    struct buf *out = put_key(map, key);
    wire_array(out, count);
    for (uint32_t i = 0; i < count; i++)
        wire_str(out, names[i]);
}

/* Only half of it, because whoever knows all of it could send HELLO in its place after a
 * restart. */
static void put_session(struct map_writer *map, struct slice session)
{
    char text[SESSION_ID_BYTES + 1];
    hex_format(slice_of(session.data, SESSION_ID_BYTES / 2), text);
    put_text(map, "session", slice_str(text));
}

static void put_failing(struct map_writer *map, const struct core *core, const void *cursor)
{
    struct failing_view view;
    uint32_t count = 0;
    for (struct failing_cursor at = {0}; core_next_failing(core, cursor, &at, &view);)
        count++;
    struct buf *out = put_key(map, "failing");
    wire_array(out, count);
    for (struct failing_cursor at = {0}; core_next_failing(core, cursor, &at, &view);) {
        struct map_writer inner = wire_map_begin(out);
        put_text(&inner, "kind", view.kind);
        put_text(&inner, "code", view.code);
        put_text(&inner, "message", view.message);
        put_time(&inner, "since", view.since_ms);
        put_time(&inner, "retry_at", view.retry_ms);
        put_text(&inner, "status", slice_str(view.status));
        wire_map_end(&inner);
    }
}

/* For jobs that have reported any: {id, progress}. */
static void put_worker_progress(struct map_writer *map, const struct core *core,
                                const uint64_t *jobs, uint32_t count)
{
    uint32_t told = 0;
    for (uint32_t i = 0; i < count; i++)
        told += core_job_progress(core, jobs[i]) != NULL;
    struct buf *out = put_key(map, "progress");
    wire_array(out, told);
    for (uint32_t i = 0; i < count; i++) {
        const struct progress *p = core_job_progress(core, jobs[i]);
        if (!p)
            continue;
        struct map_writer inner = wire_map_begin(out);
        put_id(put_key(&inner, "id"), jobs[i]);
        put_progress(&inner, p);
        wire_map_end(&inner);
    }
}

static void put_queue_slots(struct map_writer *map, const struct worker_view *view)
{
    struct map_writer inner = wire_map_begin(put_key(map, "queue_slots"));
    for (uint32_t i = 0; view->queue_slots && i < view->queue_count; i++) {
        char name[NAME_MAX_BYTES + 1];
        (void)snprintf(name, sizeof name, "%.*s", SLICE_FMT(view->queues[i]));
        if (view->queue_slots[i].slots)
            put_number(&inner, name, view->queue_slots[i].slots);
    }
    wire_map_end(&inner);
}

static void put_worker(struct buf *out, const struct core *core, const void *cursor,
                       const struct worker_view *view)
{
    uint64_t jobs[WORKER_JOBS_MAX];
    uint32_t count = core_worker_jobs(core, cursor, jobs, WORKER_JOBS_MAX);
    struct map_writer map = wire_map_begin(out);
    put_text(&map, "name", view->name);
    put_session(&map, view->session);
    put_text(&map, "state", slice_str(session_states[view->state]));
    put_text(&map, "host", view->host);
    put_number(&map, "pid", view->pid);
    put_text(&map, "version", view->version);
    put_text(&map, "commit", view->commit);
    put_names(&map, "queues", view->queues, view->queue_count);
    put_names(&map, "kinds", view->kinds, view->kind_count);
    put_number(&map, "slots", view->slots);
    put_queue_slots(&map, view);
    put_number(&map, "running", view->out);
    put_bool(&map, "drained", view->drained);
    put_number(&map, "completed", view->completed);
    put_number(&map, "failed", view->failed);
    put_number(&map, "runs", view->runs);
    put_float(&map, "run_s", (double)view->run_us / 1e6);
    reply_work_rates(&map, &view->figures);
    wire_array(put_key(&map, "jobs"), count);
    for (uint32_t i = 0; i < count; i++)
        put_id(out, jobs[i]);
    put_worker_progress(&map, core, jobs, count);
    put_failing(&map, core, cursor);
    health_report_put_worker(&map, core, cursor);
    wire_map_end(&map);
}

void reply_workers(struct buf *out, const struct core *core, struct slice who)
{
    const void *cursor = NULL;
    struct worker_view view;
    uint32_t count = 0;
    while (core_worker_next(core, &cursor, who, &view))
        count += view.state != SESSION_LAPSED;
    wire_array(out, count);
    cursor = NULL;
    while (core_worker_next(core, &cursor, who, &view)) {
        if (view.state != SESSION_LAPSED)
            put_worker(out, core, cursor, &view);
    }
}

void reply_snapshot(struct buf *out, const struct core *core, const struct queue_view *queues,
                    uint32_t count)
{
    struct map_writer map = wire_map_begin(out);
    reply_queues(put_key(&map, "queues"), queues, count);
    reply_workers(put_key(&map, "workers"), core, SLICE_EMPTY);
    wire_map_end(&map);
}
