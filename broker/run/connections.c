/* connections.c: asks the kernel about each connection that has not delivered a message for a
 * while. Busy connections cost no system calls. */
#include "broker/run/connections.h"

#include <stdlib.h>

#include "broker/run/log.h"
#include "broker/run/loop.h"
#include "proto/base/compare.h"
#include "proto/conn/inflow.h"
#include "proto/conn/socket_info.h"

#define CLIENT_INTERVAL_MS 1000 /* clients wait for 5 s, whatever the heartbeat is */
#define SLICES             8    /* of an interval; the checks in one slice share a turn */

struct watched_connection {
    struct list link;
    enum side side;
    route_t route;
    uint64_t identity; /* of its socket; 0: that had closed before its first message was read */
    uint64_t due_ms;
    struct inflow inflow;
};

static struct watched_connection *connection_of(const struct list *link)
{
    return CONTAINER_OF(link, struct watched_connection, link);
}

/* An idmap expects keys that count above their lowest byte, as job IDs do. */
static uint64_t key_of(int fd)
{
    return (uint64_t)fd << 8;
}

void connections_init(struct broker *b)
{
    idmap_init(&b->connections.by_fd);
    for (enum side side = 0; side < SIDE_COUNT; side++)
        list_init(&b->connections.by_due_time[side]);
}

void connections_fini(struct broker *b)
{
    size_t cursor = 0;
    for (void *c; (c = idmap_next(&b->connections.by_fd, &cursor, NULL));)
        free(c);
    idmap_fini(&b->connections.by_fd);
}

/* Arriving bytes show at the second check, so a worker hears of them within a heartbeat. */
static void schedule_check(struct broker *b, struct watched_connection *c)
{
    uint64_t interval_ms = c->side == SIDE_WORKER ? b->config->heartbeat / 2 : CLIENT_INTERVAL_MS;
    uint64_t due_ms = b->now_ms + interval_ms;
    c->due_ms = due_ms - due_ms % max_u64(interval_ms / SLICES, 1);
    list_remove(&c->link);
    list_push_back(&b->connections.by_due_time[c->side], &c->link);
}

static void tell_core(struct broker *b, const struct watched_connection *c, enum event_type type)
{
    struct event event = {.type = type, .route = c->route};
    loop_step(b, &event);
}

static void on_closed(struct broker *b, struct watched_connection *c)
{
    if (c->side == SIDE_WORKER)
        tell_core(b, c, EV_WORKER_CLOSED);
    idmap_remove(&b->connections.by_fd, key_of(c->inflow.fd));
    list_remove(&c->link);
    free(c);
}

/* Returns NULL when out of memory. Then only whole messages count, until the next one. */
static struct watched_connection *watch_sender(struct broker *b, int fd)
{
    struct watched_connection *c = malloc(sizeof *c);
    if (!c || idmap_put(&b->connections.by_fd, key_of(fd), c) != 0) {
        free(c);
        return NULL;
    }
    *c = (struct watched_connection){
        .side = b->from.side, .route = b->from.route, .identity = socket_identity(fd)};
    if (!router_owns_fd(b->sides[c->side], fd))
        c->identity = 0;
    list_init(&c->link);
    inflow_init(&c->inflow, fd);
    return c;
}

void connections_on_message(struct broker *b)
{
    int fd = router_source_fd(b->sides[b->from.side]);
    if (fd < 0)
        return;
    struct watched_connection *c = idmap_get(&b->connections.by_fd, key_of(fd));
    if (c && (c->route != b->from.route || c->side != b->from.side)) {
        on_closed(b, c); /* libzmq has reused its descriptor */
        c = NULL;
    }
    if (!c)
        c = watch_sender(b, fd);
    if (!c)
        return;
    inflow_on_message(&c->inflow, b->now_ms);
    schedule_check(b, c);
}

/* libzmq then frees the part of the message that it holds. */
static void disconnect(struct broker *b, struct watched_connection *c)
{
    log_write(LEVEL_WARN,
              "closing a connection because a message is taking too long to arrive; the sender "
              "needs a faster link, or smaller args or results",
              LOG_FIELDS(log_text("peer", c->side == SIDE_WORKER ? "worker" : "client"),
                         log_number("limit_ms", TRANSFER_MAX_MS)));
    socket_disconnect(c->inflow.fd, c->identity);
    on_closed(b, c);
}

static void check(struct broker *b, struct watched_connection *c)
{
    schedule_check(b, c);
    if (!c->identity || socket_identity(c->inflow.fd) != c->identity)
        on_closed(b, c);
    else if (inflow_is_overdue(&c->inflow, b->now_ms))
        disconnect(b, c);
    else if (inflow_is_arriving(&c->inflow, b->now_ms))
        tell_core(b, c, c->side == SIDE_WORKER ? EV_WORKER_RECEIVING : EV_CLIENT_RECEIVING);
}

void connections_check(struct broker *b, enum side side)
{
    while (connections_deadline(b, side) <= b->now_ms)
        check(b, connection_of(b->connections.by_due_time[side].next));
}

uint64_t connections_deadline(const struct broker *b, enum side side)
{
    const struct list *list = &b->connections.by_due_time[side];
    return list_empty(list) ? UINT64_MAX : connection_of(list->next)->due_ms;
}
