/* reply.c: writes jobs, queues and workers as people see them. */
#include "broker/run/out/reply.h"

#include <stdio.h>

#include "broker/core/jobs/faults.h"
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
static void put_log(struct buf *out, struct slice text)
{
    size_t rest = utf8_cut_at_start(text); /* only the end of a long log is kept */
    if (rest)
        slice_skip(&text, rest);
    if (utf8_is_text(text)) {
        put_text(out, "log", text);
        return;
    }
    struct buf clean;
    buf_init(&clean, text.len * 3);
    (void)utf8_mend(text, &clean);
    put_text(out, "log", buf_slice(&clean));
    buf_fini(&clean);
}

/* A msgpack value, unchanged. */
static void put_value(struct buf *out, const char *key, struct slice value)
{
    wire_cstr(out, key);
    if (value.len)
        wire_raw(out, value);
    else
        wire_nil(out);
}

/* ---- jobs ---- */

static void put_percent(struct buf *out, const char *key, uint64_t done, uint64_t total)
{
    if (total == PROGRESS_COUNT)
        put_value(out, key, SLICE_EMPTY);
    else
        put_float(out, key, total ? (double)done * 100 / (double)total : (double)done / 100);
}

/* {done, total, percent, text, at}, and for a current run {first_percent, first_at}; nil if none
 * was reported. */
static void put_progress(struct buf *out, const struct progress *p)
{
    wire_cstr(out, "progress");
    if (!p->at_ms) {
        wire_nil(out);
        return;
    }
    wire_map(out, p->first.at_ms ? 7 : 5);
    put_known(out, "done", p->total != 0, p->done);
    put_some(out, "total", p->total == PROGRESS_COUNT ? 0 : p->total);
    put_percent(out, "percent", p->done, p->total);
    put_text(out, "text", p->text);
    put_time(out, "at", p->at_ms);
    if (!p->first.at_ms)
        return;
    put_percent(out, "first_percent", p->first.done, p->first.total);
    put_time(out, "first_at", p->first.at_ms);
}

void reply_progress_event(struct buf *out, const struct action *a, const char *topic)
{
    wire_map(out, 8);
    put_time(out, "time", a->event.wall_ms);
    put_text(out, "topic", slice_str(topic));
    wire_cstr(out, "id");
    put_id(out, a->event.id);
    put_text(out, "kind", a->event.kind);
    put_text(out, "queue", a->event.queue);
    put_number(out, "attempt", a->event.attempt);
    put_text(out, "worker", a->event.worker);
    put_progress(out, &a->event.progress);
}

static void put_attempt(struct buf *out, const struct attempt *a)
{
    wire_map(out, 11);
    put_number(out, "attempt", a->number);
    put_text(out, "worker", a->worker);
    put_time(out, "started_at", a->started_ms);
    put_time(out, "ended_at", a->ended_ms);
    wire_cstr(out, "outcome");
    wire_cstr(out, a->outcome < ATTEMPT_OUTCOME_COUNT ? attempt_outcomes[a->outcome] : NULL);
    put_text(out, "code", a->code);
    put_text(out, "message", a->message);
    put_known(out, "exit_status", a->exit_status >= 0, (uint64_t)a->exit_status);
    put_text(out, "signal", a->signal);
    put_log(out, a->log);
    put_progress(out, &a->progress);
}

static void put_error(struct buf *out, struct slice code, struct slice message)
{
    wire_cstr(out, "error");
    if (!code.len && !message.len) {
        wire_nil(out);
        return;
    }
    wire_map(out, 2);
    put_text(out, "code", code);
    put_text(out, "message", message);
}

static void put_waits(struct buf *out, uint8_t waits)
{
    wire_cstr(out, "waits");
    if (waits == WAITS_NONE || waits >= WAITS_COUNT) {
        wire_nil(out);
        return;
    }
    wire_map(out, 2);
    wire_cstr(out, "reason");
    wire_cstr(out, waits_name((enum waits_reason)waits));
    wire_cstr(out, "text");
    wire_cstr(out, waits_text((enum waits_reason)waits));
}

static const char *shown_state(const struct job_view *view)
{
    return job_state_name(view->running ? JOB_RUNNING : (enum job_state)view->head.state);
}

static void put_times(struct buf *out, const struct job_view *view)
{
    const struct job_head *head = &view->head;
    bool waits = head->state == JOB_SCHEDULED || head->state == JOB_READY;
    uint64_t finished_ms = view->finished_ms;
    if (!finished_ms && head->state == JOB_PARKED)
        finished_ms = head->due_ms; /* parked since */
    put_time(out, "created_at", head->created_ms);
    put_time(out, "run_at", waits ? head->due_ms : 0);
    put_time(out, "started_at", view->started_ms);
    put_time(out, "finished_at", finished_ms);
}

