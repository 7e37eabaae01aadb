/* app_dispatch.c: gives each job to the process with the fewest, and each suspect to one that runs
 * only its group. Jobs in old and extra processes count against the worker's slots, too. */
#include "proto/base/os/clock.h"
#include "worker/app/app_state.h"

#define UNWRITTEN_MAX (1u << 20) /* a process with more that it has not read gets no job */

static bool is_shared(const struct app_process *p)
{
    return p->stage == APP_SERVING && !p->extra && !p->group_size;
}

/* Without extra processes, suspects have to wait until a shared one is empty. */
static bool waits_for_empty(const struct app *a)
{
    return a->waiting_count && !needs_extras(a);
}

static bool has_slot(const struct app *a)
{
    return a->runs.count < a->offer.slots;
}

/* Waiting suspects keep their slots if a process will be ready for them soon. */
static uint32_t reserved_slots(const struct app *a)
{
    return a->waiting_count && processes_expect_extra(a) ? a->waiting_count : 0;
}

static bool takes_job(const struct app_process *p)
{
    return p->stage == APP_SERVING && !p->stuck_count && p->run_count < p->app->slots &&
           p->out.len - p->written < UNWRITTEN_MAX;
}

static struct app_process *least_busy(const struct app *a)
{
    struct app_process *best = NULL;

    if (a->runs.count + reserved_slots(a) >= a->offer.slots || waits_for_empty(a))
        return NULL;
    LIST_FOREACH (it, &a->processes) {
        struct app_process *p = process_at(it);
        if (is_shared(p) && takes_job(p) && (!best || p->run_count < best->run_count))
            best = p;
    }
    return best;
}

/* A process with room in a group of this size, or else an empty one, or NULL. */
static struct app_process *place_for(const struct app *a, uint32_t group_size)
{
    struct app_process *empty = NULL;

    if (!has_slot(a))
        return NULL;
    LIST_FOREACH (it, &a->processes) {
        struct app_process *p = process_at(it);
        if (!takes_job(p) || p->extra != needs_extras(a))
            continue;
        if (p->group_size == group_size && p->run_count < group_size)
            return p;
        if (!p->run_count)
            empty = p;
    }
    return empty;
}

static void dispatch_suspects(struct app *a)
{
    LIST_FOREACH_SAFE (it, &a->waiting) {
        struct app_run *r = run_at(it);
        struct app_process *p = place_for(a, r->group_size);
        if (a->now_us >= r->due_us || !app_hello_has_kind(&a->hello, r->job->lane->kind))
            run_give_back(a, r);
        else if (p)
            run_start(r, p);
    }
}

/* After a crash, until a process is ready. A job that waited here would overtake the suspects. */
static bool is_recovering(const struct app *a)
{
    return a->suspects.count && !dispatch_capacity(a);
}

/* Returns false if the first job has to stay in the queue. */
static bool dispatch_first(struct app *a)
{
    struct job *job = a->queue;
    uintptr_t group_size = a->suspects.count ? (uintptr_t)idmap_get(&a->suspects, job->id) : 0;
    struct app_process *p = least_busy(a);
    bool known = app_hello_has_kind(&a->hello, job->lane->kind); /* the code may have changed */
    bool unwanted = !known || (!p && !group_size && is_recovering(a));
    struct app_run *r;

    if (!p && !group_size && !unwanted && atomic_load(&job->stage) == STAGE_WAITING)
        return false;
    a->queue = job->next;
    if (!a->queue)
        a->queue_end = &a->queue;
    if (!job_claim(job, STAGE_RUNNING) || unwanted) {
        run_return(a, job);
        return true;
    }
    r = run_new(a, job);
    if (r && group_size)
        run_wait(a, r, (uint32_t)group_size);
    else if (r)
        run_start(r, p);
    return true;
}

void dispatch(struct app *a)
{
    if (!a->queue && !a->waiting_count)
        return;
    a->boot_us = clock_boot_us();
    dispatch_suspects(a);
    while (a->queue && dispatch_first(a))
        continue;
    dispatch_suspects(a);
}

uint32_t dispatch_capacity(const struct app *a)
{
    uint64_t shared = 0, elsewhere = 0;
    uint32_t waiting = a->waiting_count - reserved_slots(a); /* must not keep other jobs away */

    LIST_FOREACH (it, &a->processes) {
        const struct app_process *p = process_at(it);
        if (is_shared(p))
            shared += a->slots;
        else
            elsewhere += p->run_count;
    }
    if (!shared || waits_for_empty(a))
        return 0;
    return (uint32_t)min_u64(shared + elsewhere, a->offer.slots) +
           (uint32_t)min_u64(waiting, a->offer.slots);
}
