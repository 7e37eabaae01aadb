/* calls.c: passes requests and their REPLYs between callers and the handle's thread. */
#include <stdio.h>
#include <stdlib.h>

#include "client/lib/client.h"
#include "proto/base/os/clock.h"
#include "proto/wire/wire.h"

#define RECEIVING_MS 1000 /* a message counts as arriving for this long after its last bytes */

void call_free(struct call *call)
{
    if (!call)
        return;
    muster_reply_destroy(&call->reply);
    buf_fini(&call->frame);
    free(call);
}

static bool searches(const struct msg_list *list)
{
    return list->text.len || list->since || list->until || list->ended || list->queues.count;
}

static bool needs_list_count(const struct msg_list *list)
{
    return list->count || list->except_retain_for_ms || list->blocked;
}

/* `places` is the offset of the message's job_option_place in job_option_row. */
static uint64_t options_need(const void *message, uint64_t has, size_t places)
{
    uint64_t needed = 0;
    for (enum job_option i = 0; i < JOB_OPTIONS; i++) {
        const struct job_option_place *p =
            (const void *)((const char *)&job_option_rows[i] + places);
        if (p->bit && job_option_is_given(i, (const char *)message + p->at, has & p->bit))
            needed |= job_option_rows[i].capability;
    }
    return needed;
}

/* Returns the capabilities for options that an older broker would store, but ignore. */
static uint64_t schedules_need(const struct msg_schedule_put *put)
{
    uint64_t needed = 0;
    const uint8_t *at = put->schedules.data;
    for (uint32_t i = 0; i < put->count; i++) {
        struct msg_schedule s;
        struct slice one = slice_of(at, slice_u32_at(put->lengths, i));
        if (!wire_decode_schedule(one, &s, NULL, 0))
            needed |= options_need(&s, s.has, offsetof(struct job_option_row, schedule)) |
                      (s.offset_s || s.ignore_started ? CAN_SCHEDULE_OFFSET : 0);
        at += one.len;
    }
    return needed;
}

/* Returns the capabilities that a request needs beyond the first release. */
static uint64_t needs(const struct msg *request)
{
    switch (request->type) {
    case MSG_PARKED:
        return parked_renews_keys((enum parked_action)request->parked.action) ? CAN_SAGAS
               : request->parked.action == PARKED_RUN_DELAYED                 ? CAN_FAILING
               : request->parked.batch.len                                    ? CAN_BATCHES
               : request->parked.group_key.len                                ? CAN_FLOW
               : request->parked.action >= MUSTER_PARKED_FROM_START           ? CAN_REPORTS
               : request->parked.action == MUSTER_PARKED_RUN_NOW              ? CAN_RUN_NOW
                                                                              : 0;
    case MSG_LIST:
        return (request->list.before ? CAN_NEWEST : 0) | (searches(&request->list) ? CAN_FIND : 0) |
               (request->list.key.len ? CAN_KEYED : 0) | (request->list.failing ? CAN_FAILING : 0) |
               (slice_is(request->list.state, "failed") ? CAN_FAILING : 0) |
               (request->list.unique_key.len ? CAN_UNIQUE_KEY : 0) |
               (request->list.group_key.len ? CAN_FLOW : 0) |
               (request->list.batch.len ? CAN_BATCHES : 0) |
               (request->list.whole_words ? CAN_WHOLE_WORDS : 0) |
               (needs_list_count(&request->list) ? CAN_LIST_COUNT : 0);
    case MSG_QUEUES:
        return request->queues.kinds ? CAN_KINDS : 0;
    case MSG_WORKERS:
        return request->workers.lost ? CAN_FAILING : 0;
    case MSG_CANCEL:
        return (request->cancel.group_key.len ? CAN_FLOW : 0) |
               (request->cancel.batch.len ? CAN_BATCHES : 0) |
               (request->cancel.unless_running ? CAN_LIFETIME : 0);
    case MSG_BATCHES:
    case MSG_BATCH_RESULTS:
        return CAN_BATCHES;
    case MSG_LIMIT_SET:
        return request->limit_set.max_waiting ? CAN_MAX_WAITING : CAN_FLOW;
    case MSG_LIMITS:
    case MSG_GROUPS:
        return CAN_FLOW;
    case MSG_SCHEDULE_FILE:
        return CAN_SCHEDULE_FILE;
    case MSG_DRAIN:
        return CAN_DRAIN;
    case MSG_SCHEDULE_PUT:
        return schedules_need(&request->schedule_put);
    case MSG_DEFAULTS_SET:
        return CAN_DEFAULTS | options_need(&request->defaults_set, request->defaults_set.has,
                                           offsetof(struct job_option_row, defaults));
    case MSG_DEFAULTS:
        return CAN_DEFAULTS;
    case MSG_DELETE:
        return CAN_DELETE;
    case MSG_QUEUE_DELETE:
        return CAN_QUEUE_DELETE;
    case MSG_STEP:
        return request->step.signals.len ? CAN_SAGAS : CAN_STEPS;
    case MSG_STEPS:
    case MSG_SIGNAL:
        return CAN_STEPS;
    case MSG_LOG:
        return CAN_LOG;
    case MSG_HANDOVER:
        return CAN_HANDOVER;
    default:
        return 0;
    }
}

