/* follow_job.c: GET /v1/jobs/ID/events: follows a single job.
 *
 * Events of the feed only trigger a question to the broker about the job's state, once for all
 * followers. So slow or returning readers get the latest state and never a gap. Without the feed,
 * the broker is asked once a second. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/lib/reply_fields.h"
#include "client/web/events/events.h"
#include "client/web/events/job_json.h"
#include "client/web/events/job_log.h"
#include "client/web/http/params.h"
#include "client/web/http/problem.h"
#include "client/web/request/pending.h"
#include "client/web/request/token_scope.h"
#include "client/web/routes.h"
#include "proto/base/limits.h"
#include "proto/base/os/clock.h"
#include "proto/json/json.h"
#include "proto/wire/wire.h"

#define LOOK_IDS 100
#define POLL_MS  1000
#define WAIT_MS  5000 /* no event says that a waiting job is due or has expired */
#define SHARDS   256

struct follows {
    struct events *events;
    struct idmap jobs;   /* id to struct follow */
    struct list unasked; /* struct follow: its state may have changed */
    struct list looks;   /* struct look */
    bool asked[SHARDS];  /* only one question at a time per broker */
};

/* A job with followers. */
struct follow {
    struct follows *all;
    uint64_t id;
    struct list link;      /* in follows.unasked */
    struct list followers; /* struct follower */
    struct feed_listener listener;
    struct job_texts state;
    struct buf progress;         /* as JSON */
    uint64_t states, progresses; /* number of changes, to notice followers with an older one */
    uint64_t hash;               /* of `state.whole` */
    uint64_t looked_ms;          /* when the broker was last asked */
    char last[16];               /* the feed's latest news of it: "completed" */
    bool waits, ended;
    bool unsure; /* the last question was not answered */
};

struct follower {
    struct stream stream;
    struct list link;
    struct follow *of;
    uint64_t states, progresses; /* that this follower has seen */
    bool answered, logs;
    struct job_log log;
    char last_id[64];
};

/* A question about several of them. */
struct look {
    struct list link;
    struct follows *all;
    struct question *question;
    uint64_t until_ms;
    size_t count;
    uint64_t ids[LOOK_IDS];
};

/* ---- telling ---- */

static void wake_all(struct follow *f)
{
    LIST_FOREACH (it, &f->followers) {
        struct follower *who = CONTAINER_OF(it, struct follower, link);
        if (who->answered)
            stream_wake(&who->stream);
    }
}

static const struct buf *state_for(const struct follower *who)
{
    const struct grant *g = &who->stream.request->grant;
    const struct job_texts *state = &who->of->state;
    return g->job ? &state->watched : grant_is_unrestricted(g) ? &state->whole : &state->limited;
}

/* The event's ID is the position in the log before the pending text. It need not include the state,
 * since a returning reader gets the latest one. */
static void put_event(struct follower *who, const char *event, const struct buf *data)
{
    const struct job_log *log = &who->log;
    bool waits = log->text.len && data != &log->text;
    if (strcmp(event, "end") == 0)
        stream_print(&who->stream, "id: end-%" PRIx64 "\n", who->of->hash);
    else
        stream_print(&who->stream, "id: %" PRIu32 "-%" PRIu64 "\n",
                     waits ? log->text_attempt : log->attempt,
                     waits ? log->text_offset : log->offset);
    stream_print(&who->stream, "event: %s\ndata: ", event);
    stream_put(&who->stream, buf_slice(data));
    stream_put(&who->stream, slice_str("\n\n"));
}

