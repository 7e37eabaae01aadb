/* test_transport.c: the TCP options of muster's sockets, and polling those sockets. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <sys/eventfd.h>
#include <zmq.h>

#include "proto/base/os/thread.h"
#include "proto/conn/conn.h"
#include "proto/conn/transport.h"

static int get_option(void *socket, int name)
{
    int value = -1;
    size_t size = sizeof value;
    assert_int_equal(zmq_getsockopt(socket, name, &value, &size), 0);
    return value;
}

/* A connection whose other end is gone is over after 45 s, whether something is on its way or not.
 */
static void sockets_get_the_options_that_end_a_dead_connection(void **state)
{
    static const struct transport_option own = {ZMQ_SNDHWM, 7};
    void *context = transport_context();
    void *socket = zmq_socket(context, ZMQ_DEALER);
    (void)state;
    assert_int_equal(transport_set_options(socket, &own, 1), 0);
    assert_int_equal(get_option(socket, ZMQ_TCP_KEEPALIVE), 1);
    assert_int_equal(get_option(socket, ZMQ_TCP_KEEPALIVE_IDLE), 30);
    assert_int_equal(get_option(socket, ZMQ_TCP_KEEPALIVE_INTVL), 5);
    assert_int_equal(get_option(socket, ZMQ_TCP_KEEPALIVE_CNT), 3);
    assert_int_equal(get_option(socket, ZMQ_TCP_MAXRT), 45000);
    assert_int_equal(get_option(socket, ZMQ_LINGER), 0);
    assert_int_equal(get_option(socket, ZMQ_SNDHWM), 7);
    assert_int_equal(zmq_close(socket), 0);
    assert_int_equal(zmq_ctx_term(context), 0);
}

static void connections_to_a_broker_rely_on_keepalive_instead_of_zmtp_heartbeats(void **state)
{
    static const int types[] = {ZMQ_DEALER, ZMQ_SUB};
    void *context = transport_context();
    (void)state;
    for (size_t i = 0; i < sizeof types / sizeof types[0]; i++) {
        struct conn c;
        conn_init(&c, context, types[i], "ipc://@muster-test-nobody", NULL);
        conn_open(&c, 0);
        assert_int_equal(conn_step(&c, 0), CONN_NOTHING);
        assert_int_equal(get_option(c.socket, ZMQ_HEARTBEAT_IVL), 0);
        assert_int_equal(get_option(c.socket, ZMQ_TCP_KEEPALIVE), 1);
        conn_fini(&c, 0);
    }
    assert_int_equal(zmq_ctx_term(context), 0);
}

/* A socket's descriptor tells of a message only once, and not at all if a send came first. */
static void poll_reports_a_message_until_it_is_read(void **state)
{
    void *context = transport_context();
    void *ours = zmq_socket(context, ZMQ_PAIR), *theirs = zmq_socket(context, ZMQ_PAIR);
    zmq_pollitem_t items[] = {{.socket = ours, .events = ZMQ_POLLIN},
                              {.fd = eventfd(0, EFD_CLOEXEC), .events = ZMQ_POLLIN}};
    (void)state;
    assert_int_equal(zmq_bind(ours, "inproc://pair"), 0);
    assert_int_equal(zmq_connect(theirs, "inproc://pair"), 0);
    assert_int_equal(transport_poll(items, 2, 0), 0);
    assert_int_equal(zmq_send(theirs, "", 0, 0), 0);
    assert_int_equal(zmq_send(ours, "", 0, 0), 0);
    assert_int_equal(transport_poll(items, 2, -1), 1);
    assert_true(thread_wake(items[1].fd));
    assert_int_equal(transport_poll(items, 2, -1), 2);
    items[0].events = 0;
    assert_int_equal(transport_poll(items, 2, -1), 1);
    assert_int_equal(items[1].revents, ZMQ_POLLIN);
    items[0].events = ZMQ_POLLIN;
    assert_int_equal(zmq_recv(ours, NULL, 0, 0), 0);
    assert_true(thread_clear_wakeup(items[1].fd));
    assert_int_equal(transport_poll(items, 2, 0), 0);
    assert_int_equal(close(items[1].fd) | zmq_close(ours) | zmq_close(theirs), 0);
    assert_int_equal(zmq_ctx_term(context), 0);
}

/* Reading a socket's events also fails when a signal arrives, but a test cannot time that. */
static void poll_reports_a_socket_whose_events_cannot_be_read(void **state)
{
    void *context = transport_context();
    zmq_pollitem_t item = {.socket = zmq_socket(context, ZMQ_PAIR), .events = ZMQ_POLLIN};
    (void)state;
    assert_int_equal(zmq_ctx_shutdown(context), 0);
    assert_int_equal(transport_poll(&item, 1, 0), 1);
    assert_int_equal(zmq_close(item.socket), 0);
    assert_int_equal(zmq_ctx_term(context), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(sockets_get_the_options_that_end_a_dead_connection),
        cmocka_unit_test(connections_to_a_broker_rely_on_keepalive_instead_of_zmtp_heartbeats),
        cmocka_unit_test(poll_reports_a_message_until_it_is_read),
        cmocka_unit_test(poll_reports_a_socket_whose_events_cannot_be_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
