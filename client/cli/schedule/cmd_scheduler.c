/* cmd_scheduler.c: scheduler. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/commands.h"
#include "client/cli/schedule/schedules.h"
#include "client/scheduler/scheduler.h"
#include "proto/base/os/notify.h"
#include "proto/base/os/signals.h"
#include "proto/base/text/text.h"

struct scheduler_values {
    const char *source, *name;
    bool optional, force;
};

static const struct option_row rows[] = {
    {"source", OPTION_NAME, "NAME", "source that owns the file's schedules (the file's name)",
     offsetof(struct scheduler_values, source), 0, 0},
    {"name", OPTION_NAME, "NAME", "name of this scheduler in the broker's log",
     offsetof(struct scheduler_values, name), 0, 0},
    {"optional", OPTION_FLAG, NULL, "treat a missing or empty FILE as having no schedules",
     offsetof(struct scheduler_values, optional), 0, 0},
    {"force", OPTION_FLAG, NULL,
     "apply FILE immediately, even if another scheduler has a newer or different file",
     offsetof(struct scheduler_values, force), 0, 0},
    {0},
};

static const char *base_name(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash ? slash + 1 : path;
}

static int check_source(struct cli *cli, const struct scheduler_options *o, bool given)
{
    if (o->file && !given && strcmp(o->source, SOURCE_OF_PEOPLE) == 0)
        return cli_usage(cli, "scheduler",
                         "a file named \"cli\" would replace the schedules created with `muster "
                         "schedule put`; choose a different source with --source");
    if (o->file && source_is_application(o->source))
        cli_remark(cli,
                   "warning: the source %s is also used by applications, which can delete this "
                   "file's schedules and vice versa; choose a different source with --source",
                   o->source);
    if (!o->file || name_valid(slice_str(o->source)))
        return 0;
    return cli_usage(cli, "scheduler",
                     "invalid source \"%s\": use " NAME_RULE
                     "; choose a different name with --source",
                     o->source);
}

static int open_client(struct cli *cli, const char *name)
{
    struct muster_client_options options = {
        .brokers = &cli->broker, .broker_count = 1, .name = name};
    return cli_open_with(cli, &options);
}

static int run_scheduler(struct cli *cli, const void *values, char **args, int count)
{
    const struct scheduler_values *v = values;
    struct scheduler_options options = {.broker = cli->broker,
                                        .file = count ? args[0] : NULL,
                                        .source = v->source,
                                        .optional = v->optional,
                                        .force = v->force};
    static const int statuses[] = {
        [SCHEDULER_STOPPED] = EXIT_DONE, [SCHEDULER_REFUSED] = EXIT_JOBS};
    if (options.file && !options.source)
        options.source = base_name(options.file);
    notify_open();
    int status = check_source(cli, &options, v->source != NULL);
    if (status)
        return status;
    int signal_fd = signals_open_fd(); /* before the client has threads */
    if (signal_fd < 0)
        return cli_error(cli, signal_fd, "cannot install signal handlers");
    status = open_client(cli, v->name);
    if (!status) {
        int error = 0;
        enum scheduler_end end = scheduler_run(cli->client, signal_fd, &options, &error);
        status = end == SCHEDULER_FAILED ? (int)cli_exit_of(error) : statuses[end];
    }
    (void)close(signal_fd);
    return status;
}

const struct cli_command cmd_scheduler = {
    .rows = rows,
    .values_size = sizeof(struct scheduler_values),
    .max_args = 1,
    .run = run_scheduler,
    .details =
        "Runs all of the broker's schedules until it receives SIGTERM. With FILE, it first\n"
        "creates, updates and deletes this source's schedules to match the file. It applies the\n"
        "file again when the file changes, on SIGHUP, and after the broker restarts. You can run\n"
        "any number of schedulers, and each run still starts only once. The exit status is 1 if\n"
        "the file has errors or a name belongs to another source."};
