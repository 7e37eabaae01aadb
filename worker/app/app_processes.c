/* app_processes.c: keeps the wanted number of processes running. It replaces those that have ended,
 * run old code, have a stuck job, have grown too large, or ask to be replaced. */
#include <errno.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <sys/wait.h>

#include "proto/base/text/text.h"
#include "worker/app/app_state.h"
#include "worker/job_io/exec_outcome.h"
#include "worker/job_io/script_hints.h"

/* Chunks to read after a process has ended; this is more than a socket holds. */
#define FINAL_READS      64u
#define HELLO_TIMEOUT_US (10 * SECOND_US)
#define STEADY_US        (10 * SECOND_US) /* a process that lived this long did not end early */
#define RESTART_US       (SECOND_US / 10) /* the first delay after an early end */
#define RETRY_US         SECOND_US        /* the first delay after an end without a hello */
#define DELAY_MAX_US     (30 * SECOND_US)
#define MEMORY_CHECK_US  (SECOND_US / 4)
#define REFUSAL_LOG_US   (10 * SECOND_US)
#define UNGREETED_MAX    16u /* connections without a hello */

struct process_counts {
    uint32_t starting, serving, outdated; /* outdated ones are also serving */
    uint32_t extras, idle_extras;         /* extra processes count only here */
    uint32_t crashing; /* they have closed their channels, but their exit status is not known yet */
    uint32_t shutting_down; /* their replacements wait, since they may need the same ports */
};

static struct process_counts count_processes_by_state(const struct app *a)
{
    struct process_counts c = {0};

    LIST_FOREACH (it, &a->processes) {
        const struct app_process *p = process_at(it);
        if (p->shutting_down && !p->extra && !p->outdated)
            c.shutting_down++;
        if (p->stage == APP_ENDING && p->cause == CAUSE_ITSELF)
            c.crashing++;
        if (p->stage > APP_SERVING)
            continue;
        if (p->outdated)
            c.outdated++;
        if (p->extra) {
            c.extras++;
            if (!p->run_count && !is_hello_overdue(p))
                c.idle_extras++;
        } else if (p->stage == APP_STARTING) {
            c.starting++;
        } else {
            c.serving++;
        }
    }
    return c;
}

void process_retire(struct app_process *p)
{
    if (p->stage == APP_STARTING)
        channel_close_and_schedule_kill(p, CAUSE_UNNEEDED, "", 0);
    if (p->stage != APP_SERVING)
        return;
    p->stage = APP_DRAINING;
    p->app->pending = true;
    (void)buf_printf(&p->out, "{\"draining\":true}\n");
    if (p->app->draining)
        return; /* when the whole worker drains, the session stops the jobs */
    LIST_FOREACH (it, &p->runs)
        run_stop_if_checkpointed(p->app, run_at(it));
}

/* ---- hello ---- */

static void adopt_hello_as_offer(struct app *a, struct app_hello *hello)
{
    app_hello_fini(&a->hello);
    a->hello = *hello;
    a->slots = hello->slots;
    a->offer = (struct pool_offer){
        .version = a->offer.version + 1,
        .slots = (uint32_t)min_u64((uint64_t)a->slots * a->options.processes, SLOTS_MAX),
        .kinds = hello->kinds,
        .kind_count = hello->kind_count,
        .queues = &a->hello.queues,
        .strict = hello->strict,
        .no_prefetch = a->parent,
        .awaits_acks = a->parent && hello->wants_stored,
        .drain_ms = a->options.drain_ms_given ? 0 : hello->drain_ms,
        .max_silence_ms = (uint32_t)hello->max_silence_ms,
        .max_silence_floor_ms = (uint32_t)hello->max_silence_floor_ms,
    };
}

/* Retires processes whose hello differs from the latest one, since they run older code. If too many
 * are left, it also retires the oldest. */
static void retire_outdated_or_surplus_processes(struct app *a)
{
    uint32_t serving = count_processes_by_state(a).serving;

    LIST_FOREACH (it, &a->processes) {
        struct app_process *p = process_at(it);
        if (p->stage != APP_SERVING)
            continue;
        if (p->hello_hash != a->hello.hash || (!p->extra && serving > a->options.processes)) {
            if (!p->extra)
                serving--;
            process_retire(p);
        }
    }
}

