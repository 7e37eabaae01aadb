/* question.c: sends a request to each broker that it concerns, and merges their replies into
 * one. */
#include "client/lib/question.h"

#include <stdlib.h>

#include "proto/base/os/clock.h"
#include "proto/wire/wire.h"

struct question {
    struct client *client;
    struct merge how;
    uint64_t *ids; /* a copy of the request's job IDs */
    uint8_t shards[MERGE_SHARDS];
    struct call **calls;
    muster_reply_t **replies;
    size_t count;
    /* The handle's lock guards the members below. */
    size_t unanswered; /* calls that are not answered, and one more until all are posted */
    struct list link;  /* in client.told_questions */
    question_fn *on_answer;
    void *user;
};

static void question_free(struct question *q)
{
    free(q->ids);
    free(q->calls);
    free(q->replies);
    free(q);
}

/* ---- choosing the brokers ---- */

struct target {
    enum call_to to;
    size_t where;
};

/* Writes the distinct shards of the request's job IDs, and returns their number. */
static size_t list_shards_of_ids(const struct ask *a, uint8_t shards[MERGE_SHARDS])
{
    bool seen[MERGE_SHARDS] = {false};
    size_t count = 0;
    for (size_t i = 0; i < a->id_count; i++) {
        uint8_t shard = (uint8_t)(a->ids[i] & 0xff);
        if (!seen[shard])
            shards[count++] = shard;
        seen[shard] = true;
    }
    return count;
}

/* The shard alone does not identify a broker, since two may have the same one by mistake. */
static bool is_same_broker(const struct muster_broker_info *a, const struct muster_broker_info *b)
{
    return a->shard == b->shard && a->epoch == b->epoch && strcmp(a->feed, b->feed) == 0;
}

/* Whether route `r` need not be asked, because another route leads to the same broker, or to the
 * standby that has taken over from it. */
static bool is_redundant_route(const struct client *c, const struct route *r)
{
    bool covered = false;
    for (size_t i = 0; r->welcomed && i < c->route_count; i++) {
        const struct route *o = &c->routes[i];
        bool instead = r->connected ? o < r && is_same_broker(&o->broker, &r->broker)
                                    : o->broker.shard == r->broker.shard;
        covered = covered || (o->connected && instead);
    }
    return covered;
}

/* Returns the first route from index `at` on that is not redundant, or c->route_count if there is
 * none. */
static size_t next_route_to_ask(const struct client *c, size_t at)
{
    while (at < c->route_count && is_redundant_route(c, &c->routes[at]))
        at++;
    return at;
}

size_t question_next_route(muster_client_t *handle, size_t asked)
{
    struct client *c;
    if (client_enter(handle, &c))
        return SIZE_MAX;
    size_t next = next_route_to_ask(c, next_route_to_ask(c, asked) + 1);
    if (next >= c->route_count)
        next = SIZE_MAX;
    client_unlock(c);
    return next;
}

static size_t collect_distinct_route_targets(struct client *c, bool all, struct target *ret)
{
    size_t count = 0;
    client_lock(c);
    for (struct route *r = c->routes; r < c->routes + c->route_count; r++) {
        if (is_redundant_route(c, r))
            continue;
        if (all || r->connected)
            ret[count++] = (struct target){TO_ROUTE, r->index};
        else
            r->left_out = true;
    }
    client_unlock(c);
    return count;
}

/* Fills `ret` with the brokers to ask, and returns their number, which is at least 1. */
static size_t choose_targets(struct question *q, const struct ask *a, struct target *ret)
{
    struct client *c = q->client;
    size_t count = 0;
    bool one = a->whom == ASK_ROUTE || a->whom == ASK_FROM;
    client_lock(c);
    size_t route = a->whom == ASK_FROM ? next_route_to_ask(c, a->route) : a->route;
    client_unlock(c);
    ret[0] = (struct target){one ? TO_ROUTE : TO_ANY, one && route < c->route_count ? route : 0};
    if (c->route_count == 1 || a->whom == ASK_ANY || one)
        return 1;
    if (a->whom == ASK_SHARD || a->whom == ASK_LOWEST) {
        ret[0] = (struct target){a->whom == ASK_SHARD ? TO_SHARD : TO_LOWEST, a->route};
        return 1;
    }
    if (a->whom != ASK_OWNERS) {
        count = collect_distinct_route_targets(c, a->whom == ASK_EVERYBODY, ret);
        return count ? count : 1;
    }
    count = list_shards_of_ids(a, q->shards);
    for (size_t i = 0; i < count; i++)
        ret[i] = (struct target){TO_SHARD, q->shards[i]};
    return count;
}

