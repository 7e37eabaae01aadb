/* serve_messages.c: describes ends, failures and protocol errors of processes. */
#include "worker/serve/serve_messages.h"

#include <stdio.h>
#include <string.h>
#include <sys/wait.h>

#include "worker/job_io/exec_outcome.h"
#include "worker/job_io/exit_status.h"
#include "worker/job_io/script_hints.h"
#include "worker/job_io/serve_line.h"

void serve_describe_exit(const struct serve_child *c, char *out, size_t out_size)
{
    char words[EXIT_TEXT_BYTES];

    if (c->end_unknown)
        snprintf(out, out_size, "the process supervising it was killed");
    else if (c->end.error)
        snprintf(out, out_size, "could not be started: %s", strerror(c->end.error));
    else
        snprintf(out, out_size, "%s", exit_status_describe(c->end.status, words));
}

void serve_describe_start_failure(const struct serve_child *c, char *out, size_t out_size)
{
    char line[MESSAGE_MAX_BYTES / 2], how[100];

    serve_describe_exit(c, how, sizeof how);
    capture_reason(&c->opening, line, sizeof line);
    snprintf(out, out_size, "%s%s%s%s", how, c->end.error ? "" : " before it read a job",
             *line ? ": " : "", line);
    if (!c->end.error && WIFEXITED(c->end.status))
        script_hint_append(c->command->text, exec_not_executable(c->end.status), out, out_size);
}

void serve_log_child_problem(const struct serve_child *c, const char *what)
{
    if (!c->leaving)
        command_log(c->command, true, ", child %u: %s", c->number, what);
}

/* A process that exits with status 0 between jobs wants to be replaced, which is not worth a log
 * line. */
void serve_log_exit(const struct serve_child *c, uint64_t now_ms)
{
    char how[100], text[240];
    bool planned = c->jobs && !c->end_unknown && !c->end.error && c->end.status == 0;

    if (planned || c->ending)
        return;
    serve_describe_exit(c, how, sizeof how);
    snprintf(text, sizeof text, "%s after %llu jobs; restarting in %llu ms", how,
             (unsigned long long)c->jobs,
             (unsigned long long)(c->start_ms > now_ms ? c->start_ms - now_ms : 0));
    serve_log_child_problem(c, text);
}

void serve_log_stray_output(const struct serve_child *c, const char *excerpt)
{
    char text[240];

    snprintf(text, sizeof text,
             "wrote output while idle and will be stopped: " SERVE_STDOUT_RULE ": %s", excerpt);
    serve_log_child_problem(c, text);
}