/* What was submitted as meta: text or bytes. */
static void put_meta(struct buf *out, const char *key, struct slice meta)
{
    if (utf8_is_text(meta)) {
        put_text(out, key, meta);
        return;
    }
    wire_cstr(out, key);
    wire_bin(out, meta);
}

static void put_duration(struct buf *out, const char *key, uint64_t ms)
{
    char text[DURATION_TEXT_BYTES];
    duration_format(ms, text);
    put_text(out, key, slice_str(text));
}

/* A fixed backoff has no longest delay. */
static void put_backoff(struct buf *out, const char *key, struct backoff b)
{
    char base[DURATION_TEXT_BYTES], cap[DURATION_TEXT_BYTES], text[2 * DURATION_TEXT_BYTES + 16];
    bool grows = b.kind != BACKOFF_FIXED || b.cap_ms < b.base_ms;
    duration_format(b.base_ms, base);
    duration_format(b.cap_ms, cap);
    (void)snprintf(text, sizeof text, "%s:%s%s%s", backoff_kind_name(b.kind), base,
                   grows ? ":" : "", grows ? cap : "");
    put_text(out, key, slice_str(text));
}

/* The job's options, as in a submit. */
#define PUT_NUMBER   put_number
#define PUT_DURATION put_duration
#define PUT_BACKOFF  put_backoff
#define PUT_META     put_meta
#define PUT_TRACE    put_text

/* Where each option comes from that has an unusual value or a default. */
static void put_set_by(struct buf *out, const struct job_view *view)
{
    const struct job_spec *spec = &view->spec;
    struct job_request asked = job_request_nothing();
    asked.priority = view->head.priority;
    asked.expires_in_ms = spec->expires_ms;
    asked.spec = *spec;
    uint32_t options =
        job_request_unusual(&asked) | spec->of_kind | spec->of_queue | spec->of_submit;
    wire_cstr(out, "set_by");
    wire_map(out, (uint32_t)__builtin_popcount(options));
    for (enum job_option i = 0; i < JOB_OPTIONS; i++) {
        const char *who = spec->of_kind >> i & 1    ? "kind"
                          : spec->of_queue >> i & 1 ? "queue"
                                                    : "submit";
        if (options >> i & 1)
            put_text(out, job_option_rows[i].key, slice_str(who));
    }
}

/* 0 means no limit, which is nil. */
static void put_limit(struct buf *out, const char *key, uint64_t ms)
{
    if (ms)
        put_duration(out, key, ms);
    else
        put_text(out, key, SLICE_EMPTY);
}

static void put_spec(struct buf *out, const struct job_view *view)
{
    const struct job_spec *spec = &view->spec;
#undef PUT_DURATION
#define PUT_DURATION put_limit
#define IF_KEPT(...) __VA_ARGS__
#define IF_ALONE     IF_KEPT
#define IF_BOTH(...)
#define IF_SUBMIT(...)
#define JOB_OPTION(key, flag, KIND, member, place, unsaid, least, most, argument, about)           \
    IF_##place(PUT_##KIND(out, #key, spec->member);)
#include "proto/model/job_options.def"
    put_time(out, "expires_at", spec->expires_ms);
    put_set_by(out, view);
#undef PUT_DURATION
#define PUT_DURATION put_duration
}

/* Number of entries written by put_spec(). */
static const uint32_t spec_entries = 2
#define JOB_OPTION(key, flag, KIND, member, place, unsaid, least, most, argument, about)           \
    IF_##place(+1)
#include "proto/model/job_options.def"
    ;

/* What an order did to it; nothing if the request was not an order. */
static void put_changed(struct buf *out, const struct job_view *view)
{
    if (view->order != ORDER_NONE)
        put_bool(out, "changed", view->order == ORDER_CHANGED);
}

