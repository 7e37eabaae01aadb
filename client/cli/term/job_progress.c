/* job_progress.c: the bar, the counts, and the time left. */
#include "client/cli/term/job_progress.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "client/cli/term/table.h"
#include "proto/base/text/text.h"
#include "proto/json/json.h"

#define BAR_WIDTH    20
#define AMOUNT_BYTES 96
#define SILENT_MS    10000 /* after this silence, the last sign of life is shown */
#define GUESS_LEAST  1.0   /* minimum progress in this run before the remaining time is estimated */

/* 0: unknown, or in the future according to this machine's clock. */
static uint64_t ms_since(const char *time, uint64_t now_ms)
{
    uint64_t at_ms;
    return !time_parse(time, &at_ms) && at_ms < now_ms ? now_ms - at_ms : 0;
}

static void put_bar(char bar[BAR_WIDTH + 1], double percent)
{
    double part = percent < 0 ? 0 : percent > 100 ? 1 : percent / 100;
    memset(bar, '.', BAR_WIDTH);
    memset(bar, '#', (size_t)(part * BAR_WIDTH));
    bar[BAR_WIDTH] = '\0';
}

static void put_counts(const json_t *progress, char *text, size_t size)
{
    *text = '\0';
    if (json_is_integer(json_object_get(progress, "total")))
        (void)snprintf(text, size, "  %" JSON_INTEGER_FORMAT "/%" JSON_INTEGER_FORMAT,
                       json_integer_value(json_object_get(progress, "done")),
                       json_integer_value(json_object_get(progress, "total")));
}

/* A count without a total has no bar. */
static void put_amount(const json_t *progress, char text[AMOUNT_BYTES])
{
    char bar[BAR_WIDTH + 1], counts[48];
    const json_t *percent = json_object_get(progress, "percent");
    if (json_is_null(percent)) {
        (void)snprintf(text, AMOUNT_BYTES, "%.0f",
                       json_number_value(json_object_get(progress, "done")));
        return;
    }
    put_bar(bar, json_number_value(percent));
    put_counts(progress, counts, sizeof counts);
    (void)snprintf(text, AMOUNT_BYTES, "[%s] %.0f %%%s", bar, json_number_value(percent), counts);
}

/* Whole seconds; nobody knows it better. */
static void put_duration(uint64_t ms, char text[32])
{
    if (ms < 59500)
        (void)snprintf(text, 32, "%" PRIu64 "s", ms < 1500 ? 1 : (ms + 500) / 1000);
    else
        table_duration(text, 32, (double)ms);
}

/* Estimates the remaining time from the speed since this run's first report, because earlier
 * progress may come from an earlier run. 0: unknown. */
static uint64_t guess_left(const json_t *progress, uint64_t silent_ms)
{
    uint64_t first_ms, at_ms;
    double percent = json_number_value(json_object_get(progress, "percent"));
    double gained = percent - json_number_value(json_object_get(progress, "first_percent"));
    if (time_parse(json_text(progress, "first_at"), &first_ms) ||
        time_parse(json_text(progress, "at"), &at_ms) || at_ms <= first_ms ||
        gained < GUESS_LEAST || percent >= 100)
        return 0;
    double left_ms = (double)(at_ms - first_ms) * (100 - percent) / gained - (double)silent_ms;
    return left_ms > 1 ? (uint64_t)left_ms : 1;
}

/* Writes the remaining time of a current run, or how long it has been silent. */
static void put_time(const json_t *job, uint64_t now_ms, char *text, size_t size)
{
    char duration[32];
    const json_t *progress = json_object_get(job, "progress");
    uint64_t silent_ms = ms_since(json_text(progress, "at"), now_ms);
    uint64_t left_ms = guess_left(progress, silent_ms);
    *text = '\0';
    if (strcmp(json_text(job, "state"), "running") != 0)
        return;
    if (silent_ms > SILENT_MS) {
        put_duration(silent_ms, duration);
        (void)snprintf(text, size, ", nothing new for %s", duration);
    } else if (left_ms) {
        put_duration(left_ms, duration);
        (void)snprintf(text, size, ", about %s left", duration);
    }
}

void job_progress_text(const json_t *job, uint64_t now_ms, char text[JOB_PROGRESS_TEXT_BYTES])
{
    char amount[AMOUNT_BYTES], left[64];
    const json_t *progress = json_object_get(job, "progress");
    const char *said = json_text(progress, "text");
    *text = '\0';
    if (!json_is_object(progress))
        return;
    put_amount(progress, amount);
    put_time(job, now_ms, left, sizeof left);
    /* The text comes last, so that a narrow terminal cuts that. */
    (void)snprintf(text, JOB_PROGRESS_TEXT_BYTES, "%s%s%s%s", amount, left, *said ? "  " : "",
                   said);
}
