/* client_io.c: the thread of a client handle: passes the callers' requests and jobs to the routes,
 * and waits for all of them. */
#include <assert.h>
#include <zmq.h>

#include "client/lib/client.h"
#include "client/lib/withdraw.h"
#include "proto/base/compare.h"
#include "proto/base/os/clock.h"
#include "proto/base/os/thread.h"
#include "proto/conn/transport.h"

#define POLL_MAX_MS 60000

_Static_assert(1 + CONN_ITEMS * CLIENT_ROUTES_MAX <= TRANSPORT_POLL_MAX, "all are polled");

/* ---- requests ---- */

static struct route *serving_route(struct client *c)
{
    for (size_t i = 0; i < c->route_count; i++)
        if (c->routes[i].core.phase == CLIENT_SERVING)
            return &c->routes[i];
    return NULL;
}

/* Returns a route to the shard; of two, the one that is serving. A route that has never answered
 * may lead to it, so returns NULL unless all have answered. Then any of them can say that it does
 * not know the job. */
static struct route *shard_route(struct client *c, size_t shard)
{
    struct route *found = NULL;
    bool all_known = true;
    for (size_t i = 0; i < c->route_count; i++) {
        struct route *r = &c->routes[i];
        all_known = all_known && (r->welcomed || r->failed);
        if (!r->welcomed || r->broker.shard != shard)
            continue;
        if (!found || (found->core.phase != CLIENT_SERVING && r->core.phase == CLIENT_SERVING))
            found = r;
    }
    return found ? found : all_known ? serving_route(c) : NULL;
}

struct route *client_lowest_route(const struct client *c)
{
    struct route *lowest = NULL, *unknown = NULL;
    for (struct route *r = c->routes; r < c->routes + c->route_count; r++) {
        if (!r->welcomed)
            unknown = unknown && !r->failed ? unknown : r;
        else if (!lowest || r->broker.shard < lowest->broker.shard ||
                 (r->broker.shard == lowest->broker.shard && !lowest->connected))
            lowest = r;
    }
    return lowest && (!unknown || lowest->broker.shard == 0) ? lowest : unknown;
}

/* Returns that route if it can answer now, if only with its refusal of this client; else NULL. */
static struct route *answering_lowest(const struct client *c)
{
    struct route *r = client_lowest_route(c);
    return r->connected || r->failed || c->stop ? r : NULL;
}

/* Returns the route to ask; NULL: none yet. */
static struct route *route_for(struct client *c, const struct call *call)
{
    if (c->route_count == 1 || c->stop || c->failed)
        return &c->routes[0];
    if (call->to == TO_ROUTE)
        return &c->routes[call->where];
    if (call->to == TO_LOWEST)
        return answering_lowest(c);
    return call->to == TO_SHARD ? shard_route(c, call->where) : serving_route(c);
}

/* Takes new requests, and forgets those whose callers have given up. Call with the lock held. */
static void take_calls(struct client *c, uint64_t now_ms)
{
    LIST_FOREACH_SAFE (it, &c->calls) {
        struct call *call = CONTAINER_OF(it, struct call, link);
        struct route *r = route_for(c, call);
        if (!r)
            continue;
        list_remove(it);
        call->taken = r;
        client_core_request(&r->core, &call->request, now_ms);
    }
    LIST_FOREACH_SAFE (gone, &c->abandoned) {
        struct call *call = CONTAINER_OF(gone, struct call, link);
        list_remove(gone);
        client_core_cancel(&call->taken->core, &call->request);
        call_free(call);
    }
}

/* ---- batches ---- */

/* A broker that cannot be reached gets nothing new, unless there is no other. */
static bool may_take(const struct client *c, const struct route *r)
{
    return c->route_count == 1 || c->stop || c->failed || r->core.phase == CLIENT_SERVING;
}

