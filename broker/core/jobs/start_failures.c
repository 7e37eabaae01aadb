/* start_failures.c: the breakers for hosts that cannot start a kind of job because the program or
 * file descriptors are missing. Such a session *shuns* the kind until a trial job runs. Several
 * different jobs in a row have to fail first, which shows that the host is to blame and not the
 * job. */
#include "broker/core/jobs/inner.h"
#include "proto/base/compare.h"

static struct breaker *breaker_for(const struct core *core, const struct session *s,
                                   const struct job *job)
{
    return breaker_find(s, BREAKER_STARTS, lane_at(core, job->head.lane)->kind);
}

/* Gives the session no job of this kind for `ms`, and makes sure that a tick comes when the pause
 * ends. */
static void pause_kind(struct core *core, struct breaker *b, uint32_t ms)
{
    b->retry_ms = core_serving_ms(core) + ms;
    if (!core->start_due_ms || b->retry_ms < core->start_due_ms)
        core->start_due_ms = b->retry_ms;
}

static void begin_shunning(struct core *core, struct session *s, struct breaker *b)
{
    struct breaker *runs = breaker_find(s, BREAKER_RUNS, b->kind);
    if (runs)
        breaker_remove(core, s, runs);
    b->pause_ms = BREAKER_PAUSE_FIRST_MS;
    breaker_open(core, s, b, BREAKER_SHUNS);
}

void start_failures_add(struct core *core, struct session *s, const struct job *job,
                        const struct run_end *end)
{
    struct slice kind = lane_at(core, job->head.lane)->kind;
    struct breaker *b = breaker_on_failure(core, s, BREAKER_STARTS, kind, end);
    if (!b)
        return;
    if (b->state == BREAKER_SHUNS) {
        if (b->trial != job->head.id)
            return; /* only a failed trial lengthens the pause */
        b->pause_ms = (uint32_t)min_u64(b->pause_ms * 2ull, BREAKER_PAUSE_MOST_MS);
        pause_kind(core, b, b->pause_ms);
        return;
    }
    (void)breaker_add_job(b, job->head.id);
    if (b->jobs[BREAKER_JOBS - 1])
        begin_shunning(core, s, b);
    pause_kind(core, b, BREAKER_PAUSE_FIRST_MS);
}

void start_failures_on_success(struct core *core, struct session *s, const struct job *job)
{
    struct breaker *b = breaker_for(core, s, job);
    if (b && job->granted_ms >= b->failed_ms) /* a job from before the failure proves nothing */
        breaker_remove(core, s, b);
}

bool start_failures_allow_job(const struct core *core, const struct session *s,
                              const struct band *band, bool prefetch)
{
    const struct breaker *b = breaker_find(s, BREAKER_STARTS, band->lane->kind);
    const struct job *head = band_head(band);
    if (!b)
        return true;
    if (prefetch)
        return false;
    bool due = core_serving_ms(core) >= b->retry_ms;
    uint32_t given_back = head ? job_given_back(&head->head) : 0;
    uint32_t others = lane_starters(band->lane);
    if (b->state == BREAKER_SHUNS) /* a job that was often given back is left to other workers */
        return due && (given_back < GIVEN_BACK_MAX || others == 0);
    /* A job that failed here goes to another worker, unless all of them seem to have failed to
     * start it. */
    return due || !head || !breaker_has_failed_job(b, head->head.id) || given_back >= others;
}

void start_failures_begin_trial(struct core *core, struct session *s, const struct job *job)
{
    struct breaker *b = breaker_for(core, s, job);
    if (!b || b->state != BREAKER_SHUNS)
        return;
    b->trial = job->head.id;
    pause_kind(core, b, b->pause_ms); /* in case the trial runs for long or is lost */
}

void start_failures_end_trial_pause(struct core *core, struct session *s, const struct job *job)
{
    struct breaker *b = breaker_for(core, s, job);
    if (b && b->state == BREAKER_SHUNS && b->trial == job->head.id)
        pause_kind(core, b, 0);
}

void start_failures_tick(struct core *core)
{
    uint64_t now = core_serving_ms(core), next = 0;
    if (!core->start_due_ms || now < core->start_due_ms)
        return;
    core->dispatch_wanted = true;
    LIST_FOREACH (it, &core->sessions) {
        const struct session *s = CONTAINER_OF(it, const struct session, link);
        size_t at = 0;
        for (const struct breaker *b; (b = strmap_next(&s->breakers[BREAKER_STARTS], &at));)
            if (b->retry_ms > now && (!next || b->retry_ms < next))
                next = b->retry_ms;
    }
    core->start_due_ms = next;
}

uint64_t start_failures_deadline(const struct core *core)
{
    return core->start_due_ms ? core->start_due_ms + core->skipped_ms : UINT64_MAX;
}
