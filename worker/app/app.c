/* app.c: implements struct pool_ops for --app. One call of app_step_and_collect_finished() reads
 * all answers that have arrived, fills the free slots, and writes once to each process. */
#include "worker/app/app.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/epoll.h>

#include "proto/base/os/clock.h"
#include "proto/base/os/handle.h"
#include "proto/conn/listen.h"
#include "proto/settings/setting_name.h"
#include "worker/app/app_state.h"
#include "worker/process/pipes.h"

#define EVENTS_MAX  64
#define SCRATCH_MAX (128u << 20)

static struct app *app_of_pool(struct pool *pool)
{
    return CONTAINER_OF(pool, struct app, pool);
}

/* ---- jobs ---- */

static void app_enqueue_bundle(struct pool *pool, struct job_bundle *b)
{
    struct app *a = app_of_pool(pool);

    if (b->result_max > a->value_max)
        a->value_max = b->result_max;
    for (uint32_t i = 0; i < b->count; i++) {
        *a->queue_end = &b->jobs[i];
        a->queue_end = &b->jobs[i].next;
    }
    *a->queue_end = NULL;
}

static void store_epoll_ready_flags(const struct app *a)
{
    struct epoll_event events[EVENTS_MAX];
    int count = epoll_wait(a->pool.fd, events, EVENTS_MAX, 0);

    for (int i = 0; i < count; i++)
        *(uint32_t *)events[i].data.ptr = events[i].events;
}

static struct job *app_step_and_collect_finished(struct pool *pool, bool readable)
{
    struct app *a = app_of_pool(pool);
    struct job *done;

    a->pending = false;
    a->now_us = clock_us();
    if (readable)
        store_epoll_ready_flags(a);
    quiet_handle_events(a);
    processes_handle_events(a);
    runs_enforce_deadlines(a);
    unresponsive_check(a);
    dispatch_jobs(a);
    processes_maintain(a);
    done = a->done;
    a->done = NULL;
    a->done_end = &a->done;
    return done;
}

static struct report *app_collect_reports(struct pool *pool)
{
    struct app *a = app_of_pool(pool);
    struct report *reports = a->reports;

    a->reports = NULL;
    return reports;
}

static void app_add_report(struct pool *pool, struct report *r)
{
    struct app *a = app_of_pool(pool);

    r->next = a->reports;
    a->reports = r;
}

/* Only asks for another turn. Jobs are revoked in the order in which they came, so dispatch_jobs()
 * finds them at the head of the queue. */
static void app_request_turn(struct pool *pool)
{
    app_of_pool(pool)->pending = true;
}

static uint64_t app_next_poll_us(struct pool *pool)
{
    const struct app *a = app_of_pool(pool);
    uint64_t due;

    if (a->pending)
        return 0;
    due = min_u64(processes_next_due_us(a), unresponsive_next_due_us(a));
    LIST_FOREACH (it, &a->waiting)
        due = min_u64(due, run_at(it)->due_us);
    return due;
}

/* Only returns the next deadline. Jobs are stopped by app_step_and_collect_finished(), after it has
 * read the answers that came in time. */
static uint64_t app_next_deadline_us(struct pool *pool, uint64_t now_us)
{
    (void)now_us;
    return app_of_pool(pool)->deadline_us;
}

static uint32_t app_count_running(struct pool *pool)
{
    return (uint32_t)app_of_pool(pool)->runs.count;
}

static size_t app_list_running_kinds(struct pool *pool, struct slice *ret, size_t max)
{
    size_t count = 0;

    LIST_FOREACH (at, &app_of_pool(pool)->processes)
        LIST_FOREACH (it, &process_at(at)->runs)
            count = pool_add_kind(ret, count, max, run_at(it)->job->lane->kind);
    return count;
}

static const struct pool_offer *app_get_offer(struct pool *pool)
{
    struct app *a = app_of_pool(pool);

    a->offer.usable = dispatch_capacity(a);
    a->offer.quiet = a->quiet != QUIET_NO;
    a->offer.unresponsive = a->unresponsive;
    return &a->offer;
}

static void app_report_stored(struct pool *pool, uint64_t id, uint32_t run)
{
    parent_report_stored(app_of_pool(pool), id, run);
}

/* ---- stopping ---- */

static void app_stop_job(struct pool *pool, struct job *job)
{
    struct app *a = app_of_pool(pool);
    struct app_run *r = atomic_load(&job->place);

    a->now_us = clock_us();
    if (r)
        run_send_stop(a, r);
}

static void app_stop_all_jobs(struct pool *pool, enum job_stop why)
{
    LIST_FOREACH (at, &app_of_pool(pool)->processes)
        LIST_FOREACH (it, &process_at(at)->runs)
            if (job_ask_stop(run_at(it)->job, why))
                app_stop_job(pool, run_at(it)->job);
}

static void app_begin_draining(struct pool *pool)
{
    struct app *a = app_of_pool(pool);

    a->now_us = clock_us();
    a->draining = a->pending = true;
    a->boot_deadline_us = NEVER;
    LIST_FOREACH_SAFE (it, &a->waiting)
        run_release_unstarted(a, run_at(it));
    LIST_FOREACH (it, &a->processes) {
        shutdown_begin(process_at(it));
        process_retire(process_at(it));
    }
}

