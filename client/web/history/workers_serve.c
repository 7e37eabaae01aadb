/* workers_serve.c: samples the workers in every step, keeps the feed's events about them, and
 * answers GET /v1/workers/history. */
#include <stdio.h>

#include "client/lib/reply_fields.h"
#include "client/web/history/sampler.h"
#include "client/web/history/workers.h"
#include "client/web/request/pending.h"
#include "client/web/request/token_scope.h"
#include "client/web/routes.h"
#include "proto/base/os/clock.h"
#include "proto/wire/wire.h"

struct worker_sampler {
    struct sampler sampler;
    struct worker_history history;
    uint64_t step; /* the latest step in which the brokers were asked */
};

/* ---- how busy workers are ---- */

static uint32_t read_count_field(struct slice map, const char *key)
{
    uint64_t number = field_number(map, key);
    return number < WORKER_HISTORY_ABSENT ? (uint32_t)number : 0;
}

static struct worker_history_jobs read_running_count_and_ids(struct slice worker)
{
    struct worker_history_jobs jobs = {.running = read_count_field(worker, "running")};
    struct field_list ids = field_entries_of(field_value(worker, "jobs"));
    for (struct slice id; jobs.count < WORKER_HISTORY_IDS && field_list_next(&ids, &id);)
        jobs.ids[jobs.count++] = hash_bytes(id);
    return jobs;
}

static void on_workers_reply(void *state, int error, muster_reply_t *reply)
{
    struct worker_sampler *s = state;
    if (error)
        return;
    struct field_list workers = field_list_of(reply);
    worker_history_begin_sample(&s->history, s->step);
    for (struct slice worker; field_list_next(&workers, &worker);) {
        const struct worker_history_jobs jobs = read_running_count_and_ids(worker);
        worker_history_add_sample(&s->history, field_text(worker, "session"),
                                  field_text(worker, "name"), field_text(worker, "host"),
                                  read_count_field(worker, "slots"), &jobs);
    }
}

static void poll_workers(void *state)
{
    struct worker_sampler *s = state;
    uint64_t step = clock_wall_ms() / 1000 / WORKER_HISTORY_STEP_S;
    if (step != s->step) {
        s->step = step;
        sampler_ask(&s->sampler, ask_workers(), on_workers_reply);
    }
}

/* ---- which workers come and go ---- */

static void copy_event_field(char *to, size_t size, const json_t *event, const char *key)
{
    (void)snprintf(to, size, "%s", json_text(event, key));
}

static void record_worker_event(struct subscriber *e, const json_t *event)
{
    struct worker_sampler *s = CONTAINER_OF(e, struct worker_sampler, sampler.subscriber);
    const char *time = json_string_value(json_object_get(event, "time"));
    struct worker_history_event record = {0};
    copy_event_field(record.topic, sizeof record.topic, event, "topic");
    copy_event_field(record.worker, sizeof record.worker, event, "worker");
    copy_event_field(record.code, sizeof record.code, event, "code");
    copy_event_field(record.text, sizeof record.text, event, "text");
    if (time && *record.worker && !time_parse(time, &record.time_ms))
        worker_history_add_event(&s->history, &record);
}

static int init_sampler(void *state)
{
    struct worker_sampler *s = state;
    return worker_history_init(&s->history);
}

static void fini_sampler(void *state)
{
    struct worker_sampler *s = state;
    worker_history_fini(&s->history);
}

const struct sampler_type worker_sampler_type = {
    .size = sizeof(struct worker_sampler),
    .every_ms = 1000,
    .topics = "worker.",
    .on_event = record_worker_event, /* no on_missed: the samples cover gaps */
    .init = init_sampler,
    .poll = poll_workers,
    .fini = fini_sampler,
};

/* ---- GET /v1/workers/history ---- */

static json_t *time_json(uint64_t unix_ms)
{
    char text[TIME_TEXT_BYTES];
    time_format(unix_ms, text);
    return json_string(text);
}

static json_t *worker_json(const struct worker_history *r, const struct worker_history_entry *w)
{
    json_t *running = json_array(), *lasting = json_array();
    for (uint64_t step = worker_history_oldest_step(r); r->now && step <= r->now; step++) {
        uint32_t number = worker_history_running_at(r, w, step);
        (void)json_array_append_new(running, number == WORKER_HISTORY_ABSENT
                                                 ? json_null()
                                                 : json_integer((json_int_t)number));
        uint32_t same =
            number == WORKER_HISTORY_ABSENT ? 0 : w->lasting[step % WORKER_HISTORY_STEPS];
        (void)json_array_append_new(lasting, json_integer(same < number ? same : number));
    }
    return json_pack("{s:s, s:s, s:s, s:I, s:o, s:o}", "name", w->name, "session", w->session,
                     "host", w->host, "slots", (json_int_t)w->slots, "running", running, "long",
                     lasting);
}

static json_t *events_json(const struct worker_history *r)
{
    json_t *events = json_array();
    uint64_t at =
        r->event_count > WORKER_HISTORY_EVENTS ? r->event_count - WORKER_HISTORY_EVENTS : 0;
    for (; at < r->event_count; at++) {
        const struct worker_history_event *e = &r->events[at % WORKER_HISTORY_EVENTS];
        (void)json_array_append_new(
            events, json_pack("{s:o, s:s, s:s, s:s, s:s}", "time", time_json(e->time_ms), "topic",
                              e->topic, "worker", e->worker, "code", e->code, "text", e->text));
    }
    return events;
}

void web_workers_history(struct request *r)
{
    const struct worker_sampler *s = r->web->samplers[SAMPLER_WORKERS];
    const struct worker_history *history = &s->history;
    size_t cursor = 0;
    if (!token_scope_require_all_queues(r, "viewing or managing workers"))
        return;
    json_t *workers = json_array();
    for (struct worker_history_entry *w; (w = strmap_next(&history->workers, &cursor));)
        (void)json_array_append_new(workers, worker_json(history, w));
    answer_json(
        r, json_pack("{s:o, s:i, s:o, s:o}", "from",
                     time_json(worker_history_oldest_step(history) * WORKER_HISTORY_STEP_S * 1000),
                     "step_s", WORKER_HISTORY_STEP_S, "workers", workers, "events",
                     events_json(history)));
}
