/* failing.c: finds the jobs that keep failing, also those that never reach the rule's number of
 * failures or reach it too late. One failure is an event only if no retry can follow it. */
#include "client/alerts/find/failing.h"

#include "client/alerts/watch/digest.h"
#include "client/lib/reply_fields.h"
#include "proto/base/compare.h"

#define REPEATED 2 /* failures */
/* With the default of `every`, a message follows the first failure within 15 minutes. */
#define PATIENCE_MS 600000

uint64_t failing_least_failures(const struct rule *rule)
{
    return rule->has_threshold ? rule->failures : REPEATED;
}

/* Returns when the job failed for the nth time, or 0 if it has failed less often. The count goes
 * back from the last attempt, since the first ones may be forgiven or no longer kept. If the nth
 * failure is not kept, the oldest kept one is used. */
static uint64_t nth_failure_ms(struct slice job, uint64_t n)
{
    uint64_t failures = field_number(job, "failures"), kept = 0;
    struct field_list attempts = field_entries_of(field_value(job, "attempts")), all = attempts;
    struct slice attempt;
    if (failures < n)
        return 0;
    while (field_list_next(&all, &attempt))
        if (field_attempt_failed(attempt))
            kept++;
    while (field_list_next(&attempts, &attempt)) {
        if (!field_attempt_failed(attempt))
            continue;
        kept--;
        if (kept <= failures - n)
            return field_time_ms(attempt, "ended_at");
    }
    return 0;
}

static bool has_long_backoff(struct slice job)
{
    return field_time_ms(job, "run_at") > nth_failure_ms(job, 1) + PATIENCE_MS;
}

/* A job with discard_failed keeps its error, while other cancellations have codes of their own. */
static bool was_discarded(struct slice job, struct slice failure)
{
    return slice_eq(field_text(field_value(job, "error"), "code"), field_text(failure, "code"));
}

/* A newer job with the same unique key or schedule stands in for the retry of a cancelled one. So
 * this returns whether such a job has recently failed and was cancelled, too. A scan sees the
 * newest job first, and may see a job again. */
static bool is_replaced_again(struct slice job, struct replaced_jobs *seen)
{
    struct slice unique = field_text(job, "unique_key");
    const struct message_group names = {.queue = field_text(job, "queue"),
                                        .kind = field_text(job, "kind"),
                                        .name = unique.len ? unique : field_text(job, "schedule")};
    if (!names.name.len)
        return false;
    uint64_t key = group_hash_of_names(&names, 0), ended_ms = field_time_ms(job, "finished_at");
    struct replaced_job *ends = &seen->by_key[key % REPLACED_JOBS];
    if (ends->key != key)
        *ends = (struct replaced_job){.key = key};
    if (ended_ms > ends->last_ms)
        *ends = (struct replaced_job){key, ended_ms, ends->last_ms};
    else if (ended_ms < ends->last_ms)
        ends->previous_ms = max_u64(ends->previous_ms, ended_ms);
    uint64_t gap_ms = ends->last_ms - min_u64(ends->previous_ms, ended_ms);
    return gap_ms < PATIENCE_MS;
}

uint64_t failing_event_ms(const struct rule *rule, struct slice job, struct slice failure,
                          struct replaced_jobs *seen)
{
    uint64_t counted_ms = nth_failure_ms(job, rule->failures);
    struct slice state = field_text(job, "state");
    if (counted_ms || rule->has_threshold || !failure.len)
        return counted_ms;
    if (slice_is(state, "scheduled") && has_long_backoff(job))
        return nth_failure_ms(job, REPEATED);
    bool is_final = slice_is(state, "expired") ||
                    (slice_is(state, "cancelled") &&
                     (was_discarded(job, failure) || is_replaced_again(job, seen)));
    return is_final ? field_time_ms(job, "finished_at") : 0;
}
