/* handshakes.c: how many connections a second a bare ROUTER of libzmq takes: in clear, and with
 * CURVE and an authenticator that allows all at once. What a broker does comes on top. A table, or
 * with --json one object a line. argv: [--json] [connections]. */
#include <arpa/inet.h>
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>
#include <zmq.h>

#include "proto/base/os/clock.h"
#include "tests/bench/tally.h"
#include "tests/bench/zmtp.h"

#define CONNECTIONS    5000
#define AT_ONCE        500 /* on their way */
#define EVENTS         256
#define ENDPOINT_BYTES 64
#define ZAP_PARTS      7

struct server {
    const uint8_t *secret; /* NULL: in clear */
    int port_pipe;
};

struct client {
    int epoll;
    struct sockaddr_in to;
    const struct curve_client *keys;
    struct zmtp *links;
    uint32_t count, opened, ready;
};

/* ---- the server ---- */

/* https://rfc.zeromq.org/spec/27/: version, number, domain, address, identity, mechanism, key; and
 * back version, number, status, text, user, metadata. */
static void allow(void *zap)
{
    static const char *const answer[] = {"1.0", "1", "200", "OK", "peer", ""};
    char part[256];
    for (int i = 0; i < ZAP_PARTS; i++)
        if (zmq_recv(zap, part, sizeof part, 0) < 0)
            tally_die("the authenticator: %s", zmq_strerror(errno));
    for (int i = 0; i < 6; i++)
        (void)zmq_send(zap, answer[i], strlen(answer[i]), i < 5 ? ZMQ_SNDMORE : 0);
}

static void *open_router(void *context, const struct server *s)
{
    int one = 1, backlog = 4096;
    char endpoint[ENDPOINT_BYTES] = "";
    size_t size = sizeof endpoint;
    void *router = zmq_socket(context, ZMQ_ROUTER);
    (void)zmq_setsockopt(router, ZMQ_BACKLOG, &backlog, sizeof backlog);
    if (s->secret && (zmq_setsockopt(router, ZMQ_CURVE_SERVER, &one, sizeof one) ||
                      zmq_setsockopt(router, ZMQ_CURVE_SECRETKEY, s->secret, CURVE_KEY_BYTES)))
        tally_die("CURVE: %s", zmq_strerror(errno));
    if (zmq_bind(router, "tcp://127.0.0.1:*") ||
        zmq_getsockopt(router, ZMQ_LAST_ENDPOINT, endpoint, &size) ||
        write(s->port_pipe, endpoint, sizeof endpoint) != (ssize_t)sizeof endpoint)
        tally_die("binding: %s", zmq_strerror(errno));
    return router;
}

/* Until it is killed. */
static int serve(void *server)
{
    char byte;
    void *context = zmq_ctx_new(), *zap = zmq_socket(context, ZMQ_REP);
    if (zmq_bind(zap, "inproc://zeromq.zap.01"))
        tally_die("the authenticator: %s", zmq_strerror(errno));
    zmq_pollitem_t items[] = {{.socket = zap, .events = ZMQ_POLLIN},
                              {.socket = open_router(context, server), .events = ZMQ_POLLIN}};
    for (;;) {
        (void)zmq_poll(items, 2, -1);
        if (items[0].revents)
            allow(zap);
        if (items[1].revents)
            (void)zmq_recv(items[1].socket, &byte, 1, ZMQ_DONTWAIT);
    }
}

/* ---- the clients ---- */

static void watch(const struct client *c, struct zmtp *link, int operation)
{
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = link};
    if (zmtp_waits(link))
        event.events |= EPOLLOUT;
    if (epoll_ctl(c->epoll, operation, link->fd, &event))
        tally_die("epoll: %s", strerror(errno));
}

static void open_more(struct client *c)
{
    for (; c->opened < c->count && c->opened - c->ready < AT_ONCE; c->opened++) {
        struct zmtp *link = &c->links[c->opened];
        zmtp_init(link);
        if (zmtp_open(link, &c->to, c->keys))
            tally_die("connecting: %s", strerror(errno));
        watch(c, link, EPOLL_CTL_ADD);
    }
}

