/* set_aside.c: the breakers for workers that fail jobs which others complete (decision 33).
 *
 * A streak of failures that is unlikely for the kind puts the session *on trial*, so that other
 * workers take the next jobs. If they fail too, everybody is forgiven. If they complete their jobs
 * while its trial jobs go on failing, the session is *set aside*, and only then are people warned.
 */
#include "broker/core/jobs/inner.h"
#include "proto/base/compare.h"

/* How unlikely a streak must be for each step. The first two are slightly above one and three
 * failures at the rate of a new lane. */
#define CHANCE_NO_PREFETCH 0.11
#define CHANCE_ON_TRIAL    0.0011
#define CHANCE_SET_ASIDE   1e-9
#define STRIKES_SET_ASIDE  2

/* The longest pause before a trial job that a failure would park. */
#define PAUSE_LAST_ATTEMPT_MS 600000u

#define USUAL_RUNS      256    /* about this many runs make up a lane's usual failure rate */
#define QUOTA_ON_TRIAL  64     /* the most completions elsewhere between two trials */
#define OTHERS_GRACE_MS 30000u /* for other workers to take a job of the kind */
#define EXPIRY_MS       3600000u

/* ---- a lane's usual failure rate ---- */

static void add_usual_runs(struct lane *lane, uint32_t failures, uint32_t successes)
{
    lane->usual_failures += (uint32_t)min_u64(failures, USUAL_RUNS);
    lane->usual_successes += successes;
    while (lane->usual_failures + lane->usual_successes > USUAL_RUNS) {
        lane->usual_failures /= 2;
        lane->usual_successes /= 2;
    }
}

/* A new lane is assumed to fail one job in ten. */
static double chance_of_streak(const struct lane *lane, uint32_t streak)
{
    double rate =
        (lane->usual_failures + 1.) / (lane->usual_failures + lane->usual_successes + 10.);
    double chance = 1;
    for (; streak > 0 && chance > CHANCE_SET_ASIDE; streak--)
        chance *= rate;
    return chance;
}

/* The streak was not the worker's fault, so it shows how often the lane's jobs fail anyway. */
static void forgive(struct core *core, struct session *s, struct breaker *b, struct lane *lane)
{
    add_usual_runs(lane, b->runs.streak, 0);
    breaker_remove(core, s, b);
}

static void forgive_all(struct core *core, struct lane *lane)
{
    LIST_FOREACH (it, &core->sessions) {
        struct session *s = CONTAINER_OF(it, struct session, link);
        struct breaker *b = breaker_find(s, BREAKER_RUNS, lane->kind);
        if (b && b->state != BREAKER_SET_ASIDE && session_handles(s, lane))
            forgive(core, s, b, lane);
    }
}

/* ---- trials ---- */

/* Whether a job that was handed out since the breaker opened has completed. */
static bool has_evidence(const struct breaker *b, const struct lane *lane)
{
    return lane->proven_ms > b->runs.opened_ms;
}

static uint64_t completed_in_pause(const struct breaker *b, const struct lane *lane)
{
    bool same = lane->number == b->runs.trial_lane && lane->completed >= b->runs.completed_at_pause;
    return same ? lane->completed - b->runs.completed_at_pause : 0;
}

static void begin_pause(const struct core *core, struct breaker *b, const struct lane *lane)
{
    b->runs.paused_ms = core_serving_ms(core);
    b->runs.pause_ended = false;
    b->runs.trial_lane = lane->number;
    b->runs.completed_at_pause = lane->completed;
    b->retry_ms = b->runs.paused_ms + min_u64(b->pause_ms, BREAKER_PAUSE_MOST_MS);
}

/* If the failures spread, the jobs are probably at fault, and further trials help to get past them.
 */
static void end_pauses_of_others(const struct core *core, const struct lane *lane)
{
    LIST_FOREACH (it, &core->sessions) {
        const struct session *s = CONTAINER_OF(it, const struct session, link);
        struct breaker *b = breaker_find(s, BREAKER_RUNS, lane->kind);
        if (b && b->state == BREAKER_ON_TRIAL && !has_evidence(b, lane))
            b->runs.pause_ended = true;
    }
}

