/* router.c: routes, frames and counters of one ROUTER socket. */
#include "broker/net/router.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <zmq.h>

#include "broker/net/socket.h"
#include "proto/base/limits.h"
#include "proto/conn/socket_info.h"

/* libzmq's own routing IDs: a zero byte and a 32-bit number. Anything else was chosen by the
 * peer. */
#define ROUTING_ID_BYTES 5
/* Set in every route, so that none is 0. The bits above it are the number of the sender's key: a
 * peer may claim the routing ID of a connection that has ended, and must not be confused with its
 * former owner. (For sending, libzmq only uses the ID.) */
#define ROUTE_MARK      (UINT64_C(1) << 32)
#define ROUTE_KEY_SHIFT 33

/* libzmq keeps frames of up to the size of its receive buffer inside that buffer, so a reference to
 * 100 bytes would hold 8 KiB. Such frames are copied. Larger ones have memory of their own and are
 * kept by reference. */
#define COPY_BELOW_BYTES 8192

/* Frames above this size count towards max_unsent. */
#define LARGE_BYTES 8192

/* Limits the messages that wait here per peer, since each can use memory for this many frames. TCP
 * slows down peers that send faster. In the other direction, credit limits the jobs, and
 * acknowledgements are small, so there is room for those of a client's whole window. Twice
 * that, because libzmq counts a message as waiting until half of the limit has been sent. */
#define RECEIVE_MAX 64
#define SEND_MAX    (2 * CLIENT_WINDOW_SUBMITS)

/* Shared with libzmq's threads, which free large frames; exists until the last one is freed. */
struct unsent {
    atomic_size_t bytes;
    atomic_uint refs;
};

struct router {
    void *socket;
    const struct keyring *keys; /* NULL: no keys are used */
    size_t max_unsent;
    struct unsent *unsent;
    zmq_msg_t id, frame; /* reused for each message */
    int source_fd;       /* of the latest message */
    uint64_t counters[ROUTER_COUNT_MAX];
    struct socket_place place;
};

/* A received frame kept by reference. */
struct held_frame {
    struct blob blob;
    zmq_msg_t message;
};

/* A large frame that is being sent, in front of its bytes. */
struct large_frame {
    struct unsent *unsent;
    size_t size;
    /* passes it to the libzmq thread that frees it, since otherwise only libzmq would synchronize
     * them */
    atomic_bool filled;
};

static const char *const count_names[] = {
#define COUNT(symbol, name, about) [ROUTER_##symbol] = name,
#include "broker/net/router.def"
};

static const char *const count_abouts[] = {
#define COUNT(symbol, name, about) [ROUTER_##symbol] = about,
#include "broker/net/router.def"
};

static void unsent_unref(struct unsent *u)
{
    if (u && atomic_fetch_sub(&u->refs, 1) == 1)
        free(u);
}

static int prepare(struct router *r, void *context, const struct router_options *options, char *why,
                   size_t why_size)
{
    int mandatory = 1;
    r->max_unsent = options->max_unsent;
    r->keys = options->keys;
    r->unsent = calloc(1, sizeof *r->unsent);
    r->socket = r->unsent ? zmq_socket(context, ZMQ_ROUTER) : NULL;
    if (r->unsent)
        atomic_store(&r->unsent->refs, 1);
    if (!r->socket ||
        zmq_setsockopt(r->socket, ZMQ_ROUTER_MANDATORY, &mandatory, sizeof mandatory)) {
        snprintf(why, why_size, "cannot create a socket: %s", zmq_strerror(errno));
        return MUSTER_EIO;
    }
    const struct socket_options tuning = {.endpoint = options->endpoint,
                                          .identity = options->identity,
                                          .listener = options->listener,
                                          .max_frame = (int64_t)options->max_frame,
                                          .receive_max = RECEIVE_MAX,
                                          .send_max = SEND_MAX};
    return socket_bind(r->socket, &tuning, &r->place, why, why_size);
}

int router_open(struct router **ret, void *context, const struct router_options *options, char *why,
                size_t why_size)
{
    struct router *r = calloc(1, sizeof *r);
    if (!r) {
        snprintf(why, why_size, "out of memory");
        return MUSTER_ENOMEM;
    }
    zmq_msg_init(&r->id);
    zmq_msg_init(&r->frame);
    int error = prepare(r, context, options, why, why_size);
    if (error)
        router_close(&r, 0);
    else
        *ret = r;
    return error;
}

void router_close(struct router **router, int linger_ms)
{
    struct router *r = *router;
    if (!r)
        return;
    zmq_msg_close(&r->id);
    zmq_msg_close(&r->frame);
    if (r->socket)
        socket_close(r->socket, &r->place, linger_ms);
    unsent_unref(r->unsent);
    free(r);
    *router = NULL;
}

const char *router_endpoint(const struct router *r)
{
    return r->place.told;
}

void *router_socket(struct router *r)
{
    return r->socket;
}

uint64_t router_counter(const struct router *r, enum router_count which)
{
    return r->counters[which];
}

const char *router_count_name(enum router_count which)
{
    return count_names[which];
}

const char *router_count_about(enum router_count which)
{
    return count_abouts[which];
}

/* ---- receiving ---- */

static void release_held(struct blob *blob)
{
    struct held_frame *held = (struct held_frame *)blob;
    zmq_msg_close(&held->message);
    free(held);
}

