/* sql_views.c: copies jobs into the views in PostgreSQL. A *round* reads all jobs that the views
 * show, the newest first. After that, only those that have changed are read. If too many have
 * changed, or the database was unusable, there is another round. One page at a time is read or
 * written, so a slow database delays the views and nothing else. */
#include "broker/run/pg/sql_views.h"

#include <pthread.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "broker/run/log.h"
#include "broker/store/pg/view_rows.h"
#include "proto/base/compare.h"
#include "proto/base/limits.h"
#include "proto/json/json.h"
#include "proto/wire/wire.h"

#define PAGE_JOBS    1000
#define PAGE_BYTES   (4u << 20)       /* approximate size to aim for */
#define BYTES_KEPT   (4 * PAGE_BYTES) /* larger buffers are freed */
#define CHANGES_MAX  65536
#define GATHER_MS    200    /* between two pages of changed jobs */
#define IDLE_MS      1000   /* between two empty pages, which show that the views are current */
#define ROUND_MS     600000 /* between two rounds: jobs that are deleted cause no events */
#define PAUSE_FACTOR 10     /* pause after a round, as a multiple of its duration */
#define RETRY_MS     1000   /* after an error */
#define NEVER_MS     UINT64_MAX

enum phase { IDLE, ASKING, WRITING };

struct change {
    uint64_t id, wall_ms;
};

struct sql_views {
    pthread_t thread;
    pthread_mutex_t lock; /* protects `given` and `stop` */
    pthread_cond_t wakes;
    bool given; /* while true, the thread owns the page, the buffers and `error` */
    bool stop;
    int written_fd;
    struct view_rows *rows;
    struct view_rows_page page;
    struct buf ids, jobs; /* jobs: an array in msgpack */
    int error;

    /* used only by the writer thread */
    struct buf text;
    bool failing; /* the last write failed, and that has been logged */

    /* used only by the loop */
    uint32_t keep;
    enum phase phase;
    uint32_t limit;   /* the most jobs in the next page */
    uint64_t next_ms; /* when to ask for the next page */
    struct {
        bool runs;
        uint64_t due_ms, began_ms, began_wall_ms;
        uint64_t earliest_ms; /* the next round does not begin before this */
        uint32_t seen;
    } round;
    /* `changes` is a ring buffer, with the oldest change at `first`. */
    uint32_t first, count, asked;
    bool overflow; /* changes were lost, so a round has to come first */
    bool watches;  /* the core reports events; not while there is an overflow */
    struct change changes[CHANGES_MAX];
};

/* ---- the thread ---- */

/* PostgreSQL's text cannot contain NUL, and not every encoding has U+FFFD. */
static void replace_nul_escapes(struct buf *json)
{
    for (size_t i = 0; i + 6 <= json->len; i++) {
        if (json->data[i] != '\\')
            continue;
        if (memcmp(json->data + i, "\\u0000", 6) == 0)
            memcpy(json->data + i, "\\u003f", 6);
        i++; /* the next character may be a backslash */
    }
}

static int write_page_to_views(struct sql_views *s)
{
    buf_reset(&s->text);
    if (msgpack_to_json(buf_slice(&s->jobs), &s->text))
        return MUSTER_ENOMEM;
    replace_nul_escapes(&s->text);
    s->page.jobs = buf_slice(&s->text);
    s->page.ids = buf_slice(&s->ids);
    int error = view_rows_replace(s->rows, &s->page);
    if (error && !s->failing)
        log_write(LEVEL_WARN, "cannot update the views muster.jobs and muster.runs; trying again",
                  LOG_FIELDS(log_text("reason", view_rows_error(s->rows))));
    s->failing = error != 0;
    if (s->text.cap > BYTES_KEPT)
        buf_fini(&s->text);
    return error;
}

/* Returns false when it is time to stop. */
static bool await_page(struct sql_views *s)
{
    (void)pthread_mutex_lock(&s->lock);
    while (!s->given && !s->stop)
        (void)pthread_cond_wait(&s->wakes, &s->lock);
    bool stop = s->stop;
    (void)pthread_mutex_unlock(&s->lock);
    return !stop;
}

static void *writer_thread_main(void *arg)
{
    struct sql_views *s = arg;
    while (await_page(s)) {
        s->error = write_page_to_views(s);
        (void)pthread_mutex_lock(&s->lock);
        s->given = false;
        (void)pthread_mutex_unlock(&s->lock);
        (void)eventfd_write(s->written_fd, 1);
    }
    return NULL;
}

static void pass_page_to_thread(struct sql_views *s)
{
    s->phase = WRITING;
    (void)pthread_mutex_lock(&s->lock);
    s->given = true;
    (void)pthread_cond_signal(&s->wakes);
    (void)pthread_mutex_unlock(&s->lock);
}

