/* reaper.c: the process between the supervisor and a command. */
#include "worker/process/reaper.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "proto/base/os/clock.h"
#include "proto/base/os/signals.h"
#include "worker/process/pipes.h"
#include "worker/process/tree.h"

struct reaper {
    struct launcher *launcher;
    int control, signals;
    pid_t command;                      /* also its process group */
    bool finishes;                      /* the request was REAPER_FINISH */
    bool ended;                         /* the command has ended, and its group has been killed */
    bool long_lived;                    /* the command runs many jobs, as with --serve and --app */
    bool killed_leftovers, killed_work; /* as in struct reaper_answer */
    int status;
};

/* Returns whether SIGTERM has arrived since the last call. The signal is blocked, so it waits. */
static bool take_pending_sigterm(void)
{
    sigset_t set;

    sigemptyset(&set);
    sigaddset(&set, SIGTERM);
    return sigtimedwait(&set, NULL, &(struct timespec){0}) == SIGTERM;
}

static void answer(const struct reaper *r, int error, bool again)
{
    struct reaper_answer a = {.error = error,
                              .status = r->status,
                              .again = again,
                              .killed_leftovers = r->killed_leftovers,
                              .killed_work = r->killed_work,
                              .got_sigterm = !error && take_pending_sigterm()};

    (void)!send(r->control, &a, sizeof a, MSG_NOSIGNAL);
}

/* Waits for an event, at most until `until_ms` (UINT64_MAX: no limit). If this fails, the
 * supervisor kills whatever is still running. */
static void await_any(struct pollfd *fds, nfds_t count, uint64_t until_ms)
{
    while (poll(fds, count, poll_timeout_ms(until_ms, clock_ms())) < 0)
        if (errno != EINTR)
            _exit(1);
}

/* Waits for the children that `which` selects, as in waitpid(). Returns true when they are gone, or
 * false at `until_ms` or when there is another request. */
static bool await_children(const struct reaper *r, pid_t which, uint64_t until_ms)
{
    struct pollfd fds[] = {{r->control, POLLIN, 0}, {r->signals, POLLIN, 0}};
    struct signalfd_siginfo info;

    for (;;) {
        while (waitpid(-1, NULL, WNOHANG) > 0)
            continue;
        if (waitpid(which, NULL, WNOHANG) < 0)
            return true;
        if (fds[0].revents || clock_ms() >= until_ms)
            return false;
        await_any(fds, 2, until_ms);
        if (fds[1].revents)
            (void)!read(r->signals, &info, sizeof info);
    }
}

/* Gives the remaining processes of a successful command time to end, such as the `tee` that writes
 * its log. Those outside its group are left to tree_end(). */
static void end_leftovers(struct reaper *r)
{
    r->killed_leftovers = !await_children(r, -1, clock_ms() + REAPER_LEFTOVER_GRACE_MS);
    r->killed_work = r->killed_leftovers && tree_has_child_in_session();
    /* The group's ID cannot have been reused while one of our children is in the group. */
    if (r->killed_leftovers && waitpid(-r->command, NULL, WNOHANG) == 0)
        kill(-r->command, SIGKILL);
}

/* Notices the end of the command while its process ID cannot be reused yet, and ends its group.
 * After REAPER_FINISH or a successful --exec command, it first waits for the other processes. */
static void look_for_end(struct reaper *r)
{
    siginfo_t info = {0};

    if (waitid(P_PID, (id_t)r->command, &info, WEXITED | WNOWAIT | WNOHANG) || !info.si_pid)
        return;
    r->ended = true;
    if (r->finishes && info.si_code == CLD_KILLED && info.si_status == SIGTERM) {
        /* That was probably a shell, whose programs may need time to finish a step. */
        waitpid(r->command, &r->status, 0);
        (void)await_children(r, -r->command, UINT64_MAX);
    } else if (!r->long_lived && info.si_code == CLD_EXITED && info.si_status == 0) {
        waitpid(r->command, &r->status, 0);
        end_leftovers(r);
    } else {
        kill(-r->command, SIGKILL);
        waitpid(r->command, &r->status, 0);
    }
}

/* The command may now belong to another user, as with sudo; then do not wait for it. */
static void end_command(struct reaper *r)
{
    kill(-r->command, SIGKILL);
    tree_kill_children(NULL);
    if (kill(r->command, SIGKILL) && errno == EPERM)
        r->status = SIGKILL;
    else
        waitpid(r->command, &r->status, 0);
    r->ended = true;
}

static void handle_request(struct reaper *r)
{
    int32_t sig;
    ssize_t n = recv(r->control, &sig, sizeof sig, 0);

    if (n == (ssize_t)sizeof sig && sig == 0) {
        answer(r, REAPER_HEARD, false);
        return;
    }
    if (n == (ssize_t)sizeof sig && sig != SIGKILL) {
        r->finishes = sig == REAPER_FINISH;
        kill(-r->command, r->finishes ? SIGTERM : sig);
        return;
    }
    if (n < 0 && (errno == EINTR || errno == EAGAIN))
        return;
    end_command(r); /* the request was SIGKILL, or the worker is gone */
}