/* Takes the content of `message`, which is then empty. NULL when out of memory. */
static struct blob *frame_blob(zmq_msg_t *message)
{
    size_t size = zmq_msg_size(message);
    if (size <= COPY_BELOW_BYTES)
        return blob_copy(slice_of(zmq_msg_data(message), size));
    struct held_frame *held = malloc(sizeof *held);
    if (!held)
        return NULL;
    zmq_msg_init(&held->message);
    zmq_msg_move(&held->message, message);
    held->blob = (struct blob){
        .refs = 1, .bytes = slice_of(zmq_msg_data(&held->message), size), .release = release_held};
    return &held->blob;
}

/* Returns 0 if the routing ID is not one of libzmq's own. */
static uint64_t route_of(zmq_msg_t *id)
{
    const uint8_t *b = zmq_msg_data(id);
    if (zmq_msg_size(id) != ROUTING_ID_BYTES || b[0] != 0)
        return 0;
    return ROUTE_MARK | slice_u32_at(slice_of(b + 1, 4), 0);
}

static void skip_rest(struct router *r)
{
    while (zmq_msg_more(&r->frame) && zmq_msg_recv(&r->frame, r->socket, ZMQ_DONTWAIT) >= 0)
        ;
}

/* Returns the owner of the connection, as determined by the ZAP handler. The frame with the routing
 * ID does not have this property, because libzmq 4.3.4 reads it ahead. */
static struct principal *sender_of(const struct router *r, zmq_msg_t *frame)
{
    return r->keys ? keyring_of_user(r->keys, zmq_msg_gets(frame, "User-Id")) : &principal_anyone;
}

bool router_receive(struct router *r, uint64_t *ret_route, struct principal **ret_sender,
                    struct blob **ret_frame)
{
    while (zmq_msg_recv(&r->id, r->socket, ZMQ_DONTWAIT) >= 0) {
        if (!zmq_msg_more(&r->id)) {
            r->counters[ROUTER_MULTIPART]++; /* only a routing ID, without a frame */
            continue;
        }
        if (zmq_msg_recv(&r->frame, r->socket, ZMQ_DONTWAIT) < 0)
            return false;
        uint64_t route = route_of(&r->id);
        if (zmq_msg_more(&r->frame) || !route) {
            r->counters[route ? ROUTER_MULTIPART : ROUTER_ROUTING_ID]++;
            skip_rest(r);
            continue;
        }
        *ret_sender = sender_of(r, &r->frame);
        r->source_fd = zmq_msg_get(&r->frame, ZMQ_SRCFD);
        *ret_frame = frame_blob(&r->frame);
        *ret_route = route | (uint64_t)(*ret_sender ? (*ret_sender)->number : 0) << ROUTE_KEY_SHIFT;
        if (*ret_frame)
            return true;
        r->counters[ROUTER_NO_MEMORY]++;
    }
    return false;
}

int router_source_fd(const struct router *r)
{
    return r->source_fd;
}

bool router_owns_fd(const struct router *r, int fd)
{
    const char *endpoint = r->place.told;
    bool is_tcp = strncmp(endpoint, "tcp://", strlen("tcp://")) == 0;
    unsigned long port = is_tcp ? strtoul(strrchr(endpoint, ':') + 1, NULL, 10) : 0;
    return socket_local_port(fd) == port;
}

/* ---- sending ---- */

static void free_large(void *data, void *hint)
{
    struct large_frame *large = hint;
    (void)data;
    (void)atomic_load_explicit(&large->filled, memory_order_acquire);
    atomic_fetch_sub(&large->unsent->bytes, large->size);
    unsent_unref(large->unsent);
    free(large);
}

static bool make_large(struct router *r, zmq_msg_t *message, struct slice frame)
{
    struct large_frame *large = NULL;
    if (atomic_load(&r->unsent->bytes) + frame.len > r->max_unsent ||
        !(large = malloc(sizeof *large + frame.len))) {
        r->counters[ROUTER_UNSENT_FULL]++;
        return false;
    }
    large->unsent = r->unsent;
    large->size = frame.len;
    memcpy(large + 1, frame.data, frame.len);
    atomic_store_explicit(&large->filled, true, memory_order_release);
    if (zmq_msg_init_data(message, large + 1, frame.len, free_large, large)) {
        free(large);
        return false;
    }
    atomic_fetch_add(&r->unsent->bytes, frame.len);
    atomic_fetch_add(&r->unsent->refs, 1);
    return true;
}

static bool make_message(struct router *r, zmq_msg_t *message, struct slice frame)
{
    if (frame.len > LARGE_BYTES)
        return make_large(r, message, frame);
    if (zmq_msg_init_size(message, frame.len))
        return false;
    memcpy(zmq_msg_data(message), frame.data, frame.len);
    return true;
}

bool router_send(struct router *r, uint64_t route, struct slice frame)
{
    zmq_msg_t message;
    uint8_t id[ROUTING_ID_BYTES] = {0, (uint8_t)route, (uint8_t)(route >> 8),
                                    (uint8_t)(route >> 16), (uint8_t)(route >> 24)};
    if (!make_message(r, &message, frame))
        return false;
    if (zmq_send(r->socket, id, sizeof id, ZMQ_SNDMORE | ZMQ_DONTWAIT) < 0 ||
        zmq_msg_send(&message, r->socket, ZMQ_DONTWAIT) < 0) {
        r->counters[errno == EAGAIN ? ROUTER_SLOW_PEER : ROUTER_UNREACHABLE]++;
        zmq_msg_close(&message);
        return false;
    }
    return true;
}
