/* test_workers.c: what a roster knows of workers that come, go and come again, in bounded memory.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "client/web/history/workers.h"

static struct roster roster;

static int setup(void **state)
{
    (void)state;
    return roster_init(&roster);
}

static int teardown(void **state)
{
    (void)state;
    roster_fini(&roster);
    return 0;
}

static void add(const char *session, uint32_t running)
{
    roster_add(&roster, slice_str(session), slice_str("worker"), slice_str("host"), 4, running);
}

static uint32_t running(const char *session, uint64_t step)
{
    const struct roster_worker *w = strmap_get(&roster.workers, slice_str(session));
    return w ? roster_running(&roster, w, step) : ROSTER_ABSENT;
}

static void test_steps(void **state)
{
    (void)state;
    roster_sample(&roster, 100);
    add("a", 1);
    roster_sample(&roster, 101);
    roster_sample(&roster, 103); /* no sample at 102 */
    add("a", 3);
    add("b", 0);
    assert_int_equal(roster_begin(&roster), 100);
    const uint32_t expected[] = {1, ROSTER_ABSENT, ROSTER_ABSENT, 3, ROSTER_ABSENT};
    for (uint64_t i = 0; i < 5; i++)
        assert_int_equal(running("a", 100 + i), expected[i]);
    assert_int_equal(running("b", 102), ROSTER_ABSENT);
    assert_int_equal(running("b", 103), 0);
    /* half an hour later nothing of it is left */
    roster_sample(&roster, 103 + ROSTER_STEPS);
    assert_int_equal(roster.workers.count, 0);
    assert_int_equal(roster_begin(&roster), 104);
}

static void test_a_clock_set_back(void **state)
{
    (void)state;
    roster_sample(&roster, 500);
    add("a", 1);
    roster_sample(&roster, 400);
    add("a", 2);
    assert_int_equal(running("a", 400), 2);
    assert_int_equal(running("a", 500), ROSTER_ABSENT);
    roster_sample(&roster, 401);
    add("a", 3);
    assert_int_equal(running("a", 400), 2);
}

/* Whoever is gone for longest makes room; those that are here do not. */
static void test_too_many(void **state)
{
    char session[SESSION_ID_BYTES + 1];
    (void)state;
    for (unsigned step = 1; step <= 2; step++) {
        roster_sample(&roster, step);
        for (unsigned i = 0; i < ROSTER_WORKERS / 2 + 10; i++) {
            (void)snprintf(session, sizeof session, "%u-%u", step, i);
            add(session, i);
        }
    }
    assert_int_equal(roster.workers.count, ROSTER_WORKERS);
    assert_int_equal(running("2-1009", 2), 1009);
    for (unsigned i = 0; i < ROSTER_WORKERS; i++) {
        (void)snprintf(session, sizeof session, "x%u", i);
        add(session, i);
    }
    assert_int_equal(roster.workers.count, ROSTER_WORKERS);
    assert_int_equal(running("2-0", 2), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_steps, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_clock_set_back, setup, teardown),
        cmocka_unit_test_setup_teardown(test_too_many, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
