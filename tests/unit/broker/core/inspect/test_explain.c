/* test_explain.c: the sentences that say why a job waits for its group or its batch. */

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/core/inspect/inner.h"
#include "tests/unit/broker/core/crowd.h"

#define SELF  512
#define FIRST 256
#define LATER (HARNESS_START_WALL_MS + 60000)

static struct crowd crowd;
static uint32_t lane;

/* Sets up a core whose only worker is busy. */
static int set_up(void **state)
{
    (void)state;
    crowd_start(&crowd, &CORE_OPTIONS_DEFAULT);
    crowd_submit(&crowd, "k", 1, 1, 0);
    crowd_hello(&crowd, 1, 1);
    harness_settle(&crowd.h);
    lane = lane_find(crowd.h.core, slice_str("q"), slice_str("k"))->number;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    crowd_stop(&crowd);
    return 0;
}

static void assert_explanation(struct job_view *view, bool whole, const char *words)
{
    view->id = SELF;
    view->head.lane = lane;
    view->queue = slice_str("q");
    view_explain_wait(crowd.h.core, view, whole);
    struct slice said = view->waits_text;
    if (words ? !said.len || !memmem(said.data, said.len, words, strlen(words)) : said.len > 0)
        fail_msg("expected \"%s\" in \"%.*s\"", words ? words : "", SLICE_FMT(said));
}

static const struct {
    struct group_view group;
    enum waits_reason reason;
    uint64_t job; /* the job that the explained one waits for, or 0 */
    const char *words;
} groups[] = {
    {{.state.hold = {LATER, 0}}, WAITS_HOLD, 0, "--queue QUEUE --group GROUP --hold 0s lifts"},
    {{.state.hold = {LATER, 768}}, WAITS_HOLD, 768, " by job "},
    {{.state.hold = {LATER, 0},
      .first = {.id = FIRST, .state = JOB_PARKED},
      .verdict = {GROUP_OWNED, 0}},
     WAITS_GROUP,
     FIRST,
     "of group g is parked"},
    {{.first = {.id = FIRST, .state = JOB_CANCELLED}, .verdict = {GROUP_OWNED, 0}},
     WAITS_GROUP,
     FIRST,
     "must stop first"},
    {{.first = {.id = FIRST, .state = JOB_SCHEDULED}, .verdict = {GROUP_OWNED, 0}},
     WAITS_GROUP,
     FIRST,
     "its next attempt is at"},
    {{.first = {.id = FIRST, .state = JOB_READY}, .verdict = {GROUP_OWNED, 0}},
     WAITS_GROUP,
     FIRST,
     "must finish first"},
    {{.limit = {.rate_count = 5, .rate_period_ms = 60000}, .verdict = {GROUP_RATE, LATER}},
     WAITS_RATE,
     0,
     "5/1m, and the next job can start at "},
    {{.limit = {.rate_count = 5, .rate_period_ms = 60000}, .verdict = {GROUP_RATE, 0}},
     WAITS_RATE,
     0,
     "5/1m; raise it with muster limit set"},
    {{.limit.capped = true, .verdict = {GROUP_FULL, 0}}, WAITS_LIMIT, 0, "concurrency limit of 0"},
    {{.state.active = 2, .limit = {.capped = true, .concurrency = 2}, .verdict = {GROUP_FULL, 0}},
     WAITS_LIMIT,
     0,
     "group g has 2 of 2 jobs ready or running"},
    {{.state.active = 1, .first.id = SELF, .verdict = {GROUP_FULL, 0}},
     WAITS_GROUP,
     0,
     "1 job ready, running or stopping"},
    {{.state.active = 2,
      .limit = {.capped = true, .concurrency = 3},
      .first.id = FIRST,
      .verdict = {GROUP_FULL, 0}},
     WAITS_GROUP,
     FIRST,
     "2 jobs ready, running or stopping"},
    {{.state = {.active = 1, .blocked = 3}, .first.id = SELF}, WAITS_TURN, 0, "and 3 in line"},
    {{.state = {.active = 1, .blocked = 3}, .first.id = FIRST},
     WAITS_TURN,
     FIRST,
     "has 1 job ready"},
};

static void a_job_explains_why_it_waits_in_its_group(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof groups / sizeof groups[0]; i++) {
        struct group_view group = groups[i].group;
        struct job_view view = {.group = &group};
        group.name = slice_str("g");
        group.first.lane = lane;
        assert_explanation(&view, true, groups[i].words);
        assert_int_equal(view.waits, groups[i].reason);
        assert_int_equal(view.waits_job, groups[i].job);
    }
}

static void a_waiter_explains_which_batch_it_waits_for(void **state)
{
    static const struct {
        enum run_if run_if;
        uint64_t parked;
        const char *queue; /* of the batch */
        bool whole;
        const char *words;
    } cases[] = {
        {RUN_IF_COMPLETED, 0, "q", false, "for batch b: 999 of 1,234,567 completed"},
        {RUN_IF_ENDED, 0, "other", true, "for the end of batch b"},
        {RUN_IF_FAILED, 0, "q", true, "for a failure in batch b"},
        {RUN_IF_COMPLETED, 1000, "q", true, ", 1,000 parked; see muster parked list --batch b"},
        {RUN_IF_COMPLETED, 0, "other", false, NULL},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct job_batch_view awaited = {slice_str("b"), {.members = 1234567, .completed = 999}};
        struct job_view view = {.awaited = &awaited, .spec.run_if = cases[i].run_if};
        awaited.batch.parked = cases[i].parked;
        awaited.batch.queue = slice_str(cases[i].queue);
        assert_explanation(&view, cases[i].whole, cases[i].words);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_job_explains_why_it_waits_in_its_group),
        cmocka_unit_test(a_waiter_explains_which_batch_it_waits_for),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
