/* part.c: starts, stops and restarts the process of a part. A part that dies is started again,
 * unless it has never worked. */
#include "client/cli/up/part.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "client/cli/up/addresses.h"
#include "client/cli/up/conflicts.h"
#include "client/cli/up/dev_log.h"
#include "client/cli/up/discovery.h"
#include "client/cli/up/part_args.h"
#include "client/cli/up/waiting_jobs.h"
#include "proto/base/os/clock.h"
#include "proto/base/os/log_line.h"
#include "proto/base/os/notify.h"
#include "proto/base/os/signals.h"

#define STATUS_OF_EXIT(code) ((code) << 8) /* as waitpid() reports it */

#define BACKOFF_MIN_MS 100
/* a part that has run this long is restarted with the shortest delay */
#define BACKOFF_MAX_MS 10000
#define STOP_MS        10000 /* from SIGTERM to SIGKILL; the worker has its own limit */
#define DEV_STOP_MS    1000
#define CHECK_SECONDS  60
/* with --app-listen, this line means that the worker is ready */
#define LISTENING "muster-worker: listening "
/* a standby prints its ready line only when it takes over */
#define STANDBY "musterd: standby "

static const struct {
    const char *name;
    const char *ready; /* how its ready line begins */
    enum section section;
    bool reloads; /* on SIGHUP */
} rows[PART_COUNT] = {
    [PART_STANDBY] = {"muster web", "muster web: standby ", SECTION_WEB, false},
    [PART_BROKER] = {"the broker", "musterd: ready ", SECTION_BROKER, true},
    [PART_DEFAULTS] = {"muster defaults", NULL, SECTION_DEFAULTS, false},
    [PART_LIMITS] = {"muster limit", NULL, SECTION_LIMITS, false},
    [PART_WEB] = {"muster web", "muster web: ready ", SECTION_WEB, true},
    [PART_JOB_LINES] = {"the job log", JOB_LINES_READY, SECTION_WEB, false},
    [PART_ALERTS] = {"muster alerts", "muster alerts: ready", SECTION_ALERTS, true},
    [PART_SCHEDULER] = {"the scheduler", "muster scheduler: ready ", SECTION_SCHEDULES, true},
    [PART_WORKER] = {"the worker", "muster-worker: ready ", SECTION_WORKER, true},
};

/* ---- SIGTSTP and SIGTTIN ---- */

static _Atomic pid_t worker_pid; /* for the signal handler; 0: no process */

/* The worker is never suspended by this, because it leads a session of its own. */
static void forward_signal(int number)
{
    pid_t pid = worker_pid;
    if (pid > 0)
        (void)kill(pid, number);
}

/* Until the worker is first ready, nobody knows whether its application wants SIGTSTP. */
static void forward_signals_to(const struct part *worker)
{
    worker_pid = worker->pid;
    if (!worker->proven)
        sigtstp_observe(forward_signal);
}

/* ---- start ---- */

/* The part gets a session of its own, so that Ctrl-C reaches only `muster up`, which stops the
 * parts in order. If `muster up` is killed, so is the part; all parts are safe to kill. */
_Noreturn static void set_up_child_and_exec(struct up *up, enum part_id id, pid_t parent, int out,
                                            int err)
{
    int null = open("/dev/null", O_RDONLY | O_CLOEXEC);
    if (setsid() < 0 || prctl(PR_SET_PDEATHSIG, SIGKILL) || getppid() != parent ||
        dup2(null, STDIN_FILENO) < 0 || dup2(out, STDOUT_FILENO) < 0 ||
        (err >= 0 && dup2(err, STDERR_FILENO) < 0))
        _exit(EXIT_FAILURE);
    (void)close(up->lock_fd);
    signals_reset_to_default();
    _exit(part_exec(up, id));
}

/* Creates the relay's pipe, and returns the end that the child writes to, or -1. */
static int open_relay(struct relay *r)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC))
        return -1;
    (void)fcntl(ends[0], F_SETFL, O_NONBLOCK);
    r->from = ends[0];
    return ends[1];
}

void part_quit_on_error(struct up *up, int status)
{
    if (!status)
        return;
    up->status = status;
    up->quitting = true;
    up->stop_from = 0;
}

static bool means_wrong_settings(enum part_id id, int status)
{
    return status == EXIT_USAGE || (id == PART_SCHEDULER && status == EXIT_JOBS);
}

