/* launch.c: starts the process of a command.
 *
 * The child shares our memory until it executes its program, because copying the page tables would
 * take longer than everything else here. Unlike vfork(), we do not wait for that, since it may hang
 * on a network filesystem while we have to handle requests. So the child uses a stack of its own,
 * and changes nothing that both use. */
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
#include "worker/process/shell.h"

#define STACK_BYTES 65536u
#define EXTRA_FD    3
#define MASK_BYTES  8u /* size of the kernel's signal mask */

struct start {
    const struct launch_plan *plan;
    char *const *environment;
    int streams[LAUNCH_STREAMS];
    int fd3; /* becomes descriptor 3; -1: none */
    pid_t parent;
};

/* The texts of strerror(), by errno. The child must not call it, since it may take locks and
 * allocate. */
static const char *error_texts[ELIBBAD + 1];

static struct launch_plan make_plan(const struct launcher *l, const char *command)
{
    bool in_bash = shell_needs_bash(command);

    return (struct launch_plan){
        .words = no_shell_split_simple_exec(command),
        .shell = in_bash ? l->bash : "/bin/sh",
        .shell_words = {in_bash ? "bash" : "sh", shell_has_several_lines(command) ? "-ec" : "-c",
                        (char *)(uintptr_t)command, NULL},
    };
}

int launcher_init(struct launcher *l, const char *const *commands, size_t count)
{
    for (int error = 0; error <= ELIBBAD; error++)
        error_texts[error] = strerror(error);
    (void)shell_find_in_path("bash", l->bash); /* check_shell() refuses a missing Bash */
    l->count = count;
    l->plans = calloc(count + 1, sizeof *l->plans);
    if (!l->plans)
        return MUSTER_ENOMEM;
    for (size_t i = 0; i < count; i++)
        l->plans[i] = make_plan(l, commands[i]);
    return environment_init(&l->environment);
}

/* ---- in the child ---- */

static void write_stderr(const char *text)
{
    (void)raw_syscall(SYS_write, STDERR_FILENO, (long)text, (long)strlen(text), 0);
}

static long raw_execve(const char *path, char *const *words, char *const *environment)
{
    return raw_syscall(SYS_execve, (long)path, (long)words, (long)environment, 0);
}

static int exec_command(void *arg)
{
    static const uint64_t no_signals;
    const struct start *s = arg;
    const struct launch_plan *plan = s->plan;
    long error;

    (void)raw_syscall(SYS_setpgid, 0, 0, 0, 0);
    (void)raw_syscall(SYS_prctl, PR_SET_PDEATHSIG, SIGKILL, 0, 0);
    if (raw_syscall(SYS_getppid, 0, 0, 0, 0) != s->parent)
        return 127; /* our parent died before PR_SET_PDEATHSIG took effect */
    for (int i = 0; i < LAUNCH_STREAMS; i++)
        if (raw_syscall(SYS_dup3, s->streams[i], i, 0, 0) < 0)
            return 127;
    if (s->fd3 == EXTRA_FD)
        (void)raw_syscall(SYS_fcntl, EXTRA_FD, F_SETFD, 0, 0);
    else if (s->fd3 >= 0)
        (void)raw_syscall(SYS_dup3, s->fd3, EXTRA_FD, 0, 0);
    (void)raw_syscall(SYS_rt_sigprocmask, SIG_SETMASK, (long)&no_signals, 0, MASK_BYTES);
    if (plan->words)
        (void)raw_execve(plan->words[0], plan->words, s->environment);
    /* The shell also gets a program that could not be executed directly: it says why, and it runs
     * scripts without #!. */
    error = -raw_execve(plan->shell, plan->shell_words, s->environment);
    write_stderr(plan->shell);
    write_stderr(" cannot be executed: ");
    write_stderr(error <= ELIBBAD ? error_texts[error] : "unknown error");
    write_stderr("\n");
    return 127;
}

/* ---- in the reaper ---- */

pid_t launch_command(struct launcher *l, size_t index, const struct job_env *job,
                     const int *streams)
{
    static _Alignas(16) char stack[STACK_BYTES];
    static struct start start; /* static, because the child reads it after we have returned */
    pid_t pid;

    if (index >= l->count) {
        errno = EINVAL;
        return -1;
    }
    start.plan = &l->plans[index];
    start.environment = environment_for_job(&l->environment, job);
    start.fd3 = *job->serve ? -1 : l->reports;
    if (*job->channel)
        start.fd3 = streams[LAUNCH_CHANNEL];
    start.parent = getpid();
    memcpy(start.streams, streams, sizeof start.streams);
    pid = clone(exec_command, stack + sizeof stack, RAW_SYSCALL_MEMORY | SIGCHLD, &start);
    if (pid < 0 && errno == EINVAL) /* qemu-user shares memory only between threads */
        pid = fork();
    if (pid == 0)
        _exit(exec_command(&start));
    if (pid > 0)
        /* The child does the same, but perhaps too late: the next request may be a signal for the
         * group. */
        (void)setpgid(pid, pid);
    return pid;
}
