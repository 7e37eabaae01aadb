/* cmd_up.c: the commands `up` and `dev`: their options, and the checks before the parts start. */
#include <stdlib.h>
#include <unistd.h>

#include "client/cli/commands.h"
#include "client/cli/up/addresses.h"
#include "client/cli/up/conflicts.h"
#include "client/cli/up/data_dir.h"
#include "client/cli/up/dev.h"
#include "client/cli/up/part.h"
#include "client/cli/up/supervise.h"
#include "proto/base/os/notify.h"
#include "proto/base/text/shell_word.h"
#include "proto/conn/local_user.h"
#include "proto/settings/setting_name.h"

#define ROW(name, field, KIND, argument, help)                                                     \
    {                                                                                              \
        name, OPTION_##KIND, argument, help, offsetof(struct up_options, field), 0, 0              \
    }

#define COMMON_ROWS                                                                                \
    ROW("config", config, TEXT, "FILE",                                                            \
        "configuration file (" CONFIG_FILE_NAME ", if there is one)"),                             \
        ROW("data", data, TEXT, "DIR", "the data directory"),                                      \
        ROW("listen", listen, TEXT, "HOST:PORT",                                                   \
            "address of the web page and HTTP API (127.0.0.1:7680); port 0 picks a free port"),    \
        ROW("queue", queues, TEXTS, "NAME[:WEIGHT]", "a queue for the worker; may be repeated"),   \
        ROW("slots", slots, TEXT, "N",                                                             \
            "number of jobs that each COMMAND process runs concurrently"),                         \
        ROW("queue-slots", queue_slots, TEXTS, "QUEUE=N,...",                                      \
            "dedicated slots for these queues, in addition to --slots"),                           \
        ROW("processes", processes, TEXT, "N", "number of COMMAND processes (1)"),                 \
        ROW("max-memory", max_memory, TEXT, "SIZE",                                                \
            "replace a COMMAND process that uses more memory than this")

static const struct option_row up_rows[] = {
    COMMON_ROWS,
    ROW("standby", standby, FLAG, NULL, "if the data directory is in use, wait and then take over"),
    ROW("only-check", only_check, FLAG, NULL, "check the settings and exit"),
    {0},
};

static const struct option_row dev_rows[] = {
    ROW("app-listen", app_listen, TEXT, "HOST:PORT",
        "let handlers connect over TCP, for use in a container"),
    COMMON_ROWS,
    {0},
};

/* Returns a command for the shell that runs exactly these words, or NULL without memory. */
static char *quote_as_shell_exec_command(char **words, int count)
{
    struct buf text;
    buf_init(&text, SIZE_MAX / 2);
    (void)buf_printf(&text, "exec");
    for (int i = 0; i < count; i++) {
        char room[SHELL_WORD_BYTES]; /* Long words do not fit, so quoting is done below. */
        if (shell_word_quote(words[i], room) == words[i]) {
            (void)buf_printf(&text, " %s", words[i]);
            continue;
        }
        (void)buf_printf(&text, " '");
        for (const char *c = words[i]; *c; c++)
            (void)(*c == '\'' ? buf_printf(&text, "'\\''") : buf_append(&text, c, 1));
        (void)buf_printf(&text, "'");
    }
    (void)buf_append(&text, "", 1);
    char *command = text.error ? NULL : strdup((const char *)text.data);
    buf_fini(&text);
    return command;
}

/* Whether the word names a source file instead of a command, as in `muster dev jobs.ts`. */
static bool is_non_executable_local_file(const char *word)
{
    return strchr(word, '.') && !strchr(word, '/') && access(word, F_OK) == 0 && access(word, X_OK);
}

