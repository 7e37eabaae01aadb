/* zap.c: requests with seven frames, replies with six. */
#include "broker/net/zap.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <zmq.h>

#include "broker/net/refusals.h"
#include "proto/base/map.h"
#include "proto/base/os/clock.h"
#include "proto/conn/curve.h"

#define ENDPOINT  "inproc://zeromq.zap.01"
#define FRAME_MAX 256

struct zap {
    void *socket;
    const struct keyring *keys;
    zap_refusal_fn *on_refusal;
    void *user;
    struct refusals refusals;
};

/* The frames of a request, in this order. */
enum part { VERSION, REQUEST_ID, DOMAIN, ADDRESS, ROUTING_ID, MECHANISM, CREDENTIALS, PART_COUNT };

struct zap_request {
    struct slice parts[PART_COUNT];
    uint32_t count; /* number of frames received */
    uint8_t bytes[PART_COUNT][FRAME_MAX];
};

static const struct {
    enum listener listener;
    const char *domain;
} listeners[] = {
    {LISTENER_BACKEND, "backend"}, {LISTENER_FRONTEND, "frontend"}, {LISTENER_FEED, "feed"}};

const char *zap_domain(enum listener listener)
{
    for (size_t i = 0; i < sizeof listeners / sizeof listeners[0]; i++)
        if (listeners[i].listener == listener)
            return listeners[i].domain;
    return "";
}

int zap_open(struct zap **ret, void *context, const struct keyring *keys,
             zap_refusal_fn *on_refusal, void *user, char *why, size_t why_size)
{
    struct zap *z = calloc(1, sizeof *z);
    if (!z) {
        (void)snprintf(why, why_size, "out of memory");
        return MUSTER_ENOMEM;
    }
    *z = (struct zap){.keys = keys, .on_refusal = on_refusal, .user = user};
    z->socket = zmq_socket(context, ZMQ_REP);
    if (z->socket && zmq_bind(z->socket, ENDPOINT) == 0) {
        *ret = z;
        return 0;
    }
    (void)snprintf(why, why_size, "cannot set up the authentication handler: %s",
                   zmq_strerror(errno));
    zap_close(&z);
    return MUSTER_EIO;
}

void zap_close(struct zap **zap)
{
    struct zap *z = *zap;
    int linger_ms = 0;
    if (!z)
        return;
    if (z->socket) {
        (void)zmq_setsockopt(z->socket, ZMQ_LINGER, &linger_ms, sizeof linger_ms);
        (void)zmq_close(z->socket);
    }
    free(z);
    *zap = NULL;
}

void *zap_socket(struct zap *zap)
{
    return zap->socket;
}

/* ---- a request ---- */

/* Receives all frames of a request, whatever they are; returns false if there is none. */
static bool receive(struct zap *z, struct zap_request *r)
{
    int more = 1;
    size_t size = sizeof more;
    for (r->count = 0; more; r->count++) {
        uint8_t beyond[FRAME_MAX];
        uint8_t *to = r->count < PART_COUNT ? r->bytes[r->count] : beyond;
        int got = zmq_recv(z->socket, to, FRAME_MAX, ZMQ_DONTWAIT);
        if (got < 0)
            return false;
        if (r->count < PART_COUNT)
            r->parts[r->count] = slice_of(to, (size_t)(got < FRAME_MAX ? got : FRAME_MAX));
        if (zmq_getsockopt(z->socket, ZMQ_RCVMORE, &more, &size))
            return false;
    }
    return true;
}

/* Returns why it is refused, or NULL if it is accepted. */
static const char *judge(const struct zap *z, const struct zap_request *r,
                         struct zap_refusal *about)
{
    if (r->count < MECHANISM + 1 || !slice_is(r->parts[VERSION], "1.0"))
        return "unknown ZAP request";
    about->address = r->parts[ADDRESS];
    for (size_t i = 0; i < sizeof listeners / sizeof listeners[0]; i++)
        if (slice_is(r->parts[DOMAIN], listeners[i].domain))
            about->listener = listeners[i].listener;
    if (!about->listener)
        return "unknown socket";
    if (r->count != PART_COUNT || !slice_is(r->parts[MECHANISM], "CURVE") ||
        r->parts[CREDENTIALS].len != CURVE_KEY_BYTES)
        return "the peer presented no key";
    about->public_key = r->parts[CREDENTIALS];
    about->key = keyring_find(z->keys, about->public_key.data);
    if (!about->key)
        return "the peer's key is not in the keys file";
    if (principal_may_connect(about->key, about->listener))
        return NULL;
    if (!about->key->roles)
        return "the peer's key was removed from the keys file";
    return about->listener == LISTENER_FEED
               ? "the feed requires a monitor or admin key with access to all queues"
               : "the peer's key is not valid for this socket";
}

/* ---- the reply ---- */

static void reply(struct zap *z, const struct zap_request *r, const char *code, const char *text,
                  const char *user_id)
{
    const struct slice parts[] = {
        slice_str("1.0"),   r->count > REQUEST_ID ? r->parts[REQUEST_ID] : SLICE_EMPTY,
        slice_str(code),    slice_str(text),
        slice_str(user_id), SLICE_EMPTY};
    const size_t count = sizeof parts / sizeof parts[0];
    for (size_t i = 0; i < count; i++)
        (void)zmq_send(z->socket, parts[i].data, parts[i].len,
                       ZMQ_DONTWAIT | (i + 1 < count ? ZMQ_SNDMORE : 0));
}

static void tell(struct zap *z, struct zap_refusal *about)
{
    const struct slice who[] = {about->public_key, about->address, slice_str(about->reason)};
    uint64_t hash = about->listener;
    for (size_t i = 0; i < sizeof who / sizeof who[0]; i++)
        hash = hash * 31 + hash_bytes(who[i]);
    if (refusals_count_should_log(&z->refusals, hash, clock_ms(), &about->times))
        z->on_refusal(z->user, about);
}

static void answer(struct zap *z, const struct zap_request *r, bool full)
{
    char user_id[CURVE_TEXT_BYTES];
    struct zap_refusal about = {0};
    const char *code = "400";
    about.reason = judge(z, r, &about);
    if (!about.reason && full) {
        code = "300"; /* the peer may try again */
        about.reason = "the broker has too many connections";
    }
    if (!about.reason) {
        curve_format(about.public_key.data, user_id);
        reply(z, r, "200", "", user_id);
        return;
    }
    reply(z, r, code, "", "");
    tell(z, &about);
}

void zap_serve(struct zap *z, uint32_t budget, bool full)
{
    struct zap_request r;
    for (uint32_t i = 0; i < budget && receive(z, &r); i++)
        answer(z, &r, full);
}
