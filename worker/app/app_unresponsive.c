/* app_unresponsive.c: marks and reports the processes that have stopped reading their jobs. To the
 * broker, those jobs look like long ones, so only the worker can tell. */
#include <stdio.h>

#include "worker/app/app_state.h"

#define SILENT_S 120u

/* A frozen process gets no job that it could leave unread. A single-slot process of --app may block
 * for as long as its job's time limit allows, but no time limit ends a parent. */
static bool is_silent_for_too_long(const struct app_process *p)
{
    return (p->app->parent || p->app->slots > 1) && ping_age_us(p) >= SILENT_S * SECOND_US;
}

static void log_change(const struct app_process *p)
{
    char name[32] = "a process";

    if (p->pid)
        (void)snprintf(name, sizeof name, "process %ld", (long)p->pid);
    if (is_silent_for_too_long(p))
        command_log(&p->app->command, true,
                    ": %s has not responded for %u s and will get no more jobs until it does; "
                    "check whether it is suspended, deadlocked or blocked by a job",
                    name, SILENT_S);
    else if (p->unresponsive)
        command_log(
            &p->app->command, true,
            ": %s has left a job unread for %u s and will get no more jobs until it resumes "
            "reading; check whether it is suspended, deadlocked or blocked by another job",
            name, UNRESPONSIVE_S);
    else
        command_log(&p->app->command, false, ": %s has resumed reading jobs", name);
}

static void check_process(struct app_process *p)
{
    bool unresponsive =
        read_watch_check(&p->read_watch, p->channel, p->app->now_us) || is_silent_for_too_long(p);

    if (unresponsive == p->unresponsive)
        return;
    p->unresponsive = unresponsive;
    log_change(p);
}

void unresponsive_check(struct app *a)
{
    struct unresponsive_processes unresponsive = {0};

    if (a->now_us < unresponsive_next_due_us(a))
        return;
    a->read_check_us = a->now_us + SECOND_US;
    LIST_FOREACH (it, &a->processes) {
        struct app_process *p = process_at(it);
        if (p->channel < 0)
            continue;
        withdraw_check(p);
        check_process(p);
        if (p->unresponsive) {
            unresponsive.count++;
            unresponsive.pid = (uint32_t)p->pid;
        }
    }
    a->unresponsive = unresponsive;
}

uint64_t unresponsive_next_due_us(const struct app *a)
{
    if (a->runs.count || a->unresponsive.count)
        return a->read_check_us;
    LIST_FOREACH (it, &a->processes)
        if (process_at(it)->ping_us || process_at(it)->slot_limit)
            return a->read_check_us;
    return NEVER;
}
