/* test_job_progress.c: a job's progress as text for people. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <string.h>

#include "client/cli/term/job_progress.h"
#include "proto/base/text/text.h"

#define FIRST(percent, at) ",\"first_percent\":" percent ",\"first_at\":\"2026-01-01T" at "Z\""
#define JOB(state, progress)                                                                       \
    "{\"state\":\"" state "\",\"started_at\":\"2026-01-01T00:00:00.000Z\",\"progress\":" progress  \
    "}"

static void expect_progress(const char *job, const char *now, const char *wanted)
{
    char text[JOB_PROGRESS_TEXT_BYTES];
    uint64_t now_ms;
    json_t *tree = json_loads(job, 0, NULL);
    assert_non_null(tree);
    assert_int_equal(time_parse(now, &now_ms), 0);
    job_progress_format(tree, now_ms, text);
    assert_string_equal(text, wanted);
    json_decref(tree);
}

static void progress_bars_are_formatted(void **state)
{
    (void)state;
    expect_progress(
        JOB("running", "{\"done\":420,\"total\":1000,\"percent\":42.0,\"text\":\"rows\","
                       "\"at\":\"2026-01-01T00:00:42.000Z\"" FIRST("0.0", "00:00:00.000") "}"),
        "2026-01-01T00:00:42.000Z", "[########............] 42 %  420/1000, about 58s left  rows");
    expect_progress(JOB("running", "{\"done\":null,\"total\":null,\"percent\":0.5,\"text\":null,"
                                   "\"at\":\"2026-01-01T00:00:00.000Z\"}"),
                    "2026-01-01T00:00:20.000Z", "[....................] 0 %, no progress for 20s");
    expect_progress(
        JOB("running", "{\"done\":999,\"total\":1000,\"percent\":99.9,\"text\":null,"
                       "\"at\":\"2026-01-01T00:01:40.000Z\"" FIRST("0.0", "00:00:00.000") "}"),
        "2026-01-01T00:01:40.000Z", "[###################.] 100 %  999/1000, about 1s left");
    expect_progress(JOB("parked", "{\"done\":7,\"total\":5,\"percent\":140.0,\"text\":null,"
                                  "\"at\":\"2026-01-01T00:00:00.000Z\"}"),
                    "2026-01-02T00:00:00.000Z", "[####################] 140 %  7/5");
    expect_progress(JOB("running",
                        "{\"done\":4235,\"total\":null,\"percent\":null,\"text\":\"rows\","
                        "\"at\":\"2026-01-01T00:00:42.000Z\"" FIRST("null", "00:00:00.000") "}"),
                    "2026-01-01T00:00:42.000Z", "4235  rows");
    expect_progress(JOB("running", "null"), "2026-01-01T00:00:20.000Z", "");
}

#define AT_45(more)                                                                                \
    JOB("running", "{\"done\":45,\"total\":60,\"percent\":75.0,\"text\":null,"                     \
                   "\"at\":\"2026-01-01T00:00:06.000Z\"" more "}")

/* 40 of 60 were done before this run began; a step takes a second. */
static void the_time_left_is_estimated(void **state)
{
    (void)state;
    expect_progress(AT_45(FIRST("66.66666666", "00:00:01.000")), "2026-01-01T00:00:06.000Z",
                    "[###############.....] 75 %  45/60, about 15s left");
    expect_progress(AT_45(FIRST("66.66666666", "00:00:01.000")), "2026-01-01T00:00:11.000Z",
                    "[###############.....] 75 %  45/60, about 10s left");
    /* There is no estimate for a first report, for progress that went backwards, or if the broker
     * does not send the first report. */
    expect_progress(AT_45(FIRST("75.0", "00:00:06.000")), "2026-01-01T00:00:06.000Z",
                    "[###############.....] 75 %  45/60");
    expect_progress(AT_45(FIRST("80.0", "00:00:01.000")), "2026-01-01T00:00:06.000Z",
                    "[###############.....] 75 %  45/60");
    expect_progress(AT_45(""), "2026-01-01T00:00:06.000Z", "[###############.....] 75 %  45/60");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(progress_bars_are_formatted),
                                       cmocka_unit_test(the_time_left_is_estimated)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