void app_reload_processes(struct app *a)
{
    if (!a->options.command) {
        command_log(&a->command, false, ": SIGHUP has no effect; restart the application");
        return;
    }
    command_log(&a->command, false, ": reloading");
    a->now_us = clock_us();
    a->start_us = 0;
    a->failures = 0;
    a->broken = false;
    if (a->room == ROOM_FOR_NONE)
        a->room = ROOM_FOR_ONE; /* the new code may be smaller, or the limit higher */
    a->quiet = QUIET_NO;
    LIST_FOREACH (it, &a->processes) {
        struct app_process *p = process_at(it);
        if (p->stage == APP_SERVING && !p->extra)
            p->outdated = true;
        else
            process_retire(p);
        /* A failed start that is still ending says nothing about the new code. */
        if (!p->greeted)
            p->cause = CAUSE_UNNEEDED;
    }
}

bool app_close_and_await_processes(struct app *a)
{
    a->now_us = clock_us();
    quiet_resume_suspended(a);
    LIST_FOREACH (it, &a->processes)
        channel_close_and_schedule_kill(process_at(it), CAUSE_UNNEEDED, "",
                                        process_at(it)->greeted ? app_stop_ms(a) * 1000 : 0);
    LIST_FOREACH (it, &a->processes) {
        struct app_process *p = process_at(it);
        struct pollfd end = {p->control, POLLIN, 0};
        if (end.fd < 0 || p->due_us == NEVER)
            continue;
        int ended = poll(&end, 1, poll_timeout_ms(p->due_us / 1000, clock_ms()));
        if (ended < 0 && errno == EINTR)
            return false;
        if (ended > 0 && channel_read_tstp(p)) {
            quiet_begin(a, QUIET_BY_WORKER);
            return false;
        }
        if (ended <= 0)
            channel_kill_overdue_process(p);
    }
    return true;
}

/* ---- the pool ---- */

/* Processes that still run are killed by their reapers when the sockets are closed here. */
static void app_free(struct pool *pool)
{
    struct app *a = app_of_pool(pool);

    LIST_FOREACH_SAFE (it, &a->waiting)
        run_free(run_at(it));
    LIST_FOREACH_SAFE (at, &a->processes) {
        LIST_FOREACH_SAFE (it, &process_at(at)->runs)
            run_free(run_at(it));
        channel_free_process(process_at(at));
    }
    command_log_suppressed_failures(&a->command);
    if (a->handle) {
        handle_retire(a->handle);
        handle_free(a->handle);
    }
    app_hello_fini(&a->hello);
    idmap_fini(&a->runs);
    idmap_fini(&a->suspects);
    idmap_fini(&a->killed_once);
    buf_fini(&a->scratch);
    close_fd(&a->listener);
    close_fd(&a->pool.fd);
    free(a);
}

static const struct pool_ops ops = {
    .free = app_free,
    .submit = app_enqueue_bundle,
    .take = app_step_and_collect_finished,
    .reports = app_collect_reports,
    .reported = app_add_report,
    .purge = app_request_turn,
    .look_us = app_next_poll_us,
    .stop = app_stop_job,
    .stop_all = app_stop_all_jobs,
    .expire = app_next_deadline_us,
    .running = app_count_running,
    .kinds = app_list_running_kinds,
    .drain = app_begin_draining,
    .offer = app_get_offer,
    .stored = app_report_stored,
};

static int start_listening(struct app *a, char *why, size_t why_size)
{
    struct listen_options where = {.address = a->options.listen,
                                   .flag = flag_or_key("--app-listen", "the `app-listen` setting"),
                                   .scheme = "tcp"};
    int err = listen_at(&where, &a->listener, a->address, sizeof a->address, why, why_size);

    if (err)
        return err;
    return channel_add_to_epoll(a, a->listener, &a->listener_events) ? 0 : MUSTER_EIO;
}

int app_new(const struct app_options *options, struct app **ret, char *why, size_t why_size)
{
    struct app *a = calloc(1, sizeof *a);
    int err;

    if (!a)
        return MUSTER_ENOMEM;
    a->pool = (struct pool){&ops, epoll_create1(EPOLL_CLOEXEC)};
    a->options = *options;
    a->command.host = options->host;
    a->command.option = options->command ? "--app" : options->listen ? "--app-listen" : "--app-fd";
    a->command.text = options->command ? options->command : a->address;
    a->listener = -1;
    a->memory_us = options->max_memory ? 0 : NEVER;
    a->deadline_us = a->resume_us = a->boot_deadline_us = NEVER;
    if (options->command && options->load_ms)
        a->boot_deadline_us = clock_us() + options->load_ms * 1000;
    a->queue_end = &a->queue;
    a->done_end = &a->done;
    a->value_max = CHECKPOINT_MAX_BYTES;
    list_init(&a->processes);
    list_init(&a->waiting);
    idmap_init(&a->runs);
    idmap_init(&a->suspects);
    idmap_init(&a->killed_once);
    buf_init(&a->scratch, SCRATCH_MAX);
    err = a->pool.fd < 0 ? MUSTER_EIO : handle_new(HANDLE_RUN, NULL, &a->handle);
    if (!err && options->command)
        err = quiet_watch_tstp(a);
    if (!err && options->listen)
        err = start_listening(a, why, why_size);
    if (!err && options->parent_fd)
        err = parent_adopt(a, why, why_size);
    if (err) {
        app_free(&a->pool);
        return err;
    }
    *ret = a;
    return 0;
}

struct pool *app_pool(struct app *a)
{
    return &a->pool;
}

bool app_has_failed(const struct app *a)
{
    return a->boot_failed || (a->parent && a->parent->cause == CAUSE_BAD_LINE);
}

const char *app_listen_address(const struct app *a)
{
    return a->address;
}
