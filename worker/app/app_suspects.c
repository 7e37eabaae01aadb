/* app_suspects.c: what the worker learns from a crash.
 *
 * If a process ends with jobs, nobody knows which of them was the cause. They all go back to the
 * broker, and are remembered as suspects. When they come again, they run in extra processes, in
 * groups of half their number, and so on until one of them ends a process alone.
 *
 * SIGKILL is how the kernel enforces a memory limit. Often no job is to blame for that, and extra
 * processes would cause more kills. So a job becomes a suspect only at its second kill, and fewer
 * extra processes are started. */
#include <signal.h>

#include "worker/app/app_state.h"
#include "worker/job_io/exit_status.h"

/* The maps need a limit, because jobs that other workers finish are never removed. */
#define REMEMBERED_MAX (2 * SLOTS_MAX)
/* The most extra processes, unless --processes is higher. Each halving of a group of suspects can
 * keep one busy. */
#define EXTRAS_MAX 4u

/* Whether the process has ended by a SIGKILL that the worker did not send. A shell reports that as
 * an exit status. */
static bool was_killed_externally(const struct app_process *p)
{
    return p->has_status && exit_status_is_from_signal(p->end.status, SIGKILL);
}

/* ---- jobs ---- */

static void remember(struct idmap *map, const struct job *job, uintptr_t value)
{
    if (map->count >= REMEMBERED_MAX) {
        idmap_fini(map);
        idmap_init(map);
    }
    (void)idmap_put(map, job->id, (void *)value);
}

static bool gets_another_ordinary_run(const struct app *a, const struct app_run *r)
{
    return !r->group_size && !must_rerun_alone(a, r->job) &&
           !idmap_get(&a->killed_once, r->job->id);
}

void suspects_add_jobs_of(const struct app_process *p, bool has_culprit)
{
    struct app *a = p->app;
    bool killed = was_killed_externally(p);
    /* After a kill, the group size is rounded down so that the culprit is found sooner. */
    uint64_t half = killed ? max_u64(p->run_count / 2, 1) : (p->run_count + 1) / 2;

    LIST_FOREACH (it, &p->runs) {
        const struct app_run *r = run_at(it);
        if (has_culprit || atomic_load(&r->job->stop) == STOP_TIMEOUT)
            remember(&a->suspects, r->job, 1);
        else if (killed && gets_another_ordinary_run(a, r))
            remember(&a->killed_once, r->job, true);
        else
            remember(&a->suspects, r->job, half);
    }
}

void suspects_forget(struct app *a, const struct job *job)
{
    if (a->suspects.count)
        idmap_remove(&a->suspects, job->id);
    if (a->killed_once.count)
        idmap_remove(&a->killed_once, job->id);
}

/* ---- extra processes ---- */

bool suspects_have_extra_process(const struct app *a)
{
    LIST_FOREACH (it, &a->processes)
        if (process_at(it)->extra)
            return true;
    return false;
}

/* Returns the only job that the process has run, or NULL. */
static const struct job *find_only_job(const struct app_process *p)
{
    return p->run_count == 1 && !p->has_answered ? run_at(p->runs.next)->job : NULL;
}

/* Whether the kill of this process suggests that an extra one does not fit beside the main ones. If
 * an extra one dies with a job, that job may be too large. But if this happens to a second job, or
 * to one that gets no retry, the other suspects must not be put at risk. */
static bool shows_lack_of_room(const struct app_process *p)
{
    const struct app *a = p->app;
    const struct job *job = find_only_job(p);

    if (!p->extra)
        return suspects_have_extra_process(a);
    if (!job)
        return !p->had_job;
    return job->max_attempts == 1 || (a->oversized_job && a->oversized_job != job->id);
}

static void reduce_room_after_kill(const struct app_process *p)
{
    struct app *a = p->app;

    if (a->room == ROOM_FOR_NONE)
        return;
    a->room = shows_lack_of_room(p) ? ROOM_FOR_NONE : ROOM_FOR_ONE;
    if (a->room == ROOM_FOR_NONE)
        command_log(&a->command, true,
                    ": there may not be enough memory for an extra process, so other jobs will "
                    "wait while interrupted ones run; consider raising the memory limit");
}

void suspects_update_room(const struct app_process *p)
{
    struct app *a = p->app;
    const struct job *only_job = find_only_job(p);
    bool killed = was_killed_externally(p);

    if (killed)
        reduce_room_after_kill(p);
    else if (p->has_status && p->run_count)
        a->room = ROOM_FOR_ALL;

    if (p->extra && p->has_answered)
        a->oversized_job = 0;
    else if (p->extra && killed && only_job)
        a->oversized_job = only_job->id;
}

uint32_t suspects_max_extra_processes(const struct app *a)
{
    /* An application with rerun_alone was not written for muster, so it may be unable to run twice
     * on one host. */
    bool can_start = a->options.command && !(a->broken && a->hello.rerun_alone);

    if (!can_start || a->slots <= 1 || a->room == ROOM_FOR_NONE)
        return 0;
    return a->room == ROOM_FOR_ONE ? 1 : (uint32_t)max_u64(a->options.processes, EXTRAS_MAX);
}