/* ---- sending ---- */

static struct slice *id_column_of(struct msg *m)
{
    switch (m->type) {
    case MSG_GET:
        return &m->get.ids;
    case MSG_WAIT:
        return &m->wait.ids;
    case MSG_CANCEL:
        return &m->cancel.ids;
    case MSG_DELETE:
        return &m->delete.ids;
    default:
        return &m->parked.ids;
    }
}

/* Encodes the job IDs for one target: those of its shard, or all if the target is not a shard. */
static int encode_ids(struct buf *column, const struct ask *a, const struct target *t)
{
    buf_reset(column);
    for (size_t i = 0; i < a->id_count; i++)
        if (t->to != TO_SHARD || (a->ids[i] & 0xff) == t->where)
            (void)buf_u64(column, a->ids[i]);
    return column->error;
}

static int post_request_to_targets(struct question *q, const struct ask *a,
                                   const struct target *targets, size_t count)
{
    struct msg m = a->request;
    struct buf column;
    int error = 0;
    buf_init(&column, a->id_count * 8 + 1);
    while (q->count < count && !error) {
        const struct target *t = &targets[q->count];
        if (a->id_count) {
            error = encode_ids(&column, a, t);
            *id_column_of(&m) = buf_slice(&column);
        }
        if (!error)
            error =
                call_post(q->client, &m, t->to, t->where, a->patience_ms, q, &q->calls[q->count]);
        if (!error)
            q->count++;
    }
    buf_fini(&column);
    return error;
}

static int init_question_arrays(struct question *q, const struct ask *a, size_t count)
{
    q->calls = calloc(count, sizeof(void *));
    q->replies = calloc(count, sizeof(void *));
    q->ids = calloc(a->id_count + 1, sizeof *q->ids);
    if (!q->calls || !q->replies || !q->ids)
        return MUSTER_ENOMEM;
    if (a->id_count)
        memcpy(q->ids, a->ids, a->id_count * sizeof *q->ids);
    q->how = a->how;
    if (a->whom == ASK_OWNERS) {
        q->how = (struct merge){.by = merge_by_ids, .part = true};
        q->how.ids = q->ids;
        q->how.id_count = a->id_count;
        q->how.shards = q->shards;
    }
    return 0;
}

int question_send(struct client *c, const struct ask *a, question_fn *on_answer, void *user,
                  struct question **ret)
{
    struct target targets[CLIENT_ROUTES_MAX];
    muster_reply_t *none;
    if (a->whom == ASK_OWNERS && (!a->ids || !a->id_count || a->id_count > IDS_PER_REQUEST))
        return MUSTER_EINVAL;
    struct question *q = calloc(1, sizeof *q);
    if (!q)
        return MUSTER_ENOMEM;
    list_init(&q->link);
    q->client = c;
    size_t count = choose_targets(q, a, targets);
    int error = init_question_arrays(q, a, count);
    if (error) {
        question_free(q);
        return error;
    }
    q->unanswered = count + 1;
    error = post_request_to_targets(q, a, targets, count);
    if (error) {
        (void)question_collect_and_free(q, (struct deadline){0}, &none);
        muster_reply_destroy(&none);
        return error;
    }
    client_lock(c);
    q->on_answer = on_answer;
    q->user = user;
    *ret = q; /* The caller must have the question before its callback can run. */
    question_count_down_and_notify(q);
    client_unlock(c);
    return 0;
}

/* ---- the answer ---- */

/* Collects the replies of all calls, even after an error, and returns the first error. */
static int collect_replies(struct question *q, struct deadline deadline)
{
    int first = 0;
    size_t unknown = 0;
    for (size_t i = 0; i < q->count; i++) {
        int error = call_collect(q->client, q->calls[i], deadline, &q->replies[i]);
        if (!q->how.any || error != MUSTER_ENOTFOUND)
            first = first ? first : error;
        /* If no broker knows it, the last reply is kept to say so. */
        else if (++unknown < q->count)
            muster_reply_destroy(&q->replies[i]);
    }
    return unknown && unknown == q->count ? MUSTER_ENOTFOUND : first;
}

static bool is_no_answer_error(int error)
{
    return error == MUSTER_ENOBROKER || error == MUSTER_EHANDSHAKE || error == MUSTER_EDENIED ||
           error == MUSTER_ETIMEOUT;
}

