/* follow_job.c: GET /v1/jobs/ID/events: follows a single job.
 *
 * Events of the feed only trigger a question to the broker about the job's state, once for all
 * followers. So slow or returning readers get the latest state and never a gap. Without the feed,
 * the broker is asked once a second. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/lib/reply_fields.h"
#include "client/web/celery/command_scope.h"
#include "client/web/events/events.h"
#include "client/web/events/job_json.h"
#include "client/web/events/job_log.h"
#include "client/web/http/params.h"
#include "client/web/http/problem.h"
#include "client/web/request/pending.h"
#include "client/web/request/redact.h"
#include "client/web/request/token_scope.h"
#include "client/web/routes.h"
#include "proto/base/limits.h"
#include "proto/base/os/clock.h"
#include "proto/json/json.h"
#include "proto/wire/wire.h"

#define QUERY_IDS_MAX 100
#define POLL_MS       1000
#define WAIT_MS       5000 /* for waiting jobs: no event says that one is due or has expired */
#define SHARDS        256

struct follows {
    struct events *events;
    struct idmap jobs;   /* id to struct follow */
    struct list stale;   /* struct follow: its state may have changed */
    struct list queries; /* struct state_query */
    bool asked[SHARDS];  /* only one question at a time per broker */
};

/* A job with followers. */
struct follow {
    struct follows *all;
    uint64_t id;
    struct list link;      /* in follows.stale */
    struct list followers; /* struct follower */
    struct feed_listener listener;
    struct job_texts state;
    struct buf progress;         /* as JSON */
    uint64_t states, progresses; /* number of changes, to notice followers with an older one */
    uint64_t hash;               /* the hash of `state.whole` */
    uint64_t refreshed_ms;       /* when the broker was last asked */
    char last[16];               /* the type of the job's latest event, such as "completed" */
    bool waits, ended;
    bool ordinary; /* it is known not to be a remote control command */
    bool unsure;   /* the last question was not answered */
};

struct follower {
    struct stream stream;
    struct list link;
    struct follow *of;
    uint64_t states, progresses; /* the job's counts when they were last sent to this follower */
    bool answered, logs;
    struct job_log log;
    char last_id[64];
};

/* A request to one broker for the state of several followed jobs. */
struct state_query {
    struct list link;
    struct follows *all;
    struct question *question;
    uint64_t until_ms;
    size_t count;
    uint64_t ids[QUERY_IDS_MAX];
};

/* ---- sending events ---- */

static void wake_followers(struct follow *f)
{
    LIST_FOREACH (it, &f->followers) {
        struct follower *follower = CONTAINER_OF(it, struct follower, link);
        if (follower->answered)
            stream_wake(&follower->stream);
    }
}

static const struct buf *state_json_for_token(const struct follower *follower)
{
    const struct grant *g = &follower->stream.request->grant;
    const struct job_texts *state = &follower->of->state;
    return g->job ? &state->watched : grant_is_unrestricted(g) ? &state->whole : &state->limited;
}

/* The log of a command names all the queues of its worker. */
static bool gets_log(const struct follower *follower)
{
    return follower->logs &&
           (follower->of->ordinary || grant_is_unrestricted(&follower->stream.request->grant));
}

/* Sends an event. Its ID is the position in the job's log up to which the reader has it. The ID
 * need not identify the state, since a reader that reconnects gets the latest one. */
static void put_event(struct follower *follower, const char *event, const struct buf *data)
{
    const struct job_log *log = &follower->log;
    bool waits = log->text.len && data != &log->text;
    if (strcmp(event, "end") == 0)
        stream_print(&follower->stream, "id: end-%" PRIx64 "\n", follower->of->hash);
    else
        stream_print(&follower->stream, "id: %" PRIu32 "-%" PRIu64 "\n",
                     waits ? log->text_attempt : log->attempt,
                     waits ? log->text_offset : log->offset);
    stream_print(&follower->stream, "event: %s\ndata: ", event);
    stream_put(&follower->stream, buf_slice(data));
    stream_put(&follower->stream, slice_str("\n\n"));
}

