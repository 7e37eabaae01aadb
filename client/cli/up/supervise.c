/* supervise.c: the loop of `muster up`. Each turn stops the last of the parts that must stop, and
 * starts the parts that are due. */
#include "client/cli/up/supervise.h"

#include <signal.h>
#include <stdlib.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "client/cli/up/addresses.h"
#include "client/cli/up/data_dir.h"
#include "client/cli/up/dev.h"
#include "client/cli/up/dev_log.h"
#include "client/cli/up/discovery.h"
#include "client/cli/up/part.h"
#include "client/cli/up/part_args.h"
#include "proto/base/compare.h"
#include "proto/base/os/clock.h"
#include "proto/base/os/notify.h"

/* A repeated signal within this time is ignored: launchers such as npm forward a Ctrl-C that has
 * already arrived. */
#define REPEAT_MS 200
#define CLAIM_MS  50 /* between a standby's tries to lock the data directory */

/* ---- parts ---- */

/* Parts stop one at a time, in reverse order. */
static void stop_next_part_in_reverse(struct up *up)
{
    for (enum part_id id = PART_COUNT; id-- > up->stop_from;) {
        if (up->parts[id].pid) {
            part_stop(up, id);
            return;
        }
    }
    if (!up->quitting)
        up->stop_from = PART_COUNT;
}

/* Says what up->tcp_obstacle has changed, if anything. */
static void warn_of_tcp_obstacle(const struct up *up)
{
    char path[PATH_MAX], broker[3 * UP_ADDRESS_BYTES] = "";
    bool token = up->own_tokens && !token_from_environment() && !address_of_web_is_public(up);
    if (address_falls_back_to_ipc(up, SOCKET_FRONTEND) ||
        address_falls_back_to_ipc(up, SOCKET_BACKEND))
        (void)snprintf(broker, sizeof broker, "; the broker listens on %s, and for workers on %s",
                       up->endpoints[SOCKET_FRONTEND], up->endpoints[SOCKET_BACKEND]);
    if (up->tcp_obstacle && (token || *broker))
        dev_log(up, "warn", "%s%s%s%s", up->tcp_obstacle, broker,
                token ? "; the web page and the HTTP API require the token in " : "",
                token ? data_dir_plain_token_path(up, path) : "");
}

static void announce_ready(struct up *up)
{
    up->announced = true;
    warn_of_tcp_obstacle(up);
    if (!part_is_wanted(up, PART_WORKER) && up->config.hashes[SECTION_WORKER])
        dev_log(up, "warn",
                "no worker started: `worker` in %s has no `exec`, `serve` or `app`, and no COMMAND "
                "was given",
                up->config.path);
    else if (!part_is_wanted(up, PART_WORKER) && up->dev)
        cli_note(up->cli,
                 "no worker started; to run jobs, specify a command: muster dev -- COMMAND");
    printf("muster %s: ready url=%s\n", up_command_name(up), up->url);
    (void)fflush(stdout);
    notify_state("READY=1");
    if (up->dev)
        dev_print_env_variables(up);
    if (strcmp(up->endpoints[SOCKET_FRONTEND], MUSTER_DEFAULT_BROKER) != 0)
        cli_note(up->cli, "to use other muster commands%s, set MUSTER_BROKER=%s",
                 discovery_serves_project(up) ? " outside this directory" : "",
                 up->endpoints[SOCKET_FRONTEND]);
}

/* Whether the later parts must wait for this one. */
static bool blocks_later_parts(const struct up *up, enum part_id id)
{
    const struct part *p = &up->parts[id];
    if (id == PART_BROKER || id == PART_WEB)
        return p->state != PART_READY;
    return id < PART_SCHEDULER && !up->announced && !p->proven;
}

/* Whether the ready line can be printed. `muster dev` does not wait for code or schedules that are
 * broken. */
static bool can_announce_ready(const struct up *up)
{
    const struct part *scheduler = &up->parts[PART_SCHEDULER];
    return (scheduler->proven || (up->dev && scheduler->state == PART_IDLE)) &&
           (up->parts[PART_WORKER].proven || !part_is_wanted(up, PART_WORKER) ||
            (up->dev && !up->options->app_listen));
}

/* A worker that drains needs the broker and web, so those two are restarted even during
 * shutdown. Returns the clock_ms() by which to call it again. */
static uint64_t start_due_parts(struct up *up)
{
    enum part_id end = up->stop_from;
    uint64_t next_ms = UINT64_MAX;
    if (up->quitting && up->parts[PART_WORKER].pid)
        end = PART_WEB + 1;
    for (enum part_id id = 0; id < end; id++) {
        struct part *p = &up->parts[id];
        if (!part_is_wanted(up, id))
            continue;
        if (id != PART_STANDBY && !up->owns_data)
            return next_ms;
        if (p->state == PART_DUE && clock_ms() >= p->due_ms)
            part_start(up, id);
        if (p->state == PART_DUE)
            next_ms = min_u64(next_ms, p->due_ms);
        if (blocks_later_parts(up, id))
            return next_ms;
    }
    if (!up->announced && up->stop_from == PART_COUNT && can_announce_ready(up))
        announce_ready(up);
    return next_ms;
}

