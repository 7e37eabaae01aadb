/* options.c: options override the environment, which overrides the file. */
#include "worker/options.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/limits.h"
#include "proto/conn/curve.h"
#include "proto/conn/listen.h"
#include "proto/settings/program_options.h"
#include "proto/settings/setting_name.h"
#include "worker/app/app.h"
#include "worker/lib/cpu_count.h"
#include "worker/process/shell.h"

static const char about[] =
    "Runs jobs from a muster broker using local commands.\v"
    "For each job, the worker runs COMMAND with /bin/sh. The command reads the job's args as JSON "
    "from standard input, and its output is the result. If the args are a single string or number, "
    "such as a file name, they are also passed in MUSTER_ARG, and a command that uses this "
    "variable gets no input. MUSTER_JOB_ID, MUSTER_KIND, "
    "MUSTER_QUEUE, MUSTER_ATTEMPT, MUSTER_RUN_TIMEOUT_MS and MUSTER_TOKEN are set, as are "
    "MUSTER_META, MUSTER_SCHEDULE and MUSTER_NOMINAL_TIME where applicable. The worker's own "
    "MUSTER_TOKEN is passed as MUSTER_API_TOKEN. Exit status 0 completes the job, 75 runs it again "
    "later, and 65 or 78 parks it. Any other status is a failure, and the job is retried.\n"
    "With --serve, the command is started once for each slot and keeps running. It reads one job "
    "per line, {\"id\", \"kind\", \"queue\", \"attempt\", \"token\", \"args\"}, and writes one "
    "response per line, such as {\"id\": ID, \"ok\": RESULT}. See muster-exec(7).\n"
    "With --app, one process runs many jobs concurrently, using a library such as the one for "
    "TypeScript.\n\n"
    "Examples:\n"
    "  muster-worker --queue mail:3 --queue default --exec email.send=./send-mail\n"
    "  muster-worker --exec 'compress=gzip -kf -- \"$MUSTER_ARG\"'\n\n"
    "After SIGTERM, running commands have until the drain timeout to finish, and all other jobs "
    "are returned to the broker. A second SIGTERM stops the worker immediately. SIGHUP replaces "
    "the --app and --serve processes to load new code.\n\n"
    "Exit status: 0 drained, 1 error, 2 usage error.";

static const struct program program = {"muster-worker", about, &config_settings,
                                       config_take,     NULL,  NULL};

/* If a file was given, as by the service, the message says what to write there. */
_Noreturn static void complain_of_no_command(const char *file)
{
    char why[PATH_MAX + 300];

    if (!file)
        program_exit_usage_error(
            &program, "nothing to run; set a command for at least one kind of job, for example:\n"
                      "  muster-worker --exec email.send=./send-mail\n"
                      "or --exec '*=COMMAND' for every kind; see muster-worker --help");
    (void)snprintf(
        why, sizeof why,
        "nothing to run: %s does not define a command; add one for at least one kind of job, for "
        "example:\n"
        "  exec:\n"
        "    email.send: exec /opt/mail/send\n"
        "then restart the worker; the keys are the long options listed by muster-worker --help",
        file);
    program_exit_usage_error(&program, why);
}

/* They are read again when the worker is created, but here an error counts as wrong usage. */
static void check_keys(const struct config *c)
{
    struct curve_client curve;
    char why[512];
    bool given;

    if (curve_client_read(c->key, c->server_key, &curve, &given, why, sizeof why))
        program_exit_usage_error(&program, why);
    explicit_bzero(&curve, sizeof curve);
}

static void refuse(const char *with_flags, const char *with_keys)
{
    program_exit_usage_error(&program, flag_or_key(with_flags, with_keys));
}

#define NEEDS_SECRET                                                                               \
    " needs a secret in " APP_TOKEN_VARIABLE ", such as the output of `openssl rand -hex 16`"

static void check_app(const struct config *c)
{
    const char *token = getenv(APP_TOKEN_VARIABLE);
    char why[512];

    if (!!c->exec_count + !!c->app + !!c->app_listen > 1)
        refuse("--app, --app-listen and --exec/--serve are mutually exclusive; start a separate "
               "worker for each",
               "a COMMAND (`app`), `app-listen` and `exec`/`serve` are mutually exclusive; start a "
               "separate muster-worker for each");
    if (c->app_fd && (c->exec_count || c->app || c->app_listen || c->processes))
        refuse("--app-fd serves only the parent process; it cannot be combined with --app, "
               "--app-listen, --exec, --serve or --processes",
               "`app-fd` applies only to workers started by a library; remove it");
    if (c->processes && c->exec_count)
        refuse(
            "--processes applies only to --app; use --slots with --exec and --serve",
            "`processes` applies only to a COMMAND (`app`); use `slots` with `exec` and `serve`");
    if (c->max_memory && !c->app)
        refuse("--max-memory applies only to --app",
               "`max-memory` applies only to a COMMAND (`app`)");
    if (c->app_listen && (!token || !*token))
        refuse("--app-listen" NEEDS_SECRET, "`app-listen`" NEEDS_SECRET);
    if (c->app_listen && c->only_check &&
        listen_check(&(struct listen_options){.address = c->app_listen}, why, sizeof why))
        program_exit_usage_error(&program, why);
}

/* The message names the kind instead of the command, which may contain a password. */
static void check_shell(const char *name, const char *command)
{
    char path[PATH_MAX], why[NAME_MAX_BYTES + 200];

    if (!shell_needs_bash(command) || shell_find_in_path("bash", path))
        return;
    (void)snprintf(why, sizeof why,
                   "the command for %s uses &> or starts with #!/bin/bash, so it needs Bash. "
                   "Bash was not found in PATH. Install it, or rewrite the command for sh "
                   "(replace `&> FILE` with `> FILE 2>&1`)",
                   name);
    program_exit_usage_error(&program, why);
}

static void check_shells(const struct config *c)
{
    for (size_t i = 0; i < c->exec_count; i++)
        check_shell(c->execs[i].kind, c->execs[i].command);
    if (c->app)
        check_shell("the application", c->app);
}

/* An application's hello may add to both, and is checked when it comes. */
static void check_queues(struct config *c)
{
    struct queue_list queues;

    if (!config_queues(c, &queues))
        program_exit_usage_error(&program, "--queue-slots: " TOO_MANY_QUEUES);
    if (c->exec_count && !c->slots)
        c->slots = cpu_count_usable();
    if (queue_list_total_slots(queues.count ? &queues : &c->queue_slots, (uint32_t)c->slots) >
        SLOTS_MAX)
        program_exit_usage_error(&program, "--queue-slots: " TOO_MANY_SLOTS);
}

void options_read(int argc, char **argv, struct config *ret)
{
    struct config checked = {0};
    if (config_init(ret))
        program_exit_usage_error(&program, "out of memory");
    const char *file = program_options_read(&program, argc, argv, ret, &checked);
    config_fini(&checked);
    check_keys(ret);
    check_app(ret);
    check_shells(ret);
    check_queues(ret);
    if (!ret->exec_count && !ret->app && !ret->app_listen && !ret->app_fd)
        complain_of_no_command(file);
    if (ret->only_check)
        exit(EXIT_SUCCESS);
}
