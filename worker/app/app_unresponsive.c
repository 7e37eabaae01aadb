/* app_unresponsive.c: marks and reports the processes that have stopped reading their jobs. To the
 * broker, those jobs look like long ones, so only the worker can tell. */
#include <stdio.h>

#include "worker/app/app_state.h"

static void log_change(const struct app_process *p)
{
    char name[32] = "a process";

    if (p->pid)
        (void)snprintf(name, sizeof name, "process %ld", (long)p->pid);
    if (p->unresponsive)
        command_log(&p->app->command, true,
                    ": %s has left a job unread for %u s, and gets no more jobs until it reads "
                    "again; check whether it is suspended, deadlocked or blocked by another job",
                    name, UNRESPONSIVE_S);
    else
        command_log(&p->app->command, false, ": %s is reading its jobs again", name);
}

static void check_process(struct app_process *p)
{
    bool unresponsive = read_watch_check(&p->read_watch, p->channel, p->app->now_us);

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
    return a->runs.count || a->unresponsive.count ? a->read_check_us : NEVER;
}