/* `muster up` handles no signals while it waits for the check, so an alarm ends one that hangs. */
_Noreturn static void exec_check(struct up *up, enum part_id id)
{
    (void)alarm(CHECK_SECONDS);
    _exit(freopen("/dev/null", "w", stdout) ? part_exec_check(up, id) : 0);
}

/* Web's check exits with 1 if this host lacks its address. The address may move to this host at a
 * failover, unless --standby says that the deploy's health check needs it now. */
static bool has_passed_check(const struct up *up, enum part_id id, int status)
{
    bool may_move = !up->options->standby &&
                    config_file_env_or_value(&up->config, SECTION_BROKER, "store", "MUSTERD_STORE");
    return status == 0 || (id == PART_WEB && may_move && status == STATUS_OF_EXIT(EXIT_FAILURE));
}

int part_check_settings(struct up *up)
{
    int conflict = conflicts_check(up);
    if (conflict)
        return conflict;
    for (enum part_id id = 0; id < PART_COUNT; id++) {
        int status;
        pid_t pid = part_is_wanted(up, id) ? fork() : -1;
        if (pid == 0)
            exec_check(up, id);
        if (pid < 0 || waitpid(pid, &status, 0) < 0)
            continue;
        if (WIFSIGNALED(status) && WTERMSIG(status) == SIGALRM)
            return cli_error_code(up->cli, EXIT_FAILURE, "not_started",
                                  "%s did not finish checking its settings within %d s; make sure "
                                  "that the configured files are readable",
                                  rows[id].name, CHECK_SECONDS);
        if (!has_passed_check(up, id, status))
            return cli_error(up->cli, MUSTER_EINVAL, "%s %s", rows[id].name,
                             WIFEXITED(status) ? "has invalid settings"
                                               : "crashed while checking its settings");
    }
    return 0;
}

static bool has_unchecked_parts(const struct up *up)
{
    return !up->dev && !up->parts[PART_WEB].started_ms;
}

void part_recheck_standby(struct up *up)
{
    if (up->stood_by && has_unchecked_parts(up))
        part_quit_on_error(up, part_check_settings(up));
}

void part_begin_standby(struct up *up)
{
    if (up->parts[PART_WORKER].pid)
        dev_log(
            up, "warn",
            "the broker is now a standby. This worker cannot switch to the active broker, so jobs "
            "in progress may run twice. For failover, run musterd and the workers separately");
    if (!up->stood_by && has_unchecked_parts(up)) {
        /* Once a standby is healthy, the platform stops the one that serves. So wrong settings
         * must fail the deploy before that. */
        int status = part_check_settings(up);
        part_quit_on_error(up, status ? status : address_listen_for_standby(up));
        discovery_publish(up, "");
    }
    up->stood_by = true;
    if (!up->quitting)
        notify_state("READY=1"); /* Otherwise systemd would time out while the standby waits. */
}

/* Web has inherited the socket, so no connection is refused in between. */
static void end_standby(struct up *up)
{
    (void)close(up->listen_fd);
    up->listen_fd = -1;
    part_stop(up, PART_STANDBY);
}

static bool reads_section_only_at_start(enum part_id id)
{
    return id == PART_BROKER || id == PART_WEB || id == PART_WORKER;
}

void part_start(struct up *up, enum part_id id)
{
    struct part *p = &up->parts[id];
    if (!p->proven) /* Nothing remains of a start that failed. */
        p->settings.recorded = false;
    if (!up->dev && reads_section_only_at_start(id)) /* `muster dev` restarts the part instead. */
        stale_settings_record_start(&p->settings, &up->config, rows[id].section);
    int out = open_relay(&p->out), err = up->dev ? open_relay(&p->err) : -1;
    pid_t parent = getpid(), pid = out < 0 ? -1 : fork();
    if (pid == 0)
        set_up_child_and_exec(up, id, parent, out, err);
    if (pid < 0)
        log_line("error", "cannot start %s: %s", rows[id].name, strerror(errno));
    if (out >= 0)
        (void)close(out);
    if (err >= 0)
        (void)close(err);
    p->state = PART_STARTING;
    p->had_section = p->had_section || up->config.hashes[rows[id].section];
    p->started_ms = clock_ms();
    p->pid = pid;
    if (id == PART_WORKER) {
        up->failed_start = (struct failed_start){0};
        forward_signals_to(p);
    }
    if (pid < 0)
        part_on_exit(up, id, STATUS_OF_EXIT(EXIT_FAILURE));
    if (id == PART_WEB && up->listen_fd >= 0)
        end_standby(up);
}

