/* launch.c: a command's process shares our memory until it executes its program, because copying
 * the page tables would take longer than everything else here. Unlike vfork(), we do not wait for
 * that, since it may hang on a network filesystem while we have to handle requests. So the child
 * uses a stack of its own, and changes nothing that both use. */
#include "worker/process/launch.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "proto/base/err.h"
#include "worker/process/no_shell.h"
#include "worker/process/raw_syscall.h"

#define STACK_BYTES 65536u
#define SAID_FD     3
#define MASK_BYTES  8u /* size of the kernel's signal mask */

struct start {
    const char *command;
    char *const *words, *const *environment;
    int streams[LAUNCH_STREAMS];
    int said; /* -1: none */
    pid_t parent;
};

/* By errno. The child must not call strerror(), which may take locks and allocate. */
static const char *error_texts[ELIBBAD + 1];

int launcher_init(struct launcher *l, const char *const *commands, size_t count)
{
    for (int error = 0; error <= ELIBBAD; error++)
        error_texts[error] = strerror(error);
    l->commands = commands;
    l->count = count;
    l->words = calloc(count + 1, sizeof *l->words);
    if (!l->words)
        return MUSTER_ENOMEM;
    for (size_t i = 0; i < count; i++)
        l->words[i] = no_shell_words(commands[i]);
    return environment_init(&l->environment);
}

/* ---- in the child ---- */

static void write_text(const char *text)
{
    (void)raw_syscall(SYS_write, STDERR_FILENO, (long)text, (long)strlen(text), 0);
}

static long execute(const char *path, char *const *words, char *const *environment)
{
    return raw_syscall(SYS_execve, (long)path, (long)words, (long)environment, 0);
}

static int become_command(void *arg)
{
    static const uint64_t no_signals;
    const struct start *s = arg;
    char *const shell[] = {"sh", "-c", (char *)(uintptr_t)s->command, NULL};
    long error;

    (void)raw_syscall(SYS_setpgid, 0, 0, 0, 0);
    (void)raw_syscall(SYS_prctl, PR_SET_PDEATHSIG, SIGKILL, 0, 0);
    if (raw_syscall(SYS_getppid, 0, 0, 0, 0) != s->parent)
        return 127; /* our parent died before PR_SET_PDEATHSIG took effect */
    for (int i = 0; i < LAUNCH_STREAMS; i++)
        if (raw_syscall(SYS_dup3, s->streams[i], i, 0, 0) < 0)
            return 127;
    if (s->said == SAID_FD)
        (void)raw_syscall(SYS_fcntl, SAID_FD, F_SETFD, 0, 0);
    else if (s->said >= 0)
        (void)raw_syscall(SYS_dup3, s->said, SAID_FD, 0, 0);
    (void)raw_syscall(SYS_rt_sigprocmask, SIG_SETMASK, (long)&no_signals, 0, MASK_BYTES);
    if (s->words)
        (void)execute(s->words[0], s->words, s->environment);
    /* also if it cannot be executed: the shell says why, and runs scripts without #! */
    error = -execute("/bin/sh", shell, s->environment);
    write_text("/bin/sh cannot be executed: ");
    write_text(error <= ELIBBAD ? error_texts[error] : "unknown error");
    write_text("\n");
    return 127;
}

/* ---- in the reaper ---- */

pid_t launch(struct launcher *l, size_t index, const struct job_env *job, const int *streams)
{
    static _Alignas(16) char stack[STACK_BYTES];
    static struct start start; /* read after we have returned */
    pid_t pid;

    if (index >= l->count) {
        errno = EINVAL;
        return -1;
    }
    start.command = l->commands[index];
    start.words = l->words[index];
    start.environment = environment_for(&l->environment, job);
    start.said = *job->serve ? -1 : l->said;
    if (*job->channel)
        start.said = streams[LAUNCH_CHANNEL];
    start.parent = getpid();
    memcpy(start.streams, streams, sizeof start.streams);
    pid = clone(become_command, stack + sizeof stack, RAW_SYSCALL_MEMORY | SIGCHLD, &start);
    if (pid < 0 && errno == EINVAL) /* qemu-user shares memory only between threads */
        pid = fork();
    if (pid == 0)
        _exit(become_command(&start));
    if (pid > 0)
        (void)setpgid(pid, pid); /* both sides do this: the next request may be for the group */
    return pid;
}
