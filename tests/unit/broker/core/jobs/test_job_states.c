/* Every pair of state and event: those of the design's table lead where it says, or are ignored
 * with a reason and change nothing; no other has a row. */

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/core/state.h"

#define NONE JOB_STATE_COUNT
#define VAIN (NONE + 1) /* it may be asked, and changes nothing */

/* A second copy on purpose: the core's table is judged by it. */
static const uint8_t expected[JOB_STATE_COUNT][JOB_EV_COUNT] = {
    [JOB_SCHEDULED] = {[JOB_EV_DUE] = JOB_READY,
                       [JOB_EV_GRANT] = NONE,
                       [JOB_EV_COMPLETE] = NONE,
                       [JOB_EV_RETRY] = NONE,
                       [JOB_EV_PARK] = JOB_PARKED,
                       [JOB_EV_DISCARD] = JOB_CANCELLED,
                       [JOB_EV_SNOOZE] = NONE,
                       [JOB_EV_RELEASE] = NONE,
                       [JOB_EV_LAPSE] = NONE,
                       [JOB_EV_CANCEL] = JOB_CANCELLED,
                       [JOB_EV_EXPIRE] = JOB_EXPIRED,
                       [JOB_EV_REVIVE] = VAIN,
                       [JOB_EV_DELETE] = VAIN},
    [JOB_READY] = {[JOB_EV_DUE] = NONE,
                   [JOB_EV_GRANT] = JOB_RUNNING,
                   [JOB_EV_COMPLETE] = JOB_COMPLETED,
                   [JOB_EV_RETRY] = JOB_SCHEDULED,
                   [JOB_EV_PARK] = JOB_PARKED,
                   [JOB_EV_DISCARD] = JOB_CANCELLED,
                   [JOB_EV_SNOOZE] = JOB_SCHEDULED,
                   [JOB_EV_RELEASE] = JOB_READY,
                   [JOB_EV_LAPSE] = JOB_READY,
                   [JOB_EV_CANCEL] = JOB_CANCELLED,
                   [JOB_EV_EXPIRE] = JOB_EXPIRED,
                   [JOB_EV_REVIVE] = VAIN,
                   [JOB_EV_DELETE] = VAIN},
    [JOB_RUNNING] = {[JOB_EV_DUE] = NONE,
                     [JOB_EV_GRANT] = NONE,
                     [JOB_EV_COMPLETE] = JOB_COMPLETED,
                     [JOB_EV_RETRY] = JOB_SCHEDULED,
                     [JOB_EV_PARK] = JOB_PARKED,
                     [JOB_EV_DISCARD] = JOB_CANCELLED,
                     [JOB_EV_SNOOZE] = JOB_SCHEDULED,
                     [JOB_EV_RELEASE] = JOB_READY,
                     [JOB_EV_LAPSE] = JOB_READY,
                     [JOB_EV_CANCEL] = JOB_CANCELLED,
                     [JOB_EV_EXPIRE] = NONE,
                     [JOB_EV_REVIVE] = VAIN,
                     [JOB_EV_DELETE] = VAIN},
    [JOB_PARKED] = {[JOB_EV_DUE] = NONE,
                    [JOB_EV_GRANT] = NONE,
                    [JOB_EV_COMPLETE] = JOB_COMPLETED,
                    [JOB_EV_RETRY] = JOB_SCHEDULED,
                    [JOB_EV_PARK] = JOB_PARKED,
                    [JOB_EV_DISCARD] = JOB_CANCELLED,
                    [JOB_EV_SNOOZE] = JOB_SCHEDULED,
                    [JOB_EV_RELEASE] = VAIN,
                    [JOB_EV_LAPSE] = NONE,
                    [JOB_EV_CANCEL] = VAIN,
                    [JOB_EV_EXPIRE] = NONE,
                    [JOB_EV_REVIVE] = JOB_READY,
                    [JOB_EV_DELETE] = JOB_PARKED},
};

static bool is_terminal(int state)
{
    return state == JOB_COMPLETED || state == JOB_CANCELLED || state == JOB_EXPIRED;
}

/* People may ask anything of a job that has ended and is still in memory. */
static int expected_of(int state, int event)
{
    bool asked = event == JOB_EV_CANCEL || event == JOB_EV_REVIVE || event == JOB_EV_DELETE;
    if (is_terminal(state))
        return asked ? VAIN : NONE;
    return expected[state][event];
}

static void count(void *ctx, const struct ignored *ignored)
{
    assert_int_equal(ignored->id, 5);
    assert_true(strlen(ignore_reason_text(ignored->why)) > 0);
    ++*(int *)ctx;
}

static void each_pair(void **unused)
{
    static const bool rows[JOB_STATE_COUNT][JOB_EV_COUNT] = {
#define EDGE(from, event, to)        [JOB_##from][JOB_EV_##event] = true,
#define IGNORED(from, event, reason) [JOB_##from][JOB_EV_##event] = true,
#include "broker/core/jobs/job_states.def"
    };
    int ignored = 0;
    struct core *core = core_new(&(struct core_options){.ignored = count, .ctx = &ignored});
    (void)unused;
    assert_non_null(core);
    for (int state = 0; state < JOB_STATE_COUNT; state++)
        for (int event = 0; event < JOB_EV_COUNT; event++) {
            struct job job = {.head = {.id = 5, .state = (uint8_t)state, .run = 7}};
            int to = expected_of(state, event);
            assert_int_equal(rows[state][event], to != NONE);
            if (to == NONE)
                continue;
            ignored = 0;
            assert_int_equal(job_move(core, &job, (enum job_event)event), to != VAIN);
            assert_int_equal(job.head.state, to != VAIN ? to : state);
            assert_int_equal(ignored, to == VAIN);
            assert_int_equal(job.head.run, 7);
        }
    core_destroy(&core);
}

static void another_pair_stops_the_broker(void **unused)
{
    uint32_t count;
    struct core *core = core_new(&(struct core_options){0});
    struct job job = {.head = {.id = 5, .state = JOB_COMPLETED}};
    (void)unused;
    assert_non_null(core);
    assert_false(job_move(core, &job, JOB_EV_GRANT));
    assert_int_equal(job.head.state, JOB_COMPLETED);
    core_step(core, &(struct event){.type = EV_TICK});
    const struct action *a = core_actions(core, &count);
    assert_int_equal(count, 1);
    assert_int_equal(a->type, ACT_FATAL);
    assert_non_null(strstr(a->failure.text, "restart the broker"));
    core_destroy(&core);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(each_pair),
                                       cmocka_unit_test(another_pair_stops_the_broker)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