/* ---- output ---- */

struct source {
    struct up *up;
    enum part_id id;
    char line[PIPE_BUF + 1];
};

static struct slice consume_ready_line(void *user, struct slice line)
{
    struct source *s = user;
    struct part *p = &s->up->parts[s->id];
    const char *ready = rows[s->id].ready;
    if (!ready)
        return SLICE_EMPTY;
    (void)snprintf(s->line, sizeof s->line, "%.*s", SLICE_FMT(line));
    if (s->id == PART_BROKER && starts_with(s->line, STANDBY)) {
        p->proven = true;
        part_begin_standby(s->up);
    }
    bool listens = s->id == PART_WORKER && starts_with(s->line, LISTENING);
    if (!listens && !starts_with(s->line, ready))
        return line;
    if (s->id == PART_WORKER)
        signals_follow_app(strstr(s->line, QUIETS_ON_TSTP) ? forward_signal : NULL);
    if (p->state != PART_STARTING)
        return SLICE_EMPTY;
    p->state = PART_READY;
    p->proven = true;
    if (s->id == PART_BROKER)
        addresses_parse_broker_line(s->up, s->line);
    if (s->id == PART_WEB)
        addresses_parse_web_line(s->up, s->line);
    if (s->id == PART_WORKER && s->up->dev)
        *s->up->code_broken = false;
    if (listens)
        addresses_parse_channel_line(s->up, s->line);
    return s->id == PART_STANDBY ? line : SLICE_EMPTY;
}

static struct slice filter_stderr(void *user, struct slice line)
{
    struct source *s = user;
    if (s->id == PART_WORKER)
        dev_log_update_code_broken(s->up, line);
    if (s->id == PART_WORKER && s->up->parts[s->id].state == PART_STARTING &&
        dev_log_dedupe_startup_line(&s->up->failed_start, line))
        return SLICE_EMPTY;
    return dev_log_reformat_or_drop(s->up->cli, line, s->line);
}

void part_relay_output(struct up *up, enum part_id id)
{
    struct source s = {.up = up, .id = id};
    relay_forward_available(&up->parts[id].out, consume_ready_line, &s);
    relay_forward_available(&up->parts[id].err, filter_stderr, &s);
}

/* ---- signals ---- */

/* A second signal makes the worker give back the jobs that still run. */
static void send_next_stop_signal(struct up *up, enum part_id id)
{
    struct part *p = &up->parts[id];
    bool first = p->state != PART_STOPPING;
    if (!first && id == PART_WORKER && !p->hurried && p->due_ms) { /* DEV_STOP_MS is over */
        (void)kill(p->pid, SIGUSR1); /* A second SIGTERM would also cut the stop hooks short. */
        p->due_ms = UINT64_MAX;
        return;
    }
    bool graceful = first || (id == PART_WORKER && !p->hurried);
    int request = !first && signals_are_following_app() ? SIGINT : SIGTERM;
    if (!graceful)
        dev_log(up, "warn", "%s did not stop in time; killing it", rows[id].name);
    /* SIGCONT comes first: during the part's exit, it would cancel the SIGSTOP that LeakSanitizer
     * waits for, and the part would hang. */
    (void)kill(p->pid, SIGCONT);
    (void)kill(p->pid, graceful ? request : SIGKILL);
    p->state = PART_STOPPING;
    p->hurried = !first;
    p->due_ms = clock_ms() + STOP_MS;
    if (first && id == PART_WORKER)
        p->due_ms = up->dev ? clock_ms() + DEV_STOP_MS : UINT64_MAX;
}

void part_stop(struct up *up, enum part_id id)
{
    if (up->parts[id].pid && up->parts[id].state != PART_STOPPING)
        send_next_stop_signal(up, id);
}

uint64_t part_enforce_stop(struct up *up, enum part_id id)
{
    const struct part *p = &up->parts[id];
    if (p->state != PART_STOPPING)
        return UINT64_MAX;
    if (clock_ms() >= p->due_ms)
        send_next_stop_signal(up, id);
    return p->due_ms;
}

/* If the file never had the section, the first run has removed all that there was to remove. */
static void run_again(struct up *up, enum part_id id)
{
    struct part *p = &up->parts[id];
    if (p->state != PART_IDLE)
        part_stop(up, id); /* It may hang, or have read the old file. */
    else if (p->had_section || up->config.hashes[rows[id].section])
        p->state = PART_DUE;
}

