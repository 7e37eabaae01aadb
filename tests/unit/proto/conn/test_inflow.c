/* test_inflow.c: what the kernel reports about a real TCP connection, in virtual time. */
#include <netinet/in.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "proto/base/limits.h"
#include "proto/conn/inflow.h"
#include "proto/conn/socket_info.h"

#define SEGMENT 1400

enum { SENDER, RECEIVER };
static int ends[2];
static struct inflow inflow;
static uint64_t now;

static int setup(void **state)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    (void)state;
    assert_int_equal(bind(listener, (struct sockaddr *)&address, sizeof address), 0);
    assert_int_equal(listen(listener, 1), 0);
    address.sin_port = htons(socket_local_port(listener));
    ends[SENDER] = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(connect(ends[SENDER], (struct sockaddr *)&address, sizeof address), 0);
    ends[RECEIVER] = accept(listener, NULL, NULL);
    inflow_init(&inflow, ends[RECEIVER]);
    return close(listener);
}

static int teardown(void **state)
{
    (void)state;
    return close(ends[SENDER]) | close(ends[RECEIVER]);
}

/* Lets a second pass, in which so many bytes arrive. */
static bool is_arriving_after(size_t count)
{
    static char bytes[SEGMENT];
    assert_int_equal(send(ends[SENDER], bytes, count, MSG_NOSIGNAL), count);
    assert_int_equal(recv(ends[RECEIVER], bytes, count, MSG_WAITALL), count);
    now += 1000;
    return inflow_is_arriving(&inflow, now);
}

static void take_first_count(void)
{
    assert_false(is_arriving_after(SEGMENT));
    if (socket_bytes_received(ends[RECEIVER]) == 0)
        skip(); /* this kernel does not report bytes */
}

static void neither_pings_nor_whole_messages_count(void **state)
{
    (void)state;
    take_first_count();
    for (int i = 0; i < 20; i++)
        assert_false(is_arriving_after(50));
    assert_true(is_arriving_after(SEGMENT));
    inflow_on_message(&inflow, now);
    assert_false(is_arriving_after(SEGMENT));
    assert_false(inflow_is_overdue(&inflow, now + TRANSFER_MAX_MS + 1));
}

static void a_message_that_never_ends_stops_counting(void **state)
{
    (void)state;
    take_first_count();
    for (int i = 0; i <= TRANSFER_MAX_MS / 1000; i++)
        assert_true(is_arriving_after(SEGMENT));
    assert_false(is_arriving_after(SEGMENT));
    assert_true(inflow_is_overdue(&inflow, now));
}

static void nothing_counts_where_bytes_are_not_reported(void **state)
{
    assert_int_equal(teardown(state), 0);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
    inflow_init(&inflow, ends[RECEIVER]);
    for (int i = 0; i < 3; i++)
        assert_false(is_arriving_after(SEGMENT));
}

static void a_reused_descriptor_is_not_disconnected(void **state)
{
    uint64_t former = socket_identity(ends[RECEIVER]);
    char byte;
    assert_int_equal(teardown(state), 0);
    assert_int_equal(socket_identity(ends[RECEIVER]), 0);
    assert_int_equal(setup(state), 0);
    socket_disconnect(ends[RECEIVER], former);
    assert_int_equal(send(ends[RECEIVER], "x", 1, MSG_NOSIGNAL), 1);
    socket_disconnect(ends[RECEIVER], socket_identity(ends[RECEIVER]));
    assert_int_equal(recv(ends[SENDER], &byte, 1, 0), 1);
    assert_int_equal(recv(ends[SENDER], &byte, 1, 0), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(neither_pings_nor_whole_messages_count),
        TEST(a_message_that_never_ends_stops_counting),
        TEST(nothing_counts_where_bytes_are_not_reported),
        TEST(a_reused_descriptor_is_not_disconnected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