static bool put_next_event(struct stream *s)
{
    struct follower *follower = CONTAINER_OF(s, struct follower, stream);
    struct follow *f = follower->of;
    if (follower->states != f->states) {
        follower->states = f->states;
        if (f->ended)
            follower->progresses = f->progresses;
        put_event(follower, "state", state_json_for_token(follower));
    } else if (follower->progresses != f->progresses) {
        follower->progresses = f->progresses;
        put_event(follower, "progress", &f->progress);
    } else if (follower->log.text.len) {
        put_event(follower, "log", &follower->log.text);
        buf_fini(&follower->log.text);
    } else if (f->ended && (!gets_log(follower) || follower->log.over)) {
        put_event(follower, "end", state_json_for_token(follower));
        s->ended = true;
    } else if (s->expired) { /* the log may have moved on to the next attempt without any text */
        stream_print(s, "id: %" PRIu32 "-%" PRIu64 "\n\n", follower->log.attempt,
                     follower->log.offset);
        s->ended = true;
    } else {
        return false;
    }
    return true;
}

static void on_log_text(void *user)
{
    struct follower *follower = user;
    stream_wake(&follower->stream);
}

/* ---- the job's state ---- */

/* Stores the job's state if it has changed. Takes ownership of the memory of `texts`. */
static void store_job_state(struct follow *f, struct job_texts *texts, bool ended)
{
    f->ended = ended;
    if (slice_eq(buf_slice(&f->state.whole), buf_slice(&texts->whole))) {
        job_texts_fini(texts);
        return;
    }
    job_texts_fini(&f->state);
    f->state = *texts;
    f->hash = hash_bytes(buf_slice(&texts->whole));
    f->states++;
    LIST_FOREACH (it, &f->followers)
        job_log_resume_polling(&CONTAINER_OF(it, struct follower, link)->log);
}

/* Subscribes to the feed's events about the jobs of this job's queue, unless that was done already
 * or the job has ended. */
static void subscribe_to_queue(struct follow *f, struct slice queue)
{
    static const char *const words[] = {
        "job.started", "job.completed", "job.failed",    "job.lost",    "job.released",
        "job.snoozed", "job.parked",    "job.cancelled", "job.expired", "progress"};
    enum { COUNT = sizeof words / sizeof words[0] };
    char text[COUNT][TOPIC_MAX_BYTES + 1];
    struct topics topics = {.count = COUNT};
    if (f->listener.watch || f->ended)
        return;
    for (size_t i = 0; i < COUNT; i++) {
        (void)snprintf(text[i], sizeof text[i], "%s.%.*s", words[i], SLICE_FMT(queue));
        topics.words[i] = text[i];
    }
    if (feed_listen(f->all->events->feed, &topics, &f->listener))
        f->listener.watch = NULL; /* the job is polled instead */
}

/* ---- starting streams ---- */

static void begin_stream(struct follower *follower)
{
    struct request *r = follower->stream.request;
    const struct follow *f = follower->of;
    char end[sizeof follower->last_id];
    follower->answered = true;
    (void)snprintf(end, sizeof end, "end-%" PRIx64, f->hash);
    if (f->ended && strcmp(end, follower->last_id) == 0) {
        http_answer(r, 204, NULL, NULL); /* browsers reconnect until they get this */
        return;
    }
    stream_begin(&follower->stream, &f->all->events->streams);
    if (gets_log(follower))
        job_log_tick(&follower->log, clock_ms());
}

static void begin_waiting_streams(struct follow *f)
{
    LIST_FOREACH (it, &f->followers) {
        struct follower *follower = CONTAINER_OF(it, struct follower, link);
        if (!follower->answered)
            begin_stream(follower);
    }
}

/* Answers the followers whose stream has not begun with the error. Browsers do not reconnect after
 * a refusal, so the stream begins anyway if the broker is only unavailable. A follower that
 * reconnects is refused only if the job does not exist. */
