/* network.c: carries frames between the simulated processes, and shows the oracle those that pass
 * the broker's sockets. */
#include "tests/sim/network.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/net/router.h"
#include "broker/run/in/translate.h"
#include "proto/base/map.h"
#include "proto/conn/conn.h"
#include "proto/wire/wire.h"
#include "tests/sim/slow/bandwidth.h"
#include "tests/sim/slow/progress.h"
#include "tests/sim/slow/sockets.h"
#include "tests/sim/system.h"
#include "tests/sim/trace.h"

#define CONNECT_MS   2000  /* the timeout of an attempt to connect */
#define KEEPALIVE_MS 45000 /* as in transport.h */

static struct idmap connections; /* by route */

/* ---- frames ---- */

static struct frame *frame_of(const struct list *link)
{
    return CONTAINER_OF(link, struct frame, link);
}

static void frame_free(struct frame *f)
{
    list_remove(&f->link);
    blob_unref(f->blob);
    free(f);
}

static void decode_frame(struct slice bytes, struct msg *ret)
{
    char why[WHY_BYTES];
    if (wire_decode(bytes, ret, why, sizeof why) != 0)
        fail_seed("simulator", "a frame cannot be read: %s", why);
}

/* Returns when a frame that is sent now arrives. A partition delays the frame and does not lose it,
 * because TCP retransmits. */
static uint64_t choose_arrival_ms(const struct process *peer, uint64_t cut_until_ms)
{
    bool slow = world.now_ms < peer->slow_until_ms;
    uint64_t ms = slow ? random_ms(world.plan.pace_ms) : random_below(world.plan.network_ms + 1);
    if (slow)
        (void)world_extend_fault_time(ms);
    return max_u64(world.now_ms, cut_until_ms) + ms;
}

static void put_in_inbox(const struct stream *s, struct frame *f)
{
    const struct connection *c = f->connection;
    struct process *to = s == &c->streams[UP] ? c->broker : c->peer;
    struct list *inbox = &to->inboxes[to == c->broker ? c->side : 0], *before = inbox->prev;
    while (before != inbox && frame_of(before)->arrival_ms > f->arrival_ms)
        before = before->prev;
    list_insert_before(before->next, &f->link);
    process_wake(to, f->arrival_ms);
}

void network_carry(struct stream *s, struct frame *f, uint64_t bytes)
{
    f->carried += bytes;
    s->received += bytes;
    if (s->bottleneck)
        progress_count_carried(f->type, bytes);
    if (s == &f->connection->streams[UP] && f->carried < f->blob->bytes.len)
        ORACLE(part_of_frame_in, f->connection->route);
}

void network_deliver(struct stream *s, struct frame *f)
{
    world.tally.features[FEATURE_slow_links] += world.now_ms - f->arrival_ms > world.plan.lease_ms;
    list_remove(&f->link);
    f->arrival_ms = world.now_ms;
    put_in_inbox(s, f);
}

/* The bytes of a frame that has met no bottleneck are counted only now. */
static void finish_reading(struct frame *f, enum direction direction)
{
    network_carry(&f->connection->streams[direction], f, f->blob->bytes.len - f->carried);
    frame_free(f);
}

static void enqueue_frame(struct connection *c, enum direction direction, struct slice bytes,
                          uint64_t at_ms)
{
    struct stream *s = &c->streams[direction];
    struct frame *f = calloc_or_fail(sizeof *f);
    *f = (struct frame){.connection = c, .arrival_ms = at_ms, .blob = blob_copy(bytes)};
    f->type = bytes.data[1]; /* a frame is an array that begins with its type */
    if (s->bottleneck)
        bandwidth_send(s, f);
    else
        put_in_inbox(s, f);
    world.digest = (world.digest + at_ms) * 31 + hash_bytes(bytes);
    world.tally.frames++;
}

static struct frame *first_arrived_frame(const struct list *inbox)
{
    bool has = !list_empty(inbox) && frame_of(inbox->next)->arrival_ms <= world.now_ms;
    return has ? frame_of(inbox->next) : NULL;
}

/* Drops the frames that would arrive at `from_ms` or later: those of `c`, or all if `c` is NULL. */
static void drop_frames(struct list *inbox, const struct connection *c, uint64_t from_ms)
{
    LIST_FOREACH_SAFE (it, inbox) {
        if ((!c || frame_of(it)->connection == c) && frame_of(it)->arrival_ms >= from_ms)
            frame_free(frame_of(it));
    }
}

uint64_t network_next_event_ms(const struct process *p)
{
    const struct connection *c = p->connection;
    uint64_t next_ms = c ? min_u64(c->made_ms, c->broken_ms) : NEVER;
    for (size_t i = 0; i < COUNT_OF(p->inboxes); i++) {
        if (list_empty(&p->inboxes[i]))
            continue;
        uint64_t at_ms = frame_of(p->inboxes[i].next)->arrival_ms;
        if (at_ms > world.now_ms || c) /* a broker decides itself when to read a backlog */
            next_ms = min_u64(next_ms, at_ms);
    }
    return next_ms;
}

/* ---- connections ---- */

