/* delay_relay.c: a TCP relay on 127.0.0.1 that delays both directions without limiting their rate.
 *
 *   delay_relay ONE_WAY_US PORT...
 *
 * Prints "ready" and a new port for each PORT, and then a line for each chunk of bytes with the
 * microseconds by which it was really delayed. The tests' relay.py is too coarse for delays below a
 * millisecond, and would take much processor time from the programs that are measured. */
#include <errno.h>
#include <inttypes.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include "proto/base/os/clock.h"
#include "tests/bench/tally.h"

#define SOCKETS_MAX 1000
#define CHUNK_BYTES (64 << 10)
#define US_PER_S    1000000

/* Bytes in transit. An empty chunk is the end of the stream. */
struct chunk {
    struct chunk *next;
    uint64_t arrived_us, due_us;
    size_t len, sent;
    uint8_t data[];
};

/* A listener, or one of the two sockets of a relayed connection. */
struct end {
    bool used;
    int fd;
    uint16_t target;            /* of a listener */
    struct end *peer;           /* of a connection */
    struct chunk *first, *last; /* to be written to this socket */
    bool read_closed, write_closed;
};

static struct end ends[SOCKETS_MAX];
static size_t end_count;
static uint64_t delay_us;
static uint64_t lead_us; /* how much earlier a chunk is due, because waking up takes time */

static int check(int result, const char *call)
{
    if (result < 0)
        tally_die("%s failed: %s", call, strerror(errno));
    return result;
}

static struct sockaddr_in loopback(uint16_t port)
{
    return (struct sockaddr_in){
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
}

static struct end *add_end(int fd)
{
    const int on = 1;
    size_t i = 0;

    while (i < end_count && ends[i].used)
        i++;
    if (i == SOCKETS_MAX)
        tally_die("more than %d sockets are open; use fewer connections", SOCKETS_MAX);
    if (i == end_count)
        end_count++;
    check(setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on), "setsockopt");
    check(setsockopt(fd, SOL_SOCKET, SO_TIMESTAMP, &on, sizeof on), "setsockopt");
    ends[i] = (struct end){.used = true, .fd = fd};
    return &ends[i];
}

static void remove_end(struct end *end)
{
    (void)close(end->fd);
    end->used = false;
}

/* Returns a new port that leads to `target`. */
static uint16_t listen_for(uint16_t target)
{
    struct sockaddr_in address = loopback(0);
    socklen_t size = sizeof address;
    int fd = check(socket(AF_INET, SOCK_STREAM, 0), "socket");

    check(bind(fd, (struct sockaddr *)&address, size), "bind");
    check(listen(fd, SOMAXCONN), "listen");
    check(getsockname(fd, (struct sockaddr *)&address, &size), "getsockname");
    add_end(fd)->target = target;
    return ntohs(address.sin_port);
}

static void accept_client(const struct end *listener)
{
    struct sockaddr_in address = loopback(listener->target);
    struct end *client = add_end(check(accept(listener->fd, NULL, NULL), "accept"));
    struct end *server = add_end(check(socket(AF_INET, SOCK_STREAM, 0), "socket"));

    check(connect(server->fd, (struct sockaddr *)&address, sizeof address), "connect");
    client->peer = server;
    server->peer = client;
}

/* Returns how long ago the kernel received these bytes, or 0 if it does not say. */
static uint64_t age_us(const struct msghdr *message)
{
    const struct cmsghdr *header = CMSG_FIRSTHDR(message);
    struct timeval stamp;

    if (!header)
        return 0;
    memcpy(&stamp, CMSG_DATA(header), sizeof stamp);
    uint64_t stamp_us = (uint64_t)(stamp.tv_sec * US_PER_S + stamp.tv_usec);
    uint64_t wall_us = clock_read_us(CLOCK_REALTIME);
    return wall_us > stamp_us ? wall_us - stamp_us : 0;
}