static void put_on_trial(struct core *core, struct session *s, struct breaker *b,
                         const struct lane *lane)
{
    end_pauses_of_others(core, lane);
    b->runs.opened_ms = b->runs.others_ms = core_serving_ms(core);
    b->runs.vouched = b->runs.fair = false;
    b->runs.strikes = 0;
    b->runs.quota = 1;
    b->pause_ms = BREAKER_PAUSE_FIRST_MS;
    begin_pause(core, b, lane);
    breaker_open(core, s, b, BREAKER_ON_TRIAL);
}

static bool is_able_server(const struct session *s, const struct lane *lane)
{
    return s->serving && session_handles(s, lane) && !breakers_any_open(s, lane->kind);
}

static bool able_server_is_free(const struct core *core, const struct lane *lane)
{
    LIST_FOREACH (it, &core->hungry) {
        const struct session *s = CONTAINER_OF(it, const struct session, hungry);
        if (is_able_server(s, lane) && session_has_free_slot(s, lane->queue))
            return true;
    }
    return false;
}

static bool is_pause_over(const struct core *core, const struct breaker *b, const struct lane *lane,
                          uint64_t ends_ms)
{
    return b->runs.pause_ended || completed_in_pause(b, lane) >= b->runs.quota ||
           core_serving_ms(core) >= ends_ms;
}

/* A job that a failure would park is risked rarely, and only if it would have to wait otherwise. */
static bool may_be_trial(const struct core *core, const struct breaker *b, const struct lane *lane,
                         const struct job *job)
{
    if (job && breaker_has_failed_job(b, job->head.id))
        return false;
    if (!job || (job_used_attempts(&job->head) + 1 < job->spec->max_attempts && !b->runs.parks))
        return is_pause_over(core, b, lane, b->retry_ms);
    return job->head.failures == 0 &&
           is_pause_over(core, b, lane, b->runs.paused_ms + b->pause_ms) &&
           !able_server_is_free(core, lane);
}

bool set_aside_allow_job(const struct core *core, const struct session *s, const struct band *band,
                         bool prefetch)
{
    const struct lane *lane = band->lane;
    const struct breaker *b = breaker_find(s, BREAKER_RUNS, lane->kind);
    if (!b || b->state == BREAKER_CLOSED) {
        bool doubted = s->last_run_failed || (b && b->runs.chance <= CHANCE_NO_PREFETCH);
        return !prefetch || !doubted || lane_able_servers(lane) <= 1;
    }
    if (lane_able_servers(lane) == 0)
        return true;
    return !prefetch && may_be_trial(core, b, lane, band_head(band));
}

static void lengthen_pause(struct breaker *b)
{
    uint64_t quota_max = b->state == BREAKER_ON_TRIAL ? QUOTA_ON_TRIAL : UINT32_MAX;
    b->runs.quota = min_u64(b->runs.quota * 4, quota_max);
    b->pause_ms = (uint32_t)min_u64(b->pause_ms * 2ull, PAUSE_LAST_ATTEMPT_MS);
}

void set_aside_begin_trial(struct core *core, struct session *s, const struct job *job)
{
    const struct lane *lane = lane_at(core, job->head.lane);
    struct breaker *b = breaker_find(s, BREAKER_RUNS, lane->kind);
    if (!b || b->state == BREAKER_CLOSED || lane_able_servers(lane) == 0)
        return;
    b->runs.fair = has_evidence(b, lane) &&
                   (lane->number != b->runs.trial_lane || completed_in_pause(b, lane) > 0);
    if (b->runs.pause_ended)
        b->runs.quota = 1;
    else
        lengthen_pause(b);
    begin_pause(core, b, lane);
}

/* ---- the ends of runs ---- */

