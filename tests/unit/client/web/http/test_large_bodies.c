/* test_large_bodies.c: an overdue body leaves the line only if the delay is its client's. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "client/web/http/connections.h"
#include "client/web/http/large_bodies.h"
#include "proto/base/os/clock.h"

#define BODY_BYTES (16u << 20) /* enough to make the next body wait */
#define HOUR_MS    3600000

enum client_action { SENDS_NOTHING, SENDS_MORE, HANGS_UP };

/* Whether a body still holds up the next one, an hour after its turn began. */
static bool keeps_overdue_turn(enum connection_phase phase, enum client_action action)
{
    int ends[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
    struct connection peer = {.fd = ends[0], .phase = phase};
    struct request request = {.peer = &peer, .body_size = BODY_BYTES};
    struct body_turn first = {.request = &request}, next = {.request = &request};
    struct large_bodies bodies = {0};
    list_init(&bodies.line);

    assert_true(large_bodies_may_read(&bodies, &first, BODY_BYTES - 1));
    if (action == SENDS_MORE)
        assert_int_equal(write(ends[1], " ", 1), 1);
    if (action == HANGS_UP)
        assert_int_equal(shutdown(ends[1], SHUT_WR), 0);
    large_bodies_tick(&bodies, clock_ms() + HOUR_MS, NULL);
    bool next_waits = !large_bodies_may_read(&bodies, &next, 1);

    (void)close(ends[0]);
    (void)close(ends[1]);
    return next_waits;
}

static void test_a_body_keeps_its_turn_while_the_server_is_behind(void **state)
{
    (void)state;
    assert_true(keeps_overdue_turn(CONNECTION_SENDS, SENDS_MORE));
}

static void test_a_client_that_stops_sending_loses_its_turn(void **state)
{
    (void)state;
    assert_false(keeps_overdue_turn(CONNECTION_SENDS, SENDS_NOTHING));
    assert_false(keeps_overdue_turn(CONNECTION_SENDS, HANGS_UP));
}

static void test_a_pipelined_request_does_not_extend_the_turn(void **state)
{
    (void)state;
    assert_false(keeps_overdue_turn(CONNECTION_OURS, SENDS_MORE));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_body_keeps_its_turn_while_the_server_is_behind),
        cmocka_unit_test(test_a_client_that_stops_sending_loses_its_turn),
        cmocka_unit_test(test_a_pipelined_request_does_not_extend_the_turn),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