static void refuse_or_begin_waiting_streams(struct follow *f, int error)
{
    bool missing = error == MUSTER_ENOTFOUND || error == MUSTER_EGONE;
    bool temporary = problem_status(error) >= 503;
    LIST_FOREACH (it, &f->followers) {
        struct follower *follower = CONTAINER_OF(it, struct follower, link);
        if (follower->answered)
            continue;
        if (temporary || (!missing && *follower->last_id)) {
            begin_stream(follower);
            continue;
        }
        follower->answered = true;
        answer_no_job(follower->stream.request, error);
    }
}

/* ---- asking the brokers ---- */

static void on_job_found(struct follow *f, struct slice job)
{
    struct job_texts texts;
    enum job_state state = field_job_state(job);
    f->unsure = false;
    f->ordinary = !command_scope_is_command(job);
    f->waits = state == JOB_SCHEDULED || state == JOB_READY;
    job_texts_init(&texts);
    if (job_texts_format(job, &texts)) {
        job_texts_fini(&texts);
        refuse_or_begin_waiting_streams(f, MUSTER_EPROTO);
        return;
    }
    store_job_state(f, &texts, state >= JOB_COMPLETED && state < JOB_STATE_COUNT);
    subscribe_to_queue(f, field_text(job, "queue"));
    begin_waiting_streams(f);
    wake_followers(f);
}

/* Handles a job that the broker did not return. If the job no longer exists, its streams end, with
 * the final state if the feed has reported one. */
static void on_job_unavailable(struct follow *f, int error)
{
    struct job_texts texts;
    refuse_or_begin_waiting_streams(f, error);
    f->unsure = true;
    if ((error != MUSTER_ENOTFOUND && error != MUSTER_EGONE) || f->ended)
        return;
    job_texts_init(&texts);
    job_json_format_missing(f->id, f->last, &texts.whole);
    job_json_format_missing(f->id, f->last, &texts.limited);
    job_json_format_missing(f->id, f->last, &texts.watched);
    store_job_state(f, &texts, true);
    wake_followers(f);
}

static void send_state_queries(struct follows *all);

static void finish_state_query(struct state_query *l, int error, const muster_reply_t *reply)
{
    struct follows *all = l->all;
    struct field_list jobs = field_list_of(reply);
    struct slice job;
    all->asked[l->ids[0] & 0xff] = false;
    list_remove(&l->link);
    for (size_t i = 0; i < l->count; i++) {
        struct follow *f = idmap_get(&all->jobs, l->ids[i]);
        int why = error ? error : MUSTER_EPROTO;
        bool there = field_list_next(&jobs, &job);
        if (!f)
            continue;
        if (there && field_is_job(job, reply, &why))
            on_job_found(f, job);
        else
            on_job_unavailable(f, why);
    }
    free(l);
    send_state_queries(all);
}

static void on_state_reply(void *user, int error, muster_reply_t *reply)
{
    finish_state_query(user, error, reply);
    muster_reply_destroy(&reply);
}

/* Moves stale jobs into the query: those of one broker that has no query in progress. */
static void collect_stale_jobs(struct follows *all, struct state_query *l)
{
    LIST_FOREACH_SAFE (it, &all->stale) {
        struct follow *f = CONTAINER_OF(it, struct follow, link);
        bool fits = l->count ? (f->id & 0xff) == (l->ids[0] & 0xff) : !all->asked[f->id & 0xff];
        if (!fits || l->count == QUERY_IDS_MAX)
            continue;
        list_remove(it);
        l->ids[l->count++] = f->id;
    }
}

static void send_state_queries(struct follows *all)
{
    while (!list_empty(&all->stale)) {
        struct state_query *l = calloc(1, sizeof *l);
        if (!l)
            return;
        collect_stale_jobs(all, l);
        struct ask a = ask_get(l->ids, l->count);
        ask_preview(&a, STREAMED_VALUE_MAX);
        if (!l->count ||
            client_ask_async(all->events->web->client, &a, on_state_reply, l, &l->question)) {
            free(l); /* these jobs will be polled later */
            return;
        }
        l->all = all;
        l->until_ms = clock_ms() + all->events->web->options.timeout_ms;
        all->asked[l->ids[0] & 0xff] = true;
        list_push_back(&all->queries, &l->link);
    }
}