static struct call *call_new(struct msg *request, uint64_t patience_ms)
{
    struct call *call = calloc(1, sizeof *call);
    if (!call)
        return NULL;
    list_init(&call->link);
    list_init(&call->request.link);
    call->request.number = request->request;
    call->request.patience_ms = patience_ms;
    call->request.early = request->type == MSG_STATS; /* answered even while the store hangs */
    call->request.needs = needs(request);
    call->request.payload_bytes = request->type == MSG_STEP     ? request->step.value.len
                                  : request->type == MSG_SIGNAL ? request->signal.value.len
                                                                : 0;
    call->done_fd = -1;
    buf_init(&call->frame, CLIENT_CALL_MAX_BYTES);
    if (wire_encode(&call->frame, request)) {
        call_free(call);
        return NULL;
    }
    return call;
}

static int post(struct client *c, struct msg *request, enum call_to to, size_t where,
                uint64_t patience_ms, int done_fd, struct question *of, struct call **ret)
{
    client_lock(c);
    request->request = c->next_request++;
    client_unlock(c);
    struct call *call = call_new(request, patience_ms);
    if (!call)
        return MUSTER_ENOMEM;
    call->to = to;
    call->where = where;
    call->done_fd = done_fd;
    call->of = of;
    client_lock(c);
    bool closed = c->stop; /* the thread may already have finished */
    if (!closed) {
        list_push_back(&c->calls, &call->link);
        client_wake(c);
    }
    client_unlock(c);
    if (closed) {
        call_free(call);
        return MUSTER_ECLOSED;
    }
    *ret = call;
    return 0;
}

int call_post(struct client *c, struct msg *request, enum call_to to, size_t where,
              uint64_t patience_ms, struct question *of, struct call **ret)
{
    return post(c, request, to, where, patience_ms, -1, of, ret);
}

/* The time is up: leaves the call to the thread, or frees it if no route has it. Call with the lock
 * held. */
static void abandon(struct client *c, struct call *call)
{
    list_remove(&call->link);
    if (!call->taken) {
        call_free(call);
        return;
    }
    call->state = CALL_ABANDONED;
    call->done_fd = -1; /* it may be closed by then */
    call->of = NULL;
    list_push_back(&c->abandoned, &call->link);
    client_wake(c);
}

/* Returns why the broker that was asked does not answer. Call with the lock held. */
static int silence(const struct client *c, const struct call *call)
{
    const struct route *r = call->taken;
    if (!r && call->to == TO_ROUTE)
        r = &c->routes[call->where];
    if (r ? r->connected : call->to == TO_ANY && client_connected(c))
        return MUSTER_ETIMEOUT;
    return r ? route_absence(r) : client_absence(c);
}

/* Whether the call will get no answer because of a key. A proxy in front of a broker that restarts
 * makes handshakes fail too, so that counts only if the broker has never answered. Call with the
 * lock held. */
static bool is_locked_out(const struct client *c, const struct call *call)
{
    if (clock_ms() < c->made_ms + CLIENT_TIMEOUT_MS) /* as long as other requests keep trying */
        return false;
    for (const struct route *r = c->routes; r < c->routes + c->route_count; r++) {
        bool may_be_asked = call->taken ? r == call->taken : !r->welcomed;
        if (may_be_asked &&
            (r->trouble == CONN_DENIED || (r->trouble == CONN_HANDSHAKE && !r->welcomed)))
            return true;
    }
    return false;
}

