/* test_workers.c: what a history knows of workers that come, go and come again, in bounded memory.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "client/web/history/workers.h"

static struct worker_history history;

static int setup(void **state)
{
    (void)state;
    return worker_history_init(&history);
}

static int teardown(void **state)
{
    (void)state;
    worker_history_fini(&history);
    return 0;
}

static void add_worker_sample(const char *session, uint32_t running)
{
    worker_history_add_sample(&history, slice_str(session), slice_str("worker"), slice_str("host"),
                              4, &(struct worker_history_jobs){.running = running});
}

static uint32_t running_at(const char *session, uint64_t step)
{
    const struct worker_history_entry *w = strmap_get(&history.workers, slice_str(session));
    return w ? worker_history_running_at(&history, w, step) : WORKER_HISTORY_ABSENT;
}

static void test_running_jobs_are_kept_per_step_until_they_age_out(void **state)
{
    (void)state;
    worker_history_begin_sample(&history, 100);
    add_worker_sample("a", 1);
    worker_history_begin_sample(&history, 101);
    worker_history_begin_sample(&history, 103); /* no sample at 102 */
    add_worker_sample("a", 3);
    add_worker_sample("b", 0);
    assert_int_equal(worker_history_oldest_step(&history), 100);
    const uint32_t expected[] = {1, WORKER_HISTORY_ABSENT, WORKER_HISTORY_ABSENT, 3,
                                 WORKER_HISTORY_ABSENT};
    for (uint64_t i = 0; i < 5; i++)
        assert_int_equal(running_at("a", 100 + i), expected[i]);
    assert_int_equal(running_at("b", 102), WORKER_HISTORY_ABSENT);
    assert_int_equal(running_at("b", 103), 0);
    /* half an hour later nothing of it is left */
    worker_history_begin_sample(&history, 103 + WORKER_HISTORY_STEPS);
    assert_int_equal(history.workers.count, 0);
    assert_int_equal(worker_history_oldest_step(&history), 104);
}

static void test_a_clock_set_back_drops_later_samples(void **state)
{
    (void)state;
    worker_history_begin_sample(&history, 500);
    add_worker_sample("a", 1);
    worker_history_begin_sample(&history, 400);
    add_worker_sample("a", 2);
    assert_int_equal(running_at("a", 400), 2);
    assert_int_equal(running_at("a", 500), WORKER_HISTORY_ABSENT);
    worker_history_begin_sample(&history, 401);
    add_worker_sample("a", 3);
    assert_int_equal(running_at("a", 400), 2);
}

/* The worker that has been gone longest is evicted. Workers that are present never are. */
static void test_the_worker_gone_longest_is_evicted_at_the_limit(void **state)
{
    char session[SESSION_ID_BYTES + 1];
    (void)state;
    for (unsigned step = 1; step <= 2; step++) {
        worker_history_begin_sample(&history, step);
        for (unsigned i = 0; i < WORKER_HISTORY_WORKERS / 2 + 10; i++) {
            (void)snprintf(session, sizeof session, "%u-%u", step, i);
            add_worker_sample(session, i);
        }
    }
    assert_int_equal(history.workers.count, WORKER_HISTORY_WORKERS);
    assert_int_equal(running_at("2-1009", 2), 1009);
    for (unsigned i = 0; i < WORKER_HISTORY_WORKERS; i++) {
        (void)snprintf(session, sizeof session, "x%u", i);
        add_worker_sample(session, i);
    }
    assert_int_equal(history.workers.count, WORKER_HISTORY_WORKERS);
    assert_int_equal(running_at("2-0", 2), 0);
}

/* A job counts as long in every sample that has it, provided that at least two samples do. */
static void test_a_job_in_two_samples_counts_as_long(void **state)
{
    (void)state;
    const struct worker_history_jobs samples[] = {{2, 2, {1, 2}}, {2, 2, {3, 1}}, {2, 2, {1, 3}},
                                                  {2, 2, {4, 5}}, {8, 2, {6, 7}}, {8, 2, {7, 8}}};
    const uint16_t expected[] = {1, 2, 2, 0, 4, 4};
    for (size_t i = 0; i < 6; i++) {
        worker_history_begin_sample(&history, 100 + i);
        worker_history_add_sample(&history, slice_str("a"), slice_str("a"), slice_str("h"), 8,
                                  &samples[i]);
    }
    const struct worker_history_entry *w = strmap_get(&history.workers, slice_str("a"));
    assert_memory_equal(w->lasting + 100, expected, sizeof expected);
}

/* Each broker lists the worker with its own jobs. */
static void test_a_workers_jobs_are_summed_over_brokers(void **state)
{
    (void)state;
    const struct worker_history_jobs parts[] = {{2, 2, {1, 2}}, {1, 1, {3}},    {0, 0, {0}},
                                                {1, 1, {2}},    {2, 2, {3, 4}}, {1, 1, {5}}};
    for (size_t i = 0; i < 6; i++) {
        if (i % 3 == 0)
            worker_history_begin_sample(&history, 100 + i / 3);
        worker_history_add_sample(&history, slice_str("a"), slice_str("a"), slice_str("h"), 6,
                                  &parts[i]);
    }
    const struct worker_history_entry *w = strmap_get(&history.workers, slice_str("a"));
    assert_int_equal(running_at("a", 100), 3);
    assert_int_equal(running_at("a", 101), 4);
    assert_int_equal(w->lasting[100], 2);
    assert_int_equal(w->lasting[101], 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_running_jobs_are_kept_per_step_until_they_age_out,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_clock_set_back_drops_later_samples, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_job_in_two_samples_counts_as_long, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_workers_jobs_are_summed_over_brokers, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_the_worker_gone_longest_is_evicted_at_the_limit, setup,
                                        teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
