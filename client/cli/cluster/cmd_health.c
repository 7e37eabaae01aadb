/* cmd_health.c: reports whether the broker is healthy, for programs that restart it or redirect
 * clients. */
#include <stdio.h>
#include <string.h>

#include "client/cli/commands.h"
#include "client/cli/term/table.h"
#include "proto/json/json.h"

/* With --json, there is always an object on standard output, so that readers need not check for
 * errors separately. */
static int tell_error(const struct cli *cli, int error, const muster_reply_t *reply)
{
    if (error == MUSTER_ETIMEOUT)
        error = MUSTER_ENOBROKER;
    if (cli->json)
        printf("{\"healthy\":false,\"reasons\":[{\"code\":\"%s\",\"text\":\"%s\"}]}\n",
               err_code(error), err_text(error));
    return cli_reply_error(cli, error, reply, "");
}

static void print_reasons(const json_t *reasons)
{
    size_t index;
    json_t *reason;
    json_array_foreach(reasons, index, reason)
    {
        const char *code = json_string_value(json_object_get(reason, "code"));
        const char *text = json_string_value(json_object_get(reason, "text"));
        cli_put(stdout, code ? code : "?", "");
        fputs(": ", stdout);
        cli_put(stdout, text ? text : "?", "");
        (void)putchar('\n');
    }
}

/* On standard error, so that the output of a healthy broker is a single word. */
static void print_warnings(const struct cli *cli, const json_t *warnings)
{
    size_t index;
    json_t *warning;
    json_array_foreach(warnings, index, warning)
    {
        const char *code = json_string_value(json_object_get(warning, "code"));
        const char *text = json_string_value(json_object_get(warning, "text"));
        cli_remark(cli, "warning: %s: %s", code ? code : "?", text ? text : "?");
    }
}

static int tell(const struct cli *cli, const json_t *health)
{
    bool healthy = json_is_true(json_object_get(health, "healthy"));
    if (!json_is_object(health))
        return cli_error(cli, MUSTER_EPROTO, "the broker is too old to report its health");
    if (cli->json) {
        table_print_json(health);
    } else if (healthy) {
        puts("healthy");
    } else {
        print_reasons(json_object_get(health, "reasons"));
    }
    if (!cli->json)
        print_warnings(cli, json_object_get(health, "warnings"));
    return healthy ? EXIT_DONE : EXIT_JOBS;
}

static int run_health(struct cli *cli, const void *values, char **args, int count)
{
    (void)values;
    (void)args;
    (void)count;
    muster_reply_t *reply;
    int status = cli_open_one(cli, "health");
    if (status)
        return status;
    int error = muster_stats(cli->client, cli_timeout_ms(cli), &reply);
    if (error) {
        status = tell_error(cli, error, reply);
    } else {
        json_t *tree = msgpack_to_jansson(reply_body(reply));
        status = tell(cli, json_object_get(tree, "health"));
        json_decref(tree);
    }
    muster_reply_destroy(&reply);
    return status;
}

const struct cli_command cmd_health = {
    .run = run_health,
    .details =
        "Prints \"healthy\", or a line for each problem: dispatch_stalled, store_stalled,\n"
        "commit_slow, disk_reserve, clock_jumped, database_away or sql_jobs_stopped. Warnings,\n"
        "such as no_standby, go to standard error. Exit status 0: healthy; 1: not; 4: no broker\n"
        "answered. A standby does not answer: check it on its host with musterd --probe.",
};
