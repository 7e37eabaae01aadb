/* calendar_serve.c: reads the list of schedules, then the ledgers of those with news. Does so from
 * time to time and on request; only one reading runs at a time. */
#include "client/web/history/calendar_serve.h"

#include <stdio.h>
#include <stdlib.h>

#include "client/schedules/backfill.h"
#include "client/schedules/status.h"
#include "client/web/events/subscriber.h"
#include "client/web/history/calendar_file.h"
#include "client/web/http/args.h"
#include "client/web/request/pending.h"
#include "client/web/routes.h"
#include "proto/base/os/clock.h"

#define AGAIN_MS  1000    /* after a failure */
#define REST_MS   600000  /* between readings without a request */
#define WHOLE_MS  3600000 /* between complete readings of a ledger */
#define SAVE_MS   3600000 /* anything lost is still in the ledgers */
#define BACK_MS   3600000 /* how far back to read again, for new verdicts on waiting runs */
#define PAGES_MAX 200     /* of a ledger, per reading */
#define SLOT_MS   (CALENDAR_SLOT_S * 1000ull)

struct calendar_keeper {
    struct web *web;
    struct calendar calendar;
    char *path; /* of its file, or NULL */
    uint64_t saved_ms;
    struct subscriber subscriber;
    struct question *question; /* NULL: none in progress */
    uint64_t until_ms;         /* deadline for its answer */
    uint64_t reading;          /* number of the latest reading */
    uint64_t done_ms;          /* when it succeeded; 0: never */
    uint64_t next_ms;
    struct schedules_cursor cursor;
    struct calendar_entry *entry; /* whose ledger is read; NULL: the schedules are */
    uint64_t before_ms, now_ms;   /* where to continue; on the broker's clock */
    unsigned pages;
    struct list waiting; /* struct waiter */
};

/* Waits for a reading that starts after the request. */
struct waiter {
    struct list link;
    struct request *request;
    uint64_t asked; /* the latest reading at the time of the request */
};

/* ---- GET /v1/calendar ---- */

static void tell(struct request *r)
{
    const struct calendar_keeper *k = r->web->calendar;
    const char *place = http_param(r, "timezone");
    const struct zone *zone = NULL;
    if (place && zones_find(r->web->zones, slice_str(place), &zone)) {
        problem(r, MUSTER_EINVAL, "timezone: %s", zones_error(r->web->zones));
        return;
    }
    json_t *list = json_array();
    size_t cursor = 0;
    for (struct calendar_entry *e; (e = strmap_next(&k->calendar.entries, &cursor));)
        if (e->since_ms &&
            (grant_is_whole(&r->grant) ||
             grant_reaches_schedule(&r->grant, slice_str(e->name), slice_str(e->queue))))
            (void)json_array_append_new(list, calendar_json(e, zone, clock_wall_ms()));
    answer_tree(r, json_pack("{s:s, s:o}", "timezone", place ? place : "UTC", "schedules", list));
}

static void waiter_end(struct request *r)
{
    struct waiter *w = r->state;
    list_remove(&w->link);
    free(w);
}

/* Answers with the stored counts even if no broker is available. */
static void answer_all(struct calendar_keeper *k, int error)
{
    LIST_FOREACH_SAFE (it, &k->waiting) {
        const struct waiter *w = CONTAINER_OF(it, struct waiter, link);
        struct request *r = w->request;
        if (!error && w->asked == k->reading)
            continue;
        list_remove(it);
        if (k->done_ms)
            tell(r);
        else
            pending_problem(r, error, NULL, "");
    }
}

/* ---- reading ---- */

static void failed(struct calendar_keeper *k, int error)
{
    k->next_ms = clock_ms() + AGAIN_MS;
    answer_all(k, error);
}

static void ask(struct calendar_keeper *k, const struct msg *m, question_fn *on_answer)
{
    struct ask a = ask_first(m);
    k->until_ms = clock_ms() + k->web->options.timeout_ms;
    int error = client_question(k->web->client, &a, on_answer, k, &k->question);
    if (error) {
        k->question = NULL;
        failed(k, error);
    }
}

static void save(struct calendar_keeper *k)
{
    calendar_save(&k->calendar, k->path);
    k->saved_ms = clock_ms();
}

/* Drops schedules that are no longer listed. */
static void finish(struct calendar_keeper *k)
{
    struct calendar_entry *gone;
    do {
        size_t cursor = 0;
        while ((gone = strmap_next(&k->calendar.entries, &cursor)) && gone->listed == k->reading)
            calendar_trim(gone, k->now_ms);
        if (gone)
            calendar_forget(&k->calendar, gone);
    } while (gone);
    k->done_ms = clock_ms();
    k->next_ms = k->done_ms + REST_MS;
    if (k->path && k->done_ms >= k->saved_ms + SAVE_MS)
        save(k);
    answer_all(k, 0);
    if (!list_empty(&k->waiting))
        k->next_ms = 0;
}

