/* cmd_web_token.c: creates a token for muster web, which is printed once, and stores its hash. */
#include <stdio.h>
#include <string.h>

#include "client/cli/cluster/role_options.h"
#include "client/cli/commands.h"
#include "client/web/auth/tokens.h"
#include "proto/settings/setting_table.h"

#define COMMAND "web token"

struct token_values {
    const char *role, *queues, *schedules, *file;
    bool manage_schedules, manage_queues;
};

static const struct option_row rows[] = {
    {"role", OPTION_TEXT, "ROLE",
     "read; submit, which may also submit jobs; or operate, which may do everything",
     offsetof(struct token_values, role), 0, 0},
    {"queue", OPTION_TEXT, "PATTERNS",
     "comma-separated queues that the token may use, such as mail,report.* (all)",
     offsetof(struct token_values, queues), 0, 0},
    {"schedule", OPTION_TEXT, "PATTERNS",
     "restrict the token to these schedules, with no other access",
     offsetof(struct token_values, schedules), 0, 0},
    {"manage-schedules", OPTION_FLAG, NULL,
     "with --role submit: allow creating, changing, pausing and deleting schedules",
     offsetof(struct token_values, manage_schedules), 0, 0},
    {"manage-queues", OPTION_FLAG, NULL,
     "with --role submit: allow pausing and limiting queues, and retrying and deleting jobs",
     offsetof(struct token_values, manage_queues), 0, 0},
    {"tokens", OPTION_TEXT, "FILE", "the file that muster web reads; created if missing",
     offsetof(struct token_values, file), 0, 0},
    {0},
};

static int run_create_token(struct cli *cli, const void *values, char **args, int count)
{
    const struct token_values *v = values;
    struct token token = {.name = ""};
    struct patterns queues, schedules;
    char text[TOKEN_TEXT_BYTES], why[700];
    size_t role;
    (void)count;
    if (!name_valid(slice_str(args[0])))
        return cli_usage(cli, COMMAND, "invalid name \"%s\": use " NAME_RULE, args[0]);
    if (!v->role || !v->file)
        return cli_usage(cli, COMMAND, "%s",
                         v->role
                             ? "--tokens is required; specify the token file that muster web reads"
                             : "--role is required: read, submit or operate");
    int status = role_option_parse(cli, COMMAND, v->role, web_role_names, WEB_ROLE_COUNT, &role);
    if (!status)
        status = patterns_option_parse(cli, COMMAND, "queue", v->queues, &queues);
    if (!status)
        status = patterns_option_parse(cli, COMMAND, "schedule", v->schedules, &schedules);
    if (status)
        return status;
    if ((v->manage_schedules || v->manage_queues) && (role == WEB_ROLE_READ || v->schedules))
        return cli_usage(
            cli, COMMAND,
            "--manage-%s requires --role submit and cannot be combined with --schedule",
            v->manage_schedules ? "schedules" : "queues");
    token.manages_schedules = v->manage_schedules;
    token.manages_queues = v->manage_queues;
    (void)snprintf(token.name, sizeof token.name, "%s", args[0]);
    token.role = (enum web_role)role;
    token.queues = (struct access){.patterns = queues.each, .count = queues.count};
    token.schedules = (struct access){.patterns = schedules.each, .count = schedules.count};
    if (token_generate(text, token.hash))
        return cli_error(cli, MUSTER_EIO, "cannot get random bytes from the system");
    int error = tokens_append_to_file(v->file, &token, why, sizeof why);
    if (error)
        return cli_error(cli, error == MUSTER_EINVAL ? MUSTER_EIO : error, "%s", why);
    if (cli->json)
        printf("{\"name\":\"%s\",\"role\":\"%s\",\"token\":\"%s\"}\n", token.name, v->role, text);
    else
        puts(text);
    explicit_bzero(text, sizeof text);
    cli_note(cli,
             "the token is shown only once; muster web will accept it after a reload (SIGHUP)");
    return EXIT_DONE;
}

const struct cli_command cmd_web_token = {
    .rows = rows,
    .values_size = sizeof(struct token_values),
    .min_args = 1,
    .max_args = 1,
    .run = run_create_token,
    .details = "Prints the token and adds its hash to the file. Programs send it as\n"
               "  Authorization: Bearer TOKEN\n"
               "To revoke it, delete its line and reload muster web. Example:\n"
               "  muster web token shop --role submit --queue 'shop.*' --tokens tokens",
};