int call_collect(struct client *c, struct call *call, struct deadline deadline,
                 muster_reply_t **ret_reply)
{
    int error;
    *ret_reply = NULL;
    client_lock(c);
    while (
        call->state == CALL_WAITING && !(deadline.ends_if_locked_out && is_locked_out(c, call)) &&
        (client_wait_until(c, deadline.until_ms) || deadline_extend(&deadline, call->progress_ms)))
        ;
    if (call->state == CALL_WAITING) {
        error = c->failed ? c->failed : silence(c, call);
        abandon(c, call);
    } else {
        error = call->error;
        *ret_reply = call->reply;
        call->reply = NULL;
        call_free(call);
    }
    client_unlock(c);
    return error;
}

int call_ask(struct client *c, struct msg *request, enum call_to to, size_t where,
             struct deadline deadline, muster_reply_t **ret_reply)
{
    struct call *call;
    int error = call_post(c, request, to, where, 0, NULL, &call);
    return error ? error : call_collect(c, call, deadline, ret_reply);
}

/* ---- asking without waiting ---- */

int client_ask(muster_client_t *handle, struct msg *request, uint64_t patience_ms, int done_fd,
               struct call **ret)
{
    struct client *c;
    int error = client_begin(handle, &c);
    if (error)
        return error;
    return client_finish(c, post(c, request, TO_ROUTE, 0, patience_ms, done_fd, NULL, ret));
}

bool client_answered(muster_client_t *handle, const struct call *call)
{
    struct client *c;
    if (client_enter(handle, &c))
        return true; /* client_take() says why */
    bool done = call->state == CALL_DONE;
    client_unlock(c);
    return done;
}

bool client_first_connected(muster_client_t *handle)
{
    struct client *c;
    if (client_enter(handle, &c))
        return false;
    bool connected = c->routes[0].connected;
    client_unlock(c);
    return connected;
}

bool client_is_receiving(muster_client_t *handle)
{
    struct client *c;
    uint64_t arriving_ms = 0;
    if (client_enter(handle, &c))
        return false;
    for (size_t i = 0; i < c->route_count; i++)
        arriving_ms = max_u64(arriving_ms, c->routes[i].arriving_ms);
    client_unlock(c);
    return arriving_ms && clock_ms() < arriving_ms + RECEIVING_MS;
}

/* Returns the first one that is not connected, otherwise the last one. */
static const struct route *first_away(const struct client *c)
{
    size_t away = 0;
    while (away + 1 < c->route_count && c->routes[away].connected)
        away++;
    return &c->routes[away];
}

bool client_put_off(muster_client_t *handle)
{
    struct client *c;
    if (client_enter(handle, &c))
        return false;
    const struct route *r = first_away(c);
    bool put_off = !r->connected && r->unready;
    client_unlock(c);
    return put_off;
}

int client_trouble(muster_client_t *handle, char *ret, size_t ret_size)
{
    struct client *c;
    ret[0] = '\0';
    int error = client_enter(handle, &c);
    if (error)
        return error;
    error = client_absence(c);
    (void)snprintf(ret, ret_size, "%s", first_away(c)->why);
    client_unlock(c);
    return error;
}

const char *client_awaited(muster_client_t *handle, bool *ret_lowest)
{
    const char *endpoint = NULL;
    struct client *c;
    if (client_enter(handle, &c))
        return NULL;
    for (size_t i = 0; i < c->route_count && !endpoint; i++)
        if (!c->routes[i].connected && c->routes[i].keyed.unanswered)
            endpoint = c->routes[i].endpoint;
    const struct route *lowest = client_lowest_route(c);
    bool for_groups = !endpoint && !lowest->connected && c->grouped.unanswered;
    if (for_groups)
        endpoint = lowest->endpoint;
    if (ret_lowest)
        *ret_lowest = for_groups;
    client_unlock(c);
    return endpoint;
}

int client_take(muster_client_t *handle, struct call *call, uint64_t timeout_ms,
                muster_reply_t **ret_reply)
{
    struct client *c;
    *ret_reply = NULL;
    int error = client_begin(handle, &c);
    if (error)
        return error;
    return client_finish(c, call_collect(c, call, client_deadline(timeout_ms), ret_reply));
}