static void on_hello(struct app_process *p, struct slice line)
{
    struct app *a = p->app;
    struct app_hello hello;
    const char *rule = app_hello_parse(line, &a->options, &hello);

    if (rule) {
        channel_close_for_bad_line(p, rule, line);
        return;
    }
    if (!p->greeted)
        withdraw_on_first_hello(p, &hello);
    p->stage = APP_SERVING;
    channel_mark_greeted_close_listener(p);
    p->due_us = a->boot_deadline_us = NEVER;
    p->hello_hash = hello.hash;
    p->signals = hello.signals;
    a->load_us = a->now_us - p->started_us;
    /* A new main process knows nothing of its predecessor's updates. */
    if (a->offer.kind_count && hello.hash == a->hello.hash && (p->extra || !a->hello.is_update))
        app_hello_fini(&hello);
    else
        adopt_hello_as_offer(a, &hello);
    retire_outdated_or_surplus_processes(a);
    quiet_on_hello(a);
    if (a->broken)
        command_log(&a->command, false, " can be started again");
    a->broken = false;
}

/* An update keeps the hash of the first hello, since the process still runs the same code. */
static void on_hello_update(struct app_process *p, struct slice line)
{
    struct app_hello hello;
    const char *rule = app_hello_parse(line, &p->app->options, &hello);

    if (rule) {
        channel_close_for_bad_line(p, rule, line);
        return;
    }
    hello.hash = p->hello_hash;
    hello.updates = hello.is_update = true;
    adopt_hello_as_offer(p->app, &hello);
}

/* ---- processes that have ended ---- */

/* Delays the next start. The delay begins at `first_us`, and doubles with each failure in a row. */
static void delay_next_start(struct app *a, uint64_t first_us)
{
    if (a->now_us < a->start_us)
        /* Processes that were started together count as one failure. */
        return;
    a->start_us = a->now_us + min_u64(first_us << min_u64(a->failures, 10), DELAY_MAX_US);
    a->failures++;
}

/* Says what happens after a failed start. */
static const char *describe_fallback(const struct app *a)
{
    struct process_counts c = count_processes_by_state(a);

    if (c.outdated)
        return "the old code keeps running until the next reload";
    if (a->hello.rerun_alone && c.serving >= a->options.processes)
        return "the interrupted jobs will run one at a time in a main process instead";
    return "retrying (jobs remain queued)";
}

/* Ends the worker, so that a broken release fails its deploy. */
static void fail_boot(struct app *a, const char *why)
{
    command_log(&a->command, true, " cannot be started: %s; exiting, because load-timeout is set",
                why);
    a->boot_deadline_us = NEVER;
    a->boot_failed = a->broken = true;
    a->offer.stage = OFFER_DRAINING;
}

static void on_start_failed(struct app *a, const char *why)
{
    delay_next_start(a, RETRY_US);
    if (a->boot_deadline_us != NEVER)
        fail_boot(a, why);
    if (!a->broken)
        command_log(&a->command, true, " cannot be started: %s; %s", why, describe_fallback(a));
    a->broken = true;
    /* Without kinds, the broker and its alerts know that nobody serves these jobs. */
    if (a->offer.kind_count && !count_processes_by_state(a).serving) {
        a->offer.kind_count = 0;
        a->offer.version++;
    }
}

static void on_exit_before_hello(const struct app_process *p)
{
    struct app *a = p->app;
    char why[MESSAGE_MAX_BYTES];

    if (p->extra && a->room == ROOM_FOR_NONE) {
        command_log(&a->command, true, ": an extra process %s while it was starting", p->why);
    } else if (a->options.command) {
        snprintf(why, sizeof why, "it %s%s", p->why,
                 p->cause == CAUSE_ITSELF ? " before it sent its hello message" : "");
        if (p->has_status && WIFEXITED(p->end.status))
            script_hint_append(a->command.text, exec_not_executable(p->end.status), why,
                               sizeof why);
        on_start_failed(a, why);
    } else if (p->cause == CAUSE_BAD_LINE && a->now_us >= a->refusal_us) {
        a->refusal_us = a->now_us + REFUSAL_LOG_US;
        command_log(&a->command, true, ": refused a process that %s", p->why);
    }
}

static void log_process_end(const struct app_process *p)
{
    bool planned = p->cause == CAUSE_ITSELF &&
                   (!p->app->options.command || (p->has_status && !p->end.status && p->had_job));

    if (p->run_count)
        command_log(&p->app->command, true, ": a process with %u running job%s %s", p->run_count,
                    p->run_count == 1 ? "" : "s", p->why);
    else if (!planned && !p->app->draining)
        command_log(&p->app->command, true, ": an idle process %s", p->why);
}