static bool next(struct stream *s)
{
    struct follower *who = CONTAINER_OF(s, struct follower, stream);
    struct follow *f = who->of;
    if (who->states != f->states) {
        who->states = f->states;
        if (f->ended)
            who->progresses = f->progresses;
        put_event(who, "state", state_for(who));
    } else if (who->progresses != f->progresses) {
        who->progresses = f->progresses;
        put_event(who, "progress", &f->progress);
    } else if (who->log.text.len) {
        put_event(who, "log", &who->log.text);
        buf_fini(&who->log.text);
    } else if (f->ended && (!who->logs || who->log.over)) {
        put_event(who, "end", state_for(who));
        s->ended = true;
    } else if (s->expired) { /* the log may have moved on to the next attempt without any text */
        stream_print(s, "id: %" PRIu32 "-%" PRIu64 "\n\n", who->log.attempt, who->log.offset);
        s->ended = true;
    } else {
        return false;
    }
    return true;
}

static void on_text(void *user)
{
    struct follower *who = user;
    stream_wake(&who->stream);
}

/* ---- what the job is ---- */

/* Takes ownership of the memory of the texts. */
static void set_state(struct follow *f, struct job_texts *texts, bool ended)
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
        job_log_on_state_change(&CONTAINER_OF(it, struct follower, link)->log);
}

/* Listens only to events about jobs of its queue. */
static void listen_to(struct follow *f, struct slice queue)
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
        f->listener.watch = NULL; /* it is polled instead */
}

/* ---- followers begin ---- */

static void begin(struct follower *who)
{
    struct request *r = who->stream.request;
    const struct follow *f = who->of;
    char end[sizeof who->last_id];
    who->answered = true;
    (void)snprintf(end, sizeof end, "end-%" PRIx64, f->hash);
    if (f->ended && strcmp(end, who->last_id) == 0) {
        http_answer(r, 204, NULL, NULL); /* browsers reconnect until they get this */
        return;
    }
    stream_begin(&who->stream, &f->all->events->streams);
    if (who->logs)
        job_log_tick(&who->log, clock_ms());
}

static void begin_all(struct follow *f)
{
    LIST_FOREACH (it, &f->followers) {
        struct follower *who = CONTAINER_OF(it, struct follower, link);
        if (!who->answered)
            begin(who);
    }
}

/* Browsers do not reconnect after a refusal, so followers wait while the broker is unavailable.
 * Returning ones are only refused if the job does not exist. */
static void refuse_all(struct follow *f, int error)
{
    bool missing = error == MUSTER_ENOTFOUND || error == MUSTER_EGONE;
    bool passes = problem_status(error) >= 503;
    LIST_FOREACH (it, &f->followers) {
        struct follower *who = CONTAINER_OF(it, struct follower, link);
        if (who->answered)
            continue;
        if (passes || (!missing && *who->last_id)) {
            begin(who);
            continue;
        }
        who->answered = true;
        answer_no_job(who->stream.request, error);
    }
}

/* ---- looking ---- */

static void take_job(struct follow *f, struct slice job)
{
    struct job_texts texts;
    enum job_state state = field_job_state(job);
    f->unsure = false;
    f->waits = state == JOB_SCHEDULED || state == JOB_READY;
    job_texts_init(&texts);
    if (job_texts_format(job, &texts)) {
        job_texts_fini(&texts);
        refuse_all(f, MUSTER_EPROTO);
        return;
    }
    set_state(f, &texts, state >= JOB_COMPLETED && state < JOB_STATE_COUNT);
    listen_to(f, field_text(job, "queue"));
    begin_all(f);
    wake_all(f);
}

/* The job no longer exists, but the feed may have reported how it ended. */
static void take_absence(struct follow *f, int error)
{
    struct job_texts texts;
    refuse_all(f, error);
    f->unsure = true;
    if ((error != MUSTER_ENOTFOUND && error != MUSTER_EGONE) || f->ended)
        return;
    job_texts_init(&texts);
    job_json_absent(f->id, f->last, &texts.whole);
    job_json_absent(f->id, f->last, &texts.limited);
    job_json_absent(f->id, f->last, &texts.watched);
    set_state(f, &texts, true);
    wake_all(f);
}

static void look(struct follows *all);

static void end_look(struct look *l, int error, const muster_reply_t *reply)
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
            take_job(f, job);
        else
            take_absence(f, why);
    }
    free(l);
    look(all);
}