static void on_ledger(void *user, int error, muster_reply_t *reply);

static void ask_ledger(struct calendar_keeper *k)
{
    struct msg m = ledger_request(k->entry->name, k->entry->begin_ms, k->before_ms, LEDGER_PAGE);
    ask(k, &m, on_ledger);
}

static void next_ledger(struct calendar_keeper *k)
{
    size_t cursor = 0;
    while ((k->entry = strmap_next(&k->calendar.entries, &cursor)) &&
           (k->entry->listed != k->reading || k->entry->begin_ms == UINT64_MAX))
        ;
    if (!k->entry) {
        finish(k);
        return;
    }
    calendar_cut(k->entry, k->entry->begin_ms);
    k->before_ms = 0;
    k->pages = PAGES_MAX;
    ask_ledger(k);
}

static void ledger_read(struct calendar_keeper *k)
{
    struct calendar_entry *e = k->entry;
    if (!k->pages && e->since_ms < k->before_ms)
        e->since_ms = k->before_ms; /* older rows were not read */
    e->read_ms = k->now_ms;
    e->begin_ms = UINT64_MAX;
    next_ledger(k);
}

static void on_ledger(void *user, int error, muster_reply_t *reply)
{
    struct calendar_keeper *k = user;
    json_t *rows = error ? NULL : ledger_page(reply_body(reply), &k->before_ms), *row;
    size_t index;
    k->question = NULL;
    if (!error && !rows)
        error = MUSTER_EPROTO;
    json_array_foreach(rows, index, row)
    {
        error = error ? error : calendar_row(k->entry, row);
    }
    bool more = json_array_size(rows) && muster_reply_more(reply, NULL);
    json_decref(rows);
    muster_reply_destroy(&reply);
    if (error && error != MUSTER_ENOTFOUND) { /* deleted in the meantime */
        k->entry->whole_ms = 0;
        failed(k, error);
    } else if (more && --k->pages) {
        ask_ledger(k);
    } else {
        ledger_read(k);
    }
}

/* The time from which its ledger may have changes; UINT64_MAX: none. Without the feed, only changes
 * to times that were due can be detected. */
static uint64_t changed_since(const struct calendar_keeper *k, const struct calendar_entry *e,
                              uint64_t told)
{
    if (k->subscriber.listens)
        return e->changed_ms;
    uint64_t back_ms = e->read_ms > BACK_MS ? e->read_ms - BACK_MS : 0;
    return told != e->told && back_ms < e->changed_ms ? back_ms : e->changed_ms;
}

/* Determines where to start reading its ledger. */
static void look_at(struct calendar_keeper *k, const struct schedule_status *seen)
{
    struct calendar_entry *e = calendar_entry(&k->calendar, seen->told.name, true);
    if (!e)
        return;
    uint64_t told = hash_bytes(seen->raw), kept_ms = backfill_remembered(seen);
    bool known = e->since_ms && e->read_ms >= kept_ms;
    bool whole = !known || seen->now_ms >= e->whole_ms + WHOLE_MS;
    uint64_t begin_ms = whole ? kept_ms : changed_since(k, e, told);
    e->listed = k->reading;
    e->planned = seen->planned;
    e->paused = seen->told.paused;
    e->plan = seen->plan;
    (void)snprintf(e->queue, sizeof e->queue, "%.*s",
                   SLICE_FMT(seen->readable ? seen->definition.queue : SLICE_EMPTY));
    if (begin_ms == UINT64_MAX)
        return;
    if (known) { /* the start of a slot, which the ledger covers completely */
        begin_ms = begin_ms / SLOT_MS * SLOT_MS;
        if (begin_ms < kept_ms)
            begin_ms = (kept_ms + SLOT_MS - 1) / SLOT_MS * SLOT_MS;
    } else { /* there may be a gap in between */
        calendar_cut(e, 0);
        e->read_ms = 0;
        e->since_ms = begin_ms ? begin_ms : 1;
    }
    e->whole_ms = whole ? seen->now_ms : e->whole_ms;
    e->begin_ms = begin_ms;
    e->changed_ms = UINT64_MAX;
    e->told = told;
}

static void on_schedules(void *user, int error, muster_reply_t *reply);