static void request_job_refresh(struct follow *f)
{
    f->refreshed_ms = clock_ms();
    if (list_empty(&f->link))
        list_push_back(&f->all->stale, &f->link);
    if (!f->all->asked[f->id & 0xff]) /* otherwise, the broker's reply starts the next query */
        send_state_queries(f->all);
}

/* ---- the feed ---- */

static void on_feed_live(struct feed_listener *l)
{
    request_job_refresh(CONTAINER_OF(l, struct follow, listener));
}

static void on_progress(struct follow *f, struct slice item)
{
    buf_reset(&f->progress);
    if (redact_to_json(field_value(item, "progress"), &f->progress))
        return;
    f->progresses++;
    wake_followers(f);
}

void follows_on_event(struct follows *all, struct slice topic, struct slice item)
{
    uint64_t id = all->jobs.count ? field_job_id(item) : 0;
    struct follow *f = id ? idmap_get(&all->jobs, id) : NULL;
    if (!f)
        return;
    if (topic.len > 9 && memcmp(topic.data, "progress.", 9) == 0) {
        on_progress(f, item);
        return;
    }
    if (topic.len > 4 && memcmp(topic.data, "job.", 4) == 0) {
        const uint8_t *word = topic.data + 4, *dot = memchr(word, '.', topic.len - 4);
        (void)snprintf(f->last, sizeof f->last, "%.*s",
                       (int)(dot ? (size_t)(dot - word) : topic.len - 4), (const char *)word);
    }
    request_job_refresh(f);
}

void follows_refresh_all(struct follows *all)
{
    size_t cursor = 0;
    uint64_t id;
    struct follow *f;
    while ((f = idmap_next(&all->jobs, &cursor, &id)))
        request_job_refresh(f);
}

/* ---- followers come and go ---- */

static void follow_free(struct follow *f)
{
    (void)idmap_remove(&f->all->jobs, f->id);
    feed_unlisten(&f->listener);
    list_remove(&f->link);
    job_texts_fini(&f->state);
    buf_fini(&f->progress);
    free(f);
}

static struct follow *find_or_create_follow(struct follows *all, uint64_t id)
{
    struct follow *f = idmap_get(&all->jobs, id);
    if (f)
        return f;
    f = calloc(1, sizeof *f);
    if (!f)
        return NULL;
    f->all = all;
    f->id = id;
    f->listener.on_live = on_feed_live;
    list_init(&f->listener.link);
    list_init(&f->link);
    list_init(&f->followers);
    job_texts_init(&f->state);
    buf_init(&f->progress, JOB_JSON_MAX);
    if (!idmap_put(&all->jobs, id, f))
        return f;
    free(f);
    return NULL;
}

static void on_request_end(struct request *r)
{
    struct follower *follower = CONTAINER_OF(r->state, struct follower, stream);
    list_remove(&follower->link);
    job_log_fini(&follower->log);
    stream_fini(&follower->stream);
    if (follower->of && list_empty(&follower->of->followers))
        follow_free(follower->of);
    free(follower);
}

/* Sets the position in the log from Last-Event-ID, which is ATTEMPT-OFFSET, or "end-HASH" after the
 * job's end. */
static void parse_last_event_id(struct follower *follower, const char *last_id)
{
    unsigned attempt;
    unsigned long long offset;
    (void)snprintf(follower->last_id, sizeof follower->last_id, "%s", last_id);
    if (sscanf(last_id, "%9u-%19llu", &attempt, &offset) != 2)
        return;
    follower->log.attempt = attempt;
    follower->log.offset = offset;
}

/* Adds the request as a follower of the job. Returns NULL when out of memory. */
static struct follower *follower_new(struct request *r, uint64_t id, bool logs)
{
    const char *last_id = http_header(r, "Last-Event-ID");
    struct follower *follower = calloc(1, sizeof *follower);
    struct follow *f = follower ? find_or_create_follow(r->web->events->follows, id) : NULL;
    if (!f) {
        free(follower);
        return NULL;
    }
    stream_init(&follower->stream, r, put_next_event);
    r->on_end = on_request_end;
    follower->of = f;
    follower->logs = logs;
    job_log_init(&follower->log, r->web, id);
    follower->log.on_text = on_log_text;
    follower->log.user = follower;
    parse_last_event_id(follower, last_id ? last_id : "");
    list_push_back(&f->followers, &follower->link);
    return follower;
}

