/* peers.c: finds clients that are too slow. */
#include "client/web/http/peers.h"

#include <sys/socket.h>

#include "proto/base/os/clock.h"

#define LEAST_PER_MS 1      /* minimum speed for sending a body; slower clients are disconnected */
#define SEND_MS      120000 /* for reading an answer, except streams */

void peer_enter(struct list *peers, struct peer *p, enum peer_phase phase)
{
    p->phase = phase;
    p->since_ms = clock_ms();
    p->received = 0;
    list_remove(&p->link);
    list_push_back(peers, &p->link);
}

void peer_hang_up(const struct peer *p)
{
    (void)shutdown(p->fd, SHUT_RDWR);
}

void peers_make_room(struct list *peers)
{
    LIST_FOREACH (it, peers) {
        struct peer *p = CONTAINER_OF(it, struct peer, link);
        if (p->phase != PEER_WAITS)
            continue;
        peer_hang_up(p);
        list_remove(&p->link);
        list_push_back(peers, &p->link);
        return;
    }
}

static bool too_slow(const struct peer *p, uint64_t idle_ms, uint64_t now_ms)
{
    uint64_t passed_ms = now_ms > p->since_ms ? now_ms - p->since_ms : 0;
    switch (p->phase) {
    case PEER_WAITS:
        return passed_ms > idle_ms;
    case PEER_SENDS:
        return passed_ms > idle_ms + p->received / LEAST_PER_MS;
    case PEER_SERVED:
        return passed_ms > SEND_MS + idle_ms;
    default:
        return false;
    }
}

/* The library may not notice that a client disconnects right after sending data. */
static bool has_left(const struct peer *p)
{
    char byte;
    return (p->phase == PEER_WAITS || p->phase == PEER_SENDS) &&
           recv(p->fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT) == 0;
}

void peers_tick(struct list *peers, uint64_t idle_ms, uint64_t now_ms)
{
    LIST_FOREACH (it, peers) {
        const struct peer *p = CONTAINER_OF(it, struct peer, link);
        if (too_slow(p, idle_ms, now_ms) || has_left(p))
            peer_hang_up(p);
    }
}
