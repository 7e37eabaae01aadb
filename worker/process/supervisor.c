/* supervisor.c: the child process, and how the worker's threads communicate with it. */
#include "worker/process/supervisor.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "proto/base/err.h"
#include "worker/process/pipes.h"
#include "worker/process/tree.h"

#define REAPERS_END_MS 3000 /* time for reapers to end by themselves */

/* ---- the child ---- */

struct child {
    struct launcher launcher;
    int fd, signals;
    pid_t *reapers;
    size_t count, cap;
};

/* Makes room to remember another reaper. */
static bool make_room(struct child *c)
{
    size_t cap = c->cap ? c->cap * 2 : 64;
    if (c->count < c->cap)
        return true;
    pid_t *grown = realloc(c->reapers, cap * sizeof *grown);
    if (!grown)
        return false;
    c->reapers = grown;
    c->cap = cap;
    return true;
}

static bool forget(struct child *c, pid_t pid)
{
    for (size_t i = 0; i < c->count; i++) {
        if (c->reapers[i] == pid) {
            c->reapers[i] = c->reapers[--c->count];
            return true;
        }
    }
    return false;
}

static void refuse(int control, int error)
{
    struct reaper_answer answer = {.error = error};

    (void)!send(control, &answer, sizeof answer, MSG_NOSIGNAL);
}

static void spawn(struct child *c, struct spawn_request *request, const int fds[SPAWN_REQUEST_FDS])
{
    pid_t pid = make_room(c) ? fork() : -1; /* after the fork, the command may already be running */

    if (pid == 0) {
        close(c->fd);
        close(c->signals);
        reaper_main(&c->launcher, request, fds);
    }
    if (pid < 0)
        refuse(fds[SPAWN_REQUEST_CONTROL], errno);
    else
        c->reapers[c->count++] = pid;
}

/* Returns false if the worker is gone. */
static bool take_request(struct child *c)
{
    struct spawn_request request;
    int fds[SPAWN_REQUEST_FDS];
    size_t count;
    int got = spawn_request_receive(c->fd, &request, fds, &count);

    if (got > 0 && count == SPAWN_REQUEST_STREAMS + spawn_request_stream_count(&request.job))
        spawn(c, &request, fds);
    else if (count > SPAWN_REQUEST_CONTROL)
        refuse(fds[SPAWN_REQUEST_CONTROL], EMFILE); /* there was no room for more descriptors */
    spawn_request_close_fds(fds, count);
    return got != 0;
}

/* Reapers tell the worker about a SIGTSTP, so it is passed on to them. */
static void read_signals(const struct child *c)
{
    struct signalfd_siginfo info;

    while (read(c->signals, &info, sizeof info) > 0)
        if (info.ssi_signo == SIGTSTP)
            for (size_t i = 0; i < c->count; i++)
                kill(c->reapers[i], SIGTSTP);
}

/* Reaps children. If a reaper was killed, we have to end its command's processes. If one is
 * suspended, it cannot end anything, so it is resumed. */
static void reap(struct child *c)
{
    bool orphans = false;
    int status;
    pid_t pid;

    read_signals(c);
    while ((pid = waitpid(-1, &status, WNOHANG | WUNTRACED)) > 0) {
        if (WIFSTOPPED(status))
            kill(pid, SIGCONT);
        else
            orphans = !forget(c, pid) || status != 0 || orphans;
    }
    if (orphans)
        tree_kill_children(&(struct tree_keep){c->reapers, c->count});
}

/* The worker is gone. Reapers notice that, too, and end their commands; afterwards, kills
 * everything that is left. */
_Noreturn static void end_all(struct child *c)
{
    struct pollfd p = {c->signals, POLLIN, 0};

    reap(c);
    for (int waited = 0; c->count && waited < REAPERS_END_MS; waited += 100) {
        (void)poll(&p, 1, 100);
        reap(c);
    }
    tree_end();
    _exit(0);
}

_Noreturn static void child_main(struct child *c, const char *const *commands, size_t count)
{
    static const int ignored[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGPIPE, SIGUSR1, SIGUSR2};
    struct pollfd fds[] = {{c->fd, POLLIN, 0}, {-1, POLLIN, 0}};
    sigset_t watched;

    setsid();
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    prctl(PR_SET_NAME, "muster-superv");
    prctl(PR_SET_PDEATHSIG, SIGCONT); /* if suspended, we would not notice its end */
    for (size_t i = 0; i < sizeof ignored / sizeof *ignored; i++)
        signal(ignored[i], SIG_IGN);
    sigemptyset(&watched);
    sigaddset(&watched, SIGCHLD);
    sigaddset(&watched, SIGTSTP);
    sigprocmask(SIG_SETMASK, &watched, NULL);
    fds[1].fd = c->signals = signalfd(-1, &watched, SFD_CLOEXEC | SFD_NONBLOCK);
    if (c->signals < 0 || launcher_init(&c->launcher, commands, count))
        _exit(1);
    for (;;) {
        if (poll(fds, 2, -1) < 0 && errno != EINTR)
            end_all(c);
        if (fds[1].revents)
            reap(c);
        if (fds[0].revents && !take_request(c))
            end_all(c);
    }
}

