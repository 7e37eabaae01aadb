/* fuzz_cron.c: parses the input as a cron expression, as an interval and as a crontab. */
#include "client/cron/cron_quartz.h"
#include "client/cron/crontab_detect.h"
#include "client/cron/plan.h"
#include "tests/fuzz/fuzz.h"

#define NOW_S ((int64_t)FUZZ_NOW_MS / 1000)
#define TIMES 3

/* Checks that successive times rise and match the rule, and that going backward finds no others
 * between them. */
static void check_occurrences(const struct plan *plan, int64_t after)
{
    struct occurrence next, previous;
    for (int i = 0; i < TIMES && plan_next(plan, after, &next); i++) {
        CHECK(next.utc > after && next.utc <= PLAN_LAST);
        CHECK(plan->every_s ? next.utc % plan->every_s == 0 : cron_matches(&plan->cron, next.utc));
        CHECK(plan_previous(plan, next.utc + 1, &previous) && previous.utc == next.utc);
        if (plan_previous(plan, next.utc, &previous))
            CHECK(i == 0 ? previous.utc <= after : previous.utc == after);
        after = next.utc;
    }
}

/* Checks that the expression which an error message suggests is itself accepted. */
static void check_suggestion_parses(const struct cron_error *error)
{
    struct plan plan = {0};
    struct cron_error next;
    char message[2 * CRON_ERROR_SIZE];
    uint64_t ms;
    CHECK(error->text[0] != '\0');
    cron_error_print(error, false, message, sizeof message);
    CHECK(!error->cron[0] || cron_parse(slice_str(error->cron), &plan.cron, &next) == 0);
    CHECK(!error->every[0] || duration_parse(error->every, &ms) == 0);
}

static void check_as_cron_expression(struct slice text)
{
    struct plan plan = {0};
    struct cron_error error;
    int64_t next;
    if (cron_parse(text, &plan.cron, &error)) {
        check_suggestion_parses(&error);
        return;
    }
    if (cron_detect_ambiguous_weekdays(text, &plan.cron, &error))
        check_suggestion_parses(&error);
    CHECK(cron_next(&plan.cron, NOW_S, &next)); /* one that never fires is refused */
    check_occurrences(&plan, NOW_S);
    check_occurrences(&plan, PLAN_LAST - 86400);
}

static void check_as_interval(struct slice input)
{
    char *text = slice_dup(input);
    uint64_t ms;
    if (duration_parse(text, &ms) == 0 && ms >= 1000 && ms / 1000 <= UINT32_MAX)
        check_occurrences(&(struct plan){.every_s = (uint32_t)(ms / 1000)}, NOW_S);
    free(text);
}

void fuzz(struct slice input)
{
    struct crontab_entry entry;
    check_as_cron_expression(input);
    check_as_interval(input);
    if (crontab_parse_first_entry(input, &entry))
        CHECK(name_valid(slice_str(entry.name)));
}
