/* stats.c: the state of the broker and of this server. */
#include "client/lib/brokers_status.h"
#include "client/lib/client.h"
#include "client/lib/reply_fields.h"
#include "client/web/celery/worker_scope.h"
#include "client/web/http/params.h"
#include "client/web/request/pending.h"
#include "client/web/request/token_scope.h"
#include "client/web/routes.h"
#include "client/web/web.h"
#include "proto/wire/map_writer.h"

#define INFO_BYTES         256
#define KINDS_DEFAULT      200
#define WRITER_SLACK_BYTES 8 /* room for the header of an array */

/* Answers as long as this process works. /readyz also checks the broker. */
void web_healthz(struct request *r)
{
    http_answer_without_copy(r, 200, "application/json", slice_str("{\"healthy\":true}\n"));
}

void web_readyz(struct request *r)
{
    struct muster_client_status status;
    int error = muster_client_status(r->web->client, &status);
    if (brokers_reject_key(r->web->client))
        answer_problem(r, MUSTER_ENOBROKER, "the broker rejected this server's key");
    else if (!error && status.connected)
        http_answer_without_copy(r, 200, "application/json", slice_str("{\"ready\":true}\n"));
    else
        answer_broker_error(r, error ? error : MUSTER_ENOBROKER, NULL, "");
}

/* Answers with the limit of a job's args, or null until a broker has answered. It never waits,
 * since libraries call it inside a user's transaction. */
void web_info(struct request *r)
{
    uint32_t max_payload = client_max_payload(r->web->client);
    struct buf out;
    buf_init(&out, INFO_BYTES);
    struct map_writer map = wire_map_begin(&out);
    if (max_payload)
        put_number(&map, "max_payload", max_payload);
    else
        put_cstr(&map, "max_payload", NULL);
    wire_map_end(&map);
    answer_msgpack(r, 200, buf_slice(&out));
    buf_fini(&out);
}

static int collect_stats_in_array(const struct merge *how, muster_reply_t *const *replies,
                                  size_t count, muster_reply_t **ret)
{
    int error = merge_first(how, replies, count, ret);
    if (error)
        return error;
    buf_reset(&(*ret)->body);
    wire_array(&(*ret)->body, (uint32_t)count);
    for (size_t i = 0; i < count; i++)
        wire_raw(&(*ret)->body, reply_body(replies[i]));
    return (*ret)->body.error;
}

/* Answers with an array of all brokers' statistics. The reply of a single broker has not been
 * merged, so it is wrapped in an array here. */
static void answer_all_stats(struct request *r, int error, muster_reply_t *reply)
{
    muster_reply_t *list = NULL;
    if (!error && !field_list_of(reply).count)
        error = collect_stats_in_array(NULL, &reply, 1, &list);
    answer_reply_body(r, error, list ? list : reply);
    muster_reply_destroy(&list);
}

void web_stats(struct request *r)
{
    bool all = false;
    if (!token_scope_require_all_queues(r, "reading statistics") || !param_flag(r, "all", &all))
        return;
    struct ask a = ask_stats();
    a.whom = all ? ASK_CONNECTED : ASK_ANY;
    a.how.by = collect_stats_in_array;
    pending_ask(r, &a, all ? answer_all_stats : answer_reply_body);
}

void web_queues(struct request *r)
{
    bool metrics = false;
    if (!param_flag(r, "metrics", &metrics))
        return;
    struct ask a = ask_queues();
    a.request.queues.metrics = metrics;
    pending_ask(r, &a, token_scope_answer_list);
}

/* The broker applies the token's scope, so other queues' kinds neither use up the limit nor count
 * as omitted. */
void web_kinds(struct request *r)
{
    uint64_t limit = KINDS_DEFAULT;
    const char *queue, *kind;
    if (!param_number(r, "limit", 1, KINDS_PER_REPLY, &limit) || !param_name(r, "queue", &queue) ||
        !param_name(r, "kind", &kind))
        return;
    const struct slice name = slice_str(queue);
    const struct access one_queue = {.patterns = &name, .count = 1};
    struct ask a = ask_kinds((uint32_t)limit, queue ? &one_queue : grant_queues(&r->grant), kind);
    pending_ask(r, &a, token_scope_answer_list);
}

static void answer_waiting_kinds(struct request *r, int error, muster_reply_t *reply)
{
    if (error) {
        answer_broker_error(r, error, reply, "");
        return;
    }
    struct field_list queues = field_list_of(reply);
    struct buf all, visible;
    buf_init(&all, reply_body(reply).len + WRITER_SLACK_BYTES);
    wire_array(&all, queues.count);
    for (struct slice queue; field_list_next(&queues, &queue);) {
        struct map_writer map = wire_map_begin(&all);
        put_text(&map, "queue", field_text(queue, "queue"));
        put_value(&map, "kinds", field_value(queue, "waiting"));
        wire_map_end(&map);
    }
    buf_init(&visible, all.len + WRITER_SLACK_BYTES);
    token_scope_filter_list(r, buf_slice(&all), &visible);
    answer_msgpack(r, 200, buf_slice(&visible));
    buf_fini(&visible);
    buf_fini(&all);
}

/* Brokers list the waiting kinds only along with their metrics, which are left out here. */
void web_waiting(struct request *r)
{
    struct ask a = ask_queues();
    a.request.queues.metrics = 1;
    pending_ask(r, &a, answer_waiting_kinds);
}

static void answer_visible_workers(struct request *r, int error, muster_reply_t *reply)
{
    if (error || grant_is_unrestricted(&r->grant)) {
        answer_reply_body(r, error, reply);
        return;
    }
    struct buf list;
    buf_init(&list, reply_body(reply).len + WRITER_SLACK_BYTES);
    worker_scope_filter_list(&r->grant, reply_body(reply), &list);
    answer_msgpack(r, 200, buf_slice(&list));
    buf_fini(&list);
}

void web_workers(struct request *r)
{
    if (!worker_scope_has_control_queue(&r->grant) &&
        !token_scope_require_all_queues(r, "viewing or managing workers"))
        return;
    struct ask a = ask_workers();
    pending_ask(r, &a, answer_visible_workers);
}

/* Drains or resumes the workers with the path's name. The answer lists them, since several may have
 * that name. */
static void set_workers_drained(struct request *r, bool drained)
{
    if (!token_scope_require_all_queues(r, "viewing or managing workers"))
        return;
    struct ask a = ask_drain(r->name, drained);
    pending_ask(r, &a, answer_reply_body);
}

void web_drain(struct request *r)
{
    set_workers_drained(r, true);
}

void web_worker_resume(struct request *r)
{
    set_workers_drained(r, false);
}