static void remove_ended_process(struct app_process *p)
{
    struct app *a = p->app;

    if (p->had_job || (p->greeted && a->now_us - p->started_us >= STEADY_US))
        a->failures = 0;
    suspects_update_room(p);
    if (p->cause != CAUSE_UNNEEDED && !p->greeted) {
        on_exit_before_hello(p);
    } else if (p->cause != CAUSE_UNNEEDED) {
        log_process_end(p);
        quiet_on_leave(p);
        if (!p->had_job && a->options.command)
            delay_next_start(a, RESTART_US);
    }
    runs_finish_after_process_exit(p);
    channel_free_process(p);
}

/* ---- reading ---- */

/* A process that asks to drain before its first job may do so at every start, so its replacement
 * is delayed. */
static void on_drain_request(struct app_process *p)
{
    struct app *a = p->app;

    if (p->stage != APP_SERVING)
        return;
    if (a->parent)
        a->offer.stage = OFFER_DRAINING;
    else
        command_log(&a->command, false,
                    ": a process has stopped accepting jobs, possibly because it received SIGTERM");
    if (!p->had_job)
        delay_next_start(a, RESTART_US);
    process_retire(p);
}

static void on_line(struct app_process *p, struct slice line)
{
    struct process_request request = runs_on_line(p, line);
    bool says_hello = request.is_hello && p->stage == APP_SERVING && !p->extra;

    if (says_hello && p->app->parent)
        on_hello(p, line);
    else if (says_hello && p->app->hello.updates)
        on_hello_update(p, line);
    else if (p->app->parent && request.has_slots)
        parent_set_slots(p->app, request.slots, line);
    if (request.pong)
        withdraw_on_pong(p);
    if (request.quiet)
        quiet_on_request(p);
    if (request.draining) {
        shutdown_begin(p);
        on_drain_request(p);
    }
}

/* Reads only one chunk, so that no process can keep the worker from its other work. Returns false
 * if there was nothing. */
static bool read_and_handle_lines(struct app_process *p)
{
    struct slice line;

    if (!channel_read(p))
        return false;
    while (channel_next_line(p, &line)) {
        if (serve_line_blank(line))
            continue;
        if (!p->greeted)
            on_hello(p, line);
        else
            on_line(p, line);
    }
    return true;
}

static void on_reaper_event(struct app_process *p)
{
    if (channel_read_tstp(p)) {
        quiet_begin(p->app, QUIET_BY_WORKER);
        return;
    }
    for (unsigned i = 0; i < FINAL_READS && read_and_handle_lines(p); i++)
        continue;
    channel_close_and_schedule_kill(p, CAUSE_ITSELF, "", 0);
    if (channel_read_exit_status(p))
        p->stage = APP_ENDED;
}

static void accept_connection(struct app *a)
{
    struct app_process *p = channel_accept(a);
    uint32_t ungreeted = count_processes_by_state(a).starting;

    if (p)
        p->due_us = a->now_us + HELLO_TIMEOUT_US;
    if (p && a->draining)
        process_retire(p);
    LIST_FOREACH (it, &a->processes) {
        if (process_at(it)->stage == APP_STARTING && ungreeted > UNGREETED_MAX) {
            process_retire(process_at(it));
            ungreeted--;
        }
    }
}

void processes_handle_events(struct app *a)
{
    if (a->listener_events)
        accept_connection(a);
    a->listener_events = 0;
    LIST_FOREACH_SAFE (it, &a->processes) {
        struct app_process *p = process_at(it);
        if (p->listener_events)
            channel_accept_replacement_socket(p);
        if (p->channel_events & EPOLLOUT)
            channel_flush(p);
        if (p->control_events)
            on_reaper_event(p);
        else if (p->channel_events)
            (void)read_and_handle_lines(p);
        p->channel_events = p->control_events = p->listener_events = 0;
        if (p->stage == APP_ENDED && a->parent)
            parent_on_channel_closed(a);
        else if (p->stage == APP_ENDED)
            remove_ended_process(p);
    }
}

/* ---- starting and replacing ---- */

static bool needs_extra_process(const struct app *a, struct process_counts c)
{
    /* Memory is tight, so first find out whether the process that just died ran out of it. */
    if (a->room == ROOM_FOR_ONE && c.crashing)
        return false;
    return a->waiting_count && !c.idle_extras && c.extras < suspects_max_extra_processes(a);
}

/* A main process must not start next to an extra one if there is no memory for both. After a crash,
 * that is unknown until the exit status arrives. */
static bool has_room_for_main_process(const struct app *a, struct process_counts c)
{
    if (!suspects_have_extra_process(a))
        return true;
    return a->room != ROOM_FOR_NONE && !c.crashing;
}

