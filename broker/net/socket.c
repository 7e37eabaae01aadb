/* socket.c: the options of listening sockets. */
#include "broker/net/socket.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <zmq.h>

#include "broker/net/bind_addresses.h"
#include "broker/net/zap.h"
#include "proto/conn/transport.h"
#include "proto/settings/setting_name.h"

/* Leases depend on the protocol's own heartbeats. ZMTP heartbeats are off: to remove a timer,
 * libzmq 4.3.4 searches all of them, which would cost half a core with thousands of connections. */
#define BACKLOG      4096
#define HANDSHAKE_MS 5000

static int set_options(void *socket, const struct socket_options *options)
{
    const struct transport_option listening[] = {{ZMQ_BACKLOG, BACKLOG},
                                                 {ZMQ_HANDSHAKE_IVL, HANDSHAKE_MS},
                                                 {ZMQ_RCVHWM, options->receive_max},
                                                 {ZMQ_SNDHWM, options->send_max}};
    if (transport_set_options(socket, listening, sizeof listening / sizeof listening[0]) ||
        zmq_setsockopt(socket, ZMQ_MAXMSGSIZE, &options->max_frame, sizeof options->max_frame))
        return MUSTER_EIO;
    return options->identity ? curve_bind(socket, options->identity, zap_domain(options->listener))
                             : 0;
}

/* libzmq closes the descriptor, but the file is left to us. */
static int bind_file(void *socket, const char *endpoint, struct ipc_file *file, char *why,
                     size_t why_size)
{
    int fd, none = -1;
    if (ipc_file_listen(ipc_file_path(endpoint), file, &fd, why, why_size))
        return MUSTER_EIO;
    int failed = zmq_setsockopt(socket, ZMQ_USE_FD, &fd, sizeof fd) || zmq_bind(socket, endpoint);
    (void)zmq_setsockopt(socket, ZMQ_USE_FD, &none, sizeof none);
    return failed ? MUSTER_EIO : 0;
}

/* Returns 0 or the error; *bound is the actual endpoint. */
static int bind_one(void *socket, const char *endpoint, char bound[ADDRESS_BYTES])
{
    size_t size = ADDRESS_BYTES;
    return transport_set_ip_family(socket, endpoint) || zmq_bind(socket, endpoint) ||
                   zmq_getsockopt(socket, ZMQ_LAST_ENDPOINT, bound, &size)
               ? errno
               : 0;
}

void socket_unbind(void *socket, struct socket_place *place)
{
    for (size_t i = 0; i < place->at.count; i++)
        (void)zmq_unbind(socket, place->at.text[i]);
    ipc_file_remove(&place->file);
}

/* Binds all of them to the port that the first one gets. */
static int bind_all(void *socket, const struct addresses *wanted, struct socket_place *place)
{
    struct addresses *at = &place->at;
    int lacking = 0;
    at->count = 0;
    for (size_t i = 0; i < wanted->count; i++) {
        char endpoint[ADDRESS_BYTES];
        const char *port = at->count ? strrchr(at->text[0], ':') : strrchr(wanted->text[i], ':');
        (void)snprintf(endpoint, sizeof endpoint, "%.*s%s",
                       (int)(strrchr(wanted->text[i], ':') - wanted->text[i]), wanted->text[i],
                       port);
        int error = bind_one(socket, endpoint, at->text[at->count]);
        if (!error) {
            at->count++;
        } else if (bind_address_is_missing(error)) {
            lacking = error;
        } else {
            socket_unbind(socket, place);
            return error;
        }
    }
    return at->count ? 0 : lacking;
}

static void tell(struct socket_place *place, const char *endpoint, bool named)
{
    const char *bound = place->at.text[0];
    int len = (int)(strrchr(endpoint, ':') - endpoint);
    if (named)
        (void)snprintf(place->told, sizeof place->told, "%.*s%s", len, endpoint,
                       strrchr(bound, ':'));
    else
        memcpy(place->told, bound, sizeof place->told);
}

static const char *endpoint_setting_name(const struct socket_options *options)
{
    if (options->listener == LISTENER_FRONTEND)
        return NAME_OF_SETTING("broker", "frontend");
    if (options->listener == LISTENER_BACKEND)
        return NAME_OF_SETTING("broker", "backend");
    return NAME_OF_SETTING("broker", "feed");
}

static void tell_error(int error, const struct socket_options *options, char *why, size_t why_size)
{
    int len = snprintf(why, why_size, "cannot bind %s: %s", options->endpoint, zmq_strerror(error));
    if (error == EADDRINUSE && len > 0 && (size_t)len < why_size)
        (void)snprintf(why + len, why_size - (size_t)len,
                       "; choose another port with %s, such as tcp://127.0.0.1:*",
                       endpoint_setting_name(options));
}

static int bind_new(void *socket, const struct socket_options *options, struct socket_place *place,
                    char *why, size_t why_size)
{
    struct addresses wanted;
    bool named;
    if (bind_addresses_find(options->endpoint, &wanted, &named, why, why_size))
        return MUSTER_EIO;
    int error = bind_all(socket, &wanted, place);
    if (error)
        tell_error(error, options, why, why_size);
    else
        tell(place, options->endpoint, named);
    return error ? MUSTER_EIO : 0;
}

static int bind_again(void *socket, struct socket_place *place, char *why, size_t why_size)
{
    const struct addresses wanted = place->at;
    int error = bind_all(socket, &wanted, place);
    place->at = wanted;
    if (error)
        snprintf(why, why_size, "cannot bind %s: %s", place->told, zmq_strerror(error));
    return error ? MUSTER_EIO : 0;
}

int socket_bind(void *socket, const struct socket_options *options, struct socket_place *place,
                char *why, size_t why_size)
{
    const char *endpoint = place->told[0] ? place->told : options->endpoint;
    if (set_options(socket, options)) {
        snprintf(why, why_size, "cannot set a socket option: %s", zmq_strerror(errno));
        return MUSTER_EIO;
    }
    if (!ipc_file_path(endpoint))
        return place->told[0] ? bind_again(socket, place, why, why_size)
                              : bind_new(socket, options, place, why, why_size);
    if (bind_file(socket, endpoint, &place->file, why, why_size))
        return MUSTER_EIO;
    place->at.count = 1;
    (void)snprintf(place->at.text[0], ADDRESS_BYTES, "%s", endpoint);
    memmove(place->told, place->at.text[0], sizeof place->told);
    return 0;
}

void socket_close(void *socket, struct socket_place *place, int linger_ms)
{
    ipc_file_remove(&place->file);
    (void)zmq_setsockopt(socket, ZMQ_LINGER, &linger_ms, sizeof linger_ms);
    (void)zmq_close(socket);
}