static void on_answer(void *user, int error, muster_reply_t *reply)
{
    end_look(user, error, reply);
    muster_reply_destroy(&reply);
}

/* Moves the jobs of one broker from the list to the look. */
static void gather(struct follows *all, struct look *l)
{
    LIST_FOREACH_SAFE (it, &all->unasked) {
        struct follow *f = CONTAINER_OF(it, struct follow, link);
        bool fits = l->count ? (f->id & 0xff) == (l->ids[0] & 0xff) : !all->asked[f->id & 0xff];
        if (!fits || l->count == LOOK_IDS)
            continue;
        list_remove(it);
        l->ids[l->count++] = f->id;
    }
}

static void look(struct follows *all)
{
    while (!list_empty(&all->unasked)) {
        struct look *l = calloc(1, sizeof *l);
        if (!l)
            return;
        gather(all, l);
        struct ask a = ask_get(l->ids, l->count);
        if (!l->count ||
            client_ask_async(all->events->web->client, &a, on_answer, l, &l->question)) {
            free(l); /* they will be polled later */
            return;
        }
        l->all = all;
        l->until_ms = clock_ms() + all->events->web->options.timeout_ms;
        all->asked[l->ids[0] & 0xff] = true;
        list_push_back(&all->looks, &l->link);
    }
}

static void look_at(struct follow *f)
{
    f->looked_ms = clock_ms();
    if (list_empty(&f->link))
        list_push_back(&f->all->unasked, &f->link);
    if (!f->all->asked[f->id & 0xff]) /* otherwise, its answer starts the next question */
        look(f->all);
}

/* ---- the feed ---- */

static void on_live(struct feed_listener *l)
{
    look_at(CONTAINER_OF(l, struct follow, listener));
}

static void take_progress(struct follow *f, struct slice item)
{
    buf_reset(&f->progress);
    if (msgpack_to_json(field_value(item, "progress"), &f->progress))
        return;
    f->progresses++;
    wake_all(f);
}

void follows_on_event(struct follows *all, struct slice topic, struct slice item)
{
    uint64_t id = all->jobs.count ? field_id(item) : 0;
    struct follow *f = id ? idmap_get(&all->jobs, id) : NULL;
    if (!f)
        return;
    if (topic.len > 9 && memcmp(topic.data, "progress.", 9) == 0) {
        take_progress(f, item);
        return;
    }
    if (topic.len > 4 && memcmp(topic.data, "job.", 4) == 0) {
        const uint8_t *word = topic.data + 4, *dot = memchr(word, '.', topic.len - 4);
        (void)snprintf(f->last, sizeof f->last, "%.*s",
                       (int)(dot ? (size_t)(dot - word) : topic.len - 4), (const char *)word);
    }
    look_at(f);
}

