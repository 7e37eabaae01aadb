/* calendar_serve.c: keeps the calendar up to date, and answers GET /v1/calendar. A reading lists
 * the schedules, and then reads the ledgers that have changed. Readings run periodically and on
 * request, one at a time. */
#include "client/web/history/calendar_serve.h"

#include <stdio.h>
#include <stdlib.h>

#include "client/schedules/backfill.h"
#include "client/schedules/status.h"
#include "client/web/history/calendar_file.h"
#include "client/web/history/sampler.h"
#include "client/web/http/params.h"
#include "client/web/request/pending.h"
#include "client/web/routes.h"
#include "proto/base/os/clock.h"
#include "proto/base/os/log_line.h"

#define RETRY_MS     1000    /* after a failure */
#define INTERVAL_MS  600000  /* between readings without a request */
#define FULL_READ_MS 3600000 /* between complete readings of a ledger */
#define SAVE_MS      3600000 /* between saves; what a crash loses is still in the ledgers */
#define BACK_MS      3600000 /* how far back to read again, for new verdicts on waiting runs */
#define OVERDUE_MS   60000   /* before a warning; a restart of a scheduler takes less */
#define PAGES_MAX    200     /* of a ledger, per reading */
#define SLOT_MS      (CALENDAR_SLOT_S * 1000ull)

struct calendar_sampler {
    struct sampler sampler;
    struct calendar calendar;
    char *path; /* the calendar's file, or NULL */
    uint64_t saved_ms;
    uint64_t reading; /* number of the latest reading */
    uint64_t warned;  /* the latest reading that has logged an overdue schedule */
    uint64_t done_ms; /* when a reading last succeeded; 0: never */
    uint64_t next_ms;
    struct schedules_cursor cursor;
    struct calendar_entry *entry; /* whose ledger is being read; NULL: schedules are being listed */
    uint64_t before_ms, now_ms;   /* the ledger's cursor, and the broker's current time */
    unsigned pages;
    struct list waiting; /* struct waiter */
};

/* A request that waits for a reading that starts after its arrival. */
struct waiter {
    struct list link;
    struct request *request;
    uint64_t asked; /* the latest reading at the time of the request */
};

/* ---- GET /v1/calendar ---- */

/* Only a cron expression has a time zone. */
static const struct zone *own_zone_or(const struct calendar_entry *e, const struct zone *other)
{
    return e->planned && !e->plan.every_s ? e->plan.zone : other;
}

static void answer_calendar(struct request *r)
{
    const struct calendar_sampler *s = r->web->samplers[SAMPLER_CALENDAR];
    const char *place = http_param(r, "timezone");
    const struct zone *zone = NULL;
    if (place && zones_find(r->web->zones, slice_str(place), &zone)) {
        answer_problem(r, MUSTER_EINVAL, "timezone: %s", zones_error(r->web->zones));
        return;
    }
    bool own_days = false;
    if (!param_flag(r, "own_days", &own_days))
        return;
    json_t *list = json_array();
    size_t cursor = 0;
    for (struct calendar_entry *e; (e = strmap_next(&s->calendar.entries, &cursor));)
        if (e->since_ms &&
            (grant_is_unrestricted(&r->grant) ||
             grant_reaches_schedule(&r->grant, slice_str(e->name), slice_str(e->queue))))
            (void)json_array_append_new(
                list, calendar_schedule_days_json(e, own_days ? own_zone_or(e, zone) : zone,
                                                  clock_wall_ms()));
    answer_json(r, json_pack("{s:s, s:o}", "timezone", place ? place : "UTC", "schedules", list));
}

static void waiter_free(struct request *r)
{
    struct waiter *w = r->state;
    list_remove(&w->link);
    free(w);
}

/* Answers the requests that this reading was for, or all after an error. They get the stored counts
 * even if no broker is available, unless no reading has ever succeeded. */
