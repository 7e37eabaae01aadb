/* zmtp.c: the client's half of ZMTP 3, as far as a DEALER needs it. */
#include "tests/bench/zmtp.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define GREETING_BYTES 64
#define FLAG_MORE      1
#define FLAG_LONG      2
#define FLAG_COMMAND   4
#define FRAME_MAX      (64u << 20)
#define READ_BYTES     (256 * 1024)

enum stage { AWAITS_GREETING, AWAITS_WELCOME, AWAITS_READY, FLOWS };

static const uint8_t ready[] = "\5READY\013Socket-Type\0\0\0\6DEALER\010Identity\0\0\0";

void zmtp_init(struct zmtp *z)
{
    *z = (struct zmtp){.fd = -1};
    buf_init(&z->in, FRAME_MAX);
    buf_init(&z->out, FRAME_MAX);
}

void zmtp_fini(struct zmtp *z)
{
    zmtp_close(z);
    buf_fini(&z->in);
    buf_fini(&z->out);
}

void zmtp_close(struct zmtp *z)
{
    if (z->fd >= 0)
        (void)close(z->fd);
    z->fd = -1;
    z->at = z->put = 0;
    buf_reset(&z->in);
    buf_reset(&z->out);
}

static const char *mechanism(const struct zmtp *z)
{
    return z->curve.keys ? "CURVE" : "NULL";
}