void follows_refresh_all(struct follows *all)
{
    size_t cursor = 0;
    uint64_t id;
    struct follow *f;
    while ((f = idmap_next(&all->jobs, &cursor, &id)))
        look_at(f);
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

static struct follow *follow_of(struct follows *all, uint64_t id)
{
    struct follow *f = idmap_get(&all->jobs, id);
    if (f || !(f = calloc(1, sizeof *f)))
        return f;
    f->all = all;
    f->id = id;
    f->listener.on_live = on_live;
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

static void on_end(struct request *r)
{
    struct follower *who = CONTAINER_OF(r->state, struct follower, stream);
    list_remove(&who->link);
    job_log_fini(&who->log);
    stream_fini(&who->stream);
    if (who->of && list_empty(&who->of->followers))
        follow_free(who->of);
    free(who);
}

/* Last-Event-ID is ATTEMPT-OFFSET in the log, or how the job ended. */
static void resume(struct follower *who, const char *last_id)
{
    unsigned attempt;
    unsigned long long offset;
    (void)snprintf(who->last_id, sizeof who->last_id, "%s", last_id);
    if (sscanf(last_id, "%9u-%19llu", &attempt, &offset) != 2)
        return;
    who->log.attempt = attempt;
    who->log.offset = offset;
}

/* Returns NULL when out of memory. */
static struct follower *follower_new(struct request *r, uint64_t id, bool logs)
{
    const char *last_id = http_header(r, "Last-Event-ID");
    struct follower *who = calloc(1, sizeof *who);
    struct follow *f = who ? follow_of(r->web->events->follows, id) : NULL;
    if (!f) {
        free(who);
        return NULL;
    }
    stream_init(&who->stream, r, next);
    r->on_end = on_end;
    who->of = f;
    who->logs = logs;
    job_log_init(&who->log, r->web, id);
    who->log.on_text = on_text;
    who->log.user = who;
    resume(who, last_id ? last_id : "");
    list_push_back(&f->followers, &who->link);
    return who;
}

bool follow_parse_params(struct request *r, uint64_t *ret_id, bool *ret_logs, bool *ret_brief)
{
    *ret_logs = *ret_brief = false;
    if (!param_path_id(r, ret_id) || !param_flag(r, "log", ret_logs) ||
        !param_flag(r, "brief", ret_brief))
        return false;
    if (*ret_logs && r->grant.job) {
        answer_problem(r, MUSTER_EDENIED, "a job's watch token does not show its log");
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
    struct follower *who = follower_new(r, id, logs);
    if (!who) {
        answer_problem(r, MUSTER_ENOMEM, "%s", "");
        return;
    }
    who->stream.brief = brief;
    look_at(who->of);
}

bool follow_take_over_stream(struct stream *begun, uint64_t id, bool logs)
{
    struct follower *who = follower_new(begun->request, id, logs);
    if (!who)
        return false;
    stream_take_over(&who->stream, begun);
    who->answered = true;
    look_at(who->of);
    return true;
}

/* ---- with the loop ---- */

static bool is_late(const struct follow *f, uint64_t now_ms)
{
    const struct feed_watch *w = f->listener.watch;
    bool told = w && !f->unsure && feed_is_live(f->all->events->feed, w);
    uint64_t pause_ms = !told ? POLL_MS : f->waits ? WAIT_MS : UINT64_MAX;
    return !f->ended && now_ms >= f->looked_ms && now_ms - f->looked_ms >= pause_ms;
}

void follows_tick(struct follows *all, uint64_t now_ms)
{
    size_t cursor = 0;
    uint64_t id;
    struct follow *f;
    LIST_FOREACH_SAFE (it, &all->looks) {
        struct look *l = CONTAINER_OF(it, struct look, link);
        if (now_ms >= l->until_ms)
            end_look(l, client_stop_asking(all->events->web->client, l->question), NULL);
    }
    while ((f = idmap_next(&all->jobs, &cursor, &id))) {
        if (is_late(f, now_ms))
            look_at(f);
        LIST_FOREACH (it, &f->followers) {
            struct follower *who = CONTAINER_OF(it, struct follower, link);
            if (who->logs && who->answered && !who->stream.ended)
                job_log_tick(&who->log, now_ms);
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
    list_init(&all->unasked);
    list_init(&all->looks);
    return 0;
}

/* Followers are freed when their connections are closed. */
void follows_free(struct follows **follows)
{
    struct follows *all = *follows;
    size_t cursor = 0;
    uint64_t id;
    struct follow *f;
    if (!all)
        return;
    *follows = NULL;
    LIST_FOREACH_SAFE (it, &all->looks) {
        struct look *l = CONTAINER_OF(it, struct look, link);
        (void)client_stop_asking(all->events->web->client, l->question);
        free(l);
    }
    while ((f = idmap_next(&all->jobs, &cursor, &id))) {
        LIST_FOREACH_SAFE (it, &f->followers) {
            struct follower *who = CONTAINER_OF(it, struct follower, link);
            job_log_fini(&who->log);
            who->of = NULL;
            list_remove(it);
        }
    }
    for (cursor = 0; (f = idmap_next(&all->jobs, &cursor, &id)); cursor = 0)
        follow_free(f);
    idmap_fini(&all->jobs);
    free(all);
}