static void answer_waiters(struct calendar_sampler *s, int error)
{
    LIST_FOREACH_SAFE (it, &s->waiting) {
        const struct waiter *w = CONTAINER_OF(it, struct waiter, link);
        struct request *r = w->request;
        if (!error && w->asked == s->reading)
            continue;
        list_remove(it);
        if (s->done_ms)
            answer_calendar(r);
        else
            answer_broker_error(r, error, NULL, "");
    }
}

/* ---- reading ---- */

static void on_refresh_failed(struct calendar_sampler *s, int error)
{
    s->next_ms = clock_ms() + RETRY_MS;
    answer_waiters(s, error);
}

static void save_calendar(struct calendar_sampler *s)
{
    calendar_save(&s->calendar, s->path);
    s->saved_ms = clock_ms();
}

/* Ends a successful reading: drops old counts and schedules that are no longer listed, saves if
 * that is due, and answers the waiting requests. */
static void finish_calendar_refresh(struct calendar_sampler *s)
{
    struct calendar_entry *gone;
    do {
        size_t cursor = 0;
        while ((gone = strmap_next(&s->calendar.entries, &cursor)) && gone->listed == s->reading)
            calendar_drop_old_cells(gone, s->now_ms);
        if (gone)
            calendar_remove_entry(&s->calendar, gone);
    } while (gone);
    s->done_ms = clock_ms();
    s->next_ms = s->done_ms + INTERVAL_MS;
    if (s->path && s->done_ms >= s->saved_ms + SAVE_MS)
        save_calendar(s);
    answer_waiters(s, 0);
    if (!list_empty(&s->waiting))
        s->next_ms = 0;
}

static void on_ledger_reply(void *state, int error, muster_reply_t *reply);

static void ask_ledger(struct calendar_sampler *s)
{
    struct msg m =
        ledger_make_request(s->entry->name, s->entry->begin_ms, s->before_ms, LEDGER_PAGE);
    sampler_ask(&s->sampler, ask_first(&m), on_ledger_reply);
}

static void read_next_ledger(struct calendar_sampler *s)
{
    size_t cursor = 0;
    while ((s->entry = strmap_next(&s->calendar.entries, &cursor)) &&
           (s->entry->listed != s->reading || s->entry->begin_ms == UINT64_MAX))
        ;
    if (!s->entry) {
        finish_calendar_refresh(s);
        return;
    }
    calendar_clear_verdicts_from(s->entry, s->entry->begin_ms);
    s->before_ms = 0;
    s->pages = PAGES_MAX;
    ask_ledger(s);
}

static void finish_ledger_and_read_next(struct calendar_sampler *s)
{
    struct calendar_entry *e = s->entry;
    if (!s->pages && e->since_ms < s->before_ms)
        e->since_ms = s->before_ms; /* older rows were not read */
    e->read_ms = s->now_ms;
    e->begin_ms = UINT64_MAX;
    read_next_ledger(s);
}

/* A run that may yet complete is read again next time if it is on the first page, and otherwise
 * with the whole ledger. */
static void mark_unfinished_run_for_reread(struct calendar_sampler *s, struct slice row)
{
    struct slice state = field_text(row, "job_state");
    uint64_t nominal_ms = field_number(row, "nominal");
    bool over = !state.len || slice_is(state, "completed") || slice_is(state, "cancelled") ||
                slice_is(state, "expired");
    if (!over && s->pages == PAGES_MAX && nominal_ms < s->entry->changed_ms)
        s->entry->changed_ms = nominal_ms;
}

static void on_ledger_reply(void *state, int error, muster_reply_t *reply)
{
    struct calendar_sampler *s = state;
    struct field_list rows = {0};
    error = error ? error : ledger_page_read(reply_body(reply), &s->before_ms, &rows);
    bool more = rows.count && muster_reply_more(reply, NULL);
    for (struct slice row; !error && field_list_next(&rows, &row);) {
        mark_unfinished_run_for_reread(s, row);
        error = calendar_count_row(s->entry, row);
    }
    if (error && error != MUSTER_ENOTFOUND) { /* ENOTFOUND: the schedule was deleted */
        s->entry->whole_ms = 0;
        on_refresh_failed(s, error);
    } else if (more && --s->pages) {
        ask_ledger(s);
    } else {
        finish_ledger_and_read_next(s);
    }
}