static void put_only_error(struct buf *out, const struct job_view *view)
{
    wire_map(out, 2 + (view->order != ORDER_NONE));
    wire_cstr(out, "id");
    put_id(out, view->id);
    put_error(out, slice_str(err_code(view->error)), slice_str(err_text(view->error)));
    put_changed(out, view);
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
    wire_map(out, 23 + spec_entries + (view->order != ORDER_NONE));
    wire_cstr(out, "id");
    put_id(out, view->id);
    put_text(out, "kind", view->kind);
    put_text(out, "queue", view->queue);
    wire_cstr(out, "state");
    wire_cstr(out, shown_state(view));
    put_number(out, "priority", head->priority);
    put_value(out, "args", view->args);
    put_progress(out, &view->progress);
    put_value(out, "checkpoint", view->checkpoint);
    put_times(out, view);
    put_text(out, "schedule", view->spec.schedule);
    put_time(out, "nominal_time", view->spec.nominal_ms);
    put_spec(out, view);
    put_text(out, "unwatched", slice_str(view->stall_unwatched ? "stall" : ""));
    put_number(out, "failures", head->failures);
    put_number(out, "losses", head->losses);
    put_value(out, "result", view->result);
    put_error(out, view->code, view->message);
    put_waits(out, view->waits);
    put_bool(out, "stopping", view->stopping);
    put_text(out, "worker", view->worker);
    wire_cstr(out, "attempts");
    wire_array(out, view->attempt_count);
    for (uint32_t i = 0; i < view->attempt_count; i++)
        put_attempt(out, &view->attempts[i]);
    put_changed(out, view);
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
    wire_map(out, 6);
    wire_cstr(out, "id");
    put_id(out, a->log.id);
    wire_cstr(out, "state");
    wire_cstr(out, job_state_name((enum job_state)a->log.state));
    put_some(out, "attempt", a->log.attempt);
    wire_cstr(out, "outcome");
    wire_cstr(out, outcome < ATTEMPT_OUTCOME_COUNT ? attempt_outcomes[outcome] : NULL);
    put_number(out, "offset", a->log.offset);
    wire_cstr(out, "log");
    wire_bin(out, a->log.bytes);
}

void reply_cancelled(struct buf *out, uint64_t count, uint64_t running)
{
    wire_map(out, 2);
    put_number(out, "cancelled", count);
    put_number(out, "running", running);
}

/* ---- defaults ---- */