/* ---- changes ---- */

uint32_t sql_views_watched_topics(const struct sql_views *s)
{
    _Static_assert(TOPIC_JOB_SUBMITTED == 0, "topics of jobs come first");
    return s && s->watches ? (2u << TOPIC_JOB_EXPIRED) - 1 : 0;
}

static void record_change(struct sql_views *s, uint64_t id, uint64_t wall_ms)
{
    if (s->count == CHANGES_MAX)
        s->overflow = true;
    else
        s->changes[(s->first + s->count++) % CHANGES_MAX] = (struct change){id, wall_ms};
}

void sql_views_on_event(struct sql_views *s, const struct action *event, uint64_t wall_ms)
{
    if (sql_views_watched_topics(s) >> event->event.topic & 1u)
        record_change(s, event->event.id, wall_ms);
}

void sql_views_mark_changed(struct sql_views *s, struct slice ids, uint64_t wall_ms)
{
    for (size_t i = 0; i < ids.len / 8 && s; i++)
        record_change(s, slice_u64_at(ids, i), wall_ms);
}

void sql_views_record_order_changes(struct sql_views *s, const struct job_view *views,
                                    uint32_t count, uint64_t wall_ms)
{
    for (uint32_t i = 0; i < count && s; i++)
        if (views[i].order == ORDER_CHANGED)
            record_change(s, views[i].id, wall_ms);
}

/* ---- questions ---- */

static void begin_round(struct sql_views *s, uint64_t now_ms, uint64_t wall_ms)
{
    s->first = s->count = 0;
    s->overflow = false;
    s->round.runs = true;
    s->round.seen = 0;
    s->round.began_ms = now_ms;
    s->round.began_wall_ms = wall_ms;
    s->page.high = UINT64_MAX;
}

static void end_round(struct sql_views *s, uint64_t now_ms)
{
    s->round.runs = false;
    s->round.due_ms = now_ms + ROUND_MS;
    s->round.earliest_ms = now_ms + PAUSE_FACTOR * (now_ms - s->round.began_ms);
}

static struct event make_list_event(struct sql_views *s)
{
    uint32_t left = s->keep - s->round.seen;
    struct event event = {.type = EV_LIST};
    event.list.state = -1;
    event.list.before = s->page.high;
    event.list.limit = left < s->limit ? left : s->limit;
    buf_reset(&s->ids);
    return event;
}

static struct event make_get_event(struct sql_views *s)
{
    uint64_t ids[PAGE_JOBS], last = 0;
    s->asked = s->count < s->limit ? s->count : s->limit;
    for (uint32_t i = 0; i < s->asked; i++)
        ids[i] = s->changes[(s->first + i) % CHANGES_MAX].id;
    qsort(ids, s->asked, sizeof ids[0], compare_u64);
    buf_reset(&s->ids);
    for (uint32_t i = 0; i < s->asked; last = ids[i++])
        if (ids[i] != last)
            (void)buf_u64(&s->ids, ids[i]);
    s->page.low = s->page.high = 0;
    return (struct event){.type = EV_GET, .ids = {.ids = buf_slice(&s->ids)}};
}

struct event sql_views_next_query(struct sql_views *s)
{
    s->phase = ASKING;
    return s->round.runs ? make_list_event(s) : make_get_event(s);
}

/* ---- answers ---- */

static void dequeue_fetched_changes(struct sql_views *s)
{
    s->first = (s->first + s->asked) % CHANGES_MAX;
    s->count -= s->asked;
    s->asked = 0;
}

static void dequeue_changes_and_timestamp_page(struct sql_views *s, uint64_t wall_ms)
{
    dequeue_fetched_changes(s);
    s->page.complete_ms = s->count ? s->changes[s->first].wall_ms - 1 : wall_ms;
}

/* The last page of a round also covers all older jobs, which removes them from the views. */
static void advance_round(struct sql_views *s, const struct action *a, uint64_t now_ms)
{
    s->round.seen += a->reply.count;
    bool last = !a->reply.more || s->round.seen >= s->keep;
    s->page.low = last ? 0 : a->reply.after;
    s->page.complete_ms = last ? s->round.began_wall_ms : 0;
    if (last)
        end_round(s, now_ms);
}

/* Sets the number of jobs in the next page so that it has about PAGE_BYTES, if its jobs are like
 * these. */
static void adjust_page_limit(struct sql_views *s, uint32_t count, uint64_t bytes)
{
    uint64_t fit = (uint64_t)count * PAGE_BYTES / bytes;
    uint64_t most = 2 * s->limit < PAGE_JOBS ? 2 * s->limit : PAGE_JOBS;
    s->limit = (uint32_t)(fit < most ? fit : most);
    if (s->limit == 0)
        s->limit = 1;
}

