/* test_set_aside.c: what becomes of a list of jobs if some workers are broken, and what the rule
 * that sets them aside costs if none is. The traces set_aside*.trace have the single steps. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "tests/unit/broker/core/fleet.h"

#define MINUTE_MS   60000u
#define HOUR_MS     3600000u
#define BRIEF_SHARE 5 /* --brief tries one seed in so many */

static uint64_t usual_seeds = 20, random_seeds = 500;

static struct fleet_plan plan_with_one_broken(void)
{
    struct fleet_plan plan = fleet_plan_default();
    plan.broken = 1;
    return plan;
}

static void assert_broken_set_aside(const struct fleet_plan *plan, uint32_t least_completed)
{
    for (uint64_t seed = 1; seed <= usual_seeds; seed++) {
        struct fleet_outcome outcome = fleet_run(plan, seed);
        assert_in_range(outcome.completed, least_completed, plan->jobs);
        assert_int_equal(outcome.broken_named, plan->broken);
        assert_int_equal(outcome.sound_named, 0);
    }
}

/* The time is that of all seeds together, since one job more at the end takes a tenth of a run. */
static void assert_rule_is_harmless(const struct fleet_plan *plan, uint64_t seeds)
{
    struct fleet_plan without = *plan;
    uint64_t ms = 0, without_ms = 0;
    without.set_aside_after = 0;
    for (uint64_t seed = 1; seed <= seeds; seed++) {
        struct fleet_outcome outcome = fleet_run(plan, seed);
        assert_int_equal(outcome.sound_named, 0);
        ms += outcome.ms;
        without_ms += fleet_run(&without, seed).ms;
    }
    assert_in_range(ms, 0, without_ms * 105 / 100);
}

/* ---- broken workers ---- */

static void a_broken_worker_parks_few_jobs(void **unused)
{
    struct fleet_plan plan = plan_with_one_broken();
    (void)unused;
    assert_broken_set_aside(&plan, 380);
    plan.run_ms = MINUTE_MS;
    assert_broken_set_aside(&plan, 375);
}

static void with_three_attempts_all_jobs_complete(void **unused)
{
    struct fleet_plan plan = plan_with_one_broken();
    (void)unused;
    plan.attempts = 3;
    assert_broken_set_aside(&plan, plan.jobs);
    plan.run_ms = MINUTE_MS;
    assert_broken_set_aside(&plan, plan.jobs);
    plan.groups = 40;
    assert_broken_set_aside(&plan, plan.jobs);
}

static void a_worker_that_parks_its_jobs_is_set_aside_too(void **unused)
{
    struct fleet_plan plan = plan_with_one_broken();
    (void)unused;
    plan.attempts = 25;
    plan.parks = true;
    assert_broken_set_aside(&plan, 380);
}

/* As with a connection that times out. Several trial jobs then run at once. */
static void a_worker_that_fails_slowly_is_set_aside_too(void **unused)
{
    struct fleet_plan plan = plan_with_one_broken();
    (void)unused;
    plan.jobs = 1000;
    plan.run_ms = 100;
    plan.failure_ms = 300;
    assert_broken_set_aside(&plan, 980);
    plan.workers = 3;
    plan.slots = 4;
    plan.attempts = 3;
    plan.run_ms = 20000;
    plan.failure_ms = 130000;
    assert_broken_set_aside(&plan, plan.jobs);
}

/* Its quick failures make the worker ask for many jobs in advance. */
static void each_further_kind_costs_only_a_few_jobs(void **unused)
{
    struct fleet_plan plan = plan_with_one_broken();
    (void)unused;
    plan.workers = plan.slots = 4;
    plan.kinds = 20;
    plan.failure_ms = 1;
    plan.run_ms = 200;
    assert_in_range(plan.jobs - fleet_run(&plan, 1).completed, 0, 7 * plan.kinds);
}

static void any_share_of_the_workers_may_be_broken(void **unused)
{
    struct fleet_plan plan = plan_with_one_broken();
    (void)unused;
    plan.workers = 2;
    assert_broken_set_aside(&plan, 380);
    plan.workers = 12;
    plan.broken = 8;
    assert_broken_set_aside(&plan, 310);
}