static bool has_room(const struct route *r, const struct outbox_batch *b)
{
    const struct outbox *o = b->outbox;
    return client_core_has_room(&r->core, outbox_batch_bytes(b)) && !withdraw_is_draining(r) &&
           (outbox_is_closed(o, b) || b->opened_after <= client_core_gate(&r->core, o->taken));
}

/* Returns the route for a batch: of those with room, the one with the fewest unacknowledged jobs.
 * Call with the lock held. */
static struct route *pick_route(struct client *c, const struct outbox_batch *b)
{
    struct route *best = NULL;
    for (size_t i = 0; i < c->route_count; i++) {
        struct route *r = &c->routes[(c->next_route + i) % c->route_count];
        if (!may_take(c, r) || !has_room(r, b))
            continue;
        if (!best || r->core.unsettled_bytes < best->core.unsettled_bytes)
            best = r;
    }
    if (best)
        c->next_route = best->index + 1;
    return best;
}

/* Open batches may be sent when some route has answered everything before them. */
static void set_gate(struct client *c)
{
    c->outbox.gate = 0;
    for (size_t i = 0; i < c->route_count; i++) {
        uint64_t gate = client_core_gate(&c->routes[i].core, c->outbox.taken);
        if (may_take(c, &c->routes[i]) && gate > c->outbox.gate)
            c->outbox.gate = gate;
    }
}

static void give_to(struct route *r, struct outbox_batch *b, uint64_t now_ms)
{
    struct client *c = r->client;
    outbox_take(b->outbox, b);
    b->submit.request = c->next_request++;
    b->submit.order = ++c->outbox.taken;
    assert(b->opened_after < b->submit.order && r->keyed.taken < b->submit.order);
    r->keyed.taken = b->outbox->taken = b->submit.order;
    r->notify_open += b->template.notify;
    client_core_submit(&r->core, &b->submit, now_ms);
}

/* Whether nothing is sent until the caller has processed more answers. A job that a thread waits
 * for goes all the same, and so does everything before it: that thread may be the one that
 * processes answers. */
static bool is_held(const struct client *c, const struct outbox *o)
{
    return c->told_count >= CLIENT_UNPROCESSED_MAX && !c->stop && !o->awaited;
}

/* Returns whether the outbox's next batch went to a route. */
static bool take_next(struct client *c, uint64_t now_ms)
{
    set_gate(c);
    struct outbox_batch *b = outbox_peek(&c->outbox);
    struct route *r = b && !is_held(c, &c->outbox) ? pick_route(c, b) : NULL;
    c->outbox.stuck = b && !r;
    if (r)
        give_to(r, b, now_ms);
    return r;
}

/* The same for an outbox whose batches belong to this route, even if its broker cannot be reached.
 */
static bool take_for(struct route *r, struct outbox *o, uint64_t now_ms)
{
    o->gate = client_core_gate(&r->core, o->taken);
    struct outbox_batch *b = outbox_peek(o);
    bool room = b && !is_held(r->client, o) && has_room(r, b);
    o->stuck = b && !room;
    if (room)
        give_to(r, b, now_ms);
    return room;
}

/* Call with the lock held. */
static void take_batches(struct client *c, uint64_t now_ms)
{
    bool took = false;
    while (take_next(c, now_ms))
        took = true;
    for (size_t i = 0; i < c->route_count; i++)
        while (take_for(&c->routes[i], &c->routes[i].keyed, now_ms))
            took = true;
    struct route *lowest = answering_lowest(c);
    while (lowest && take_for(lowest, &c->grouped, now_ms))
        took = true;
    if (!took)
        return;
    client_progressed(c);
    told_room(c);
}

/* ---- turns ---- */

/* Call with the lock held. */
static void fail_routes_of_stranger(struct client *c)
{
    for (struct route *r = c->routes; r < c->routes + c->route_count; r++)
        if (r->trouble == CONN_STRANGER && !r->welcomed)
            client_core_fail(&r->core, MUSTER_EDENIED);
}

