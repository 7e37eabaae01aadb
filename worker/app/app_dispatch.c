/* app_dispatch.c: gives each job to the process with the fewest, and each suspect to one that runs
 * nothing else. Jobs in old and extra processes count against the worker's slots, too. */
#include "worker/app/app_state.h"

#define UNWRITTEN_MAX (1u << 20) /* a process with more that it has not read gets no job */

static bool is_shared(const struct app_process *p)
{
    return p->stage == APP_SERVING && !p->extra && !p->isolating;
}

/* Without extra processes, suspects have to wait until a shared one is empty. */
static bool makes_room(const struct app *a)
{
    return a->waiting_count && !needs_extras(a);
}

static bool has_slot(const struct app *a)
{
    return a->runs.count < a->offer.slots;
}

static struct app_process *least_busy(const struct app *a)
{
    struct app_process *best = NULL;

    if (!has_slot(a) || makes_room(a))
        return NULL;
    LIST_FOREACH (it, &a->processes) {
        struct app_process *p = process_at(it);
        if (is_shared(p) && p->out.len - p->written < UNWRITTEN_MAX &&
            p->run_count < (best ? best->run_count : a->slots))
            best = p;
    }
    return best;
}

static void dispatch_suspects(struct app *a)
{
    LIST_FOREACH_SAFE (it, &a->waiting) {
        struct app_run *r = run_at(it);
        if (a->now_us >= r->due_us || !app_hello_has_kind(&a->hello, r->job->lane->kind))
            run_give_back(a, r);
    }
    LIST_FOREACH (it, &a->processes) {
        struct app_process *p = process_at(it);
        if (!a->waiting_count || !has_slot(a))
            return;
        if (p->stage == APP_SERVING && !p->run_count && (p->extra || !needs_extras(a))) {
            run_start(run_at(a->waiting.next), p);
            p->isolating = p->run_count > 0;
        }
    }
}

/* Returns false if the first job has to stay in the queue. */
static bool dispatch_first(struct app *a)
{
    struct job *job = a->queue;
    bool suspect = a->suspects.count && idmap_get(&a->suspects, job->id);
    bool known = app_hello_has_kind(&a->hello, job->lane->kind); /* the code may have changed */
    struct app_process *p = least_busy(a);
    struct app_run *r;

    if (!p && !suspect && known && atomic_load(&job->stage) == STAGE_WAITING)
        return false;
    a->queue = job->next;
    if (!a->queue)
        a->queue_end = &a->queue;
    if (!job_claim(job, STAGE_RUNNING) || !known) {
        run_return(a, job);
        return true;
    }
    r = run_new(a, job);
    if (r && suspect)
        run_wait(a, r);
    else if (r)
        run_start(r, p);
    return true;
}

void dispatch(struct app *a)
{
    if (a->waiting_count)
        dispatch_suspects(a);
    while (a->queue && dispatch_first(a))
        continue;
    if (a->waiting_count)
        dispatch_suspects(a);
}

uint32_t dispatch_capacity(const struct app *a)
{
    uint64_t shared = 0, elsewhere = 0;

    LIST_FOREACH (it, &a->processes) {
        const struct app_process *p = process_at(it);
        if (is_shared(p))
            shared += a->slots;
        else
            elsewhere += p->run_count;
    }
    if (!shared || makes_room(a))
        return 0;
    /* suspects that wait must not keep other jobs away */
    return (uint32_t)earlier(shared + elsewhere, a->offer.slots) +
           (uint32_t)earlier(a->waiting_count, a->offer.slots);
}