uint64_t network_peer_number(route_t route)
{
    const struct connection *c = route ? idmap_get(&connections, route) : NULL;
    return c ? c->peer_number : 0;
}

static void open_stream(struct connection *c, enum direction direction)
{
    struct stream *s = &c->streams[direction];
    list_init(&s->link);
    list_init(&s->frames);
    s->bottleneck = c->peer->bottlenecks[direction];
    s->cut_until_ms = direction == UP ? &c->peer->cut_up_until_ms : &c->peer->cut_down_until_ms;
}

/* What has not passed a bottleneck is lost as soon as either end closes. */
static void close_streams(struct connection *c)
{
    for (struct stream *s = c->streams; s < c->streams + DIRECTIONS; s++) {
        drop_frames(&s->frames, NULL, 0);
        list_remove(&s->link);
    }
}

/* The peer learns at `known_ms` that the connection is gone. The broker may still read frames that
 * were on their way, even after those of the peer's next connection. */
static void close_broker_end(struct connection *c, uint64_t known_ms)
{
    if (c->broker && chance(50))
        drop_frames(&c->broker->inboxes[c->side], c,
                    world.now_ms + random_below(world.plan.network_ms + 1));
    close_streams(c);
    c->broker = NULL;
    c->broken_ms = min_u64(c->broken_ms, known_ms);
    if (c->peer)
        process_wake(c->peer, c->broken_ms);
}

static void tell_broker_of_close(struct connection *c, uint64_t at_ms)
{
    c->closed_ms = min_u64(c->closed_ms, at_ms);
    ORACLE(connection_closes, c->route, c->closed_ms);
}

void network_reset(struct connection *c)
{
    drop_frames(&c->peer->inboxes[0], c, world.now_ms + random_below(world.plan.network_ms + 1));
    tell_broker_of_close(c, choose_arrival_ms(c->peer, 0));
    close_broker_end(c, choose_arrival_ms(c->peer, c->peer->cut_down_until_ms));
}

static void close_peer_end(struct process *peer, bool lingers)
{
    struct connection *c = peer->connection;
    if (!c)
        return;
    if (c->broker)
        progress_on_disconnect(peer);
    tell_broker_of_close(c, max_u64(c->up_ms, choose_arrival_ms(peer, peer->cut_up_until_ms)));
    close_streams(c);
    c->peer = NULL;
    peer->connection = NULL;
    drop_frames(&peer->inboxes[0], NULL, 0);
    if (!lingers)
        close_broker_end(c, NEVER);
}

void network_disconnect(struct process *p)
{
    bool silently = !world.calm && chance(30);
    if (p->connection) {
        if (silently)
            p->connection->up_ms = world.now_ms + KEEPALIVE_MS;
        close_peer_end(p, false);
        return;
    }
    for (size_t i = 0; i < COUNT_OF(p->inboxes); i++)
        drop_frames(&p->inboxes[i], NULL, 0);
    for (unsigned i = 0; i < world.process_count; i++) {
        struct connection *c = world.processes[i]->connection;
        if (c && c->broker == p)
            close_broker_end(c, silently ? world_extend_fault_time(KEEPALIVE_MS)
                                         : choose_arrival_ms(c->peer, c->peer->cut_down_until_ms));
    }
}

void network_fini(void)
{
    size_t at = 0;
    for (struct connection *c; (c = idmap_next(&connections, &at, NULL));)
        free(c);
    idmap_fini(&connections);
    idmap_init(&connections);
}

/* ---- conn.h ---- */

static bool is_worker(const struct process *p)
{
    return p->program == world.workers[0]->program;
}

/* Peers know both addresses, and may reach a broker that has been replaced. */
static struct process *choose_reachable_broker(const struct process *peer)
{
    struct process *broker = world.brokers[random_index(BROKERS)];
    broker = process_is_awake(broker) ? broker : world.broker;
    bool cut = world.now_ms < max_u64(peer->cut_up_until_ms, peer->cut_down_until_ms);
    return process_is_awake(broker) && !cut ? broker : NULL;
}

void conn_init(struct conn *c, void *zmq, int type, const char *endpoint,
               const struct curve_client *curve)
{
    *c = (struct conn){.zmq = zmq, .type = type, .endpoint = endpoint, .curve = curve};
    inflow_init(&c->inflow, -1);
}

void conn_open(struct conn *conn, uint64_t now)
{
    struct process *peer = world.running;
    struct connection *c = calloc_or_fail(sizeof *c);
    (void)now;
    close_peer_end(peer, false);
    *c = (struct connection){.route = connections.count + 1,
                             .side = is_worker(peer) ? SIDE_WORKER : SIDE_CLIENT,
                             .peer = peer,
                             .peer_number = peer->number,
                             .broker = choose_reachable_broker(peer),
                             .closed_ms = NEVER};
    open_stream(c, UP);
    open_stream(c, DOWN);
    c->made_ms = c->broker ? choose_arrival_ms(peer, 0) : NEVER;
    c->broken_ms = c->broker ? NEVER : world.now_ms + random_below(CONNECT_MS);
    if (idmap_put(&connections, c->route, c) != 0)
        fail_seed("simulator", "out of memory");
    if (c->broker)
        sockets_accept(c);
    inflow_init(&conn->inflow, -1);
    conn->socket = peer;
    peer->connection = c;
}

