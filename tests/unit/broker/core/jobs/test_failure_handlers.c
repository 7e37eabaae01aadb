/* test_failure_handlers.c: a failure handler when the broker has no lane left, which would take too
 * long to bring about with real processes. */
#include "tests/unit/broker/core/jobs/group_rig.h"

#include "broker/core/state.h"

static struct {
    unsigned handlers, parked, cancelled;
} seen;

static void count_handlers_and_ends(const struct batch *b)
{
    for (const struct op *op = b->ops; op < b->ops + b->op_count; op++) {
        seen.handlers += op->type == OP_SUBMIT && op->submit.failed.id;
        seen.parked += op->type == OP_UPDATE && op->update.head.state == JOB_PARKED;
        seen.cancelled += op->type == OP_END && op->end.rows[0].state == JOB_CANCELLED;
    }
}

static void test_a_job_without_its_handler_is_not_discarded(void **state)
{
    (void)state;
    crowd.on_committed = count_handlers_and_ends;
    crowd_hello(&crowd, 2, 2);
    submit((struct jobs){.count = 2, .on_failure = "broken", .discard_failed = true});
    uint32_t count = crowd.h.core->lane_count;
    crowd.h.core->lane_count = LANES_MAX;
    report_last_job(OUTCOME_PARKED, 0, 0);
    crowd.h.core->lane_count = count;
    assert_true(seen.handlers == 0 && seen.parked == 1 && seen.cancelled == 0);
    report_last_job(OUTCOME_PARKED, 0, 0);
    assert_true(seen.handlers == 1 && seen.parked == 1 && seen.cancelled == 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_job_without_its_handler_is_not_discarded, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
