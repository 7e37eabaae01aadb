/* cmd_web.c: the commands `web` and `alerts`, which execute muster-web or muster-alerts. Those are
 * separate programs, so that this one needs no HTTP library. */
#include <stdlib.h>
#include <string.h>

#include "client/cli/commands.h"
#include "client/cli/program_exec.h"
#include "proto/base/text/text.h"

/* `starts` ends with NULL. */
static bool any_word_starts_with(char **args, int count, const char *const *starts)
{
    for (; *starts; starts++)
        for (int i = 0; i < count; i++)
            if (strncmp(args[i], *starts, strlen(*starts)) == 0)
                return true;
    return false;
}

static bool may_name_config_file(char **args, int count)
{
    return any_word_starts_with(args, count, (const char *const[]){"-c", "--config", NULL});
}

/* Whether the program will connect to the broker that this command has chosen. */
static bool uses_chosen_broker(char **args, int count)
{
    static const char *const options[] = {"-b", "--broker",  "-h",      "--help",
                                          "-V", "--version", "--only-", NULL};
    bool checks = count && strcmp(args[0], "check") == 0;
    return !checks && !may_name_config_file(args, count) &&
           !any_word_starts_with(args, count, options);
}

/* Global options that were typed before the command's name are passed on. The program reads the
 * environment variables itself. A broker that was not typed is passed in MUSTER_BROKER, unless that
 * could override a --config file. */
static int exec_with_global_options(struct cli *cli, const char *program, char **args, int count)
{
    char timeout[DURATION_TEXT_BYTES];
    const char *const before[][2] = {{"--broker", cli->broker_typed ? cli->broker : NULL},
                                     {"--key", cli->key},
                                     {"--server-key", cli->server_key},
                                     {"--timeout", cli->timeout.given ? timeout : NULL}};
    const size_t pairs = sizeof before / sizeof before[0];
    int status = uses_chosen_broker(args, count) ? cli_check_project(cli) : 0;
    if (status)
        return status;
    char **words = calloc((size_t)count + 2 * pairs + 2, sizeof *words);
    int at = 0;
    if (!words)
        return cli_error(cli, MUSTER_ENOMEM, "out of memory");
    if (!cli->broker_typed && !may_name_config_file(args, count))
        (void)setenv("MUSTER_BROKER", cli->broker, 1);
    duration_format(cli->timeout.value, timeout);
    words[at++] = (char *)(uintptr_t)program;
    for (size_t i = 0; i < pairs; i++) {
        if (!before[i][1])
            continue;
        words[at++] = (char *)(uintptr_t)before[i][0];
        words[at++] = (char *)(uintptr_t)before[i][1];
    }
    memcpy(words + at, args, (size_t)count * sizeof *words);
    status = program_exec(cli, words);
    free(words);
    return status;
}

static int run_web(struct cli *cli, const void *values, char **args, int count)
{
    (void)values;
    return exec_with_global_options(cli, "muster-web", args, count);
}

static int run_alerts(struct cli *cli, const void *values, char **args, int count)
{
    (void)values;
    return exec_with_global_options(cli, "muster-alerts", args, count);
}

const struct cli_command cmd_web = {
    .max_args = -1,
    .raw = true,
    .run = run_web,
    .details = "Accepts the same options as muster-web; see muster web --help.",
};

const struct cli_command cmd_alerts = {
    .max_args = -1,
    .raw = true,
    .run = run_alerts,
    .details = "Accepts the same options as muster-alerts; see muster alerts --help.",
};
