/* The figures of kinds and workers, in virtual time: what QUEUES with `kinds` tells. */

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>

#include "broker/core/state.h"
#include "tests/unit/broker/core/crowd.h"

static struct crowd crowd;
static struct kind_list told;
static struct {
    char kind[32];
    struct kind_view view;
    uint64_t timed_runs; /* in its span */
} rows[KINDS_PER_REPLY];

static void on_action(const struct action *action)
{
    if (action->type != ACT_REPLY_KINDS)
        return;
    told = action->kinds;
    for (uint32_t i = 0; i < told.count; i++) {
        const struct kind_view *view = &told.views[i];
        (void)snprintf(rows[i].kind, sizeof rows[i].kind, "%.*s", SLICE_FMT(view->kind));
        rows[i].view = *view;
        rows[i].timed_runs = 0;
        for (size_t b = 0; view->span && b <= SPAN_BOUNDS; b++)
            rows[i].timed_runs += view->span->counts[b];
    }
}

static int set_up(void **unused)
{
    (void)unused;
    struct core_options options = CORE_OPTIONS_DEFAULT;
    options.lease_ms = 3600000; /* the worker is quiet, and well */
    crowd_start(&crowd, &options);
    crowd.on_action = on_action;
    return 0;
}

static int tear_down(void **unused)
{
    (void)unused;
    crowd_stop(&crowd);
    return 0;
}

static void ask(struct event e)
{
    e.type = EV_KINDS;
    e.route = 1;
    told = (struct kind_list){0};
    harness_step(&crowd.h, &e);
    harness_settle(&crowd.h);
}

static void look(uint32_t most)
{
    ask((struct event){.queues = {.kinds = most}});
}

static void look_at_metrics(void)
{
    ask((struct event){.queues = {.kinds = KINDS_PER_REPLY, .metrics = true}});
}

static const struct kind_view *find(const char *kind)
{
    for (uint32_t i = 0; i < told.count; i++)
        if (strcmp(rows[i].kind, kind) == 0)
            return &rows[i].view;
    return NULL;
}

static void pass(uint64_t ms)
{
    harness_advance(&crowd.h, ms, true);
}

static struct worker_view worker(void)
{
    const void *cursor = NULL;
    struct worker_view view;
    assert_true(core_worker_next(crowd.h.core, &cursor, SLICE_EMPTY, &view));
    return view;
}

static void run_rare_kinds(uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        char kind[32];
        (void)snprintf(kind, sizeof kind, "rare%u", i);
        crowd_submit(&crowd, kind, 1, 10, 0);
        crowd_complete(&crowd, 1);
    }
}

static void each_kind_has_its_own_figures(void **unused)
{
    (void)unused;
    crowd.kind = "slow";
    crowd_hello(&crowd, 10, 10);
    crowd_submit(&crowd, "slow", 25, 10, 0);
    crowd_submit(&crowd, "later", 7, 10, 60000);
    pass(400);
    crowd_complete(&crowd, 6);
    crowd_end(&crowd, 4, OUTCOME_FAILED);
    look(10);
    const struct kind_view *slow = find("slow"), *later = find("later");
    assert_int_equal(slow->running + slow->counts.ready, 15);
    assert_int_equal(slow->running, crowd.held_count);
    assert_int_equal(slow->counts.scheduled, 4);
    assert_int_equal(slow->counts.failing, 4);
    assert_true(slow->figures.per_s[RATE_FAILED] > 0);
    assert_in_range(slow->figures.latency[LATENCY_RUN].us_p50, 370000, 440000);
    assert_int_equal(later->counts.scheduled, 7);
    assert_int_equal(later->figures.latency[LATENCY_RUN].count, 0);
    assert_true(later->figures.per_s[RATE_COMPLETED] == 0);
    assert_int_equal(worker().completed, 6);
    assert_int_equal(worker().failed, 4);
}

/* The worker has two slots, so the third job is only prefetched. */
static void a_long_run_counts_while_it_lasts_and_only_once(void **unused)
{
    (void)unused;
    crowd_hello(&crowd, 2, 3);
    crowd_submit(&crowd, "long", 3, 10, 0);
    pass(300000);
    look(10);
    assert_in_range(find("long")->figures.per_s_1m[RATE_BUSY_MS], 1900, 2100);
    assert_in_range(worker().figures.per_s_1m[RATE_BUSY_MS], 1900, 2100);
    crowd_complete(&crowd, 2);
    look(10);
    assert_in_range(find("long")->figures.per_s_1m[RATE_BUSY_MS], 1900, 2100);
    assert_int_equal(worker().runs, 2);
    assert_in_range(worker().run_us / 1000000, 599, 601);
}

static void a_short_answer_has_the_leaders_and_counts_the_rest(void **unused)
{
    (void)unused;
    crowd_hello(&crowd, 10, 10);
    run_rare_kinds(50);
    crowd_submit(&crowd, "failing", 2, 10, 0);
    crowd_end(&crowd, 2, OUTCOME_FAILED);
    crowd.queue = "unserved";
    crowd_submit(&crowd, "backlog", 100, 10, 0);
    look(2);
    assert_non_null(find("failing"));
    assert_non_null(find("backlog"));
    assert_int_equal(told.omitted, 50);

    struct access only = {.patterns = (struct slice[]){slice_str("unserved")}, .count = 1};
    ask((struct event){.access = &only, .queues = {.kinds = 1}});
    assert_non_null(find("backlog"));
    assert_int_equal(told.omitted, 0);
    ask((struct event){.queues = {.kinds = 1, .kind = slice_str("rare7")}});
    assert_non_null(find("rare7"));
}

static void rare_kinds_do_not_crowd_out_a_busy_one(void **unused)
{
    (void)unused;
    const struct kind_meters *meters = &crowd.h.core->kind_meters;
    crowd_hello(&crowd, 200, 200);
    run_rare_kinds(KINDS_WITH_PERCENTILES + 100);
    for (int round = 0; round < 2; round++) {
        crowd_submit(&crowd, "busy", 150, 10, 0);
        crowd_complete(&crowd, 150);
        pass(1000);
    }
    look(1);
    assert_true(find("busy")->figures.latency[LATENCY_RUN].count >= 150);
    assert_int_equal(meters->with_percentiles, KINDS_WITH_PERCENTILES / 3 * 2 + 1);
    look_at_metrics();
    assert_int_equal(find("busy")->completed, 300);
    assert_int_equal(told.count, KINDS_WITH_METRICS / 3 * 2 + 1);
    assert_int_equal(told.count + told.omitted, KINDS_WITH_PERCENTILES + 101);

    pass((METER_IDLE_S + 2) * 1000ull);
    assert_int_equal(meters->with_percentiles, meters->with_metrics);
}

static void the_counters_of_metrics_outlast_a_quiet_time(void **unused)
{
    (void)unused;
    crowd_hello(&crowd, 10, 10);
    crowd_submit(&crowd, "a", 10, 10, 0);
    crowd_complete(&crowd, 10);
    pass(600000);
    look_at_metrics();
    assert_int_equal(find("a")->completed, 10);
    assert_int_equal(rows[0].timed_runs, 10);
    assert_int_equal(find("a")->figures.latency[LATENCY_RUN].count, 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(each_kind_has_its_own_figures),
        TEST(a_long_run_counts_while_it_lasts_and_only_once),
        TEST(a_short_answer_has_the_leaders_and_counts_the_rest),
        TEST(rare_kinds_do_not_crowd_out_a_busy_one),
        TEST(the_counters_of_metrics_outlast_a_quiet_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
