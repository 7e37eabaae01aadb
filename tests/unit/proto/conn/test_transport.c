/* test_transport.c: what a socket of ours has of TCP's options. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <zmq.h>

#include "proto/conn/transport.h"

static int option(void *socket, int name)
{
    int value = -1;
    size_t size = sizeof value;
    assert_int_equal(zmq_getsockopt(socket, name, &value, &size), 0);
    return value;
}

/* A connection whose other end is gone is over after 45 s, whether something is on its way or not.
 */
static void a_dead_connection_ends(void **state)
{
    static const struct transport_option own = {ZMQ_SNDHWM, 7};
    void *context = transport_context();
    void *socket = zmq_socket(context, ZMQ_DEALER);
    (void)state;
    assert_int_equal(transport_set(socket, &own, 1), 0);
    assert_int_equal(option(socket, ZMQ_TCP_KEEPALIVE), 1);
    assert_int_equal(option(socket, ZMQ_TCP_KEEPALIVE_IDLE), 30);
    assert_int_equal(option(socket, ZMQ_TCP_KEEPALIVE_INTVL), 5);
    assert_int_equal(option(socket, ZMQ_TCP_KEEPALIVE_CNT), 3);
    assert_int_equal(option(socket, ZMQ_TCP_MAXRT), 45000);
    assert_int_equal(option(socket, ZMQ_LINGER), 0);
    assert_int_equal(option(socket, ZMQ_SNDHWM), 7);
    assert_int_equal(zmq_close(socket), 0);
    assert_int_equal(zmq_ctx_term(context), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_dead_connection_ends)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
