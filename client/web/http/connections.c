/* connections.c: tracks the phase of each HTTP connection, and closes those of clients that are too
 * slow or gone. */
#include "client/web/http/connections.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include "proto/base/os/clock.h"

#define MIN_BYTES_PER_MS 1 /* minimum speed for sending a body; slower clients are disconnected */
#define SEND_MS          120000 /* for reading an answer, except streams */

void connection_set_phase(struct list *peers, struct connection *p, enum connection_phase phase)
{
    p->phase = phase;
    p->since_ms = clock_ms();
    p->received = 0;
    list_remove(&p->link);
    list_push_back(peers, &p->link);
}

void connection_hang_up(const struct connection *p)
{
    (void)shutdown(p->fd, SHUT_RDWR);
}

static ssize_t peek_byte(const struct connection *p)
{
    char byte;
    return recv(p->fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT);
}

bool connection_has_body_to_read(const struct connection *p)
{
    return p->phase == CONNECTION_SENDS && peek_byte(p) > 0;
}

bool connection_is_abandoned(const struct connection *p, uint64_t grace_ms)
{
    struct tcp_info info;
    socklen_t size = sizeof info;
    return !getsockopt(p->fd, IPPROTO_TCP, TCP_INFO, &info, &size) &&
           info.tcpi_state != TCP_ESTABLISHED && info.tcpi_last_data_recv >= grace_ms;
}

void connections_close_oldest_idle(struct list *peers)
{
    LIST_FOREACH (it, peers) {
        struct connection *p = CONTAINER_OF(it, struct connection, link);
        if (p->phase != CONNECTION_WAITS)
            continue;
        connection_hang_up(p);
        list_remove(&p->link);
        list_push_back(peers, &p->link);
        return;
    }
}

static bool is_too_slow(const struct connection *p, uint64_t idle_ms, uint64_t now_ms)
{
    uint64_t passed_ms = now_ms > p->since_ms ? now_ms - p->since_ms : 0;
    switch (p->phase) {
    case CONNECTION_WAITS:
        return passed_ms > idle_ms;
    case CONNECTION_SENDS:
        return passed_ms > idle_ms + p->received / MIN_BYTES_PER_MS;
    case CONNECTION_SERVED:
        return passed_ms > SEND_MS + idle_ms;
    default:
        return false;
    }
}

/* The library may not notice that a client disconnects right after sending data. */
static bool has_client_closed(const struct connection *p)
{
    return (p->phase == CONNECTION_WAITS || p->phase == CONNECTION_SENDS) && peek_byte(p) == 0;
}

void connections_close_stalled(struct list *peers, uint64_t idle_ms, uint64_t now_ms)
{
    LIST_FOREACH (it, peers) {
        const struct connection *p = CONTAINER_OF(it, struct connection, link);
        if (is_too_slow(p, idle_ms, now_ms) || has_client_closed(p))
            connection_hang_up(p);
    }
}

const struct local_user *connection_user(struct connection *p)
{
    if (p->user.verdict != LOCAL_ADMITTED)
        p->user = local_user_judge(p->fd);
    return &p->user;
}