static void on_failed_trial(struct core *core, const struct session *s, struct breaker *b,
                            const struct job *job)
{
    if (b->runs.fair && job->head.failures == 0) /* a retry might fail anywhere */
        b->runs.strikes++;
    if (b->runs.strikes >= STRIKES_SET_ASIDE && b->runs.chance <= CHANCE_SET_ASIDE)
        breaker_open(core, s, b, BREAKER_SET_ASIDE);
}

static void on_longer_streak(struct core *core, struct session *s, struct breaker *b,
                             struct lane *lane)
{
    if (b->runs.streak < core->options.set_aside_after || b->runs.chance > CHANCE_ON_TRIAL)
        return;
    if (!s->serving || !session_handles(s, lane) || (b->runs.vouched && !has_evidence(b, lane)))
        return;
    if (lane_able_servers(lane) > 1)
        put_on_trial(core, s, b, lane);
    else /* the last able worker fails like all the others */
        forgive_all(core, lane);
}

/* A quiet cluster gives each job to its first hungry session. So a failure moves a session to the
 * back, or it would also get the retry, and a trial that is due moves it to the front. */
static void move_among_hungry(struct session *s, struct list *before)
{
    if (list_empty(&s->hungry) || before == &s->hungry)
        return;
    list_remove(&s->hungry);
    list_insert_before(before, &s->hungry);
}

void set_aside_on_failure(struct core *core, const struct job *job, const struct run_end *end,
                          bool park)
{
    struct session *s = job->session;
    struct lane *lane = lane_at(core, job->head.lane);
    if (!core->options.set_aside_after || !s || breaker_is_open(s, BREAKER_STARTS, lane->kind))
        return;
    move_among_hungry(s, &core->hungry);
    struct breaker *b = breaker_on_failure(core, s, BREAKER_RUNS, lane->kind, end);
    if (!b)
        return;
    if (b->runs.streak == 0)
        b->runs.first_ms = job->granted_ms;
    if (breaker_add_job(b, job->head.id))
        b->runs.streak++;
    b->runs.longest_ms = max_u64(b->runs.longest_ms, b->failed_ms - job->granted_ms);
    b->runs.chance = chance_of_streak(lane, b->runs.streak);
    b->runs.parks = park;
    s->last_run_failed = b->runs.chance <= CHANCE_NO_PREFETCH;
    if (b->state == BREAKER_CLOSED)
        on_longer_streak(core, s, b, lane);
    else if (b->state == BREAKER_ON_TRIAL && job->granted_ms > b->runs.opened_ms &&
             lane_able_servers(lane) > 0)
        on_failed_trial(core, s, b, job);
}

void set_aside_on_completion(struct core *core, const struct job *job)
{
    struct lane *lane = lane_at(core, job->head.lane);
    struct breaker *b = breaker_find(job->session, BREAKER_RUNS, lane->kind);
    job->session->last_run_failed = false;
    lane->completed++;
    lane->proven_ms = max_u64(lane->proven_ms, job->granted_ms);
    add_usual_runs(lane, 0, 1);
    if (b && b->state != BREAKER_SET_ASIDE)
        forgive(core, job->session, b, lane);
    else if (b && job->granted_ms >= b->runs.opened_ms) /* an older job proves nothing */
        breaker_remove(core, job->session, b);
}

/* ---- the passing of time ---- */

/* Whether the session runs a job of the kind that was granted from `from_ms` to `until_ms`. */
static bool runs_kind(const struct core *core, const struct session *s, struct slice kind,
                      uint64_t from_ms, uint64_t until_ms)
{
    LIST_FOREACH (it, &s->jobs) {
        const struct job *job = CONTAINER_OF(it, const struct job, link);
        if (job->granted_ms >= from_ms && job->granted_ms <= until_ms &&
            slice_eq(lane_at(core, job->head.lane)->kind, kind))
            return true;
    }
    return false;
}

/* Where jobs fail quickly and succeed slowly, every worker begins with a streak. A run that
 * outlives the failed ones by far is as good as a success. */