static void an_idle_cluster_gives_the_retry_to_another_worker(void **unused)
{
    struct fleet_plan plan = plan_with_one_broken();
    (void)unused;
    plan.jobs = 20;
    plan.every_ms = 5000;
    plan.attempts = 2;
    assert_int_equal(fleet_run(&plan, 1).completed, 20);
    plan.set_aside_after = 0;
    assert_in_range(fleet_run(&plan, 1).completed, 0, 2);
}

static void zero_turns_the_rule_off(void **unused)
{
    struct fleet_plan plan = plan_with_one_broken();
    (void)unused;
    plan.set_aside_after = 0;
    struct fleet_outcome outcome = fleet_run(&plan, 1);
    assert_in_range(outcome.completed, 0, 60);
    assert_int_equal(outcome.broken_named, 0);
}

static void a_higher_setting_allows_a_longer_streak(void **unused)
{
    struct fleet_plan plan = plan_with_one_broken();
    (void)unused;
    plan.set_aside_after = 50;
    assert_in_range(plan.jobs - fleet_run(&plan, 1).completed, 50, 65);
}

static void a_mended_worker_returns_by_itself(void **unused)
{
    struct fleet_plan plan = plan_with_one_broken();
    (void)unused;
    plan.workers = 3;
    plan.run_ms = 20000;
    plan.broken_ms.until = 10 * MINUTE_MS;
    for (plan.attempts = 1; plan.attempts <= 3; plan.attempts += 2) {
        struct fleet_outcome outcome = fleet_run(&plan, 1);
        uint64_t pause_ms = plan.attempts == 1 ? 10 * MINUTE_MS : MINUTE_MS;
        assert_int_equal(outcome.broken_named, 1);
        assert_int_equal(outcome.recovered, 1);
        assert_in_range(outcome.recovered_ms - plan.broken_ms.until, 0, pause_ms + 2 * plan.run_ms);
    }
}

/* The other workers have free slots, and so a job with one attempt need not be risked. */
static void a_quiet_cluster_tries_the_worker_only_with_jobs_that_can_be_retried(void **unused)
{
    struct fleet_plan plan = plan_with_one_broken();
    (void)unused;
    plan.burst = 300;
    plan.every_ms = 20000;
    plan.broken_ms.until = 5 * MINUTE_MS;
    plan.attempts = 3;
    struct fleet_outcome outcome = fleet_run(&plan, 1);
    assert_in_range(outcome.recovered_ms, plan.broken_ms.until, 7 * MINUTE_MS);
    plan.broken_ms.until = UINT64_MAX;
    for (plan.attempts = 1; plan.attempts <= 3; plan.attempts += 2) {
        struct fleet_plan only_burst;
        plan.parks = plan.attempts > 1;
        only_burst = plan;
        only_burst.jobs = plan.burst;
        assert_int_equal(plan.jobs - fleet_run(&plan, 1).completed,
                         plan.burst - fleet_run(&only_burst, 1).completed);
    }
}

static void a_worker_that_is_resumed_unmended_is_set_aside_again(void **unused)
{
    struct fleet_plan plan = plan_with_one_broken();
    (void)unused;
    plan.workers = 4;
    plan.resume_ms = 20000;
    struct fleet_outcome outcome = fleet_run(&plan, 1);
    assert_int_equal(outcome.recovered_ms, plan.resume_ms);
    assert_int_equal(outcome.broken_named, 2);
    assert_in_range(outcome.completed, 375, plan.jobs);
}

/* ---- sound workers ---- */

static void the_only_worker_is_never_slowed(void **unused)
{
    struct fleet_plan plan = plan_with_one_broken();
    (void)unused;
    plan.workers = 1;
    struct fleet_outcome outcome = fleet_run(&plan, 1);
    assert_int_equal(outcome.broken_named, 0);
    plan.set_aside_after = 0;
    assert_int_equal(outcome.ms, fleet_run(&plan, 1).ms);
}

