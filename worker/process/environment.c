/* environment.c: builds a command's environment from the inherited variables and those of its
 * job. */
#include "worker/process/environment.h"

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "proto/base/err.h"

#define ROW(name, member)                                                                          \
    {                                                                                              \
        name, offsetof(struct job_env, member)                                                     \
    }

/* The variables that the worker sets for a command. They are not inherited from its own
 * environment. */
static const struct {
    const char *name;
    size_t at; /* in struct job_env */
} rows[] = {
    ROW("MUSTER_SERVE", serve),
    ROW("MUSTER_CHANNEL", channel),
    ROW("MUSTER_CHANNEL_SOCKET", socket),
    ROW("MUSTER_EXTRA_PROCESS", extra_process),
    ROW("MUSTER_JOB_ID", job_id),
    ROW("MUSTER_ARG", arg),
    ROW("MUSTER_KIND", kind),
    ROW("MUSTER_QUEUE", queue),
    ROW("MUSTER_GROUP", group),
    ROW("MUSTER_BATCH", batch),
    ROW("MUSTER_AFTER", after),
    ROW("MUSTER_ATTEMPT", attempt),
    ROW("MUSTER_MAX_ATTEMPTS", max_attempts),
    ROW("MUSTER_RUN_TIMEOUT_MS", run_timeout_ms),
    ROW("MUSTER_TOKEN", token),
    ROW("MUSTER_SCHEDULE", schedule),
    ROW("MUSTER_NOMINAL_TIME", nominal_time),
    ROW("MUSTER_META", meta),
    ROW("TRACEPARENT", traceparent),
    ROW("MUSTER_CONTROL", control),
    ROW("MUSTER_CHECKPOINT", checkpoint),
    ROW("MUSTER_CHECKPOINT_FILE", checkpoint_file),
};

enum { ROWS = sizeof rows / sizeof *rows };

static bool is_job_variable(const char *variable)
{
    for (size_t i = 0; i < ROWS; i++) {
        size_t len = strlen(rows[i].name);
        if (!strncmp(variable, rows[i].name, len) && variable[len] == '=')
            return true;
    }
    return false;
}

/* Sets PWD as a shell would, so that a command that is started without a shell sees the same
 * value. */
static void set_pwd_variable(void)
{
    char *folder = get_current_dir_name();

    if (folder)
        (void)setenv("PWD", folder, 1);
    free(folder);
}

int environment_init(struct environment *e)
{
    static const char token[] = "MUSTER_TOKEN=";
    size_t count = 0;

    set_pwd_variable();
    while (environ[count])
        count++;
    e->inherited = 0;
    e->token = NULL;
    e->variables = calloc(count + ROWS + 1, sizeof *e->variables);
    if (!e->variables)
        return MUSTER_ENOMEM;
    for (size_t i = 0; i < count; i++) {
        if (!is_job_variable(environ[i]))
            e->variables[e->inherited++] = environ[i];
        else if (!strncmp(environ[i], token, sizeof token - 1))
            e->token = environ[i];
    }
    return 0;
}

char **environment_for_job(struct environment *e, const struct job_env *job)
{
    char **next = e->variables + e->inherited, *at = e->text;

    for (size_t i = 0; i < ROWS; i++) {
        const char *value = (const char *)job + rows[i].at;
        if (!*value)
            continue;
        *next++ = at;
        at +=
            1 + snprintf(at, (size_t)(e->text + sizeof e->text - at), "%s=%s", rows[i].name, value);
    }
    if (*job->channel && e->token)
        *next++ = e->token;
    *next = NULL;
    return e->variables;
}