void part_reload(struct up *up, enum part_id id)
{
    struct part *p = &up->parts[id];
    if (part_runs_once(id))
        run_again(up, id);
    if (p->pid || p->proven)
        stale_settings_warn(&p->settings, &up->config, rows[id].section);
    if (rows[id].reloads && (p->state == PART_STARTING || p->state == PART_READY))
        (void)kill(p->pid, SIGHUP);
}

/* ---- end ---- */

static void schedule_restart_with_backoff(struct up *up, enum part_id id, int status)
{
    struct part *p = &up->parts[id];
    char how[100], wait[DURATION_TEXT_BYTES];
    uint64_t now = clock_ms(), longer = 2 * p->backoff_ms;
    bool often = longer && now - p->started_ms < BACKOFF_MAX_MS;
    p->backoff_ms = !often ? BACKOFF_MIN_MS : longer < BACKOFF_MAX_MS ? longer : BACKOFF_MAX_MS;
    p->due_ms = now + p->backoff_ms;
    if (WIFSIGNALED(status))
        (void)snprintf(how, sizeof how, "was killed by signal %d", WTERMSIG(status));
    else
        (void)snprintf(how, sizeof how, "exited with status %d", WEXITSTATUS(status));
    duration_format(p->backoff_ms, wait);
    dev_log(up, "warn", "%s %s; restarting in %s", rows[id].name, how, wait);
}

/* Stops trying to start a part. The part itself has already printed the reason. */
static void give_up_on_part(struct up *up, enum part_id id, int status)
{
    bool in_file = up->config.hashes[rows[id].section];
    bool wrong = means_wrong_settings(id, status);
    up->parts[id].state = PART_IDLE;
    if (up->dev && in_file && (wrong || up->announced)) {
        dev_log(up, "warn", "%s did not start; will retry when %s changes", rows[id].name,
                up->config.path);
        return;
    }
    status = cli_error_code(up->cli, wrong ? EXIT_USAGE : EXIT_FAILURE, "not_started",
                            "%s did not start%s%s%s%s", rows[id].name,
                            in_file ? "; check the settings under `" : "",
                            in_file ? section_names[rows[id].section] : "", in_file ? "` in " : "",
                            in_file ? up->config.path : "");
    part_quit_on_error(up, status);
}

/* Whether restarting is pointless, because the part has never worked. After its ready line, `muster
 * up` always restarts a part. */
static bool is_restart_pointless(const struct up *up, const struct part *p, int status)
{
    if (status == STATUS_OF_EXIT(EXIT_REFUSED) && conflicts_broker_admits_nobody(up))
        return false; /* it will work once its key is added */
    return !p->proven && (!up->announced || (up->dev && WIFEXITED(status)));
}

/* Whether the part's exit is no failure. SIGHUP kills a program that has not yet installed its
 * handler, and some platforms send SIGTERM to every process. */
static bool is_expected_exit(const struct up *up, enum part_id id, int status)
{
    int by = WIFSIGNALED(status) ? WTERMSIG(status) : 0;
    bool stopped = by == SIGTERM || (status == 0 && !part_runs_once(id));
    return up->parts[id].state == PART_STOPPING || by == SIGHUP || (up->quitting && stopped);
}

void part_on_exit(struct up *up, enum part_id id, int status)
{
    struct part *p = &up->parts[id];
    struct source s = {.up = up, .id = id};
    if (id == PART_WORKER)
        worker_pid = 0;
    relay_drain_and_close(&p->out, consume_ready_line, &s);
    relay_drain_and_close(&p->err, filter_stderr, &s);
    bool expected = is_expected_exit(up, id, status);
    p->pid = 0;
    p->state = PART_DUE;
    p->due_ms = 0;
    if (expected)
        return;
    /* After a reload, invalid defaults or limits change nothing, and wait for the next reload. */
    if (part_runs_once(id) &&
        (status == 0 || (!up->dev && up->announced && status == STATUS_OF_EXIT(EXIT_USAGE)))) {
        p->state = PART_IDLE;
        p->proven = true;
    } else if (is_restart_pointless(up, p, status)) {
        give_up_on_part(up, id, WIFEXITED(status) ? WEXITSTATUS(status) : EXIT_FAILURE);
    } else {
        schedule_restart_with_backoff(up, id, status);
    }
}