/* Returns whether another process is wanted, and whether it is for suspects. */
static bool needs_another_process(const struct app *a, bool *ret_extra)
{
    uint32_t wanted = a->options.processes;
    struct process_counts c;

    if (!a->options.command || a->draining)
        return false;
    c = count_processes_by_state(a);
    *ret_extra = c.starting + c.serving + c.shutting_down - (a->broken ? 0 : c.outdated) >= wanted;
    return *ret_extra ? needs_extra_process(a, c) : has_room_for_main_process(a, c);
}

bool processes_can_serve_suspects_soon(const struct app *a)
{
    bool extra;

    return count_processes_by_state(a).idle_extras ||
           (a->now_us >= a->start_us && needs_another_process(a, &extra));
}

static void start_missing_processes(struct app *a)
{
    bool extra;

    while (a->now_us >= a->start_us && needs_another_process(a, &extra)) {
        struct app_process *p = channel_spawn_process(a, extra);
        if (p) {
            /* If an extra process is late, another starts. So allow for a slow application. */
            p->due_us = a->now_us + HELLO_TIMEOUT_US + (extra ? load_allowance_us(a) : 0);
        } else if (errno == ESRCH) {
            a->start_us = NEVER;
            a->options.host->on_orphaned(a->options.host->user);
        } else {
            on_start_failed(a, strerror(errno));
        }
    }
}

/* Retires a process that exceeds --max-memory, but only after its first job, so that one that is
 * too large from the start still gets some work done. */
static void retire_if_over_memory(struct app_process *p)
{
    uint64_t most = p->app->options.max_memory;
    uint64_t used = p->stage == APP_SERVING && p->had_job ? channel_resident_bytes(p) : 0;
    char limit[32];

    if (used <= most)
        return;
    size_format(most, limit, sizeof limit);
    command_log(&p->app->command, false,
                ": replacing a process that uses %llu MiB, which exceeds --max-memory %s",
                (unsigned long long)(used >> 20), limit);
    process_retire(p);
}

static void on_hello_timeout(struct app_process *p)
{
    p->due_us = NEVER;
    if (p->app->options.command)
        command_log(&p->app->command, true,
                    " has not sent its hello message after 10 s and will get no jobs until it "
                    "does; check whether it is still loading, is stuck in a start hook, or never "
                    "calls the library function that runs jobs, such as work()");
    else
        process_retire(p);
}

static void maintain_process(struct app_process *p)
{
    const struct app *a = p->app;

    if (p->stage == APP_STARTING && a->now_us >= p->due_us)
        on_hello_timeout(p);
    if (p->stage == APP_SERVING && p->extra && !p->run_count && !a->waiting_count)
        process_retire(p);
    if (p->extra && a->room == ROOM_FOR_NONE)
        process_retire(p);
    if (p->quiet && !a->quiet)
        process_retire(p);
    if (p->stage == APP_DRAINING && a->now_us >= p->due_us)
        shutdown_stop_overdue_jobs(p);
    if (p->stuck_count && p->stage < APP_INTERRUPTED) {
        runs_end_process_if_all_stuck(p);
        process_retire(p);
    }
    if (p->stage == APP_DRAINING && !p->run_count && !a->parent)
        channel_close_and_schedule_kill(p, CAUSE_UNNEEDED, "", app_stop_ms(a) * 1000);
    if (p->stage == APP_INTERRUPTED && a->now_us >= p->due_us)
        channel_close_and_schedule_kill(p, CAUSE_STUCK, "", 0);
    if (p->stage == APP_ENDING && a->now_us >= p->due_us)
        channel_kill_overdue_process(p);
    if (!p->blocked)
        channel_flush(p);
}

void processes_maintain(struct app *a)
{
    bool memory_is_due = a->now_us >= a->memory_us;

    if (a->now_us >= a->boot_deadline_us)
        fail_boot(a, "it did not send its hello message in time");
    if (memory_is_due)
        a->memory_us = a->now_us + MEMORY_CHECK_US;
    LIST_FOREACH (it, &a->processes) {
        if (memory_is_due && !a->quiet)
            retire_if_over_memory(process_at(it));
        maintain_process(process_at(it));
    }
    start_missing_processes(a);
}

uint64_t processes_next_due_us(const struct app *a)
{
    bool extra;
    uint64_t due = min_u64(a->memory_us, needs_another_process(a, &extra) ? a->start_us : NEVER);

    LIST_FOREACH (it, &a->processes)
        due = min_u64(due, process_at(it)->due_us);
    return min_u64(due, min_u64(a->resume_us, a->boot_deadline_us));
}
