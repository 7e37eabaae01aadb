/* workers.c: a ring buffer of steps for each worker. */
#include "client/web/history/workers.h"

#include <stdio.h>
#include <stdlib.h>

int roster_init(struct roster *r)
{
    *r = (struct roster){.events = calloc(ROSTER_EVENTS, sizeof *r->events)};
    strmap_init(&r->workers);
    return r->events ? 0 : MUSTER_ENOMEM;
}

void roster_fini(struct roster *r)
{
    size_t cursor = 0;
    for (void *w; (w = strmap_next(&r->workers, &cursor));)
        free(w);
    strmap_fini(&r->workers);
    free(r->events);
    r->events = NULL;
}

uint64_t roster_begin(const struct roster *r)
{
    return r->now >= r->first + ROSTER_STEPS ? r->now - ROSTER_STEPS + 1 : r->first;
}

uint32_t roster_running(const struct roster *r, const struct roster_worker *w, uint64_t step)
{
    bool kept = step >= roster_begin(r) && step >= w->first && step <= w->last;
    return kept ? w->running[step % ROSTER_STEPS] : ROSTER_ABSENT;
}

static void forget(struct roster *r, struct roster_worker *w)
{
    (void)strmap_remove(&r->workers, slice_str(w->session));
    free(w);
}

/* Returns the worker that has been absent for longest, and since before this step; NULL: none. */
static struct roster_worker *longest_gone(const struct roster *r, uint64_t before)
{
    struct roster_worker *found = NULL;
    size_t cursor = 0;
    for (struct roster_worker *w; (w = strmap_next(&r->workers, &cursor));)
        if (w->last < (found ? found->last : before))
            found = w;
    return found;
}

void roster_sample(struct roster *r, uint64_t step)
{
    struct roster_worker *gone;
    r->first = r->first && step > r->now ? r->first : step; /* the clock may have been set back */
    r->now = step;
    while ((gone = longest_gone(r, roster_begin(r))))
        forget(r, gone);
}

static struct roster_worker *make_worker(struct roster *r, struct slice session)
{
    struct roster_worker *gone =
        r->workers.count >= ROSTER_WORKERS ? longest_gone(r, r->now) : NULL;
    if (gone)
        forget(r, gone);
    struct roster_worker *w = r->workers.count < ROSTER_WORKERS ? calloc(1, sizeof *w) : NULL;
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

void roster_add(struct roster *r, struct slice session, struct slice name, struct slice host,
                uint32_t slots, uint32_t running)
{
    struct roster_worker *w =
        session.len <= SESSION_ID_BYTES ? strmap_get(&r->workers, session) : NULL;
    if (!w && session.len && session.len <= SESSION_ID_BYTES)
        w = make_worker(r, session);
    if (!w)
        return;
    if (w->last > r->now)
        w->first = r->now;
    for (uint64_t step = w->last + 1; w->last && step < r->now && step <= w->last + ROSTER_STEPS;
         step++)
        w->running[step % ROSTER_STEPS] = ROSTER_ABSENT;
    (void)snprintf(w->name, sizeof w->name, "%.*s", SLICE_FMT(name));
    (void)snprintf(w->host, sizeof w->host, "%.*s", SLICE_FMT(host));
    w->slots = slots;
    w->last = r->now;
    w->running[r->now % ROSTER_STEPS] = running;
}

void roster_tell(struct roster *r, const struct roster_event *event)
{
    r->events[r->event_count++ % ROSTER_EVENTS] = *event;
}