void sql_views_on_answer(struct broker *b, const struct action *a)
{
    struct sql_views *s = b->sql_views;
    if (!s)
        return;
    if (b->body.error && a->reply.count > 1) {
        s->phase = IDLE;
        s->limit = (a->reply.count + 3) / 4;
        return;
    }
    if (b->body.error) { /* a job that is too large even alone is left out */
        buf_reset(&b->body);
        wire_array(&b->body, 0);
    }
    if (s->round.runs)
        advance_round(s, a, b->now_ms);
    else
        dequeue_changes_and_timestamp_page(s, b->wall_ms);
    if (a->reply.count)
        adjust_page_limit(s, a->reply.count, b->body.len);
    struct buf body = s->jobs;
    s->jobs = b->body;
    b->body = body;
    pass_page_to_thread(s);
}

static void on_page_written(struct sql_views *s, uint64_t now_ms)
{
    s->phase = IDLE;
    s->next_ms = s->round.runs || s->count >= s->limit ? now_ms : now_ms + GATHER_MS;
    s->page.high = s->page.low;
    if (!s->error)
        return;
    s->round.runs = false;
    s->overflow = true;
    s->round.earliest_ms = now_ms + RETRY_MS;
}

/* ---- the loop's side ---- */

int sql_views_fd(const struct sql_views *s)
{
    return s ? s->written_fd : -1;
}

static uint64_t next_round_ms(const struct sql_views *s)
{
    return s->overflow ? s->round.earliest_ms : s->round.due_ms;
}

uint64_t sql_views_deadline(const struct sql_views *s)
{
    if (!s || s->phase != IDLE)
        return NEVER_MS;
    if (s->round.runs)
        return s->next_ms;
    uint64_t next_ms = s->overflow ? NEVER_MS : s->next_ms + (s->count ? 0 : IDLE_MS);
    return next_ms < next_round_ms(s) ? next_ms : next_round_ms(s);
}

bool sql_views_poll_query_due(struct broker *b)
{
    struct sql_views *s = b->sql_views;
    eventfd_t written;
    if (!s)
        return false;
    if (s->phase == WRITING && eventfd_read(s->written_fd, &written) == 0)
        on_page_written(s, b->now_ms);
    bool due = !b->stopping && b->now_ms >= sql_views_deadline(s);
    if (due && !s->round.runs && b->now_ms >= next_round_ms(s))
        begin_round(s, b->now_ms, b->wall_ms);
    s->watches = !s->overflow;
    return due;
}

/* ---- start and end ---- */

static void sql_views_free(struct sql_views *s)
{
    view_rows_free(s->rows);
    buf_fini(&s->ids);
    buf_fini(&s->jobs);
    buf_fini(&s->text);
    (void)pthread_cond_destroy(&s->wakes);
    (void)pthread_mutex_destroy(&s->lock);
    if (s->written_fd >= 0)
        close(s->written_fd);
    free(s);
}

int sql_views_start(struct sql_views **ret, const struct config *config, struct serving *serving)
{
    struct sql_views *s = calloc(1, sizeof *s);
    if (!s)
        return MUSTER_ENOMEM;
    (void)pthread_mutex_init(&s->lock, NULL);
    (void)pthread_cond_init(&s->wakes, NULL);
    s->keep = (uint32_t)config->sql_views;
    s->limit = PAGE_JOBS;
    s->watches = true;
    s->written_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    buf_init(&s->ids, sizeof(uint64_t) * PAGE_JOBS);
    buf_init(&s->jobs, REPLY_MAX);
    buf_init(&s->text, JSON_GROWTH * (size_t)REPLY_MAX);
    s->rows = view_rows_new(config->store, (uint32_t)config->shard, s->keep, serving);
    int error = s->written_fd < 0 ? MUSTER_EIO : 0;
    if (!error && (!s->rows || pthread_create(&s->thread, NULL, writer_thread_main, s) != 0))
        error = MUSTER_ENOMEM;
    if (error)
        sql_views_free(s);
    else
        *ret = s;
    return error;
}

void sql_views_stop(struct sql_views **sql_views)
{
    struct sql_views *s = *sql_views;
    if (!s)
        return;
    (void)pthread_mutex_lock(&s->lock);
    s->stop = true;
    (void)pthread_cond_signal(&s->wakes);
    (void)pthread_mutex_unlock(&s->lock);
    (void)pthread_join(s->thread, NULL);
    sql_views_free(s);
    *sql_views = NULL;
}
