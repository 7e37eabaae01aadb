/* pending.c: sends questions to the brokers on behalf of HTTP requests, enforces their deadlines,
 * and turns replies and errors into answers. */
#include "client/web/request/pending.h"
#include "client/web/auth/origin.h"

#include <stdio.h>
#include <stdlib.h>

#include "client/lib/brokers_status.h"
#include "client/web/http/params.h"
#include "client/web/request/admission.h"
#include "client/web/request/redact.h"
#include "client/web/web.h"
#include "proto/base/os/clock.h"
#include "proto/wire/map_writer.h"

#define MISSING_MAX_BYTES 2048 /* proxies refuse long headers */
#define TREE_MAX_BYTES    ((size_t)256 << 20)

/* ---- time ---- */

void pending_start_timeout(struct pending *p, struct request *r, uint64_t more_ms)
{
    p->request = r;
    p->held = more_ms > 0;
    p->until_ms = clock_ms() + r->web->options.timeout_ms + more_ms;
    list_push_back(&r->web->pending, &p->link);
}

void pending_remove(struct pending *p)
{
    list_remove(&p->link);
}

void pending_expire_overdue(struct web *w, uint64_t now_ms)
{
    LIST_FOREACH_SAFE (it, &w->pending) {
        struct pending *p = CONTAINER_OF(it, struct pending, link);
        if (now_ms < p->until_ms)
            continue;
        pending_remove(p);
        p->late(p, 0);
    }
}

void pending_end_for_shutdown(struct web *w, bool all)
{
    LIST_FOREACH_SAFE (it, &w->pending) {
        struct pending *p = CONTAINER_OF(it, struct pending, link);
        if (!all && !p->held)
            continue;
        pending_remove(p);
        p->late(p, MUSTER_ESHUTDOWN);
    }
}

void pending_end_revoked(struct web *w)
{
    LIST_FOREACH_SAFE (it, &w->pending) {
        struct pending *p = CONTAINER_OF(it, struct pending, link);
        if (!p->held || admission_token_still_valid(p->request))
            continue;
        pending_remove(p);
        p->late(p, MUSTER_EDENIED);
    }
}

/* ---- questions ---- */

/* Pages of jobs take 8 MiB and more, a job and its steps 4 MiB each, and counts take time, so only
 * this many are requested at once, while others wait for their turn. */
static const unsigned most_at_once[] = {[TURNS_PAGES] = 4, [TURNS_JOBS] = 16, [TURNS_COUNTS] = 4};

struct pending_question {
    struct pending pending;
    struct question *question; /* NULL: waiting for its turn */
    pending_reply_fn *then;
    struct turns *turns; /* NULL: needs no turn */
    struct list link;    /* in turns.waiting */
    struct ask ask;      /* to ask when its turn comes */
    uint64_t id;
    int error;
    bool is_order;
};

/* Whether a message of this type changes something at the broker. */
static bool is_order_message(unsigned type)
{
    return type == MSG_CANCEL || type == MSG_PARKED || type == MSG_DELETE || type == MSG_PAUSE ||
           type == MSG_LIMIT_SET || type == MSG_SCHEDULE_PUT || type == MSG_SCHEDULE_ACT ||
           type == MSG_SIGNAL || type == MSG_QUEUE_DELETE;
}

static struct turns *concurrency_limiter_for(struct web *w, const struct ask *a)
{
    enum msg_type type = a->request.type;
    if (type == MSG_LIST && a->request.list.count)
        return &w->turns[TURNS_COUNTS];
    if (type == MSG_LIST || type == MSG_BATCH_RESULTS)
        return &w->turns[TURNS_PAGES];
    bool one_job = type == MSG_STEPS || (type == MSG_GET && a->id_count == 1);
    return one_job ? &w->turns[TURNS_JOBS] : NULL;
}

static bool is_below_concurrency_limit(const struct web *w, const struct turns *t)
{
    return !t || t->busy < most_at_once[t - w->turns];
}