/* Returns the earliest time for which the schedule's ledger may have changed, or UINT64_MAX.
 * Without the feed, only changes to times that were due can be detected. */
static uint64_t earliest_ledger_change_ms(const struct calendar_sampler *s,
                                          const struct calendar_entry *e, uint64_t status_hash)
{
    if (s->sampler.subscriber.listens)
        return e->changed_ms;
    uint64_t back_ms = e->read_ms > BACK_MS ? e->read_ms - BACK_MS : 0;
    return status_hash != e->status_hash && back_ms < e->changed_ms ? back_ms : e->changed_ms;
}

/* Updates the schedule's entry, and decides from which time on its ledger must be read, if at
 * all. */
static void plan_ledger_read(struct calendar_sampler *s, const struct schedule_status *status)
{
    struct calendar_entry *e = calendar_find_or_add(&s->calendar, status->stored.name, true);
    if (!e)
        return;
    uint64_t status_hash = hash_bytes(status->raw),
             kept_ms = backfill_ledger_retention_start_ms(status);
    bool known = e->since_ms && e->read_ms >= kept_ms;
    bool whole = !known || status->now_ms >= e->whole_ms + FULL_READ_MS;
    uint64_t begin_ms = whole ? kept_ms : earliest_ledger_change_ms(s, e, status_hash);
    e->listed = s->reading;
    e->planned = status->planned;
    e->paused = status->stored.paused;
    e->plan = status->plan;
    (void)snprintf(e->queue, sizeof e->queue, "%.*s",
                   SLICE_FMT(status->readable ? status->definition.queue : SLICE_EMPTY));
    if (begin_ms == UINT64_MAX)
        return;
    if (known) { /* start at a slot that the ledger covers completely */
        begin_ms = begin_ms / SLOT_MS * SLOT_MS;
        if (begin_ms < kept_ms)
            begin_ms = (kept_ms + SLOT_MS - 1) / SLOT_MS * SLOT_MS;
    } else { /* the ledger may not reach back to the old counts, so drop them */
        calendar_clear_verdicts_from(e, 0);
        e->read_ms = 0;
        e->since_ms = begin_ms ? begin_ms : 1;
    }
    e->whole_ms = whole ? status->now_ms : e->whole_ms;
    e->begin_ms = begin_ms;
    e->changed_ms = UINT64_MAX;
    e->status_hash = status_hash;
}

/* Logs at most one overdue schedule per reading. An application can put schedules although nobody
 * has started a scheduler. */
static void warn_if_overdue(struct calendar_sampler *s, const struct schedule_status *status)
{
    uint64_t due_ms = schedule_first_overdue_ms(status);
    if (!due_ms || status->now_ms - due_ms < OVERDUE_MS || s->warned == s->reading)
        return;
    s->warned = s->reading;
    log_line("warn",
             "schedule %.*s is overdue: no scheduler is handling this schedule; "
             "start `muster scheduler`",
             SLICE_FMT(status->stored.name));
}

static int on_schedule_listed(void *state, const struct schedule_status *status)
{
    warn_if_overdue(state, status);
    if (!status->stored.deleted)
        plan_ledger_read(state, status);
    return 0;
}

static void on_schedules_reply(void *state, int error, muster_reply_t *reply);

static void ask_schedules(struct calendar_sampler *s)
{
    struct msg m = {.type = MSG_SCHEDULES, .schedules = s->cursor.at};
    sampler_ask(&s->sampler, ask_first(&m), on_schedules_reply);
}