void reply_defaults(struct buf *out, const struct defaults *d)
{
    uint32_t count = 1;
    for (enum job_option i = 0; i < JOB_OPTIONS; i++)
        count += d->asked.said >> i & 1;
    wire_map(out, count);
    put_text(out, d->of_kind ? "kind" : "queue", d->name);
#define DEFAULT_KEPT(KIND, key, member) PUT_##KIND(out, key, d->asked.spec.member);
#define DEFAULT_BOTH(KIND, key, member) REQUEST_##KIND(PUT_##KIND(out, key, d->asked.member);)
#define DEFAULT_SUBMIT(KIND, key, member)
#define DEFAULT_ALONE(KIND, key, member)
#define JOB_OPTION(key, flag, KIND, member, place, unsaid, least, most, argument, about)           \
    if (d->asked.said & JOB_OPTION_BIT(JOB_OPTION_##key)) {                                        \
        DEFAULT_##place(KIND, #key, member)                                                        \
    }
#include "proto/model/job_options.def"
}

/* ---- queues ---- */

static void put_quantiles(struct buf *out, const char *key, const struct quantiles *q)
{
    wire_cstr(out, key);
    if (q->count == 0) {
        wire_nil(out);
        return;
    }
    wire_map(out, 3);
    put_float(out, "p50", (double)q->us_p50 / 1000);
    put_float(out, "p95", (double)q->us_p95 / 1000);
    put_float(out, "p99", (double)q->us_p99 / 1000);
}

/* Rounded to a thousandth; more digits would be meaningless. */
static void put_rate(struct buf *out, const char *key, double value)
{
    put_float(out, key, (double)(uint64_t)(value * 1000 + 0.5) / 1000);
}

void reply_figures(struct buf *out, const struct figures *f)
{
    put_rate(out, "submitted_per_s", f->per_s[RATE_SUBMITTED]);
    put_rate(out, "completed_per_s", f->per_s[RATE_COMPLETED]);
    put_rate(out, "failed_per_s", f->per_s[RATE_FAILED]);
    put_rate(out, "submitted_per_s_1m", f->per_s_1m[RATE_SUBMITTED]);
    put_rate(out, "completed_per_s_1m", f->per_s_1m[RATE_COMPLETED]);
    put_rate(out, "failed_per_s_1m", f->per_s_1m[RATE_FAILED]);
    put_quantiles(out, "wait_ms", &f->latency[LATENCY_WAIT]);
    put_quantiles(out, "run_ms", &f->latency[LATENCY_RUN]);
    put_quantiles(out, "total_ms", &f->latency[LATENCY_TOTAL]);
}

/* Cumulative, as in Prometheus: how many took up to each bound. */
static void put_span(struct buf *out, const char *key, const struct span *s)
{
    uint64_t count = 0;
    wire_cstr(out, key);
    wire_map(out, 3);
    wire_cstr(out, "buckets");
    wire_array(out, SPAN_BOUNDS);
    for (size_t i = 0; i < SPAN_BOUNDS; i++) {
        count += s->counts[i];
        wire_array(out, 2);
        wire_float(out, (double)span_bounds_ms[i] / 1000);
        wire_uint(out, count);
    }
    put_number(out, "count", count + s->counts[SPAN_BOUNDS]);
    put_float(out, "sum", (double)s->sum_us / 1e6);
}

#define METRICS 6

static void put_metrics(struct buf *out, const struct queue_view *q)
{
    put_number(out, "submitted", q->info.counters.submitted);
    put_number(out, "parked_ever", q->info.counters.parked_total);
    put_number(out, "trimmed", q->info.counters.trimmed);
    put_span(out, "wait_histogram", &q->spans->latency[LATENCY_WAIT]);
    put_span(out, "run_histogram", &q->spans->latency[LATENCY_RUN]);
    put_span(out, "total_histogram", &q->spans->latency[LATENCY_TOTAL]);
}

static void put_queue(struct buf *out, const struct queue_view *q)
{
    const struct queue_counters *c = &q->info.counters;
    wire_map(out, 12 + REPLY_FIGURES + (q->spans ? METRICS : 0));
    put_text(out, "queue", q->info.name);
    put_bool(out, "paused", q->info.paused);
    put_number(out, "ready", c->ready);
    put_number(out, "running", q->running);
    put_number(out, "scheduled", c->scheduled);
    put_number(out, "parked", c->parked);
    put_number(out, "completed", c->completed);
    put_number(out, "failed", c->failed);
    put_number(out, "lost", c->lost);
    put_number(out, "cancelled", c->cancelled);
    put_number(out, "expired", c->expired);
    put_float(out, "oldest_ready_s", (double)q->oldest_ready_ms / 1000);
    reply_figures(out, &q->figures);
    if (q->spans)
        put_metrics(out, q);
}

void reply_queues(struct buf *out, const struct queue_view *queues, uint32_t count)
{
    wire_array(out, count);
    for (uint32_t i = 0; i < count; i++)
        put_queue(out, &queues[i]);
}

/* ---- workers ---- */

static void put_names(struct buf *out, const char *key, const struct slice *names, uint32_t count)
{
    wire_cstr(out, key);
    wire_array(out, count);
    for (uint32_t i = 0; i < count; i++)
        wire_str(out, names[i]);
}

/* Only half of it, because whoever knows all of it could send HELLO in its place after a
 * restart. */
static void put_session(struct buf *out, struct slice session)
{
    char text[SESSION_ID_BYTES + 1];
    hex_format(slice_of(session.data, SESSION_ID_BYTES / 2), text);
    put_text(out, "session", slice_str(text));
}

static void put_failing(struct buf *out, const struct core *core, const void *cursor)
{
    struct fault_view view;
    uint32_t count = 0;
    for (size_t at = 0; core_worker_fault(core, cursor, &at, &view);)
        count++;
    wire_cstr(out, "failing");
    wire_array(out, count);
    for (size_t at = 0; core_worker_fault(core, cursor, &at, &view);) {
        wire_map(out, 5);
        put_text(out, "kind", view.kind);
        put_text(out, "code", view.code);
        put_text(out, "message", view.message);
        put_time(out, "since", view.since_ms);
        put_time(out, "retry_at", view.retry_ms);
    }
}

/* For jobs that have reported any: {id, progress}. */
static void put_worker_progress(struct buf *out, const struct core *core, const uint64_t *jobs,
                                uint32_t count)
{
    uint32_t told = 0;
    for (uint32_t i = 0; i < count; i++)
        told += core_job_progress(core, jobs[i]) != NULL;
    wire_cstr(out, "progress");
    wire_array(out, told);
    for (uint32_t i = 0; i < count; i++) {
        const struct progress *p = core_job_progress(core, jobs[i]);
        if (!p)
            continue;
        wire_map(out, 2);
        wire_cstr(out, "id");
        put_id(out, jobs[i]);
        put_progress(out, p);
    }
}

static void put_worker(struct buf *out, const struct core *core, const void *cursor,
                       const struct worker_view *view)
{
    uint64_t jobs[WORKER_JOBS_MAX];
    uint32_t count = core_worker_jobs(core, cursor, jobs, WORKER_JOBS_MAX);
    wire_map(out, 13);
    put_text(out, "name", view->name);
    put_session(out, view->session);
    put_text(out, "state", slice_str(session_states[view->state]));
    put_text(out, "host", view->host);
    put_number(out, "pid", view->pid);
    put_names(out, "queues", view->queues, view->queue_count);
    put_names(out, "kinds", view->kinds, view->kind_count);
    put_number(out, "slots", view->slots);
    put_number(out, "running", view->out);
    wire_cstr(out, "drained");
    wire_bool(out, view->drained);
    wire_cstr(out, "jobs");
    wire_array(out, count);
    for (uint32_t i = 0; i < count; i++)
        put_id(out, jobs[i]);
    put_worker_progress(out, core, jobs, count);
    put_failing(out, core, cursor);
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
    wire_map(out, 2);
    wire_cstr(out, "queues");
    reply_queues(out, queues, count);
    wire_cstr(out, "workers");
    reply_workers(out, core, SLICE_EMPTY);
}
