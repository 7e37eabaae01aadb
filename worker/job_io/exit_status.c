/* exit_status.c: wait statuses as text and codes. */
#include "worker/job_io/exit_status.h"

#include <signal.h>
#include <stdio.h>
#include <sys/wait.h>

#define NAMED(sig) [sig] = #sig

static const char *const names[] = {
    NAMED(SIGHUP),    NAMED(SIGINT),  NAMED(SIGQUIT),  NAMED(SIGILL),  NAMED(SIGTRAP),
    NAMED(SIGABRT),   NAMED(SIGBUS),  NAMED(SIGFPE),   NAMED(SIGKILL), NAMED(SIGUSR1),
    NAMED(SIGSEGV),   NAMED(SIGUSR2), NAMED(SIGPIPE),  NAMED(SIGALRM), NAMED(SIGTERM),
    NAMED(SIGSTKFLT), NAMED(SIGCHLD), NAMED(SIGCONT),  NAMED(SIGSTOP), NAMED(SIGTSTP),
    NAMED(SIGTTIN),   NAMED(SIGTTOU), NAMED(SIGURG),   NAMED(SIGXCPU), NAMED(SIGXFSZ),
    NAMED(SIGVTALRM), NAMED(SIGPROF), NAMED(SIGWINCH), NAMED(SIGPOLL), NAMED(SIGPWR),
    NAMED(SIGSYS),
};

bool signal_has_name(int sig)
{
    return sig > 0 && (size_t)sig < sizeof names / sizeof *names && names[sig];
}

bool exit_status_is_from_signal(int status, int sig)
{
    return WIFSIGNALED(status) ? WTERMSIG(status) == sig
                               : WEXITSTATUS(status) == SHELL_SIGNAL_BASE + sig;
}

const char *signal_name(int sig, char out[SIGNAL_NAME_BYTES])
{
    if (signal_has_name(sig))
        snprintf(out, SIGNAL_NAME_BYTES, "%s", names[sig]);
    else
        snprintf(out, SIGNAL_NAME_BYTES, "SIG%d", sig);
    return out;
}

static const char *format_exit_status(int status, const char *by_signal, const char *by_itself,
                                      char *out)
{
    char name[SIGNAL_NAME_BYTES];

    if (WIFSIGNALED(status))
        snprintf(out, EXIT_TEXT_BYTES, "%s%s", by_signal, signal_name(WTERMSIG(status), name));
    else
        snprintf(out, EXIT_TEXT_BYTES, "%s%d", by_itself, WEXITSTATUS(status));
    return out;
}

const char *exit_status_describe(int status, char out[EXIT_TEXT_BYTES])
{
    return format_exit_status(status, "ended by ", "exit status ", out);
}

const char *exit_status_format_error_code(int status, char out[EXIT_TEXT_BYTES])
{
    return format_exit_status(status, "signal_", "exit_", out);
}

void exit_status_store_in_run(muster_run_t *run, int status)
{
    char name[SIGNAL_NAME_BYTES];

    if (WIFSIGNALED(status))
        muster_run_set_exit(run, -1, signal_name(WTERMSIG(status), name));
    else
        muster_run_set_exit(run, WEXITSTATUS(status), NULL);
}
