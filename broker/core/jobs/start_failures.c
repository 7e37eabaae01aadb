/* start_failures.c: a circuit breaker for each session and kind, for hosts that cannot start a kind
 * of job because the program or file descriptors are missing. Such a host would go through jobs
 * faster than any other. So its session *shuns* the kind: it gets only occasional trial jobs, until
 * one runs. Several different jobs in a row have to fail first, which shows that the host is to
 * blame and not the job. */
#include "broker/core/jobs/start_failures.h"

#include <stdlib.h>

#include "broker/core/jobs/inner.h"

/* The most kinds that are recorded for a session that handles all kinds. It is so low that a pick
 * can pass over the bands of all these kinds and their priorities. */
#define ANY_KIND_MAX   25
#define PAUSE_FIRST_MS 1000u
#define PAUSE_MOST_MS  60000u

static bool is_shunned(const struct start_failure *f)
{
    return f->count == FAULT_JOBS;
}

bool start_failures_is_shunned(const struct session *s, struct slice kind)
{
    const struct start_failure *f = s->faults.count ? strmap_get(&s->faults, kind) : NULL;
    return f && is_shunned(f);
}

/* Each lane counts how many of its servers shun its kind. `change` is 1 or -1. */
static void adjust_lane_shunner_counts(struct core *core, const struct session *s,
                                       const struct start_failure *f, int change)
{
    for (uint32_t i = 0; s->serving && i < s->queue_count; i++) {
        struct lane *lane = lane_find(core, s->queues[i].queue->name, f->kind);
        if (lane && session_handles(s, lane))
            lane->shunners += (uint32_t)change;
    }
}

static void free_failure(struct start_failure *f)
{
    slice_free_copy(f->kind);
    slice_free_copy(f->code);
    slice_free_copy(f->message);
    free(f);
}

static void remove_failure(struct core *core, struct session *s, struct start_failure *f)
{
    if (is_shunned(f))
        adjust_lane_shunner_counts(core, s, f, -1);
    strmap_remove(&s->faults, f->kind);
    free_failure(f);
    core->dispatch_wanted = true;
}

void start_failures_clear(struct core *core, struct session *s)
{
    for (size_t at = 0; s->faults.count > 0; at = 0)
        remove_failure(core, s, strmap_next(&s->faults, &at));
}

static void remove_oldest_failure(struct core *core, struct session *s)
{
    size_t at = 0;
    struct start_failure *oldest = strmap_next(&s->faults, &at);
    for (struct start_failure *f; (f = strmap_next(&s->faults, &at));)
        if (f->failed_ms < oldest->failed_ms)
            oldest = f;
    remove_failure(core, s, oldest);
}

static struct start_failure *create_failure_record(struct core *core, struct session *s,
                                                   struct slice kind)
{
    if (s->faults.count >= (s->all_kinds ? ANY_KIND_MAX : KINDS_PER_WORKER))
        remove_oldest_failure(core, s);
    struct start_failure *f = calloc(1, sizeof *f);
    if (!f)
        return NULL;
    f->since_ms = core->wall_ms;
    f->kind = slice_copy(kind);
    if (f->kind.data && strmap_put(&s->faults, f->kind, f) == 0)
        return f;
    free_failure(f);
    return NULL;
}

/* `code` and `message` say why the job did not start. They are empty when the worker has
 * recovered. */
static void publish_failing_or_recovered(struct core *core, enum topic topic,
                                         const struct session *s, struct slice kind,
                                         struct slice code, struct slice message)
{
    uint64_t after = core_batch(core)->number;
    kind = core_copy(core, after, kind);
    code = core_copy(core, after, code);
    message = core_copy(core, after, message);
    struct action *a = publish_worker(core, topic, after, s->name);
    a->event.kind = kind;
    a->event.code = code;
    a->event.text = message;
}

static bool has_job_failed_here(const struct start_failure *f, uint64_t id)
{
    for (uint32_t i = 0; i < f->count; i++)
        if (f->jobs[i] == id)
            return true;
    return false;
}

/* Gives the session no job of this kind for `ms`, and makes sure that a tick comes when the pause
 * ends. */
static void pause_kind(struct core *core, struct start_failure *f, uint32_t ms)
{
    f->retry_ms = core_serving_ms(core) + ms;
    if (!core->faults_due_ms || f->retry_ms < core->faults_due_ms)
        core->faults_due_ms = f->retry_ms;
}

static void begin_shunning(struct core *core, const struct session *s, struct start_failure *f)
{
    f->pause_ms = PAUSE_FIRST_MS;
    pause_kind(core, f, f->pause_ms);
    adjust_lane_shunner_counts(core, s, f, 1);
    publish_failing_or_recovered(core, TOPIC_WORKER_FAILING, s, f->kind, f->code, f->message);
}

