/* app_dispatch.c: gives each job to the process with the fewest jobs. A suspect goes to a process
 * that runs only suspects with the same group size. Jobs in draining and extra processes also count
 * against the worker's slots. */
#include "proto/base/os/clock.h"
#include "worker/app/app_state.h"

/* A process that has this many bytes left to read gets no new job. */
#define UNWRITTEN_MAX (1u << 20)

/* Whether the process is available for ordinary jobs, which are not suspects. */
static bool serves_ordinary_jobs(const struct app_process *p)
{
    return p->stage == APP_SERVING && !p->extra && !p->group_size && !p->unresponsive &&
           !p->frozen && !p->app->paused && !p->quiet;
}

static bool suspects_need_extra_processes(const struct app *a)
{
    return suspects_max_extra_processes(a) > 0;
}

/* Whether suspects are waiting for a shared process to become empty. They have to where no extra
 * processes can be started for them. */
static bool suspects_need_empty_process(const struct app *a)
{
    return a->waiting_count && !suspects_need_extra_processes(a);
}

static bool has_free_slot(const struct app *a)
{
    return a->runs.count < a->offer.slots;
}

/* Waiting suspects keep their slots if a process will be ready for them soon. */
static uint32_t count_slots_reserved_for_suspects(const struct app *a)
{
    return a->waiting_count && processes_can_serve_suspects_soon(a) ? a->waiting_count : 0;
}

static uint32_t count_usable_slots(const struct app_process *p)
{
    return p->slot_limit ? (uint32_t)min_u64(p->slot_limit, p->app->slots) : p->app->slots;
}

static bool can_accept_job(const struct app_process *p)
{
    return p->stage == APP_SERVING && !p->stuck_count && !p->unresponsive && !p->frozen &&
           p->run_count < count_usable_slots(p) && p->out.len - p->written < UNWRITTEN_MAX;
}

static struct app_process *find_least_busy_process(const struct app *a)
{
    struct app_process *best = NULL;

    if (a->runs.count + count_slots_reserved_for_suspects(a) >= a->offer.slots ||
        suspects_need_empty_process(a))
        return NULL;
    LIST_FOREACH (it, &a->processes) {
        struct app_process *p = process_at(it);
        if (serves_ordinary_jobs(p) && can_accept_job(p) &&
            (!best || p->run_count < best->run_count))
            best = p;
    }
    return best;
}

/* Returns a process that runs suspects with this group size and has room, or else an empty process,
 * or NULL. */
static struct app_process *find_process_for_suspect(const struct app *a, uint32_t group_size)
{
    struct app_process *empty = NULL;

    if (!has_free_slot(a))
        return NULL;
    LIST_FOREACH (it, &a->processes) {
        struct app_process *p = process_at(it);
        if (!can_accept_job(p) || p->extra != suspects_need_extra_processes(a))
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
        struct app_process *p = find_process_for_suspect(a, r->group_size);
        if (a->now_us >= r->due_us || !app_hello_has_kind(&a->hello, r->job->lane->kind))
            run_release_unstarted(a, r);
        else if (p)
            run_start(r, p);
    }
}

/* Whether a process has crashed and no other is ready yet. Ordinary jobs go back to the broker
 * meanwhile, because they would overtake the interrupted jobs if they waited here. */
static bool is_recovering_from_crash(const struct app *a)
{
    return (a->suspects.count || a->killed_once.count) && !dispatch_capacity(a);
}

/* Returns the most jobs that a process with this suspect may run, or 0 for an ordinary job. */
static uint32_t suspect_group_size(const struct app *a, const struct job *job)
{
    uintptr_t size = a->suspects.count ? (uintptr_t)idmap_get(&a->suspects, job->id) : 0;
    /* Without an extra process, another worker's suspect runs normally rather than never. */
    bool is_suspect = size || (job->interrupted && run_can_await_extra_process(a, job));

    if (is_suspect && must_rerun_alone(a, job))
        return 1;
    return (uint32_t)size;
}

/* Returns false if the first job has to stay in the queue. */
static bool dispatch_first_job(struct app *a)
{
    struct job *job = a->queue;
    uint32_t group_size = suspect_group_size(a, job);
    struct app_process *p = find_least_busy_process(a);
    /* A reload may have removed the job's kind. */
    bool known = app_hello_has_kind(&a->hello, job->lane->kind);
    bool unwanted = !known || a->quiet || (!p && !group_size && is_recovering_from_crash(a));
    struct app_run *r;

    if (!p && !group_size && !unwanted && atomic_load(&job->stage) == STAGE_WAITING)
        return false;
    a->queue = job->next;
    if (!a->queue)
        a->queue_end = &a->queue;
    if (!job_claim(job, STAGE_RUNNING) || unwanted) {
        app_add_finished_job(a, job);
        return true;
    }
    r = run_new(a, job);
    if (r && group_size)
        run_queue_as_suspect(a, r, group_size);
    else if (r)
        run_start(r, p);
    return true;
}

void dispatch_jobs(struct app *a)
{
    if (!a->queue && !a->waiting_count)
        return;
    a->boot_us = clock_boot_us();
    dispatch_suspects(a);
    while (a->queue && dispatch_first_job(a))
        continue;
    dispatch_suspects(a);
}

uint32_t dispatch_capacity(const struct app *a)
{
    uint64_t shared = 0, elsewhere = 0;
    /* Waiting suspects without a reserved slot add to the capacity, so that they do not keep other
     * jobs away. */
    uint32_t waiting = a->waiting_count - count_slots_reserved_for_suspects(a);

    LIST_FOREACH (it, &a->processes) {
        const struct app_process *p = process_at(it);
        if (serves_ordinary_jobs(p))
            shared += count_usable_slots(p);
        else
            elsewhere += p->run_count;
    }
    if (!shared || suspects_need_empty_process(a))
        return 0;
    return (uint32_t)min_u64(shared + elsewhere, a->offer.slots) +
           (uint32_t)min_u64(waiting, a->offer.slots);
}