bool follow_parse_params(struct request *r, uint64_t *ret_id, bool *ret_logs, bool *ret_brief)
{
    *ret_logs = *ret_brief = false;
    if (!param_parse_path_id(r, ret_id) || !param_flag(r, "log", ret_logs) ||
        !param_flag(r, "brief", ret_brief))
        return false;
    if (*ret_logs && r->grant.job) {
        answer_problem(r, MUSTER_EDENIED, "a watch token does not have access to the job's log");
        return false;
    }
    return true;
}

void web_job_events(struct request *r)
{
    uint64_t id;
    bool logs, brief;
    if (!follow_parse_params(r, &id, &logs, &brief))
        return;
    struct follower *follower = follower_new(r, id, logs);
    if (!follower) {
        answer_problem(r, MUSTER_ENOMEM, "%s", "");
        return;
    }
    follower->stream.brief = brief;
    request_job_refresh(follower->of);
}

bool follow_take_over_stream(struct stream *begun, uint64_t id, bool logs)
{
    struct follower *follower = follower_new(begun->request, id, logs);
    if (!follower)
        return false;
    stream_take_over(&follower->stream, begun);
    follower->answered = true;
    request_job_refresh(follower->of);
    return true;
}

/* ---- with the loop ---- */

static bool is_poll_due(const struct follow *f, uint64_t now_ms)
{
    const struct feed_watch *w = f->listener.watch;
    bool feed_works = w && !f->unsure && feed_is_live(f->all->events->feed, w);
    uint64_t pause_ms = !feed_works ? POLL_MS : f->waits ? WAIT_MS : UINT64_MAX;
    return !f->ended && now_ms >= f->refreshed_ms && now_ms - f->refreshed_ms >= pause_ms;
}

void follows_tick(struct follows *all, uint64_t now_ms)
{
    size_t cursor = 0;
    uint64_t id;
    struct follow *f;
    LIST_FOREACH_SAFE (it, &all->queries) {
        struct state_query *l = CONTAINER_OF(it, struct state_query, link);
        if (now_ms >= l->until_ms)
            finish_state_query(l, client_stop_asking(all->events->web->client, l->question), NULL);
    }
    while ((f = idmap_next(&all->jobs, &cursor, &id))) {
        if (is_poll_due(f, now_ms))
            request_job_refresh(f);
        LIST_FOREACH (it, &f->followers) {
            struct follower *follower = CONTAINER_OF(it, struct follower, link);
            if (follower->answered && !follower->stream.ended && gets_log(follower))
                job_log_tick(&follower->log, now_ms);
        }
    }
}

int follows_new(struct events *e, struct follows **ret)
{
    struct follows *all = *ret = calloc(1, sizeof *all);
    if (!all)
        return MUSTER_ENOMEM;
    all->events = e;
    idmap_init(&all->jobs);
    list_init(&all->stale);
    list_init(&all->queries);
    return 0;
}

/* Frees the followed jobs. Their followers are only detached here, and freed when their connections
 * are closed. */
void follows_free(struct follows **follows)
{
    struct follows *all = *follows;
    size_t cursor = 0;
    uint64_t id;
    struct follow *f;
    if (!all)
        return;
    *follows = NULL;
    LIST_FOREACH_SAFE (it, &all->queries) {
        struct state_query *l = CONTAINER_OF(it, struct state_query, link);
        (void)client_stop_asking(all->events->web->client, l->question);
        free(l);
    }
    while ((f = idmap_next(&all->jobs, &cursor, &id))) {
        LIST_FOREACH_SAFE (it, &f->followers) {
            struct follower *follower = CONTAINER_OF(it, struct follower, link);
            job_log_fini(&follower->log);
            follower->of = NULL;
            list_remove(it);
        }
    }
    for (cursor = 0; (f = idmap_next(&all->jobs, &cursor, &id)); cursor = 0)
        follow_free(f);
    idmap_fini(&all->jobs);
    free(all);
}