bool ask_fail_over_to_next_broker(muster_client_t *client, struct ask *a, int error,
                                  const muster_reply_t *reply)
{
    size_t next = a->whom == ASK_FROM ? question_next_route(client, a->route) : SIZE_MAX;
    if (reply || !is_no_answer_error(error) || next == SIZE_MAX)
        return false;
    a->route = next;
    a->request.cancel.cursor = SLICE_EMPTY;
    return true;
}

/* Whether a partial answer can be returned. */
static bool allows_partial_answer(const struct question *q, int error)
{
    bool answered = false, refused = false;
    for (size_t i = 0; i < q->count; i++) {
        answered = answered || q->replies[i];
        refused = refused || (q->replies[i] && q->replies[i]->code[0]);
    }
    /* A request for job IDs, as of muster_wait(), has no partial answer after a timeout. */
    return is_no_answer_error(error) && (error != MUSTER_ETIMEOUT || !q->how.ids) && q->how.part &&
           answered && !refused;
}

/* Merges the brokers' replies into one, and frees them. If the question has failed, *ret_reply is
 * the first reply that has an error code. */
static int merge_replies(struct question *q, int error, muster_reply_t **ret_reply)
{
    bool part = allows_partial_answer(q, error);
    if (!error || part) {
        int merged = q->how.by(&q->how, q->replies, q->count, ret_reply);
        if (!part)
            error = merged;
        else if (error != MUSTER_ETIMEOUT)
            error = MUSTER_ENOBROKER;
    }
    for (size_t i = 0; i < q->count; i++) {
        if (*ret_reply && !q->replies[i] && !(*ret_reply)->code[0])
            (*ret_reply)->partial = true;
        if (error && !*ret_reply && q->replies[i] && q->replies[i]->code[0]) {
            *ret_reply = q->replies[i];
            q->replies[i] = NULL;
        }
        muster_reply_destroy(&q->replies[i]);
    }
    return error;
}

int question_collect_and_free(struct question *q, struct deadline deadline,
                              muster_reply_t **ret_reply)
{
    struct client *c = q->client;
    *ret_reply = NULL;
    client_lock(c);
    q->on_answer = NULL;
    list_remove(&q->link);
    client_unlock(c);
    int error = collect_replies(q, deadline);
    if (q->count == 1)
        *ret_reply = q->replies[0];
    else if (q->count > 1)
        error = merge_replies(q, error, ret_reply);
    question_free(q);
    return error;
}

void question_count_down_and_notify(struct question *q)
{
    q->unanswered--;
    if (q->unanswered == 0 && q->on_answer) {
        list_push_back(&q->client->told_questions, &q->link);
        told_signal(q->client);
    }
}

/* ---- callbacks in the caller's event loop ---- */

bool question_run_next_callback(struct client *c)
{
    muster_reply_t *reply;
    client_lock(c);
    bool any = !list_empty(&c->told_questions);
    struct question *q = CONTAINER_OF(c->told_questions.next, struct question, link);
    question_fn *on_answer = any ? q->on_answer : NULL;
    client_unlock(c);
    if (!on_answer)
        return false;
    void *user = q->user;
    int error = question_collect_and_free(q, (struct deadline){0}, &reply);
    on_answer(user, error, reply);
    return true;
}

int client_ask_async(muster_client_t *client, const struct ask *a, question_fn *on_answer,
                     void *user, struct question **ret)
{
    struct client *c;
    int error = client_begin(client, &c);
    return error ? error : client_finish(c, question_send(c, a, on_answer, user, ret));
}

bool question_has_sent_unanswered_call(const struct question *q)
{
    bool sent = false;
    client_lock(q->client);
    for (size_t i = 0; i < q->count; i++)
        sent = sent || (q->calls[i]->state == CALL_WAITING && q->calls[i]->sent);
    client_unlock(q->client);
    return sent;
}

int client_stop_asking_keep_partial(muster_client_t *client, struct question *q,
                                    muster_reply_t **ret_part)
{
    struct client *c;
    muster_reply_t *reply;
    int error = client_begin(client, &c);
    if (error)
        return error;
    error = question_collect_and_free(q, (struct deadline){0}, &reply);
    if (ret_part && reply && reply->partial)
        *ret_part = reply;
    else
        muster_reply_destroy(&reply);
    return client_finish(c, error ? error : MUSTER_ETIMEOUT);
}

int client_stop_asking(muster_client_t *client, struct question *q)
{
    return client_stop_asking_keep_partial(client, q, NULL);
}
