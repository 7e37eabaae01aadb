/* sockets.c: answers what the product asks its kernel about sockets. */
#include "tests/sim/slow/sockets.h"

#include "tests/sim/system.h"

#define FIRST_FD        (PEER_FD + 1)
#define FDS_MOST        1024
#define HANDSHAKE_BYTES 100 /* libzmq's own, before the first frame */

static struct socket {
    struct connection *connection; /* the latest one with this descriptor */
    uint64_t owner;                /* the number of the broker's process */
} sockets[FDS_MOST];

void sockets_init(void)
{
    memset(sockets, 0, sizeof sockets);
}

static bool is_open(const struct socket *s)
{
    return s->connection && world.now_ms < s->connection->closed_ms;
}

void sockets_accept(struct connection *c)
{
    for (c->fd = FIRST_FD; c->fd < FDS_MOST; c->fd++) {
        if (!is_open(&sockets[c->fd])) {
            sockets[c->fd] = (struct socket){c, c->broker->number};
            return;
        }
    }
    fail_seed("simulator", "the broker has run out of descriptors");
}

/* Returns NULL unless the running process has this descriptor open. */
static struct connection *connection_of(int fd)
{
    if (fd == PEER_FD)
        return world.running->connection;
    bool open = fd >= 0 && is_open(&sockets[fd]) && sockets[fd].owner == world.running->number;
    return open ? sockets[fd].connection : NULL;
}

uint64_t INSTEAD_OF(socket_identity)(int fd)
{
    const struct connection *c = connection_of(fd);
    return c ? c->route : 0;
}

uint64_t INSTEAD_OF(socket_bytes_received)(int fd)
{
    const struct connection *c = connection_of(fd);
    if (!c || world.plan.hides_bytes)
        return 0;
    return HANDSHAKE_BYTES + c->streams[fd == PEER_FD ? DOWN : UP].received;
}

void INSTEAD_OF(socket_disconnect)(int fd, uint64_t identity)
{
    struct connection *c = connection_of(fd);
    if (c && c->route == identity && c->peer)
        network_reset(c);
}

int INSTEAD_OF(router_source_fd)(const struct router *r)
{
    return r->source_fd;
}

bool INSTEAD_OF(router_owns_fd)(const struct router *r, int fd)
{
    const struct connection *c = connection_of(fd);
    return c && c->side == r->side;
}