/* ---- the worker's side ---- */

/* Occupies descriptors 0 to 2, so that no pipe ever gets such a number. */
static void fill_standard_fds(void)
{
    int fd;

    do {
        fd = open("/dev/null", O_RDWR | O_CLOEXEC);
    } while (fd >= 0 && fd <= 2);
    if (fd > 2)
        close(fd);
}

int supervisor_start(const char *const *commands, size_t count, struct supervisor *ret)
{
    int pair[2];
    sigset_t all, before;

    fill_standard_fds();
    ret->reapers = idle_reapers_new();
    if (!ret->reapers || socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair)) {
        idle_reapers_free(ret->reapers);
        return MUSTER_EIO;
    }
    ret->fd = pair[0];
    sigfillset(&all); /* until the child ignores the signals that are not for it */
    sigprocmask(SIG_SETMASK, &all, &before);
    ret->pid = fork();
    if (ret->pid == 0) {
        struct child c = {.fd = pair[1]};
        close(pair[0]);
        child_main(&c, commands, count);
    }
    sigprocmask(SIG_SETMASK, &before, NULL);
    close(pair[1]);
    if (ret->pid < 0) {
        close(pair[0]);
        idle_reapers_free(ret->reapers);
        return MUSTER_EIO;
    }
    return 0;
}

/* Idle reapers would continue without it. But if one were killed, nobody would end the processes of
 * its command. */
static bool is_gone(const struct supervisor *s)
{
    struct pollfd p = {s->fd, 0, 0};

    return poll(&p, 1, 0) > 0;
}

/* Creates what a new reaper and the worker share. */
static int make_ends(struct reaper_ends *ours, int theirs[SPAWN_REQUEST_STREAMS])
{
    int pair[2];

    if (!make_child_pipe(&ours->reports, &theirs[SPAWN_REQUEST_REPORTS], false))
        return MUSTER_EIO;
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair)) {
        close_fd(&ours->reports);
        close_fd(&theirs[SPAWN_REQUEST_REPORTS]);
        return MUSTER_EIO;
    }
    ours->control = pair[0];
    theirs[SPAWN_REQUEST_CONTROL] = pair[1];
    return 0;
}

static int ask_supervisor(const struct supervisor *s, uint32_t command, const struct job_env *job,
                          const int *streams, struct reaper_ends *ret)
{
    size_t count = spawn_request_stream_count(job);
    int fds[SPAWN_REQUEST_FDS], err = make_ends(ret, fds);

    if (err)
        return err;
    memcpy(fds + SPAWN_REQUEST_STREAMS, streams, count * sizeof *fds);
    err = spawn_request_send(s->fd, command, job, fds, SPAWN_REQUEST_STREAMS + count);
    spawn_request_close_fds(fds, SPAWN_REQUEST_STREAMS);
    if (err)
        reaper_close_fds(ret);
    return err;
}

int supervisor_spawn(const struct supervisor *s, size_t index, const struct job_env *job,
                     const int *streams, struct reaper_ends *ret)
{
    uint32_t command = (uint32_t)index;

    if (is_gone(s))
        return MUSTER_ECLOSED;
    while (idle_reapers_pop(s->reapers, ret)) {
        if (spawn_request_send(ret->control, command, job, streams,
                               spawn_request_stream_count(job)) == 0)
            return 0;
        reaper_close_fds(ret); /* somebody has killed it */
    }
    return ask_supervisor(s, command, job, streams, ret);
}

void supervisor_return(const struct supervisor *s, struct reaper_ends ends)
{
    idle_reapers_push(s->reapers, ends);
}

void supervisor_end(const struct supervisor *s)
{
    idle_reapers_shut_down(s->reapers);
    shutdown(s->fd, SHUT_RDWR);
    kill(s->pid, SIGCONT); /* somebody may have suspended it */
}

void supervisor_stop(struct supervisor *s)
{
    idle_reapers_free(s->reapers);
    close(s->fd);
    kill(s->pid, SIGCONT); /* it was not waited for, so the process ID is still its own */
    while (waitpid(s->pid, NULL, 0) < 0 && errno == EINTR)
        continue;
    s->fd = -1;
}