static void a_shared_outage_sets_nobody_aside(void **unused)
{
    struct fleet_plan plan = fleet_plan_default();
    (void)unused;
    plan.attempts = 25;
    plan.outage_ms = (struct fleet_span){3000, 13000};
    assert_rule_is_harmless(&plan, usual_seeds);
    plan.run_ms = 10 * MINUTE_MS;
    plan.outage_ms = (struct fleet_span){10 * MINUTE_MS, 12 * MINUTE_MS};
    assert_rule_is_harmless(&plan, usual_seeds);
}

static void bad_inputs_in_a_row_set_nobody_aside(void **unused)
{
    struct fleet_plan plan = fleet_plan_default();
    (void)unused;
    for (uint64_t first = 0; first <= 200; first += 100) {
        plan.bad_inputs = (struct fleet_span){first, first + 200};
        assert_rule_is_harmless(&plan, usual_seeds);
    }
}

static void random_failures_set_nobody_aside(void **unused)
{
    struct fleet_plan plan = fleet_plan_default();
    (void)unused;
    plan.failure_percent = 30;
    assert_rule_is_harmless(&plan, random_seeds);
    plan.failure_percent = 50;
    assert_rule_is_harmless(&plan, random_seeds);
}

/* The rule's price, as the manual states it. Only the others' next jobs can clear the worker. */
static void bad_inputs_idle_a_worker_until_the_others_finish_their_jobs(void **unused)
{
    struct fleet_plan plan = fleet_plan_default();
    (void)unused;
    plan.slots = 1;
    plan.jobs = 230;
    plan.run_ms = HOUR_MS;
    plan.bad_inputs = (struct fleet_span){plan.workers - 1, plan.workers - 1 + 200};
    struct fleet_outcome outcome = fleet_run(&plan, 1);
    assert_int_equal(outcome.sound_named, 0);
    assert_in_range(outcome.idle_ms, HOUR_MS * 4 / 5, HOUR_MS * 6 / 5 + MINUTE_MS);
    plan.resume_ms = MINUTE_MS;
    assert_in_range(fleet_run(&plan, 1).idle_ms, MINUTE_MS, MINUTE_MS + 2000);
    plan.resume_ms = 0;
    plan.set_aside_after = 0;
    assert_in_range(fleet_run(&plan, 1).idle_ms, 0, 2000);
}

int main(int argc, char **argv)
{
    if (argc > 1 && strcmp(argv[1], "--brief") == 0) {
        usual_seeds /= BRIEF_SHARE;
        random_seeds /= BRIEF_SHARE;
    }
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_broken_worker_parks_few_jobs),
        cmocka_unit_test(with_three_attempts_all_jobs_complete),
        cmocka_unit_test(a_worker_that_parks_its_jobs_is_set_aside_too),
        cmocka_unit_test(a_worker_that_fails_slowly_is_set_aside_too),
        cmocka_unit_test(each_further_kind_costs_only_a_few_jobs),
        cmocka_unit_test(any_share_of_the_workers_may_be_broken),
        cmocka_unit_test(an_idle_cluster_gives_the_retry_to_another_worker),
        cmocka_unit_test(zero_turns_the_rule_off),
        cmocka_unit_test(a_higher_setting_allows_a_longer_streak),
        cmocka_unit_test(a_mended_worker_returns_by_itself),
        cmocka_unit_test(a_quiet_cluster_tries_the_worker_only_with_jobs_that_can_be_retried),
        cmocka_unit_test(a_worker_that_is_resumed_unmended_is_set_aside_again),
        cmocka_unit_test(the_only_worker_is_never_slowed),
        cmocka_unit_test(a_shared_outage_sets_nobody_aside),
        cmocka_unit_test(bad_inputs_in_a_row_set_nobody_aside),
        cmocka_unit_test(random_failures_set_nobody_aside),
        cmocka_unit_test(bad_inputs_idle_a_worker_until_the_others_finish_their_jobs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