static void on_schedules_reply(void *state, int error, muster_reply_t *reply)
{
    struct calendar_sampler *s = state;
    const struct schedules_reader reader = {.take = on_schedule_listed, .user = s};
    error = error ? error : schedules_page_read(reply, s->sampler.web->zones, &reader, &s->cursor);
    if (error) {
        on_refresh_failed(s, error);
        return;
    }
    s->now_ms = s->cursor.now_ms;
    if (muster_reply_more(reply, NULL))
        ask_schedules(s);
    else
        read_next_ledger(s);
}

static void begin_calendar_refresh(struct calendar_sampler *s)
{
    s->cursor = (struct schedules_cursor){0};
    s->entry = NULL;
    s->reading++;
    ask_schedules(s);
}

/* Manual runs and runs for past times do not change the list of schedules, so these events are the
 * only sign of them. */
static void on_schedule_event(struct subscriber *e, const json_t *event)
{
    struct calendar_sampler *s = CONTAINER_OF(e, struct calendar_sampler, sampler.subscriber);
    const char *name = json_string_value(json_object_get(event, "schedule"));
    const char *time = json_string_value(json_object_get(event, "nominal_time"));
    struct calendar_entry *one =
        name ? calendar_find_or_add(&s->calendar, slice_str(name), false) : NULL;
    uint64_t nominal_ms;
    if (one && time && !time_parse(time, &nominal_ms) && nominal_ms < one->changed_ms)
        one->changed_ms = nominal_ms;
}

static void force_full_ledger_reads(struct subscriber *e)
{
    struct calendar_sampler *s = CONTAINER_OF(e, struct calendar_sampler, sampler.subscriber);
    size_t cursor = 0;
    for (struct calendar_entry *one; (one = strmap_next(&s->calendar.entries, &cursor));)
        one->whole_ms = 0;
}

void calendar_mark_schedule_stale(struct web *w, const char *schedule)
{
    struct calendar_sampler *s = w->samplers[SAMPLER_CALENDAR];
    struct calendar_entry *e = calendar_find_or_add(&s->calendar, slice_str(schedule), false);
    if (e)
        e->whole_ms = 0;
}

void web_calendar(struct request *r)
{
    struct calendar_sampler *s = r->web->samplers[SAMPLER_CALENDAR];
    struct waiter *w = calloc(1, sizeof *w);
    if (!w) {
        answer_problem(r, MUSTER_ENOMEM, "%s", "");
        return;
    }
    w->request = r;
    w->asked = s->reading;
    r->state = w;
    r->on_end = waiter_free;
    list_push_back(&s->waiting, &w->link);
    if (!s->sampler.question)
        begin_calendar_refresh(s);
}

/* ---- with the loop ---- */

static void refresh_calendar_if_due(void *state)
{
    struct calendar_sampler *s = state;
    if (clock_ms() >= s->next_ms)
        begin_calendar_refresh(s);
}

static int init_sampler(void *state)
{
    struct calendar_sampler *s = state;
    char *dir = options_data_dir(&s->sampler.web->options);
    list_init(&s->waiting);
    calendar_init(&s->calendar);
    if (dir && asprintf(&s->path, "%s/calendar", dir) < 0)
        s->path = NULL;
    free(dir);
    if (s->path)
        calendar_load(&s->calendar, s->path);
    s->saved_ms = clock_ms();
    return 0;
}

static void fini_sampler(void *state)
{
    struct calendar_sampler *s = state;
    answer_waiters(s, MUSTER_ESHUTDOWN);
    if (s->path && s->done_ms)
        save_calendar(s);
    free(s->path);
    calendar_fini(&s->calendar);
}

const struct sampler_type calendar_sampler_type = {
    .size = sizeof(struct calendar_sampler),
    .every_ms = WEB_TICK_MS,
    .topics = "schedule.",
    .on_event = on_schedule_event,
    .on_missed = force_full_ledger_reads,
    .init = init_sampler,
    .poll = refresh_calendar_if_due,
    .fini = fini_sampler,
};
