/* command.c: runs a rule's command with the shell. The message is only on its standard input,
 * which is a file in memory, so it does not matter whether or when the command reads it. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "client/alerts/send/delivery.h"
#include "proto/base/text/clean.h"

#define CLOSED_FDS 4096 /* far more than muster-alerts opens; the limit may be a billion */

/* Has the child close all descriptors above standard error, because libcurl's and those that we
 * have inherited lack FD_CLOEXEC. Numbers that are not open are included, since another thread may
 * open one at any moment. */
static bool add_close_fd_actions(posix_spawn_file_actions_t *files)
{
    long limit = sysconf(_SC_OPEN_MAX);
    for (int fd = STDERR_FILENO + 1; fd < limit && fd < CLOSED_FDS; fd++)
        if (posix_spawn_file_actions_addclose(files, fd))
            return false;
    return true;
}

/* Starts the command in a process group of its own, so that a timeout also ends its children.
 * Returns 0 or an errno. */
static int spawn_command(struct delivery *d, int in, int err)
{
    char shell[] = "/bin/sh", flag[] = "-c";
    char *const words[] = {shell, flag, d->rule->target, NULL};
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attr;
    sigset_t none, all;
    sigemptyset(&none);
    sigfillset(&all);
    (void)posix_spawn_file_actions_init(&files);
    (void)posix_spawnattr_init(&attr);
    (void)posix_spawnattr_setsigmask(&attr, &none);
    (void)posix_spawnattr_setsigdefault(&attr, &all);
    (void)posix_spawnattr_setflags(&attr, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK |
                                              POSIX_SPAWN_SETSIGDEF);
    bool prepared =
        !posix_spawn_file_actions_adddup2(&files, in, STDIN_FILENO) &&
        !posix_spawn_file_actions_adddup2(&files, err, STDERR_FILENO) &&
        !posix_spawn_file_actions_addopen(&files, STDOUT_FILENO, "/dev/null", O_WRONLY, 0) &&
        add_close_fd_actions(&files);
    int error = prepared ? posix_spawn(&d->pid, shell, &files, &attr, words, environ) : ENOMEM;
    (void)posix_spawnattr_destroy(&attr);
    (void)posix_spawn_file_actions_destroy(&files);
    return error;
}

void command_start(struct delivery *d)
{
    int in = memfd_create("alert", MFD_CLOEXEC), err[2], error;
    (void)buf_append(&d->body, "\n", 1); /* the shell's `read` needs a final newline */
    if (in < 0 || pwrite(in, d->body.data, d->body.len, 0) != (ssize_t)d->body.len ||
        pipe2(err, O_CLOEXEC)) {
        error = errno;
    } else {
        (void)fcntl(err[0], F_SETFL, O_NONBLOCK);
        d->stderr_fd = err[0];
        error = spawn_command(d, in, err[1]);
        (void)close(err[1]);
        if (error)
            (void)close(err[0]);
    }
    if (in >= 0)
        (void)close(in);
    if (d->pid)
        d->result.refused = REFUSED_MAYBE;
    else
        delivery_fail(d, "cannot start the command: %s", strerror(error));
}

/* Reads only once per call, so that a command with endless output cannot hold up the loop. */
static void read_stderr(struct delivery *d)
{
    char bytes[65536];
    ssize_t got = read(d->stderr_fd, bytes, sizeof bytes);
    delivery_append_output(d, bytes, got > 0 ? (size_t)got : 0);
}

void command_poll_exit(struct delivery *d)
{
    char output[sizeof d->output];
    int status = 0;
    if (!d->pid)
        return;
    pid_t ended = waitpid(d->pid, &status, WNOHANG);
    read_stderr(d);
    if (!ended)
        return;
    (void)close(d->stderr_fd);
    d->pid = 0;
    const char *colon =
        clean_line(slice_of(d->output, d->output_len), output, sizeof output) ? ": " : "";
    if (WIFSIGNALED(status))
        delivery_fail(d, "the command was killed by signal %d", WTERMSIG(status));
    else if (status)
        delivery_fail(d, "the command exited with status %d%s%s", WEXITSTATUS(status), colon,
                      output);
    d->ended = true;
}

void command_kill_process_group(const struct delivery *d)
{
    if (d->pid)
        (void)kill(-d->pid, SIGKILL);
}
