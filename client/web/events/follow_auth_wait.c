/* follow_auth_wait.c: keeps a job's event stream open and silent until a broker reports the job's
 * queue. If the token covers that queue, follow_job.c takes the stream over. Otherwise, it ends as
 * if the job did not exist. */
#include "client/web/events/follow_auth_wait.h"

#include <stdlib.h>

#include "client/lib/reply_fields.h"
#include "client/web/events/job_json.h"
#include "client/web/request/pending.h"
#include "proto/base/os/clock.h"

#define RETRY_MS 1000

struct auth_wait {
    struct stream stream;
    struct list link; /* in events.unknown */
    uint64_t id;
    bool logs;
    struct question *question;
    uint64_t ask_ms; /* when to ask again; while asking, the deadline */
    bool absent;     /* the job is missing, or out of the token's scope */
};

static struct auth_wait *auth_wait_containing_stream(struct stream *s)
{
    return CONTAINER_OF(s, struct auth_wait, stream);
}

static bool put_missing_job_events(struct stream *s)
{
    const struct auth_wait *u = auth_wait_containing_stream(s);
    struct buf text;
    if (!u->absent)
        return false;
    buf_init(&text, JOB_JSON_MAX);
    job_json_format_missing(u->id, "", &text);
    stream_print(s, "event: state\ndata: %.*s\n\n", SLICE_FMT(buf_slice(&text)));
    stream_print(s, "event: end\ndata: %.*s\n\n", SLICE_FMT(buf_slice(&text)));
    buf_fini(&text);
    s->ended = true;
    return true;
}

static void cancel_job_question(struct auth_wait *u)
{
    if (u->question)
        (void)client_stop_asking(u->stream.request->web->client, u->question);
    u->question = NULL;
}

static void auth_wait_free(struct auth_wait *u)
{
    cancel_job_question(u);
    list_remove(&u->link);
    stream_fini(&u->stream);
    free(u);
}

static void on_request_end(struct request *r)
{
    auth_wait_free(auth_wait_containing_stream(r->state));
}

static void on_job_reply(void *user, int error, muster_reply_t *reply)
{
    struct auth_wait *u = user;
    const struct grant *g = &u->stream.request->grant;
    struct slice job = field_first_entry(reply);
    bool exists = job.len && field_is_job(job, reply, &error);
    bool known = exists || (job.len && problem_status(error) < 503);
    u->question = NULL;
    u->ask_ms = clock_ms() + RETRY_MS;
    if (known && !(exists && grant_reaches_queue(g, field_text(job, "queue")))) {
        u->absent = true;
        list_remove(&u->link);
        stream_wake(&u->stream);
    } else if (known && follow_take_over_stream(&u->stream, u->id, u->logs)) {
        auth_wait_free(u);
    }
    muster_reply_destroy(&reply);
}

void follow_auth_wait_tick(struct events *e, uint64_t now_ms)
{
    LIST_FOREACH_SAFE (it, &e->unknown) {
        struct auth_wait *u = CONTAINER_OF(it, struct auth_wait, link);
        if (now_ms < u->ask_ms)
            continue;
        cancel_job_question(u);
        struct ask a = ask_get(&u->id, 1);
        ask_preview(&a, PREVIEW_MIN);
        if (client_ask_async(e->web->client, &a, on_job_reply, u, &u->question))
            u->question = NULL;
        u->ask_ms = now_ms + (u->question ? e->web->options.timeout_ms : RETRY_MS);
    }
}

void follow_auth_wait_cancel_all(struct events *e)
{
    LIST_FOREACH_SAFE (it, &e->unknown) {
        cancel_job_question(CONTAINER_OF(it, struct auth_wait, link));
        list_remove(it);
    }
}

void follow_auth_wait_begin(struct request *r)
{
    uint64_t id;
    bool logs, brief;
    if (!follow_parse_params(r, &id, &logs, &brief))
        return;
    struct auth_wait *u = calloc(1, sizeof *u);
    if (!u) {
        answer_problem(r, MUSTER_ENOMEM, "%s", "");
        return;
    }
    stream_init(&u->stream, r, put_missing_job_events);
    r->on_end = on_request_end;
    u->id = id;
    u->logs = logs;
    u->stream.brief = brief;
    u->ask_ms = clock_ms() + RETRY_MS;
    list_push_back(&r->web->events->unknown, &u->link);
    stream_begin(&u->stream, &r->web->events->streams);
}
