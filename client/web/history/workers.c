/* workers.c: keeps each worker's number of running jobs in a ring buffer of time steps. */
#include "client/web/history/workers.h"

#include <stdio.h>
#include <stdlib.h>

int worker_history_init(struct worker_history *r)
{
    *r = (struct worker_history){.events = calloc(WORKER_HISTORY_EVENTS, sizeof *r->events)};
    strmap_init(&r->workers);
    return r->events ? 0 : MUSTER_ENOMEM;
}

void worker_history_fini(struct worker_history *r)
{
    size_t cursor = 0;
    for (void *w; (w = strmap_next(&r->workers, &cursor));)
        free(w);
    strmap_fini(&r->workers);
    free(r->events);
    r->events = NULL;
}

uint64_t worker_history_oldest_step(const struct worker_history *r)
{
    return r->now >= r->first + WORKER_HISTORY_STEPS ? r->now - WORKER_HISTORY_STEPS + 1 : r->first;
}

uint32_t worker_history_running_at(const struct worker_history *r,
                                   const struct worker_history_entry *w, uint64_t step)
{
    bool kept = step >= worker_history_oldest_step(r) && step >= w->first && step <= w->last;
    return kept ? w->running[step % WORKER_HISTORY_STEPS] : WORKER_HISTORY_ABSENT;
}

static void remove_worker(struct worker_history *r, struct worker_history_entry *w)
{
    (void)strmap_remove(&r->workers, slice_str(w->session));
    free(w);
}

/* Returns the worker that has been absent for longest, among those last seen before the step
 * `before`; NULL if there is none. */
static struct worker_history_entry *find_longest_absent(const struct worker_history *r,
                                                        uint64_t before)
{
    struct worker_history_entry *found = NULL;
    size_t cursor = 0;
    for (struct worker_history_entry *w; (w = strmap_next(&r->workers, &cursor));)
        if (w->last < (found ? found->last : before))
            found = w;
    return found;
}

void worker_history_begin_sample(struct worker_history *r, uint64_t step)
{
    struct worker_history_entry *gone;
    r->first = r->first && step > r->now ? r->first : step; /* the clock may have been set back */
    r->now = step;
    while ((gone = find_longest_absent(r, worker_history_oldest_step(r))))
        remove_worker(r, gone);
}

static struct worker_history_entry *add_worker(struct worker_history *r, struct slice session)
{
    struct worker_history_entry *gone =
        r->workers.count >= WORKER_HISTORY_WORKERS ? find_longest_absent(r, r->now) : NULL;
    if (gone)
        remove_worker(r, gone);
    struct worker_history_entry *w =
        r->workers.count < WORKER_HISTORY_WORKERS ? calloc(1, sizeof *w) : NULL;
    if (!w)
        return NULL;
    (void)snprintf(w->session, sizeof w->session, "%.*s", SLICE_FMT(session));
    w->first = r->now;
    if (strmap_put(&r->workers, slice_str(w->session), w)) {
        free(w);
        return NULL;
    }
    return w;
}

/* Estimates how many of a worker's jobs were already running in the previous sample. Only some IDs
 * are known, so their share is applied to all running jobs. */
static uint16_t estimate_jobs_in_both_samples(const struct worker_history_jobs *jobs,
                                              const struct worker_history_jobs *before)
{
    uint64_t same = 0;
    for (uint32_t i = 0; i < jobs->count; i++)
        for (uint32_t k = 0; k < before->count; k++)
            if (jobs->ids[i] == before->ids[k])
                same++;
    same = same ? same * jobs->running / jobs->count : 0;
    return same < UINT16_MAX ? (uint16_t)same : UINT16_MAX;
}

void worker_history_add_sample(struct worker_history *r, struct slice session, struct slice name,
                               struct slice host, uint32_t slots,
                               const struct worker_history_jobs *jobs)
{
    struct worker_history_entry *w =
        session.len <= SESSION_ID_BYTES ? strmap_get(&r->workers, session) : NULL;
    if (!w && session.len && session.len <= SESSION_ID_BYTES)
        w = add_worker(r, session);
    if (!w)
        return;
    if (w->last > r->now)
        w->first = r->now;
    for (uint64_t step = w->last + 1;
         w->last && step < r->now && step <= w->last + WORKER_HISTORY_STEPS; step++)
        w->running[step % WORKER_HISTORY_STEPS] = WORKER_HISTORY_ABSENT;
    (void)snprintf(w->name, sizeof w->name, "%.*s", SLICE_FMT(name));
    (void)snprintf(w->host, sizeof w->host, "%.*s", SLICE_FMT(host));
    if (w->last != r->now) {
        w->before = w->last + 1 == r->now ? w->jobs : (struct worker_history_jobs){0};
        w->jobs.running = w->jobs.count = 0;
    }
    w->jobs.running += jobs->running;
    for (uint32_t i = 0; i < jobs->count && w->jobs.count < WORKER_HISTORY_IDS; i++)
        w->jobs.ids[w->jobs.count++] = jobs->ids[i];
    uint16_t same = estimate_jobs_in_both_samples(&w->jobs, &w->before);
    uint16_t *before = &w->lasting[(r->now - 1) % WORKER_HISTORY_STEPS];
    *before = same > *before ? same : *before;
    w->lasting[r->now % WORKER_HISTORY_STEPS] = same;
    w->slots = slots;
    w->last = r->now;
    w->running[r->now % WORKER_HISTORY_STEPS] = w->jobs.running;
}

void worker_history_add_event(struct worker_history *r, const struct worker_history_event *event)
{
    r->events[r->event_count++ % WORKER_HISTORY_EVENTS] = *event;
}
