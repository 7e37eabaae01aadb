/* test_refusals.c: how often the refusals of one peer are logged. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/net/refusals.h"

static struct refusals refusals;

static int set_up(void **state)
{
    (void)state;
    refusals = (struct refusals){0};
    return 0;
}

/* Adds `tries` refusals, and returns how many of them are to be logged. `times` gets the total that
 * the last such line reports. */
static int add_and_count_logged(uint64_t hash, int tries, uint64_t now_ms, uint64_t *times)
{
    uint64_t n;
    int count = 0;
    for (int i = 0; i < tries; i++) {
        if (refusals_count_should_log(&refusals, hash, now_ms, &n)) {
            count++;
            *times = n;
        }
    }
    return count;
}

static void refusals_are_logged_ever_more_rarely(void **state)
{
    uint64_t times = 0;
    (void)state;
    assert_int_equal(add_and_count_logged(7, 1, 5000, &times), 1);
    assert_int_equal(times, 1);
    assert_int_equal(add_and_count_logged(7, 8, 5000, &times), 0);
    assert_int_equal(add_and_count_logged(7, 1, 5000, &times), 1);
    assert_int_equal(times, 10);
    assert_int_equal(add_and_count_logged(7, 99990, 5000, &times), 4);
    assert_int_equal(times, 100000);
    assert_int_equal(add_and_count_logged(8, 1, 5000, &times), 1);
}

static void the_count_restarts_after_a_quiet_time(void **state)
{
    uint64_t times = 0;
    (void)state;
    assert_int_equal(add_and_count_logged(7, 5, 5000, &times), 1);
    assert_int_equal(add_and_count_logged(7, 1, 5000 + REFUSALS_QUIET_MS - 1, &times), 0);
    assert_int_equal(add_and_count_logged(7, 1, 5000 + 2 * REFUSALS_QUIET_MS, &times), 1);
    assert_int_equal(times, 1);
}

/* Whoever comes with ever new keys does not make the log forget those that come regularly. */
static void new_peers_do_not_evict_a_regular_one(void **state)
{
    uint64_t times = 0;
    (void)state;
    for (uint64_t i = 0; i < 10 * REFUSALS_KEPT; i++) {
        assert_int_equal(add_and_count_logged(100 + i, 1, 5000 + 2 * i, &times), 1);
        assert_int_equal(add_and_count_logged(7, 1, 5001 + 2 * i, &times),
                         !i || i == 9 || i == 99 || i == 999);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(refusals_are_logged_ever_more_rarely, set_up),
        cmocka_unit_test_setup(the_count_restarts_after_a_quiet_time, set_up),
        cmocka_unit_test_setup(new_peers_do_not_evict_a_regular_one, set_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