/* Updates what callers see of the routes. Call with the lock held. */
static void show_routes(struct client *c)
{
    int failed = c->routes[0].core.error;
    for (size_t i = 0; i < c->route_count; i++) {
        struct route *r = &c->routes[i];
        if (c->stop && r->core.phase != CLIENT_CLOSED)
            client_core_close(&r->core);
        r->connected = r->core.phase == CLIENT_SERVING;
        r->key_revoked = r->connected && r->core.key_revoked;
        r->reached = r->core.hello_number > 0;
        if (r->core.phase == CLIENT_FAILED)
            r->failed = r->core.error;
        else
            failed = 0;
        r->core.done_ack_held = c->told_count >= CLIENT_UNPROCESSED_MAX;
    }
    if (failed && !c->failed) {
        c->failed = failed;
        client_changed(c);
        told_room(c);
    }
}

/* Call with the lock held. */
static void publish_progress(struct client *c, uint64_t now_ms)
{
    uint64_t slowest_ms = UINT64_MAX;
    for (size_t i = 0; i < c->route_count; i++) {
        struct route *r = &c->routes[i];
        route_publish_progress(r, now_ms);
        if (r->core.unsettled_count)
            slowest_ms = min_u64(slowest_ms, r->submit_progress_ms);
    }
    if (slowest_ms != UINT64_MAX)
        c->submit_progress_ms = max_u64(c->submit_progress_ms, slowest_ms);
}

static void take_work(struct client *c, uint64_t now_ms)
{
    client_lock(c);
    if (c->stranger_fails)
        fail_routes_of_stranger(c);
    show_routes(c);
    for (size_t i = 0; i < c->route_count && (c->stop || c->failed); i++)
        outbox_close_all(&c->routes[i].keyed);
    if (c->stop || c->failed) {
        outbox_close_all(&c->outbox);
        outbox_close_all(&c->grouped);
    }
    take_calls(c, now_ms);
    take_batches(c, now_ms);
    publish_progress(c, now_ms);
    c->asleep = true;
    client_unlock(c);
}

uint64_t client_io_deadline(const struct client *c)
{
    uint64_t first = UINT64_MAX;
    for (size_t i = 0; i < c->route_count; i++)
        first = min_u64(first, route_deadline(&c->routes[i]));
    return first;
}

static void pause_until(struct client *c, uint64_t deadline_ms)
{
    zmq_pollitem_t *items = c->items;
    uint64_t now_ms = clock_ms();
    uint64_t left = deadline_ms > now_ms ? deadline_ms - now_ms : 0;
    long timeout = deadline_ms == UINT64_MAX ? -1 : (long)(left < POLL_MAX_MS ? left : POLL_MAX_MS);
    int count = 1;
    items[0] = (zmq_pollitem_t){.fd = c->wake_fd, .events = ZMQ_POLLIN};
    for (size_t i = 0; i < c->route_count; i++)
        count += conn_fill_poll_items(&c->routes[i].conn, items + count);
    (void)transport_poll(items, count, timeout);
    if (items[0].revents & ZMQ_POLLIN)
        (void)thread_clear_wakeup(c->wake_fd);
}

bool client_io_turn(struct client *c)
{
    uint64_t now_ms = clock_ms();
    for (size_t i = 0; i < c->route_count; i++)
        client_core_tick(&c->routes[i].core, now_ms);
    take_work(c, now_ms);
    for (size_t i = 0; i < c->route_count; i++)
        route_carry_out(&c->routes[i], now_ms);
    return c->routes[0].core.phase != CLIENT_CLOSED; /* if one is, all are */
}

void *client_io_main(void *client)
{
    struct client *c = client;
    while (client_io_turn(c)) {
        pause_until(c, client_io_deadline(c));
        for (size_t i = 0; i < c->route_count; i++)
            route_receive(&c->routes[i]);
    }
    for (size_t i = 0; i < c->route_count; i++)
        conn_fini(&c->routes[i].conn, c->routes[i].linger_ms);
    return NULL;
}
