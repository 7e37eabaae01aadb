/* test_zmtp.c: our ZMTP, in clear and with CURVE, against a ROUTER of libzmq. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <arpa/inet.h>
#include <cmocka.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <zmq.h>

#include "tests/bench/zmtp.h"

#define WAIT_MS   5000
#define MAX_FRAME 100000

struct rig {
    void *context, *router;
    struct sockaddr_in address;
    struct curve_client keys;
    struct zmtp peer;
};

static void open_rig(struct rig *r, bool curve)
{
    struct curve_identity own;
    char endpoint[64] = "";
    size_t size = sizeof endpoint;
    int zero = 0, one = 1;
    uint16_t port = 0;
    *r = (struct rig){.context = zmq_ctx_new()};
    r->router = zmq_socket(r->context, ZMQ_ROUTER);
    zmq_setsockopt(r->router, ZMQ_LINGER, &zero, sizeof zero);
    if (curve) {
        assert_int_equal(curve_make("server", &own), 0);
        assert_int_equal(curve_make("client", &r->keys.own), 0);
        memcpy(r->keys.server_keys[0], own.public_key, sizeof own.public_key);
        zmq_setsockopt(r->router, ZMQ_CURVE_SERVER, &one, sizeof one);
        zmq_setsockopt(r->router, ZMQ_CURVE_SECRETKEY, own.secret_key, sizeof own.secret_key);
    }
    zmq_setsockopt(r->router, ZMQ_HEARTBEAT_IVL, &(int){20}, sizeof(int));
    assert_int_equal(zmq_bind(r->router, "tcp://127.0.0.1:*"), 0);
    assert_int_equal(zmq_getsockopt(r->router, ZMQ_LAST_ENDPOINT, endpoint, &size), 0);
    assert_int_equal(sscanf(endpoint, "tcp://127.0.0.1:%hu", &port), 1);
    r->address = (struct sockaddr_in){
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    zmtp_init(&r->peer);
    assert_int_equal(zmtp_open(&r->peer, &r->address, curve ? &r->keys : NULL), 0);
}

static void close_rig(struct rig *r)
{
    zmtp_fini(&r->peer);
    zmq_close(r->router);
    zmq_ctx_term(r->context);
}

/* What comes next, sending what waits; ZMTP_BROKEN also when the connection ends. */
static enum zmtp_got await(struct rig *r, struct slice *ret_frame)
{
    for (;;) {
        enum zmtp_got got = zmtp_next(&r->peer, ret_frame);
        if (got != ZMTP_NOTHING)
            return got;
        short events = (short)(POLLIN | (zmtp_waits(&r->peer) ? POLLOUT : 0));
        struct pollfd item = {.fd = r->peer.fd, .events = events};
        assert_true(poll(&item, 1, WAIT_MS) > 0);
        if (!zmtp_flush(&r->peer) || ((item.revents & ~POLLOUT) && !zmtp_read(&r->peer)))
            return ZMTP_BROKEN;
    }
}

/* The router returns a frame of each length; what the peer gets must be the same. */
static void echo(struct rig *r, size_t len)
{
    static uint8_t sent[MAX_FRAME], returned[MAX_FRAME];
    struct slice frame;
    uint8_t route[16];
    for (size_t i = 0; i < len; i++)
        sent[i] = (uint8_t)(i * 7 + len);
    assert_true(zmtp_put(&r->peer, slice_of(sent, len)));
    while (zmtp_waits(&r->peer)) {
        struct pollfd item = {.fd = r->peer.fd, .events = POLLOUT};
        assert_true(poll(&item, 1, WAIT_MS) > 0);
        assert_true(zmtp_flush(&r->peer));
    }
    int route_len = zmq_recv(r->router, route, sizeof route, 0);
    assert_true(route_len > 0);
    assert_int_equal(zmq_recv(r->router, returned, sizeof returned, 0), len);
    assert_int_equal(zmq_send(r->router, route, (size_t)route_len, ZMQ_SNDMORE), route_len);
    assert_int_equal(zmq_send(r->router, returned, len, 0), len);
    assert_int_equal(await(r, &frame), ZMTP_MESSAGE);
    assert_true(slice_eq(frame, slice_of(sent, len)));
}

static void exchange(bool curve)
{
    static const size_t lengths[] = {0, 1, 200, 222, 223, 255, 256, 5000, MAX_FRAME};
    struct rig r;
    struct slice frame;
    open_rig(&r, curve);
    assert_int_equal(await(&r, &frame), ZMTP_OPEN);
    for (size_t i = 0; i < sizeof lengths / sizeof lengths[0]; i++)
        echo(&r, lengths[i]);
    close_rig(&r);
}

static void frames_in_clear(void **state)
{
    (void)state;
    exchange(false);
}

static void frames_with_curve(void **state)
{
    (void)state;
    exchange(true);
}

/* A PONG is put into the buffer, and the connection goes on. */
static void answers_pings(void **state)
{
    (void)state;
    for (int curve = 0; curve <= 1; curve++) {
        struct rig r;
        struct slice frame;
        open_rig(&r, curve);
        assert_int_equal(await(&r, &frame), ZMTP_OPEN);
        while (!zmtp_waits(&r.peer)) {
            struct pollfd item = {.fd = r.peer.fd, .events = POLLIN};
            assert_true(poll(&item, 1, WAIT_MS) > 0);
            assert_true(zmtp_read(&r.peer));
            assert_int_equal(zmtp_next(&r.peer, &frame), ZMTP_NOTHING);
        }
        echo(&r, 100);
        close_rig(&r);
    }
}

static void another_server(void **state)
{
    struct rig r;
    struct slice frame;
    (void)state;
    open_rig(&r, true);
    /* In time for HELLO: a key that is one, but not the server's. */
    memcpy(r.keys.server_keys[0], r.keys.own.public_key, sizeof r.keys.own.public_key);
    assert_int_equal(await(&r, &frame), ZMTP_BROKEN);
    close_rig(&r);
}

static void another_mechanism(void **state)
{
    struct rig r;
    struct slice frame;
    (void)state;
    open_rig(&r, true);
    assert_int_equal(zmtp_open(&r.peer, &r.address, NULL), 0);
    assert_int_equal(await(&r, &frame), ZMTP_BROKEN);
    close_rig(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(frames_in_clear),   cmocka_unit_test(frames_with_curve),
        cmocka_unit_test(answers_pings),     cmocka_unit_test(another_server),
        cmocka_unit_test(another_mechanism),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
