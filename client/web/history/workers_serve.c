/* workers_serve.c: asks the brokers for their workers in every step, and listens to the feed's
 * events about them, whether or not anybody is watching, so that pages opened later can show the
 * past. */
#include "client/web/history/workers_serve.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/lib/reply_fields.h"
#include "client/web/events/subscriber.h"
#include "client/web/history/workers.h"
#include "client/web/request/pending.h"
#include "client/web/request/scope.h"
#include "client/web/routes.h"
#include "proto/base/os/clock.h"
#include "proto/wire/wire.h"

struct worker_history_keeper {
    struct web *web;
    struct worker_history history;
    struct subscriber subscriber;
    struct question *question; /* NULL: none in progress */
    uint64_t until_ms;         /* deadline for its answer */
    uint64_t step;             /* the latest one with a question */
};

/* ---- how busy workers are ---- */

static uint32_t number_in(struct slice map, const char *key)
{
    struct wire_reader r = {field_value(map, key)};
    struct wire_token token;
    bool number =
        !wire_read(&r, &token) && token.kind == WIRE_UINT && token.uint < WORKER_HISTORY_ABSENT;
    return number ? (uint32_t)token.uint : 0;
}

static void on_answer(void *user, int error, muster_reply_t *reply)
{
    struct worker_history_keeper *k = user;
    struct field_list workers = field_list_of(reply);
    struct slice worker;
    k->question = NULL;
    if (!error) {
        worker_history_sample(&k->history, k->step);
        while (field_list_next(&workers, &worker))
            worker_history_add(&k->history, field_text(worker, "session"),
                               field_text(worker, "name"), field_text(worker, "host"),
                               number_in(worker, "slots"), number_in(worker, "running"));
    }
    muster_reply_destroy(&reply);
}

static void ask(struct worker_history_keeper *k)
{
    struct ask a = ask_workers();
    k->until_ms = clock_ms() + k->web->options.timeout_ms;
    if (client_question(k->web->client, &a, on_answer, k, &k->question))
        k->question = NULL;
}

/* ---- which workers come and go ---- */

static void copy(char *to, size_t size, const json_t *event, const char *key)
{
    (void)snprintf(to, size, "%s", json_text(event, key));
}

static void on_event(struct subscriber *e, const json_t *event)
{
    struct worker_history_keeper *k = CONTAINER_OF(e, struct worker_history_keeper, subscriber);
    const char *time = json_string_value(json_object_get(event, "time"));
    struct worker_history_event told = {0};
    copy(told.topic, sizeof told.topic, event, "topic");
    copy(told.worker, sizeof told.worker, event, "worker");
    copy(told.text, sizeof told.text, event, "text");
    if (time && *told.worker && !time_parse(time, &told.time_ms))
        worker_history_add_event(&k->history, &told);
}

/* ---- with the loop ---- */

void worker_history_tick(struct web *w, uint64_t now_ms)
{
    struct worker_history_keeper *k = w->roster;
    uint64_t step = clock_wall_ms() / 1000 / WORKER_HISTORY_STEP_S;
    subscriber_tick(&k->subscriber, k->web);
    if (k->question && now_ms >= k->until_ms) {
        (void)client_stop_asking(k->web->client, k->question);
        k->question = NULL;
    }
    if (!k->question && step != k->step) {
        k->step = step;
        ask(k);
    }
}

int worker_history_begin_keeping(struct web *w)
{
    struct worker_history_keeper *k = w->roster = calloc(1, sizeof *k);
    if (!k)
        return MUSTER_ENOMEM;
    k->web = w;
    subscriber_init(&k->subscriber, "worker.");
    k->subscriber.told = on_event; /* no on_missed: the samples cover gaps */
    return worker_history_init(&k->history);
}

void worker_history_end_keeping(struct web *w)
{
    struct worker_history_keeper *k = w->roster;
    if (!k)
        return;
    w->roster = NULL;
    if (k->question)
        (void)client_stop_asking(w->client, k->question);
    subscriber_end(&k->subscriber);
    worker_history_fini(&k->history);
    free(k);
}

/* ---- GET /v1/workers/history ---- */

static json_t *time_json(uint64_t unix_ms)
{
    char text[TIME_TEXT_BYTES];
    time_format(unix_ms, text);
    return json_string(text);
}

static json_t *worker_json(const struct worker_history *r, const struct worker_history_entry *w)
{
    json_t *running = json_array();
    for (uint64_t step = worker_history_begin(r); r->now && step <= r->now; step++) {
        uint32_t number = worker_history_running(r, w, step);
        (void)json_array_append_new(running, number == WORKER_HISTORY_ABSENT
                                                 ? json_null()
                                                 : json_integer((json_int_t)number));
    }
    return json_pack("{s:s, s:s, s:s, s:I, s:o}", "name", w->name, "session", w->session, "host",
                     w->host, "slots", (json_int_t)w->slots, "running", running);
}

static json_t *events_json(const struct worker_history *r)
{
    json_t *events = json_array();
    uint64_t at =
        r->event_count > WORKER_HISTORY_EVENTS ? r->event_count - WORKER_HISTORY_EVENTS : 0;
    for (; at < r->event_count; at++) {
        const struct worker_history_event *e = &r->events[at % WORKER_HISTORY_EVENTS];
        (void)json_array_append_new(events, json_pack("{s:o, s:s, s:s, s:s}", "time",
                                                      time_json(e->time_ms), "topic", e->topic,
                                                      "worker", e->worker, "text", e->text));
    }
    return events;
}

void web_workers_history(struct request *r)
{
    const struct worker_history *history = &r->web->roster->history;
    size_t cursor = 0;
    if (!scope_all(r, "workers are"))
        return;
    json_t *workers = json_array();
    for (struct worker_history_entry *w; (w = strmap_next(&history->workers, &cursor));)
        (void)json_array_append_new(workers, worker_json(history, w));
    answer_tree(r,
                json_pack("{s:o, s:i, s:o, s:o}", "from",
                          time_json(worker_history_begin(history) * WORKER_HISTORY_STEP_S * 1000),
                          "step_s", WORKER_HISTORY_STEP_S, "workers", workers, "events",
                          events_json(history)));
}