void pending_set_missing_shards_header(struct request *r)
{
    struct buf *list = &r->missing_shards;
    const char *endpoint;
    int shard;
    if (list->len)
        return;
    buf_init(list, MISSING_MAX_BYTES);
    for (size_t i = 0; (endpoint = brokers_endpoint_at(r->web->client, i)); i++) {
        if (!brokers_is_shard_unreachable(r->web->client, i, &shard))
            continue;
        (void)buf_printf(list, "%s%s", list->len ? ", " : "", endpoint);
        if (shard >= 0)
            (void)buf_printf(list, ";shard=%d", shard);
    }
    if (list->len && buf_append(list, "", 1))
        list->data[list->len - 1] = '\0';
}

static void on_reply(void *user, int error, muster_reply_t *reply);

static int send_question(struct pending_question *a, const struct ask *question)
{
    if (question->whom == ASK_CONNECTED || question->whom == ASK_EVERYBODY)
        pending_set_missing_shards_header(a->pending.request);
    int error =
        client_ask_async(a->pending.request->web->client, question, on_reply, a, &a->question);
    if (!error && a->turns)
        a->turns->busy++;
    return error;
}

/* Sends waiting questions while there are free turns. If one cannot be sent,
 * pending_expire_overdue() reports the error. */
static void start_waiting_questions(struct web *w, struct turns *t)
{
    while (t && !list_empty(&t->waiting) && is_below_concurrency_limit(w, t)) {
        struct pending_question *a = CONTAINER_OF(t->waiting.next, struct pending_question, link);
        list_remove(&a->link);
        a->error = send_question(a, &a->ask);
        a->pending.until_ms = a->error ? 0 : clock_ms() + w->options.timeout_ms;
    }
}

static void finish_question(struct pending_question *a, int error, muster_reply_t *reply)
{
    struct request *r = a->pending.request;
    struct web *w = r->web;
    struct turns *t = a->turns;
    pending_reply_fn *then = a->then;
    if (a->question && t)
        t->busy--;
    list_remove(&a->link);
    free(a);
    start_waiting_questions(
        w, t); /* before `then`, which may ask again: others have waited for longer */
    then(r, error, reply);
    muster_reply_destroy(&reply);
}

static void on_reply(void *user, int error, muster_reply_t *reply)
{
    struct pending_question *a = user;
    pending_remove(&a->pending);
    finish_question(a, error, reply);
}

static void on_timeout(struct pending *p, int error)
{
    struct pending_question *a = CONTAINER_OF(p, struct pending_question, pending);
    muster_reply_t *part = NULL;
    muster_reply_t **wanted = a->is_order && !error ? &part : NULL;
    if (a->is_order && a->question && question_has_sent_unanswered_call(a->question))
        p->request->in_doubt = true;
    int why = a->question
                  ? client_stop_asking_keep_partial(p->request->web->client, a->question, wanted)
              : a->error ? a->error
                         : MUSTER_EBUSY;
    finish_question(a, error ? error : why, part);
}

void pending_ask(struct request *r, const struct ask *question, pending_reply_fn *then)
{
    /* An order for many jobs asks repeatedly, and its token may have been revoked in the
     * meantime. */
    bool allowed = admission_token_still_valid(r);
    struct pending_question *a = allowed ? calloc(1, sizeof *a) : NULL;
    int error = allowed ? MUSTER_ENOMEM : MUSTER_EDENIED;
    if (a) {
        a->then = then;
        a->is_order = is_order_message(question->request.type);
        a->pending.late = on_timeout;
        a->pending.request = r;
        a->turns = concurrency_limiter_for(r->web, question);
        list_init(&a->link);
        error = is_below_concurrency_limit(r->web, a->turns) ? send_question(a, question) : 0;
    }
    if (error) {
        free(a);
        then(r, error, NULL);
        return;
    }
    if (!a->question) {
        a->ask = *question;
        a->id = question->id_count ? *question->ids : 0;
        a->ask.ids = question->id_count ? &a->id : NULL;
        list_push_back(&a->turns->waiting, &a->link);
    }
    pending_start_timeout(&a->pending, r, question->patience_ms);
}

void pending_ask_with_preview(struct request *r, struct ask *question, pending_reply_fn *then)
{
    uint64_t preview = 0;
    if (!param_number(r, "preview", PREVIEW_MIN, PREVIEW_MAX, &preview))
        return;
    ask_preview(question, (uint32_t)preview);
    pending_ask(r, question, then);
}

