/* transport.c: sets socket options from tables, and waits for sockets. */
#include "proto/conn/transport.h"

#include <errno.h>
#include <poll.h>
#include <stdbool.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#define IDLE_S     30
#define INTERVAL_S 5
#define PROBES     3

/* Keepalive ends an idle connection, and MAXRT (TCP_USER_TIMEOUT) one with unacknowledged data. If
 * the latter is set, the kernel uses it for both, so they have the same value. */
static const struct transport_option common[] = {
    {ZMQ_TCP_KEEPALIVE, 1},
    {ZMQ_TCP_KEEPALIVE_IDLE, IDLE_S},
    {ZMQ_TCP_KEEPALIVE_INTVL, INTERVAL_S},
    {ZMQ_TCP_KEEPALIVE_CNT, PROBES},
    {ZMQ_TCP_MAXRT, 1000 * (IDLE_S + INTERVAL_S * PROBES)},
    {ZMQ_LINGER, 0},
};

/* Whether enough descriptors can be opened for a context and its first sockets. */
static bool has_spare_descriptors(void)
{
    int fds[16], count = 0, wanted = sizeof fds / sizeof fds[0];
    while (count < wanted && (fds[count] = eventfd(0, EFD_CLOEXEC)) >= 0)
        count++;
    for (int i = 0; i < count; i++)
        (void)close(fds[i]);
    if (count < wanted)
        errno = EMFILE;
    return count == wanted;
}

void *transport_context(void)
{
    void *context = has_spare_descriptors() ? zmq_ctx_new() : NULL;
    /* The first socket starts the threads. */
    void *first = context ? zmq_socket(context, ZMQ_PAIR) : NULL;
    if (first) {
        (void)zmq_close(first);
        return context;
    }
    if (context)
        (void)zmq_ctx_term(context);
    return NULL;
}

const char *transport_error_text(int error)
{
    return error == MUSTER_EIO && errno == EMFILE
               ? "not enough file descriptors; raise the limit (ulimit -n)"
               : err_text(error);
}

static int set_options(void *socket, const struct transport_option *options, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (zmq_setsockopt(socket, options[i].option, &options[i].value, sizeof(int)))
            return MUSTER_EIO;
    return 0;
}

int transport_set_options(void *socket, const struct transport_option *options, size_t count)
{
    return set_options(socket, common, sizeof common / sizeof common[0]) ||
                   set_options(socket, options, count)
               ? MUSTER_EIO
               : 0;
}

int transport_set_ip_family(void *socket, const char *endpoint)
{
    const struct transport_option ipv6 = {ZMQ_IPV6, strchr(endpoint, '[') != NULL};
    return set_options(socket, &ipv6, 1);
}

static int get_int_option(void *socket, int option, int otherwise)
{
    int value;
    size_t size = sizeof value;
    return zmq_getsockopt(socket, option, &value, &size) ? otherwise : value;
}

/* Returns which of the item's events the socket has, at the cost of two system calls. Afterwards,
 * its descriptor becomes readable when that changes. If a signal interrupts the query, the socket
 * counts as readable, since a message may be waiting that the descriptor will never report. */
static short get_socket_events(const zmq_pollitem_t *item)
{
    return (short)(get_int_option(item->socket, ZMQ_EVENTS, ZMQ_POLLIN) & item->events);
}

int transport_poll(zmq_pollitem_t *items, int count, long timeout_ms)
{
    struct pollfd fds[TRANSPORT_POLL_MAX];
    int ready = 0;
    for (int i = 0; i < count; i++) {
        zmq_pollitem_t *item = &items[i];
        fds[i] = (struct pollfd){.fd = item->events ? item->fd : -1, .events = POLLIN};
        item->revents = 0;
        if (!item->socket || !item->events)
            continue;
        fds[i].fd = get_int_option(item->socket, ZMQ_FD, -1);
        item->revents = get_socket_events(item);
        if (item->revents)
            timeout_ms = 0;
    }
    if (poll(fds, (nfds_t)count, (int)timeout_ms) < 0)
        return -1;
    for (int i = 0; i < count; i++) {
        zmq_pollitem_t *item = &items[i];
        if (fds[i].revents && !item->socket)
            item->revents = fds[i].revents & POLLIN ? ZMQ_POLLIN : ZMQ_POLLERR;
        else if (fds[i].revents && !item->revents)
            item->revents = get_socket_events(item);
        if (item->revents)
            ready++;
    }
    return ready;
}
