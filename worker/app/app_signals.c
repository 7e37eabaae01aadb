/* app_signals.c: the signals of an application whose hello has "signals", as Sidekiq's does.
 * Deploy scripts expect such an application to be a single process, so a SIGTSTP to any of ours
 * quiets the whole worker: it keeps running, but takes no more jobs. */
#include <sys/eventfd.h>

#include "proto/base/os/signals.h"
#include "proto/base/os/thread.h"
#include "worker/app/app_state.h"
#include "worker/process/tree.h"

/* A SIGTSTP to every process suspends shells and the children of jobs. They are resumed after this
 * delay, by which time the sender has reached all of them. */
#define RESUME_DELAY_US (SECOND_US / 2)

static atomic_int wake_fd = -1; /* an eventfd; it stays open, since a signal may come at any time */
static atomic_bool got_tstp, got_ttin;

/* ---- SIGTSTP and SIGTTIN ---- */

static void on_signal(int number)
{
    atomic_store(number == SIGTTIN ? &got_ttin : &got_tstp, true);
    (void)thread_wake(atomic_load(&wake_fd));
}

int quiet_watch_tstp(struct app *a)
{
    int fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);

    atomic_store(&wake_fd, fd);
    if (fd < 0 || !channel_add_to_epoll(a, fd, &a->signal_events))
        return MUSTER_EIO;
    sigtstp_observe(on_signal);
    return 0;
}

static void schedule_resume(struct app *a)
{
    if (a->hello.signals)
        a->resume_us = a->now_us + RESUME_DELAY_US;
}

void quiet_resume_suspended(struct app *a)
{
    if (a->resume_us != NEVER)
        tree_resume(a->options.host->supervisor->pid);
    a->resume_us = NEVER;
}

static void tell_process_to_quiet(struct app_process *p)
{
    if (p->stage != APP_SERVING || p->quiet)
        return;
    p->quiet = true;
    (void)buf_printf(&p->out, "{\"signal\":\"TSTP\"}\n");
    command_log(
        &p->app->command, false,
        ": process %ld is quiet after SIGTSTP and gets no more jobs; send SIGTERM to stop the "
        "worker, or SIGHUP to resume taking jobs (unless the worker runs in a terminal)",
        (long)p->pid);
}

void quiet_begin(struct app *a, enum app_quiet cause)
{
    if (a->offer.version && !a->hello.signals)
        return;
    if (cause > a->quiet)
        a->quiet = cause;
    schedule_resume(a);
    LIST_FOREACH_SAFE (it, &a->waiting)
        run_release_unstarted(a, run_at(it));
    LIST_FOREACH (it, &a->processes)
        tell_process_to_quiet(process_at(it));
}

void quiet_on_hello(struct app *a)
{
    if (!a->options.command)
        return;
    signals_follow_app(a->hello.signals ? on_signal : NULL);
    if (!a->hello.signals)
        a->quiet = QUIET_NO;
    else if (a->quiet)
        quiet_begin(a, a->quiet);
}

/* Sidekiq logs the backtraces of its threads on SIGTTIN. */
static void forward_ttin(struct app *a)
{
    schedule_resume(a);
    LIST_FOREACH (it, &a->processes) {
        struct app_process *p = process_at(it);
        if (p->signals && p->stage <= APP_DRAINING)
            (void)buf_printf(&p->out, "{\"signal\":\"TTIN\"}\n");
    }
}

void quiet_handle_events(struct app *a)
{
    if (a->signal_events) {
        a->signal_events = 0;
        (void)thread_clear_wakeup(atomic_load(&wake_fd));
        if (atomic_exchange(&got_tstp, false))
            quiet_begin(a, QUIET_BY_WORKER);
        if (atomic_exchange(&got_ttin, false))
            forward_ttin(a);
    }
    if (a->now_us >= a->resume_us)
        quiet_resume_suspended(a);
}

/* A process that is about to be replaced must not leave the worker quiet for ever. */
void quiet_on_request(struct app_process *p)
{
    if (!p->signals)
        return;
    schedule_resume(p->app);
    if (p->stage == APP_SERVING && !p->extra && !p->outdated)
        quiet_begin(p->app, QUIET_BY_PROCESS);
    else
        p->quiet = true;
}

/* A memory limiter quiets its own process, which then gets SIGTERM or runs out of memory. Either
 * way, the replacement has to take jobs. */
void quiet_on_leave(const struct app_process *p)
{
    if (p->quiet && !p->extra && p->app->quiet == QUIET_BY_PROCESS)
        p->app->quiet = QUIET_NO;
}

/* ---- SIGTERM ---- */

void shutdown_begin(struct app_process *p)
{
    struct app *a = p->app;

    if (!p->signals || p->shutting_down || p->stage > APP_DRAINING)
        return;
    p->shutting_down = true;
    (void)buf_printf(&p->out, "{\"signal\":\"TERM\"}\n");
    if (a->draining)
        return; /* when the whole worker drains, the session stops the jobs */
    p->due_us = a->now_us + drain_timeout_us(a);
    quiet_on_leave(p);
}

void shutdown_stop_overdue_jobs(struct app_process *p)
{
    p->due_us = NEVER;
    LIST_FOREACH (it, &p->runs)
        if (job_ask_stop(run_at(it)->job, STOP_DRAIN))
            run_send_stop(p->app, run_at(it));
}