static void read_chunk(struct end *source)
{
    static uint8_t data[CHUNK_BYTES];
    struct end *sink = source->peer;
    _Alignas(struct cmsghdr) uint8_t control[CMSG_SPACE(sizeof(struct timeval))];
    struct msghdr message = {
        .msg_iov = &(struct iovec){.iov_base = data, .iov_len = sizeof data},
        .msg_iovlen = 1,
        .msg_control = control,
        .msg_controllen = sizeof control,
    };
    ssize_t received = recvmsg(source->fd, &message, MSG_DONTWAIT);

    if (received < 0 && errno == EAGAIN)
        return;
    size_t len = received > 0 ? (size_t)received : 0;
    struct chunk *chunk = malloc(sizeof *chunk + len);
    if (!chunk)
        tally_die("out of memory");
    uint64_t waited_us = len ? age_us(&message) : 0;
    *chunk = (struct chunk){.arrived_us = clock_us() - waited_us, .len = len};
    chunk->due_us = chunk->arrived_us + delay_us - lead_us;
    memcpy(chunk->data, data, len);
    if (sink->first)
        sink->last->next = chunk;
    else
        sink->first = chunk;
    sink->last = chunk;
    source->read_closed = len == 0;
}

/* Returns false if the socket is full. Bytes for a broken connection are dropped. */
static bool write_chunk(struct end *sink, struct chunk *chunk)
{
    if (chunk->len == 0) {
        (void)shutdown(sink->fd, SHUT_WR);
        sink->write_closed = true;
        return true;
    }
    ssize_t sent = send(sink->fd, chunk->data + chunk->sent, chunk->len - chunk->sent,
                        MSG_DONTWAIT | MSG_NOSIGNAL);
    if (sent < 0)
        return errno != EAGAIN;
    chunk->sent += (size_t)sent;
    return chunk->sent == chunk->len;
}

/* Prints a chunk's real delay, and steers the median of these towards the wanted delay. */
static void record_delay(uint64_t real_us)
{
    printf("%" PRIu64 "\n", real_us);
    if (real_us > delay_us && lead_us < delay_us / 4)
        lead_us++;
    else if (real_us < delay_us && lead_us > 0)
        lead_us--;
}

static void write_due_chunks(struct end *sink)
{
    uint64_t now_us = clock_us();

    while (sink->first && sink->first->due_us <= now_us && write_chunk(sink, sink->first)) {
        struct chunk *written = sink->first;
        sink->first = written->next;
        record_delay(now_us - written->arrived_us);
        free(written);
        now_us = clock_us();
    }
    if (sink->write_closed && sink->peer->write_closed) {
        remove_end(sink->peer);
        remove_end(sink);
    }
}

/* Sleeps until a socket is ready or the next chunk is due. */
static void wait_for_work(struct pollfd *polled)
{
    uint64_t now_us = clock_us();
    uint64_t wake_us = now_us + US_PER_S - 1;

    for (size_t i = 0; i < end_count; i++) {
        const struct end *end = &ends[i];
        short events = end->read_closed ? 0 : POLLIN;
        if (end->first && end->first->due_us <= now_us)
            events |= POLLOUT;
        else if (end->first && end->first->due_us < wake_us)
            wake_us = end->first->due_us;
        polled[i] = (struct pollfd){.fd = events ? end->fd : -1, .events = events};
    }
    struct timespec timeout = {.tv_nsec = (long)(wake_us - now_us) * 1000};
    check(ppoll(polled, end_count, &timeout, NULL), "ppoll");
}

static void relay_once(void)
{
    static struct pollfd polled[SOCKETS_MAX];

    wait_for_work(polled);
    for (size_t i = 0; i < end_count; i++) {
        struct end *end = &ends[i];
        bool readable = (polled[i].revents & POLLIN) && !end->read_closed;
        if (readable && end->peer)
            read_chunk(end);
        else if (readable)
            accept_client(end);
        if (end->first)
            write_due_chunks(end);
    }
}

int main(int argc, char **argv)
{
    if (argc < 3)
        tally_die("usage: delay_relay ONE_WAY_US PORT...");
    delay_us = tally_number(argv[1], "ONE_WAY_US", 0, US_PER_S);
    (void)prctl(PR_SET_TIMERSLACK, 1); /* or the kernel adds 50 microseconds */
    setlinebuf(stdout);
    printf("ready");
    for (int i = 2; i < argc; i++)
        printf(" %u", listen_for((uint16_t)tally_number(argv[i], "PORT", 1, UINT16_MAX)));
    printf("\n");
    for (;;)
        relay_once();
}
