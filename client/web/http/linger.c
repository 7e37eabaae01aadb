/* linger.c: drains connections after their answer. Each is kept open with a duplicate of its
 * descriptor, since the HTTP library closes its own. */
#include "client/web/http/linger.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "proto/base/os/clock.h"

#define CLIENTS_MAX 256
#define TIME_MS     30000
#define EVENTS      16
#define DROP_BYTES  (1u << 20) /* per call */

struct client {
    struct list link;
    int fd;
    uint64_t until_ms;
};

static void close_client(struct lingering *l, struct client *c)
{
    (void)close(c->fd);
    list_remove(&c->link);
    l->count--;
    free(c);
}

int linger_init(struct lingering *l)
{
    list_init(&l->clients);
    l->count = 0;
    l->fd = epoll_create1(EPOLL_CLOEXEC);
    return l->fd < 0 ? MUSTER_EIO : 0;
}

void linger_fini(struct lingering *l)
{
    linger_close_expired(l, UINT64_MAX);
    if (l->fd >= 0)
        (void)close(l->fd);
}

void linger_add(struct lingering *l, int fd)
{
    struct client *c = calloc(1, sizeof *c);
    if (!c)
        return;
    if (l->count == CLIENTS_MAX)
        close_client(l, CONTAINER_OF(l->clients.next, struct client, link));
    struct epoll_event wanted = {.events = EPOLLIN, .data.ptr = c};
    c->fd = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    c->until_ms = clock_ms() + TIME_MS;
    if (c->fd < 0 || epoll_ctl(l->fd, EPOLL_CTL_ADD, c->fd, &wanted)) {
        if (c->fd >= 0)
            (void)close(c->fd);
        free(c);
        return;
    }
    (void)shutdown(c->fd, SHUT_WR); /* the answer is complete */
    list_push_back(&l->clients, &c->link);
    l->count++;
}

void linger_drain_sockets(struct lingering *l)
{
    struct epoll_event events[EVENTS];
    int count = l->count ? epoll_wait(l->fd, events, EVENTS, 0) : 0;
    for (int i = 0; i < count; i++) {
        struct client *c = events[i].data.ptr;
        /* on TCP, this drops received data without copying it */
        if (recv(c->fd, NULL, DROP_BYTES, MSG_TRUNC | MSG_DONTWAIT) <= 0)
            close_client(l, c);
    }
}

void linger_close_expired(struct lingering *l, uint64_t now_ms)
{
    LIST_FOREACH_SAFE (it, &l->clients) {
        struct client *c = CONTAINER_OF(it, struct client, link);
        if (now_ms >= c->until_ms)
            close_client(l, c);
    }
}