int zmtp_open(struct zmtp *z, const struct sockaddr_in *to, const struct curve_client *keys)
{
    uint8_t greeting[GREETING_BYTES] = {[0] = 0xff, [9] = 0x7f, [10] = 3, [11] = 0};
    int one = 1;
    zmtp_close(z);
    z->curve.keys = keys;
    memcpy(greeting + 12, mechanism(z), strlen(mechanism(z)));
    z->fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (z->fd < 0)
        return -1;
    (void)setsockopt(z->fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
    z->stage = AWAITS_GREETING;
    if (buf_append(&z->out, greeting, sizeof greeting) ||
        (connect(z->fd, (const struct sockaddr *)to, sizeof *to) && errno != EINPROGRESS)) {
        int error = errno;
        zmtp_close(z);
        errno = error;
        return -1;
    }
    return 0;
}

bool zmtp_read(struct zmtp *z)
{
    static _Thread_local uint8_t room[READ_BYTES];
    if (z->at == z->in.len) {
        buf_reset(&z->in);
    } else if (z->at > 0) {
        memmove(z->in.data, z->in.data + z->at, z->in.len - z->at);
        z->in.len -= z->at;
    }
    z->at = 0;
    ssize_t got = recv(z->fd, room, sizeof room, 0);
    if (got < 0)
        return errno == EAGAIN || errno == EINTR;
    return got > 0 && buf_append(&z->in, room, (size_t)got) == 0;
}

bool zmtp_flush(struct zmtp *z)
{
    while (z->put < z->out.len) {
        ssize_t sent = send(z->fd, z->out.data + z->put, z->out.len - z->put, MSG_NOSIGNAL);
        if (sent < 0)
            return errno == EAGAIN || errno == EINTR;
        z->put += (size_t)sent;
    }
    z->put = 0;
    buf_reset(&z->out);
    return true;
}

static bool put_head(struct zmtp *z, uint8_t flags, size_t size)
{
    uint8_t head[9] = {flags, (uint8_t)size};
    size_t len = 2;
    if (size > 255) {
        head[0] |= FLAG_LONG;
        for (int i = 0; i < 8; i++)
            head[1 + i] = (uint8_t)((uint64_t)size >> (56 - 8 * i));
        len = 9;
    }
    return buf_append(&z->out, head, len) == 0;
}

/* With CURVE it goes in a MESSAGE, which tells the flags inside. */
static bool put_frame(struct zmtp *z, uint8_t flags, struct slice frame)
{
    if (!z->curve.keys)
        return put_head(z, flags, frame.len) && buf_append(&z->out, frame.data, frame.len) == 0;
    size_t len = frame.len + CURVEZMQ_SEAL_BYTES;
    uint8_t *message = put_head(z, 0, len) ? buf_reserve(&z->out, len) : NULL;
    if (!message)
        return false;
    curvezmq_seal(&z->curve, flags & FLAG_COMMAND ? CURVEZMQ_COMMAND : 0, frame, message);
    z->out.len += len;
    return true;
}

bool zmtp_put(struct zmtp *z, struct slice frame)
{
    return z->fd >= 0 && z->stage == FLOWS && put_frame(z, 0, frame);
}

/* A whole frame of `in`, or false. */
static bool take_frame(struct zmtp *z, uint8_t *ret_flags, struct slice *ret_body)
{
    const uint8_t *from = z->in.data + z->at;
    size_t have = z->in.len - z->at, head = 2;
    if (have < 2)
        return false;
    uint64_t len = from[1];
    if (from[0] & FLAG_LONG) {
        head = 9;
        if (have < head)
            return false;
        len = 0;
        for (int i = 0; i < 8; i++)
            len = len << 8 | from[1 + i];
    }
    if (len > FRAME_MAX || have - head < len)
        return false;
    *ret_flags = from[0];
    *ret_body = slice_of(from + head, (size_t)len);
    z->at += head + (size_t)len;
    return true;
}

/* Ours goes out at once: with CURVE that is HELLO, and our READY is a part of INITIATE. */
static bool take_greeting(struct zmtp *z)
{
    const uint8_t *greeting = z->in.data + z->at;
    const char *same = mechanism(z);
    if (greeting[0] != 0xff || greeting[10] < 3 ||
        memcmp(greeting + 12, same, strlen(same) + 1) != 0)
        return false;
    z->at += GREETING_BYTES;
    z->stage = z->curve.keys ? AWAITS_WELCOME : AWAITS_READY;
    if (z->curve.keys)
        return put_head(z, FLAG_COMMAND, CURVEZMQ_HELLO_BYTES) &&
               curvezmq_hello(&z->curve, z->curve.keys, &z->out);
    return put_frame(z, FLAG_COMMAND, slice_of(ready, sizeof ready));
}

/* PING carries a time to live and a context, which PONG returns. */
static enum zmtp_got take_command(struct zmtp *z, struct slice body)
{
    static const char ping[] = "\4PING", pong[] = "\4PONG";
    uint8_t answer[5 + 16];
    if (body.len < 7 || body.len > 7 + 16 || memcmp(body.data, ping, 5) != 0)
        return ZMTP_BROKEN;
    memcpy(answer, pong, 5);
    memcpy(answer + 5, body.data + 7, body.len - 7);
    return put_frame(z, FLAG_COMMAND, slice_of(answer, body.len - 2)) ? ZMTP_NOTHING : ZMTP_BROKEN;
}

/* WELCOME, then READY, which ends the handshake. */
static enum zmtp_got shake_hands(struct zmtp *z, struct slice body)
{
    if (z->stage == AWAITS_WELCOME) {
        const struct slice metadata = slice_of(ready + 6, sizeof ready - 6);
        z->stage = AWAITS_READY;
        return put_head(z, FLAG_COMMAND, CURVEZMQ_INITIATE_BYTES + metadata.len) &&
                       curvezmq_initiate(&z->curve, body, metadata, &z->out)
                   ? ZMTP_NOTHING
                   : ZMTP_BROKEN;
    }
    if (z->curve.keys ? !curvezmq_ready(&z->curve, body)
                      : body.len < 6 || memcmp(body.data, ready, 6) != 0)
        return ZMTP_BROKEN;
    z->stage = FLOWS;
    return ZMTP_OPEN;
}

/* What a MESSAGE of CURVE holds, opened where it lies. */
static bool unseal(struct zmtp *z, uint8_t *flags, struct slice *body)
{
    uint8_t bits, *message = z->in.data + (body->data - z->in.data);
    if (!curvezmq_open(&z->curve, message, body->len, &bits, body))
        return false;
    *flags = (bits & CURVEZMQ_MORE ? FLAG_MORE : 0) | (bits & CURVEZMQ_COMMAND ? FLAG_COMMAND : 0);
    return true;
}

enum zmtp_got zmtp_next(struct zmtp *z, struct slice *ret_frame)
{
    uint8_t flags;
    struct slice body;
    if (z->stage == AWAITS_GREETING) {
        if (z->in.len - z->at < GREETING_BYTES)
            return ZMTP_NOTHING;
        if (!take_greeting(z))
            return ZMTP_BROKEN;
    }
    while (take_frame(z, &flags, &body)) {
        enum zmtp_got got = ZMTP_MESSAGE;
        if (z->stage == FLOWS && z->curve.keys && !unseal(z, &flags, &body))
            return ZMTP_BROKEN;
        if (z->stage != FLOWS)
            got = flags & FLAG_COMMAND ? shake_hands(z, body) : ZMTP_BROKEN;
        else if (flags & FLAG_COMMAND)
            got = take_command(z, body);
        else if (flags & FLAG_MORE)
            got = ZMTP_BROKEN;
        *ret_frame = body;
        if (got != ZMTP_NOTHING)
            return got;
    }
    return ZMTP_NOTHING;
}