static int check_args_and_prepare_start(struct up *up, char **words, int count)
{
    if (count && is_non_executable_local_file(words[0]))
        return cli_usage(
            up->cli, up_command_name(up),
            "%s is a source file, not a command. Support for running source files " WITH_LIBRARIES,
            words[0]);
    up->app = count ? quote_as_shell_exec_command(words, count) : NULL;
    if (count && !up->app)
        return cli_error(up->cli, MUSTER_ENOMEM, "out of memory");
    if (up->cli->broker_typed)
        return cli_usage(up->cli, up_command_name(up),
                         "`muster %s` starts its own broker; to change its address, set `frontend` "
                         "under `broker` in " CONFIG_FILE_NAME,
                         up_command_name(up));
    /* `muster dev` waits for errors in the file to be corrected, unless --config names no file. */
    if (up->dev && (!up->config.required || access(up->config.path, F_OK) == 0))
        dev_read_and_watch_config(up);
    else if (!config_file_read(&up->config, up->cli, false))
        return EXIT_USAGE;
    if (up->options->only_check) {
        int status = data_dir_check(up);
        return status ? status : part_check_settings(up);
    }
    int status = conflicts_check(up);
    return status ? status : data_dir_open(up);
}

static int run_up_or_dev(struct cli *cli, const struct up_options *given, bool dev, char **words,
                         int count)
{
    char listen[UP_ADDRESS_BYTES];
    struct up_options options = *given;
    options.listen = address_expand_port(given->listen, listen);
    struct up up = {
        .cli = cli,
        .options = &options,
        .dev = dev,
        .config = {.path = given->config ? given->config : CONFIG_FILE_NAME,
                   .required = given->config != NULL},
        .tcp_obstacle = local_user_find_obstacle(true),
        .lock_fd = -1,
        .listen_fd = -1,
        .stop_from = PART_COUNT,
        .sources.fd = -1,
    };
    for (enum part_id id = 0; id < PART_COUNT; id++) {
        up.parts[id].out = (struct relay){.from = -1, .to = STDOUT_FILENO};
        up.parts[id].err = (struct relay){.from = -1, .to = STDERR_FILENO};
    }
    cli->project_to_stay_in = NULL; /* This command has a broker of its own. */
    (void)setenv(UNDER_UP_VARIABLE, up_command_name(&up), 1);
    notify_open();
    int status = check_args_and_prepare_start(&up, words, count);
    if (!status && !options.only_check)
        status = supervise_parts(&up);
    source_watch_fini(&up.sources);
    data_dir_close(&up);
    config_file_fini(&up.config);
    free(up.app);
    return status;
}

static int run_up(struct cli *cli, const void *values, char **args, int count)
{
    return run_up_or_dev(cli, values, false, args, count);
}

static int run_dev(struct cli *cli, const void *values, char **args, int count)
{
    (void)unsetenv(TOKEN_VARIABLE); /* It is meant for production, and dev prints its token. */
    return run_up_or_dev(cli, values, true, args, count);
}

const struct cli_command cmd_up = {
    .rows = up_rows,
    .values_size = sizeof(struct up_options),
    .max_args = -1,
    .run = run_up,
    .details =
        "Starts a broker, muster web and a scheduler. With COMMAND, it also starts a worker that\n"
        "runs COMMAND as its --app. Prints one line when all components are ready, and restarts\n"
        "any that die. SIGTERM lets running jobs finish, and SIGHUP loads new code. muster.yaml\n"
        "may have the sections broker, web, worker, schedules, defaults, limits and alerts; see\n"
        "muster.yaml(5). Example:\n"
        "  muster up --data /var/lib/muster -- node worker.js",
};

const struct cli_command cmd_dev = {
    .rows = dev_rows,
    .values_size = sizeof(struct up_options),
    .max_args = -1,
    .run = run_dev,
    .details =
        "Like muster up, but for development in a terminal. It keeps its data in ./.muster,\n"
        "prints a line for each job that ends, and applies changes to source files and\n"
        "muster.yaml when you save them. If a file has an error, it shows the error and waits\n"
        "for you to fix it. Example:\n"
        "  muster dev -- node worker.js",
};