static void go_on(struct client *c, struct zmtp *link, uint32_t events)
{
    struct slice frame;
    enum zmtp_got got = ZMTP_NOTHING;
    if (events & ~(uint32_t)EPOLLOUT)
        got = zmtp_read(link) ? zmtp_next(link, &frame) : ZMTP_BROKEN;
    if (got == ZMTP_BROKEN || !zmtp_flush(link))
        tally_die("a connection broke before it was ready");
    c->ready += got == ZMTP_OPEN;
    watch(c, link, EPOLL_CTL_MOD);
}

static void connect_all(struct client *c)
{
    struct epoll_event events[EVENTS];
    c->epoll = epoll_create1(EPOLL_CLOEXEC);
    c->links = calloc(c->count, sizeof *c->links);
    if (c->epoll < 0 || !c->links)
        tally_die("out of memory");
    while (c->ready < c->count) {
        open_more(c);
        int count = epoll_wait(c->epoll, events, EVENTS, PATIENCE_MS);
        if (count <= 0)
            tally_die("only %" PRIu32 " of %" PRIu32 " are connected", c->ready, c->count);
        for (int i = 0; i < count; i++)
            go_on(c, events[i].data.ptr, events[i].events);
    }
    for (uint32_t i = 0; i < c->count; i++)
        zmtp_fini(&c->links[i]);
    free(c->links);
    (void)close(c->epoll);
}

/* ---- a run ---- */

static double cpu_s(const struct rusage *r)
{
    return (double)(r->ru_utime.tv_sec + r->ru_stime.tv_sec) +
           (double)(r->ru_utime.tv_usec + r->ru_stime.tv_usec) * 1e-6;
}

static void measure(uint32_t count, bool curve, bool json)
{
    struct curve_identity own;
    struct curve_client keys;
    struct client c = {.count = count, .keys = curve ? &keys : NULL};
    struct rusage before, after, server;
    char endpoint[ENDPOINT_BYTES];
    int pipes[2];
    uint16_t port;
    if (curve_make("server", &own) || curve_make("client", &keys.own))
        tally_die("libzmq has no CURVE");
    memcpy(keys.server_keys[0], own.public_key, sizeof own.public_key);
    if (pipe(pipes))
        tally_die("pipe: %s", strerror(errno));
    pid_t pid = tally_fork(serve, &(struct server){curve ? own.secret_key : NULL, pipes[1]});
    (void)close(pipes[1]);
    if (read(pipes[0], endpoint, sizeof endpoint) != (ssize_t)sizeof endpoint ||
        sscanf(endpoint, "tcp://127.0.0.1:%hu", &port) != 1)
        tally_die("the server has failed");
    (void)close(pipes[0]);
    c.to = (struct sockaddr_in){
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    (void)getrusage(RUSAGE_SELF, &before);
    uint64_t begun_us = clock_us();
    connect_all(&c);
    double took = (double)(clock_us() - begun_us) * 1e-6;
    (void)getrusage(RUSAGE_SELF, &after);
    (void)kill(pid, SIGKILL);
    (void)wait4(pid, NULL, 0, &server);
    printf(json ? "{\"mechanism\":\"%s\",\"connections\":%" PRIu32
                  ",\"per_s\":%.0f,\"server_us\":%.1f,\"client_us\":%.1f}\n"
                : "%-5s %6" PRIu32 " connections %8.0f a second; processor time of one: server "
                  "%.1f us, client %.1f us\n",
           curve ? "CURVE" : "NULL", count, count / took, cpu_s(&server) * 1e6 / count,
           (cpu_s(&after) - cpu_s(&before)) * 1e6 / count);
}

int main(int argc, char **argv)
{
    struct rlimit limit;
    bool json = argc > 1 && strcmp(argv[1], "--json") == 0;
    uint64_t count = CONNECTIONS;
    if (argc > 1 + json)
        count = tally_number(argv[1 + json], "the connections", 1, 60000);
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0) {
        limit.rlim_cur = limit.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &limit);
    }
    measure((uint32_t)count, false, json);
    measure((uint32_t)count, true, json);
    return 0;
}