enum conn_event conn_step(struct conn *conn, uint64_t now)
{
    struct process *peer = world.running;
    struct connection *c = peer->connection;
    (void)now;
    if (!c || world.now_ms < min_u64(c->made_ms, c->broken_ms))
        return CONN_NOTHING;
    if (world.now_ms >= c->made_ms) {
        TRACE(peer, "is connected on route %llu", (unsigned long long)c->route);
        c->made_ms = NEVER;
        conn->trouble = CONN_NO_ERROR;
        inflow_init(&conn->inflow, PEER_FD);
        return CONN_UP;
    }
    TRACE(peer, "has no connection");
    conn->trouble = CONN_BROKEN;
    snprintf(conn->why, sizeof conn->why, "no connection");
    close_peer_end(peer, false);
    inflow_init(&conn->inflow, -1);
    return CONN_DOWN;
}

uint64_t conn_deadline(const struct conn *c)
{
    (void)c;
    return NEVER; /* network_next_event_ms() wakes the process instead */
}

int conn_fill_poll_items(const struct conn *c, zmq_pollitem_t *items)
{
    (void)c;
    (void)items;
    return 0;
}

void conn_close(struct conn *c, int linger_ms)
{
    inflow_init(&c->inflow, -1);
    close_peer_end(world.running, linger_ms > 0);
}

void conn_fini(struct conn *c, int linger_ms)
{
    conn_close(c, linger_ms);
}

/* The protocol lets a peer repeat these frames at any time, although muster's libraries do so only
 * after a HELLO. */
static bool may_be_repeated(struct slice frame)
{
    uint8_t type = frame.data[1];
    return type == MSG_SUBMIT || type == MSG_RESULTS || type == MSG_CHECKPOINT ||
           type == MSG_STEP || type == MSG_SIGNAL;
}

bool conn_send(struct conn *conn, struct slice frame)
{
    struct process *peer = world.running;
    struct connection *c = peer->connection;
    (void)conn;
    if (!c || !c->broker)
        return c != NULL;
    c->up_ms = max_u64(c->up_ms, choose_arrival_ms(peer, peer->cut_up_until_ms));
    enqueue_frame(c, UP, frame, c->up_ms);
    if (world.now_ms < peer->repeats_until_ms && may_be_repeated(frame))
        enqueue_frame(c, UP, frame, c->up_ms);
    return true;
}

int INSTEAD_OF(zmq_msg_recv)(zmq_msg_t *ret, void *socket, int flags)
{
    struct process *peer = socket;
    struct frame *f = first_arrived_frame(&peer->inboxes[0]);
    (void)flags;
    if (!f)
        return -1;
    struct slice bytes = f->blob->bytes;
    if (zmq_msg_close(ret) != 0 || zmq_msg_init_size(ret, bytes.len) != 0)
        fail_seed("simulator", "out of memory");
    memcpy(zmq_msg_data(ret), bytes.data, bytes.len);
    trace_frame(peer, "reads", f->connection, bytes);
    if (world.oracle && is_worker(peer)) {
        struct msg m;
        decode_frame(bytes, &m);
        oracle_frame_at_worker(world.oracle, f->connection->route, &m);
    }
    finish_reading(f, DOWN);
    return 0;
}

/* ---- router.h ---- */

bool INSTEAD_OF(router_receive)(struct router *r, uint64_t *ret_route,
                                struct principal **ret_sender, struct blob **ret_frame)
{
    struct frame *f = first_arrived_frame(&r->broker->inboxes[r->side]);
    struct msg m;
    if (!f)
        return false;
    trace_frame(r->broker, "reads", f->connection, f->blob->bytes);
    if (world.oracle && r->broker == world.broker) {
        decode_frame(f->blob->bytes, &m);
        oracle_frame_in(world.oracle, f->connection->route, &m);
    }
    r->source_fd = f->connection->fd;
    *ret_route = f->connection->route;
    *ret_sender = &principal_anyone;
    *ret_frame = blob_ref(f->blob);
    finish_reading(f, UP);
    return true;
}

bool INSTEAD_OF(router_send)(struct router *r, uint64_t route, struct slice frame)
{
    struct connection *c = idmap_get(&connections, route);
    bool taken = world.now_ms < c->closed_ms && world.now_ms >= c->full_until_ms;
    struct msg m;
    trace_frame(r->broker, taken ? "sends" : "cannot send", c, frame);
    if (taken && world.oracle) {
        decode_frame(frame, &m);
        oracle_frame_out(world.oracle, route, &m);
    }
    if (taken && c->peer && c->broker) {
        c->down_ms = max_u64(c->down_ms, choose_arrival_ms(c->peer, c->peer->cut_down_until_ms));
        enqueue_frame(c, DOWN, frame, c->down_ms);
    }
    return taken;
}

uint64_t INSTEAD_OF(router_counter)(void)
{
    return 0;
}