/* Reaps orphans of the command's processes, but leaves the command itself to look_for_end(). */
static void reap_orphans(const struct reaper *r)
{
    siginfo_t info;

    for (;;) {
        info.si_pid = 0;
        if (waitid(P_ALL, 0, &info, WEXITED | WNOWAIT | WNOHANG) || !info.si_pid ||
            info.si_pid == r->command)
            return;
        waitpid(info.si_pid, NULL, 0);
    }
}

/* Reads one signal, and returns whether SIGTSTP has reached us or has suspended the command. */
static bool read_signal_is_tstp(const struct reaper *r)
{
    struct signalfd_siginfo info = {0};

    (void)!read(r->signals, &info, sizeof info);
    return info.ssi_signo == SIGTSTP ||
           (info.ssi_code == CLD_STOPPED && info.ssi_status == SIGTSTP &&
            (pid_t)info.ssi_pid == r->command);
}

static void watch(struct reaper *r, bool reports_tstp)
{
    struct pollfd fds[] = {{r->control, POLLIN, 0}, {r->signals, POLLIN, 0}};

    while (!r->ended) {
        await_any(fds, 2, UINT64_MAX);
        if (fds[1].revents && read_signal_is_tstp(r) && reports_tstp)
            answer(r, REAPER_TSTP, false);
        look_for_end(r);
        if (!r->ended)
            reap_orphans(r);
        if (!r->ended && fds[0].revents)
            handle_request(r);
    }
}

/* Programs do not always pass on descriptors, so these can also be opened by their path. */
static void name_paths(const struct reaper *r, struct job_env *job, const int *streams)
{
    if (!job_env_is_long_lived(job))
        snprintf(job->control, sizeof job->control, "/proc/%ld/fd/%d", (long)getpid(),
                 r->launcher->reports);
    if (*job->checkpoint_file)
        snprintf(job->checkpoint_file, sizeof job->checkpoint_file, "/proc/%ld/fd/%d",
                 (long)getpid(), streams[LAUNCH_CHECKPOINT]);
}

/* Runs one command until nothing of it is left. */
static void run(struct reaper *r, struct spawn_request *request, const int *streams)
{
    size_t count = spawn_request_stream_count(&request->job);
    bool gone;

    name_paths(r, &request->job, streams);

    r->long_lived = job_env_is_long_lived(&request->job);
    r->ended = r->finishes = false;
    r->status = 0;
    r->command = launch_command(r->launcher, request->command, &request->job, streams);
    if (r->command < 0) {
        answer(r, errno, true);
        spawn_request_close_fds(streams, count);
        return;
    }
    close(streams[0]);
    /* The worker sees the end of an output when the last copy of the pipe is closed. For processes
     * that stay this matters, because closing the output and continuing is an error. For a single
     * job, our copies stay open until the answer is sent, so that the worker wakes up only once. */
    if (r->long_lived)
        spawn_request_close_fds(streams + 1, count - 1);
    watch(r, *request->job.channel != '\0');
    gone = tree_end();
    answer(r, 0, gone);
    if (!gone)
        _exit(0); /* we may not kill what is left, and the next command must not inherit it */
    if (!r->long_lived)
        spawn_request_close_fds(streams + 1, count - 1);
}

/* Waits for the worker's next request without reading it. If we are killed meanwhile, it stays
 * unread, and the worker sees that nobody has started it. */
static void take_next(struct reaper *r)
{
    struct pollfd p = {r->control, POLLIN, 0};
    struct spawn_request request;
    int streams[SPAWN_REQUEST_FDS], got;
    size_t count;

    await_any(&p, 1, UINT64_MAX);
    got = spawn_request_receive(r->control, &request, streams, &count);
    if (got == 0)
        _exit(0);
    if (got < 0)
        return; /* a request that arrived too late for the last command */
    r->killed_leftovers = r->killed_work = false;
    if (count == spawn_request_stream_count(&request.job)) {
        run(r, &request, streams);
        return;
    }
    answer(r, EMFILE, true);
    spawn_request_close_fds(streams, count);
}

/* This is permanent: commands start with these signal settings, and a signal for a command waits
 * until that is ready. */
static int take_signals(void)
{
    sigset_t watched, all;

    signals_reset_to_default();
    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, NULL);
    sigemptyset(&watched);
    sigaddset(&watched, SIGCHLD);
    sigaddset(&watched, SIGTSTP);
    return signalfd(-1, &watched, SFD_CLOEXEC | SFD_NONBLOCK);
}

_Noreturn void reaper_main(struct launcher *launcher, struct spawn_request *first,
                           const int fds[SPAWN_REQUEST_FDS])
{
    struct reaper r = {.launcher = launcher, .control = fds[SPAWN_REQUEST_CONTROL]};

    launcher->reports = fds[SPAWN_REQUEST_REPORTS];
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    prctl(PR_SET_NAME, "muster-reaper");
    prctl(PR_SET_PDEATHSIG, SIGCONT); /* if suspended, we would not notice its end */
    r.signals = take_signals();
    if (r.signals < 0) {
        answer(&r, errno, false);
        _exit(1);
    }
    run(&r, first, fds + SPAWN_REQUEST_STREAMS);
    for (;;)
        take_next(&r);
}
