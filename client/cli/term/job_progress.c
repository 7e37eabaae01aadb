/* job_progress.c: formats a job's progress: the bar, the counts, and the time left. */
#include "client/cli/term/job_progress.h"

#include <stdio.h>
#include <string.h>

#include "client/cli/term/progress.h"
#include "proto/base/text/text.h"
#include "proto/json/json.h"

#define BAR_WIDTH    20
#define AMOUNT_BYTES 96
#define SILENT_MS    10000 /* after this long without a report, the report's age is shown */
/* the percentage that a run must gain before its time left is estimated */
#define ESTIMATE_MIN_PERCENT 1.0

uint64_t job_ms_since(const json_t *object, const char *key, uint64_t now_ms)
{
    uint64_t at_ms;
    return !time_parse(json_text(object, key), &at_ms) && at_ms < now_ms ? now_ms - at_ms : 0;
}

static void format_done_of_total(const json_t *progress, char *text, size_t size)
{
    *text = '\0';
    if (json_is_integer(json_object_get(progress, "total")))
        (void)snprintf(text, size, "  %" JSON_INTEGER_FORMAT "/%" JSON_INTEGER_FORMAT,
                       json_integer_value(json_object_get(progress, "done")),
                       json_integer_value(json_object_get(progress, "total")));
}

/* A count without a total has no bar. */
static void format_bar_or_count(const json_t *progress, char text[AMOUNT_BYTES])
{
    char bar[BAR_WIDTH + 1], counts[48];
    const json_t *percent = json_object_get(progress, "percent");
    if (json_is_null(percent)) {
        (void)snprintf(text, AMOUNT_BYTES, "%.0f",
                       json_number_value(json_object_get(progress, "done")));
        return;
    }
    progress_put_bar(bar, sizeof bar, json_number_value(percent) / 100);
    format_done_of_total(progress, counts, sizeof counts);
    (void)snprintf(text, AMOUNT_BYTES, "[%s] %.0f %%%s", bar, json_number_value(percent), counts);
}

/* Estimates the remaining time from the speed since this run's first report, because earlier
 * progress may come from an earlier run. Returns 0 if there is no estimate. */
static uint64_t estimate_ms_left(const json_t *progress, uint64_t silent_ms)
{
    uint64_t first_ms, at_ms;
    double percent = json_number_value(json_object_get(progress, "percent"));
    double gained = percent - json_number_value(json_object_get(progress, "first_percent"));
    if (time_parse(json_text(progress, "first_at"), &first_ms) ||
        time_parse(json_text(progress, "at"), &at_ms) || at_ms <= first_ms ||
        gained < ESTIMATE_MIN_PERCENT || percent >= 100)
        return 0;
    double left_ms = (double)(at_ms - first_ms) * (100 - percent) / gained - (double)silent_ms;
    return left_ms > 1 ? (uint64_t)left_ms : 1;
}

/* Writes the remaining time of a current run, or how long it has been silent. */
static void format_time_left_or_silence(const json_t *job, uint64_t now_ms, char *text, size_t size)
{
    char duration[PROGRESS_DURATION_BYTES];
    const json_t *progress = json_object_get(job, "progress");
    uint64_t silent_ms = job_ms_since(progress, "at", now_ms);
    uint64_t left_ms = estimate_ms_left(progress, silent_ms);
    *text = '\0';
    if (strcmp(json_text(job, "state"), "running") != 0)
        return;
    if (silent_ms > SILENT_MS) {
        progress_put_duration(silent_ms, duration);
        (void)snprintf(text, size, ", no progress for %s", duration);
    } else if (left_ms) {
        progress_put_duration(left_ms, duration);
        (void)snprintf(text, size, ", about %s left", duration);
    }
}

void job_progress_format(const json_t *job, uint64_t now_ms, char text[JOB_PROGRESS_TEXT_BYTES])
{
    char amount[AMOUNT_BYTES], left[64];
    const json_t *progress = json_object_get(job, "progress");
    const char *message = json_text(progress, "text");
    *text = '\0';
    if (!json_is_object(progress))
        return;
    format_bar_or_count(progress, amount);
    format_time_left_or_silence(job, now_ms, left, sizeof left);
    /* The handler's text comes last, so that it is what a narrow terminal cuts off. */
    (void)snprintf(text, JOB_PROGRESS_TEXT_BYTES, "%s%s%s%s", amount, left, *message ? "  " : "",
                   message);
}