/* ---- answers ---- */

const char *pending_error_text(struct request *r, int error)
{
    struct muster_client_status status;
    char *text = r->web->absence;
    const char *endpoint;
    int shard, used = 0, size = sizeof r->web->absence;
    if (error != MUSTER_ENOBROKER || muster_client_status(r->web->client, &status) ||
        !status.connected)
        return problem_text(error);
    pending_set_missing_shards_header(r);
    for (size_t i = 0; used < size && (endpoint = brokers_endpoint_at(r->web->client, i)); i++) {
        const char *lead = used ? "," : "no response from";
        size_t room = (size_t)(size - used);
        if (brokers_is_shard_unreachable(r->web->client, i, &shard))
            used += shard < 0
                        ? snprintf(text + used, room, "%s %s", lead, endpoint)
                        : snprintf(text + used, room, "%s shard %d (%s)", lead, shard, endpoint);
    }
    return used ? text : "no response from the shard needed for this request";
}

void answer_broker_error(struct request *r, int error, const muster_reply_t *reply,
                         const char *about)
{
    char why[512] = "";
    const char *text = muster_reply_text(reply);
    if (!*text && (error == MUSTER_ENOBROKER || error == MUSTER_EHANDSHAKE))
        (void)client_trouble(r->web->client, why, sizeof why);
    if (!*text)
        text = pending_error_text(r, error);
    if (*why && !r->missing_shards.len && client_put_off(r->web->client))
        text = "the broker is temporarily unavailable";
    answer_problem(r, r->in_doubt ? MUSTER_ETIMEOUT : error, "%s%s%s%s%s%s", about,
                   *about ? ": " : "", text, *why ? ": " : "", why,
                   r->in_doubt ? "; the request may have taken effect" : "");
}

void answer_no_job(struct request *r, int error)
{
    if (error == MUSTER_EGONE)
        answer_problem(r, error, "cannot find job %s: %s", r->name, problem_text(error));
    else if (error == MUSTER_ENOTFOUND)
        answer_problem(r, error, "no such job: %s", r->name);
    else
        answer_broker_error(r, error, NULL, r->name);
}

void answer_msgpack(struct request *r, unsigned status, struct slice value)
{
    struct buf text;
    buf_init(&text, ANSWER_MAX_BYTES);
    if (value.len && !redact_to_json_for_scope(value, grant_queues(&r->grant), &text) &&
        !buf_append(&text, "\n", 1))
        http_answer(r, status, "application/json", &text);
    else
        answer_broker_error(r, text.error ? MUSTER_ENOMEM : MUSTER_EPROTO, NULL, "");
    buf_fini(&text);
}

void answer_json(struct request *r, json_t *tree)
{
    struct buf text;
    buf_init(&text, TREE_MAX_BYTES);
    if (tree && !json_print(tree, &text) && !buf_append(&text, "\n", 1))
        http_answer(r, 200, "application/json", &text);
    else
        answer_problem(r, MUSTER_ENOMEM, "%s", "");
    buf_fini(&text);
    json_decref(tree);
}

void answer_reply_body(struct request *r, int error, muster_reply_t *reply)
{
    if (error)
        answer_broker_error(r, error, reply, "");
    else
        answer_msgpack(r, 200, reply_body(reply));
}

void answer_list_page(struct request *r, const char *key, struct slice entries, const char *next)
{
    struct buf out;
    buf_init(&out, entries.len + KEY_MAX_BYTES + 64);
    struct map_writer map = wire_map_begin(&out);
    wire_raw(put_key(&map, key), entries);
    put_cstr(&map, "next", next);
    wire_map_end(&map);
    answer_msgpack(r, 200, buf_slice(&out));
    buf_fini(&out);
}

void add_location_header(struct request *r, const char *path)
{
    const struct options *o = &r->web->options;
    struct slice base = o->base_path ? slice_str(o->base_path) : url_path(o->public_url);
    char place[BASE_PATH_BYTES + 40];
    (void)snprintf(place, sizeof place, "%.*s%s", SLICE_FMT(base), path);
    http_add_header(r, "Location", place);
}
