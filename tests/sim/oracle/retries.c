/* retries.c: checks whether a job may start again, and how soon. It shares no arithmetic with the
 * broker. */
#include "tests/sim/oracle/inner.h"

/* The shortest delay that the backoff allows after so many failures. */
static uint64_t least_backoff_ms(const struct msg_submit *m, uint32_t failures)
{
    struct backoff usual = BACKOFF_DEFAULT;
    uint64_t ms = m->backoff_base_ms;
    uint64_t cap_ms = m->has & MSG_BIT(submit, backoff_cap_ms) ? m->backoff_cap_ms : usual.cap_ms;
    uint64_t jitter = m->has & MSG_BIT(submit, backoff_jitter_permille) ? m->backoff_jitter_permille
                                                                        : usual.jitter_permille;
    for (uint32_t n = 1; n < failures && ms < cap_ms && m->backoff_kind != BACKOFF_FIXED; n++)
        ms += m->backoff_kind == BACKOFF_LINEAR ? m->backoff_base_ms : ms;
    return min_u64(ms, cap_ms) * (1000 - jitter) / 1000;
}

/* A run that its host could not start is not counted as failed, since the broker may give the job
 * back at no cost. */
static bool counts_as_failed_attempt(const struct seen_run *r)
{
    bool by_host =
        slice_is(r->detail.code, "not_executable") || slice_is(r->detail.code, "cannot_start");
    return r->outcome == OUTCOME_TIMEOUT || (r->outcome == OUTCOME_FAILED && !by_host);
}

static uint64_t least_retry_delay_ms(const struct start *start)
{
    const struct seen_run *last = start->job->run;
    const struct msg_submit *m = start->job->origin->options;
    if (!counts_as_failed_attempt(last) && last->outcome != OUTCOME_SNOOZED)
        return 0;
    if (last->detail.has & MSG_BIT(detail, delay_ms))
        return last->detail.delay_ms;
    return counts_as_failed_attempt(last) ? least_backoff_ms(m, start->attempt - 1)
                                          : m->backoff_base_ms;
}

bool may_be_parked(const struct seen_job *j)
{
    const struct seen_run *r = j->run;
    const struct msg_submit *m = j->origin ? j->origin->options : NULL;
    if (r && r->counted && (r->outcome == OUTCOME_COMPLETED || r->outcome == OUTCOME_DISCARDED))
        return false;
    if (!m || m->total_timeout_ms)
        return true;
    return r && (!r->counted || r->outcome == OUTCOME_PARKED || r->attempt >= m->max_attempts);
}

/* The broker may have timed out a run that has not reported. */
bool may_be_superseded(const struct seen_job *j)
{
    const struct seen_run *r = j->run;
    return j->origin && j->origin->gives_way && r &&
           (!r->counted || r->outcome == OUTCOME_FAILED || r->outcome == OUTCOME_TIMEOUT ||
            r->detail.failed);
}

void check_retry_is_allowed(const struct oracle *o, const struct start *start)
{
    const struct seen_job *j = start->job;
    const struct seen_run *last = j->run;
    if (last->outcome == OUTCOME_COMPLETED || last->outcome == OUTCOME_DISCARDED)
        fail_promise(o, PROMISE_ENDS_ONCE, j->id, "starts again after run %u has ended it",
                     last->number);
    if (start->attempt == 1 && may_have_received_order(j, RETRY) && may_be_parked(j))
        return;
    if (last->outcome == OUTCOME_PARKED)
        fail_promise(o, PROMISE_ATTEMPTS, j->id, "starts again after its handler has parked it");
    if (counts_as_failed_attempt(last) && !j->checkpoint && !last->advanced &&
        start->attempt <= last->attempt)
        fail_promise(o, PROMISE_ATTEMPTS, j->id, "has attempt %u after attempt %u has failed",
                     start->attempt, last->attempt);
    if (last->outcome == OUTCOME_SNOOZED && last->detail.failed && last->counted &&
        start->attempt > last->attempt)
        fail_promise(o, PROMISE_ATTEMPTS, j->id, "has used attempt %u on its framework's retry",
                     last->attempt);
    uint64_t waited_ms = now_ms(o) - last->reported_ms;
    bool timed = !o->clock_set && !may_have_received_order(j, HURRY) && !may_be_woken(o, j);
    if (timed && waited_ms < least_retry_delay_ms(start))
        fail_promise(o, PROMISE_NOT_EARLY, j->id, "is retried after %" PRIu64 " ms, not %" PRIu64,
                     waited_ms, least_retry_delay_ms(start));
}

void check_attempts_and_start_time(const struct oracle *o, const struct start *start)
{
    const struct seen_job *j = start->job;
    const struct msg_submit *m = j->origin ? j->origin->options : NULL;
    if (m && m->max_attempts && start->attempt > m->max_attempts)
        fail_promise(o, PROMISE_ATTEMPTS, j->id, "has attempt %u of %" PRIu64, start->attempt,
                     m->max_attempts);
    if (!m || o->clock_set || may_have_received_order(j, HURRY))
        return;
    if (now_ms(o) < j->origin->arrived_ms + m->delay_ms + m->debounce_ms ||
        *o->options.wall_ms < m->at_ms)
        fail_promise(o, PROMISE_NOT_EARLY, j->id, "starts before the time that was asked for");
}