static bool has_outlived_failures(const struct core *core, const struct session *s,
                                  const struct breaker *b)
{
    uint64_t now = core_serving_ms(core);
    uint64_t long_ms = max_u64(4 * b->runs.longest_ms, BREAKER_PAUSE_FIRST_MS);
    return now >= long_ms && runs_kind(core, s, b->kind, b->runs.first_ms, now - long_ms);
}

/* Whether an able worker runs a job of the lane's kind, or has a free slot for one. */
static bool others_take_kind(const struct core *core, const struct lane *lane)
{
    LIST_FOREACH (it, &core->sessions) {
        const struct session *s = CONTAINER_OF(it, const struct session, link);
        if (!is_able_server(s, lane))
            continue;
        if (session_has_free_slot(s, lane->queue) || runs_kind(core, s, lane->kind, 0, UINT64_MAX))
            return true;
    }
    return false;
}

/* Returns the lane of the breaker's last trial, or NULL if the session no longer serves it. */
static struct lane *lane_of(const struct core *core, const struct session *s,
                            const struct breaker *b)
{
    struct lane *lane = lane_at(core, b->runs.trial_lane);
    return lane && slice_eq(lane->kind, b->kind) && session_handles(s, lane) ? lane : NULL;
}

/* Returns true if the breaker was removed. */
static bool review(struct core *core, struct session *s, struct breaker *b)
{
    uint64_t now = core_serving_ms(core);
    struct lane *lane = lane_of(core, s, b);
    if (now - b->failed_ms >= EXPIRY_MS || (b->state == BREAKER_ON_TRIAL && !lane)) {
        if (b->state != BREAKER_CLOSED) /* it has not proved itself */
            move_among_hungry(s, &core->hungry);
        breaker_remove(core, s, b);
        return true;
    }
    if (b->state != BREAKER_ON_TRIAL)
        return false;
    b->runs.chance = chance_of_streak(lane, b->runs.streak);
    if (b->runs.chance > CHANCE_ON_TRIAL) { /* the kind has turned out to fail often */
        breaker_close(core, s, b);
        return false;
    }
    if (others_take_kind(core, lane))
        b->runs.others_ms = now;
    bool untested = now - max_u64(b->runs.others_ms, lane->proven_ms) >= OTHERS_GRACE_MS;
    if (!untested && !has_outlived_failures(core, s, b))
        return false;
    forgive(core, s, b, lane);
    return true;
}

void set_aside_tick(struct core *core)
{
    LIST_FOREACH (it, &core->sessions) {
        struct session *s = CONTAINER_OF(it, struct session, link);
        size_t at = 0;
        for (struct breaker *b; (b = strmap_next(&s->breakers[BREAKER_RUNS], &at));) {
            if (b->state != BREAKER_CLOSED && core_serving_ms(core) >= b->retry_ms) {
                move_among_hungry(s, core->hungry.next);
                core->dispatch_wanted = true;
            }
            if (review(core, s, b))
                at = 0; /* a removal may move the others */
        }
    }
}

/* ---- people ---- */

/* Without evidence, the next bad inputs would put the session on trial again at once. So the rule
 * takes the person's word until there is some. */
void set_aside_resume(struct core *core, struct session *s)
{
    size_t at = 0;
    for (struct breaker *b; (b = strmap_next(&s->breakers[BREAKER_RUNS], &at));) {
        const struct lane *lane = lane_of(core, s, b);
        if (b->state == BREAKER_ON_TRIAL && lane && !has_evidence(b, lane)) {
            breaker_close(core, s, b);
            b->runs.vouched = true;
            b->runs.opened_ms = core_serving_ms(core);
        } else if (b->state != BREAKER_CLOSED) {
            breaker_remove(core, s, b);
            at = 0;
        }
    }
}

const struct breaker *set_aside_any(const struct session *s)
{
    size_t at = 0;
    for (const struct breaker *b; (b = strmap_next(&s->breakers[BREAKER_RUNS], &at));)
        if (b->state == BREAKER_SET_ASIDE)
            return b;
    return NULL;
}