void start_failures_add(struct core *core, struct session *s, const struct job *job,
                        const struct run_end *end)
{
    struct slice kind = lane_at(core, job->head.lane)->kind;
    struct start_failure *f = strmap_get(&s->faults, kind);
    if (!f)
        f = create_failure_record(core, s, kind);
    if (!f) {
        core_fail(core, "out of memory for a session");
        return;
    }
    slice_free_copy(f->code);
    slice_free_copy(f->message);
    f->code = core_own(core, end->code);
    f->message = core_own(core, end->message);
    f->failed_ms = core_serving_ms(core);
    if (is_shunned(f)) {
        if (f->trial != job->head.id)
            return; /* only a failed trial lengthens the pause */
        f->pause_ms = f->pause_ms < PAUSE_MOST_MS / 2 ? f->pause_ms * 2 : PAUSE_MOST_MS;
        pause_kind(core, f, f->pause_ms);
        return;
    }
    if (!has_job_failed_here(f, job->head.id))
        f->jobs[f->count++] = job->head.id;
    if (is_shunned(f))
        begin_shunning(core, s, f);
    else
        pause_kind(core, f, PAUSE_FIRST_MS);
}

void start_failures_on_success(struct core *core, struct session *s, const struct job *job)
{
    struct start_failure *f = strmap_get(&s->faults, lane_at(core, job->head.lane)->kind);
    if (!f || job->granted_ms < f->failed_ms) /* a job from before the failure proves nothing */
        return;
    if (is_shunned(f))
        publish_failing_or_recovered(core, TOPIC_WORKER_RECOVERED, s, f->kind, SLICE_EMPTY,
                                     SLICE_EMPTY);
    remove_failure(core, s, f);
}

bool start_failures_allow_job(const struct core *core, const struct session *s,
                              const struct band *band, bool prefetch)
{
    const struct start_failure *f = strmap_get(&s->faults, band->lane->kind);
    const struct job *head = band_head(band);
    if (!f)
        return true;
    if (prefetch)
        return false;
    bool due = core_serving_ms(core) >= f->retry_ms;
    uint32_t given_back = head ? job_given_back(&head->head) : 0;
    uint32_t others = band->lane->servers - band->lane->shunners;
    if (is_shunned(f)) /* a job that was often given back is left to other workers */
        return due && (given_back < GIVEN_BACK_MAX || others == 0);
    /* A job that failed here goes to another worker, unless all of them seem to have failed to
     * start it. */
    return due || !head || !has_job_failed_here(f, head->head.id) || given_back >= others;
}

void start_failures_begin_trial(struct core *core, struct session *s, const struct job *job)
{
    struct start_failure *f = strmap_get(&s->faults, lane_at(core, job->head.lane)->kind);
    if (!f || !is_shunned(f))
        return;
    f->trial = job->head.id;
    pause_kind(core, f, f->pause_ms); /* in case the trial runs for long or is lost */
}

void start_failures_end_trial_pause(struct core *core, struct session *s, const struct job *job)
{
    struct start_failure *f = strmap_get(&s->faults, lane_at(core, job->head.lane)->kind);
    if (f && is_shunned(f) && f->trial == job->head.id)
        pause_kind(core, f, 0);
}

void start_failures_tick(struct core *core)
{
    uint64_t now = core_serving_ms(core), next = 0;
    if (!core->faults_due_ms || now < core->faults_due_ms)
        return;
    core->dispatch_wanted = true;
    LIST_FOREACH (it, &core->sessions) {
        const struct session *s = CONTAINER_OF(it, const struct session, link);
        size_t at = 0;
        for (const struct start_failure *f; (f = strmap_next(&s->faults, &at));)
            if (f->retry_ms > now && (!next || f->retry_ms < next))
                next = f->retry_ms;
    }
    core->faults_due_ms = next;
}

uint64_t start_failures_deadline(const struct core *core)
{
    return core->faults_due_ms ? core->faults_due_ms + core->skipped_ms : UINT64_MAX;
}

bool core_next_start_failure(const struct core *core, const void *cursor, size_t *at,
                             struct start_failure_view *ret)
{
    const struct session *s = cursor;
    const struct start_failure *f = strmap_next(&s->faults, at);
    if (!f)
        return false;
    uint64_t now = core_serving_ms(core);
    *ret = (struct start_failure_view){
        .kind = f->kind, .code = f->code, .message = f->message, .since_ms = f->since_ms};
    if (is_shunned(f))
        ret->retry_ms = core->wall_ms + (f->retry_ms > now ? f->retry_ms - now : 0);
    return true;
}