/* Returns the clock_ms() by which to call it again. */
static uint64_t await_data_dir(struct up *up)
{
    if (up->owns_data || up->quitting)
        return UINT64_MAX;
    if (!up->stood_by) {
        dev_log(up, "info", "standing by until %s is no longer in use", up->data);
        part_begin_standby(up);
    }
    part_quit_on_error(up, data_dir_claim(up));
    return clock_ms() + CLAIM_MS;
}

static bool is_any_part_running(const struct up *up)
{
    for (enum part_id id = 0; id < PART_COUNT; id++)
        if (up->parts[id].pid)
            return true;
    return false;
}

/* ---- signals ---- */

/* As the first process of a container, `muster up` must also reap the orphans of other
 * processes. */
static void reap_children(struct up *up)
{
    int status;
    for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG)) > 0;)
        for (enum part_id id = 0; id < PART_COUNT; id++)
            if (up->parts[id].pid == pid)
                part_on_exit(up, id, status);
}

static void begin_shutdown(struct up *up)
{
    struct part *worker = &up->parts[PART_WORKER];
    if (!up->quitting)
        up->signalled_ms = clock_ms();
    else if (clock_ms() >= up->signalled_ms + REPEAT_MS && worker->state == PART_STOPPING &&
             !worker->hurried)
        worker->due_ms = 0;
    up->quitting = true;
    up->stop_from = 0;
    notify_state("STOPPING=1");
}

/* Reads muster.yaml after SIGHUP, when it may be new or have other sections. `muster dev` needs no
 * signal, since it watches the file. */
static void reread_config_stop_stale_parts(struct up *up)
{
    bool had_file = sections_are_used(&up->config.tree, SECTION_COUNT);
    if (config_file_read(&up->config, up->cli, had_file) && !had_file &&
        sections_are_used(&up->config.tree, SECTION_COUNT))
        part_stop(up, PART_SCHEDULER);
    if (!part_is_wanted(up, PART_ALERTS))
        part_stop(up, PART_ALERTS);
}

static void reload_parts(struct up *up)
{
    if (!up->dev)
        reread_config_stop_stale_parts(up);
    part_recheck_standby(up);
    data_dir_warn_if_tokens_unused(up);
    for (enum part_id id = 0; id < PART_COUNT; id++)
        part_reload(up, id);
}

static int open_signal_fd(void)
{
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, SIGTERM);
    sigaddset(&set, SIGINT);
    sigaddset(&set, SIGHUP);
    sigaddset(&set, SIGCHLD);
    (void)signal(SIGPIPE, SIG_IGN);
    return sigprocmask(SIG_BLOCK, &set, NULL) ? -1 : signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}

static void handle_signals(struct up *up, int fd, bool in_terminal)
{
    struct signalfd_siginfo info;
    while (read(fd, &info, sizeof info) == (ssize_t)sizeof info) {
        if (info.ssi_signo == SIGCHLD)
            reap_children(up);
        else if (info.ssi_signo == SIGHUP && !in_terminal)
            reload_parts(up);
        else if (info.ssi_signo != SIGTERM ||
                 !sigterm_is_duplicate(&up->sigterms, (pid_t)info.ssi_pid == getppid(), clock_ms()))
            begin_shutdown(up);
    }
}

/* ---- the loop ---- */

static void poll_fds_until(struct up *up, int signal_fd, uint64_t due_ms)
{
    struct pollfd fds[2 * PART_COUNT + 2];
    nfds_t count = 0;
    for (enum part_id id = 0; id < PART_COUNT; id++) {
        fds[count++] = relay_pollfd(&up->parts[id].out);
        fds[count++] = relay_pollfd(&up->parts[id].err);
    }
    fds[count++] = (struct pollfd){.fd = signal_fd, .events = POLLIN};
    fds[count++] = (struct pollfd){.fd = up->quitting ? -1 : up->sources.fd, .events = POLLIN};
    uint64_t now = clock_ms();
    (void)poll(fds, count, due_ms <= now ? 0 : (int)min_u64(due_ms - now, INT_MAX));
}

int supervise_parts(struct up *up)
{
    /* This is checked now, because a closed terminal no longer counts as one. */
    bool in_terminal = isatty(STDIN_FILENO);
    int signal_fd = open_signal_fd();
    if (signal_fd < 0)
        return cli_error(up->cli, MUSTER_EIO, "cannot install signal handlers");
    while (!up->quitting || is_any_part_running(up)) {
        uint64_t due_ms = up->dev && !up->quitting ? dev_poll_changes(up) : UINT64_MAX;
        due_ms = min_u64(due_ms, await_data_dir(up));
        stop_next_part_in_reverse(up);
        if (up->announced || !up->config_broken)
            due_ms = min_u64(due_ms, start_due_parts(up));
        for (enum part_id id = 0; id < PART_COUNT; id++)
            due_ms = min_u64(due_ms, part_enforce_stop(up, id));
        if (up->quitting && !is_any_part_running(up))
            break;
        poll_fds_until(up, signal_fd, min_u64(due_ms, notify_deadline()));
        notify_alive(clock_ms());
        for (enum part_id id = 0; id < PART_COUNT; id++)
            part_relay_output(up, id);
        handle_signals(up, signal_fd, in_terminal);
    }
    (void)close(signal_fd);
    return up->status;
}