static void ask_schedules(struct calendar_keeper *k)
{
    struct msg m = {.type = MSG_SCHEDULES, .schedules = k->cursor.at};
    ask(k, &m, on_schedules);
}

static void on_schedules(void *user, int error, muster_reply_t *reply)
{
    struct calendar_keeper *k = user;
    struct schedules_answer answer;
    struct schedule_status seen;
    int more = 0;
    k->question = NULL;
    error = error ? error : schedules_answer_read(reply_body(reply), &answer);
    while (!error && (more = schedule_status_next(&answer, k->web->zones, &seen)) == 1)
        if (!seen.told.deleted)
            look_at(k, &seen);
    error = error ? error : more < 0 ? MUSTER_EPROTO : 0;
    bool further = !error && muster_reply_more(reply, NULL);
    error = error ? error : schedules_cursor_advance(&k->cursor, &answer, further);
    muster_reply_destroy(&reply);
    if (error) {
        failed(k, error);
        return;
    }
    k->now_ms = answer.now_ms;
    if (further)
        ask_schedules(k);
    else
        next_ledger(k);
}

static void begin(struct calendar_keeper *k)
{
    k->cursor = (struct schedules_cursor){0};
    k->entry = NULL;
    k->reading++;
    ask_schedules(k);
}

/* Manual runs and runs for past times do not change the list of schedules, so these events are the
 * only sign of them. */
static void on_event(struct subscriber *e, const json_t *event)
{
    struct calendar_keeper *k = CONTAINER_OF(e, struct calendar_keeper, subscriber);
    const char *name = json_string_value(json_object_get(event, "schedule"));
    const char *time = json_string_value(json_object_get(event, "nominal_time"));
    struct calendar_entry *one = name ? calendar_entry(&k->calendar, slice_str(name), false) : NULL;
    uint64_t nominal_ms;
    if (one && time && !time_parse(time, &nominal_ms) && nominal_ms < one->changed_ms)
        one->changed_ms = nominal_ms;
}

static void on_missed(struct subscriber *e)
{
    struct calendar_keeper *k = CONTAINER_OF(e, struct calendar_keeper, subscriber);
    size_t cursor = 0;
    for (struct calendar_entry *one; (one = strmap_next(&k->calendar.entries, &cursor));)
        one->whole_ms = 0;
}

void calendar_look_again(struct web *w, const char *schedule)
{
    struct calendar_entry *e = calendar_entry(&w->calendar->calendar, slice_str(schedule), false);
    if (e)
        e->whole_ms = 0;
}

void web_calendar(struct request *r)
{
    struct calendar_keeper *k = r->web->calendar;
    struct waiter *w = calloc(1, sizeof *w);
    if (!w) {
        problem(r, MUSTER_ENOMEM, "%s", "");
        return;
    }
    w->request = r;
    w->asked = k->reading;
    r->state = w;
    r->on_end = waiter_end;
    list_push_back(&k->waiting, &w->link);
    if (!k->question)
        begin(k);
}

/* ---- with the loop ---- */

void calendar_tick(struct web *w, uint64_t now_ms)
{
    struct calendar_keeper *k = w->calendar;
    subscriber_tick(&k->subscriber, k->web);
    if (k->question && now_ms >= k->until_ms) {
        int error = client_stop_asking(k->web->client, k->question);
        k->question = NULL;
        failed(k, error);
    } else if (!k->question && now_ms >= k->next_ms) {
        begin(k);
    }
}

static void load(struct calendar_keeper *k)
{
    char *dir = options_data_dir(&k->web->options);
    if (dir && asprintf(&k->path, "%s/calendar", dir) < 0)
        k->path = NULL;
    free(dir);
    if (k->path)
        calendar_load(&k->calendar, k->path);
    k->saved_ms = clock_ms();
}

int calendar_begin_keeping(struct web *w)
{
    struct calendar_keeper *k = w->calendar = calloc(1, sizeof *k);
    if (!k)
        return MUSTER_ENOMEM;
    k->web = w;
    list_init(&k->waiting);
    calendar_init(&k->calendar);
    subscriber_init(&k->subscriber, "schedule.");
    k->subscriber.told = on_event;
    k->subscriber.missed = on_missed;
    load(k);
    return 0;
}

void calendar_end_keeping(struct web *w)
{
    struct calendar_keeper *k = w->calendar;
    if (!k)
        return;
    if (k->question)
        (void)client_stop_asking(w->client, k->question);
    answer_all(k, MUSTER_ESHUTDOWN);
    w->calendar = NULL;
    subscriber_end(&k->subscriber);
    if (k->path && k->done_ms)
        save(k);
    free(k->path);
    calendar_fini(&k->calendar);
    free(k);
}
