/* test_refusals.c: how often the log hears of those who are refused. */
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

/* How many of these are told; the times of the last one that was. */
static int told(uint64_t hash, int tries, uint64_t now_ms, uint64_t *times)
{
    uint64_t n;
    int count = 0;
    for (int i = 0; i < tries; i++) {
        if (refusals_add(&refusals, hash, now_ms, &n)) {
            count++;
            *times = n;
        }
    }
    return count;
}

static void ever_more_rarely(void **state)
{
    uint64_t times = 0;
    (void)state;
    assert_int_equal(told(7, 1, 5000, &times), 1);
    assert_int_equal(times, 1);
    assert_int_equal(told(7, 8, 5000, &times), 0);
    assert_int_equal(told(7, 1, 5000, &times), 1);
    assert_int_equal(times, 10);
    assert_int_equal(told(7, 99990, 5000, &times), 4);
    assert_int_equal(times, 100000);
    assert_int_equal(told(8, 1, 5000, &times), 1);
}

static void who_was_quiet_begins_anew(void **state)
{
    uint64_t times = 0;
    (void)state;
    assert_int_equal(told(7, 5, 5000, &times), 1);
    assert_int_equal(told(7, 1, 5000 + REFUSALS_QUIET_MS - 1, &times), 0);
    assert_int_equal(told(7, 1, 5000 + 2 * REFUSALS_QUIET_MS, &times), 1);
    assert_int_equal(times, 1);
}

/* Whoever comes with ever new keys does not make the log forget those that come regularly. */
static void many_make_room_for_the_newest(void **state)
{
    uint64_t times = 0;
    (void)state;
    for (uint64_t i = 0; i < 10 * REFUSALS_KEPT; i++) {
        assert_int_equal(told(100 + i, 1, 5000 + 2 * i, &times), 1);
        assert_int_equal(told(7, 1, 5001 + 2 * i, &times), !i || i == 9 || i == 99 || i == 999);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(ever_more_rarely, set_up),
        cmocka_unit_test_setup(who_was_quiet_begins_anew, set_up),
        cmocka_unit_test_setup(many_make_room_for_the_newest, set_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
