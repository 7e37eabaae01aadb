/* start_failures.c: hosts that cannot start a kind of job, because the program or descriptors are
 * missing. Such a host would go through jobs faster than any other, so it gets no more of that kind
 * except for occasional trials, until one runs. Whether the host or the job is to blame shows in
 * other jobs: several different ones in a row have to fail. (This is a circuit breaker for each
 * session and kind.) */
#include "broker/core/jobs/start_failures.h"

#include <stdlib.h>

#include "broker/core/jobs/inner.h"

/* Number of kinds recorded for a session that handles all kinds; for others, the kinds they handle
 * are the limit. Even with all priorities of this many kinds, a pick can still pass over them. */
#define ANY_KIND_MAX   25
#define PAUSE_FIRST_MS 1000u
#define PAUSE_MOST_MS  60000u

static bool is_shunned(const struct start_failure *f)
{
    return f->count == FAULT_JOBS;
}

bool start_failures_shuns(const struct session *s, struct slice kind)
{
    const struct start_failure *f = s->faults.count ? strmap_get(&s->faults, kind) : NULL;
    return f && is_shunned(f);
}

/* Lanes count how many of their servers shun them. */
static void count_in_lanes(struct core *core, const struct session *s,
                           const struct start_failure *f, uint32_t more)
{
    for (uint32_t i = 0; s->serving && i < s->queue_count; i++) {
        struct lane *lane = lane_find(core, s->queues[i].queue->name, f->kind);
        if (lane && session_handles(s, lane))
            lane->shunners += more;
    }
}

static void start_failures_free(struct start_failure *f)
{
    slice_free_copy(f->kind);
    slice_free_copy(f->code);
    slice_free_copy(f->message);
    free(f);
}

static void forget(struct core *core, struct session *s, struct start_failure *f)
{
    if (is_shunned(f))
        count_in_lanes(core, s, f, UINT32_MAX);
    strmap_remove(&s->faults, f->kind);
    start_failures_free(f);
    core->dispatch_wanted = true;
}

void start_failures_forget(struct core *core, struct session *s)
{
    for (size_t at = 0; s->faults.count > 0; at = 0)
        forget(core, s, strmap_next(&s->faults, &at));
}

static void forget_oldest(struct core *core, struct session *s)
{
    size_t at = 0;
    struct start_failure *oldest = strmap_next(&s->faults, &at);
    for (struct start_failure *f; (f = strmap_next(&s->faults, &at));)
        if (f->failed_ms < oldest->failed_ms)
            oldest = f;
    forget(core, s, oldest);
}

static struct start_failure *add(struct core *core, struct session *s, struct slice kind)
{
    if (s->faults.count >= (s->all_kinds ? ANY_KIND_MAX : KINDS_PER_WORKER))
        forget_oldest(core, s);
    struct start_failure *f = calloc(1, sizeof *f);
    if (!f)
        return NULL;
    f->since_ms = core->wall_ms;
    f->kind = slice_copy(kind);
    if (f->kind.data && strmap_put(&s->faults, f->kind, f) == 0)
        return f;
    start_failures_free(f);
    return NULL;
}

/* `code` and `message` are the reason, or empty. */
static void tell(struct core *core, enum topic topic, const struct session *s, struct slice kind,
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

static bool failed_here(const struct start_failure *f, uint64_t id)
{
    for (uint32_t i = 0; i < f->count; i++)
        if (f->jobs[i] == id)
            return true;
    return false;
}

/* Gives it no more jobs before that time, and makes sure that the time is noticed. */
static void pause_for(struct core *core, struct start_failure *f, uint32_t ms)
{
    f->retry_ms = core_serving_ms(core) + ms;
    if (!core->faults_due_ms || f->retry_ms < core->faults_due_ms)
        core->faults_due_ms = f->retry_ms;
}

static void begin(struct core *core, const struct session *s, struct start_failure *f)
{
    f->pause_ms = PAUSE_FIRST_MS;
    pause_for(core, f, f->pause_ms);
    count_in_lanes(core, s, f, 1);
    tell(core, TOPIC_WORKER_FAILING, s, f->kind, f->code, f->message);
}

void start_failures_add(struct core *core, struct session *s, const struct job *job,
                        const struct run_end *end)
{
    struct slice kind = lane_at(core, job->head.lane)->kind;
    struct start_failure *f = strmap_get(&s->faults, kind);
    if (!f && !(f = add(core, s, kind))) {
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
            return; /* it was recorded before */
        f->pause_ms = f->pause_ms < PAUSE_MOST_MS / 2 ? f->pause_ms * 2 : PAUSE_MOST_MS;
        pause_for(core, f, f->pause_ms);
        return;
    }
    if (!failed_here(f, job->head.id))
        f->jobs[f->count++] = job->head.id;
    if (is_shunned(f))
        begin(core, s, f);
    else
        pause_for(core, f, PAUSE_FIRST_MS);
}

void start_failures_ran(struct core *core, struct session *s, const struct job *job)
{
    struct start_failure *f = strmap_get(&s->faults, lane_at(core, job->head.lane)->kind);
    if (!f || job->granted_ms < f->failed_ms) /* what began before says nothing */
        return;
    if (is_shunned(f))
        tell(core, TOPIC_WORKER_RECOVERED, s, f->kind, SLICE_EMPTY, SLICE_EMPTY);
    forget(core, s, f);
}

bool start_failures_allows(const struct core *core, const struct session *s,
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
    if (is_shunned(f)) /* no trial with a job that another worker would run */
        return due && (given_back < GIVEN_BACK_MAX || others == 0);
    /* The same job goes elsewhere, unless everybody seems to have failed to start it. */
    return due || !head || !failed_here(f, head->head.id) || given_back >= others;
}

void start_failures_granted(struct core *core, struct session *s, const struct job *job)
{
    struct start_failure *f = strmap_get(&s->faults, lane_at(core, job->head.lane)->kind);
    if (!f || !is_shunned(f))
        return;
    f->trial = job->head.id;
    pause_for(core, f, f->pause_ms); /* in case it runs for long or is lost */
}

void start_failures_withdrawn(struct core *core, struct session *s, const struct job *job)
{
    struct start_failure *f = strmap_get(&s->faults, lane_at(core, job->head.lane)->kind);
    if (f && is_shunned(f) && f->trial == job->head.id)
        pause_for(core, f, 0);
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

bool core_worker_start_failure(const struct core *core, const void *cursor, size_t *at,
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
