/* fuzz_zone.c: parses the input as a TZif file, or else as the TZ string at the end of one. */
#include "client/cron/occurrence.h"
#include "tests/fuzz/fuzz.h"

#define PERIODS 4

static void get_checked_period(const struct zone *zone, int64_t utc, struct zone_period *ret)
{
    zone_period_at(zone, utc, ret);
    CHECK(ret->from <= utc && utc < ret->until);
    CHECK(ret->offset > ZONE_OFFSET_MIN && ret->offset < ZONE_OFFSET_MAX);
}

/* A scheduler that restarts goes backward, and must find the times that it found going forward. */
static void check_occurrences(const struct zone *zone, const char *expression, int64_t after)
{
    struct plan plan = {.zone = zone};
    struct cron_error error;
    struct occurrence next, previous;
    struct zone_period period;
    char text[OCCURRENCE_TEXT_BYTES];
    CHECK(cron_parse(slice_str(expression), &plan.cron, &error) == 0);
    for (int i = 0; i < 2 && plan_next(&plan, after, &next); i++) {
        get_checked_period(zone, next.utc, &period);
        CHECK(next.utc > after && next.local == next.utc + period.offset);
        CHECK(next.dst == PLAN_DST_GAP || cron_matches(&plan.cron, next.local));
        CHECK(plan_previous(&plan, next.utc + 1, &previous) && previous.utc == next.utc);
        occurrence_format_local(&next, text);
        after = next.utc;
    }
}

static void check_zone(const struct zone *zone)
{
    struct zone_period period;
    int64_t utc = (int64_t)FUZZ_NOW_MS / 1000;
    for (int i = 0; i < PERIODS && utc < PLAN_LAST; i++, utc = period.until) {
        check_occurrences(zone, "30 2 * * *", utc - 1);
        check_occurrences(zone, "*/20 * * * *", utc - 1);
        get_checked_period(zone, utc, &period);
    }
    zone_period_at(zone, INT64_MIN, &period);
    zone_period_at(zone, INT64_MAX, &period);
}

/* Writes a file without transitions, in which the rule always applies. */
static void wrap_rule_in_tzif(struct slice rule, struct buf *file)
{
    enum { TYPE_COUNT = 39, CHAR_COUNT = 43, BLOCK_BYTES = 51 };
    const uint8_t block[BLOCK_BYTES] = {
        'T', 'Z', 'i', 'f', '2', [TYPE_COUNT] = 1, [CHAR_COUNT] = 1};
    (void)buf_append(file, block, sizeof block);
    (void)buf_append(file, block, sizeof block);
    (void)buf_printf(file, "\n%.*s\n", SLICE_FMT(rule));
}

void fuzz(struct slice input)
{
    struct buf file;
    struct zone *zone;
    char why[ZONE_WHY_SIZE] = "";
    bool changed;
    buf_init(&file, ZONE_FILE_MAX);
    if (input.len < 4 || memcmp(input.data, "TZif", 4) != 0) {
        wrap_rule_in_tzif(input, &file);
        input = buf_slice(&file);
    }
    if (zone_new(&zone, "Fuzz", input, why) == 0) {
        check_zone(zone);
        CHECK(zone_replace(zone, input, &changed, why) == 0 && !changed);
        zone_free(zone);
    } else {
        CHECK(why[0] != '\0');
    }
    buf_fini(&file);
}
