/* cmd_health.c: reports whether the broker is healthy, for programs that restart it or redirect
 * clients. */
#include <stdio.h>
#include <string.h>

#include "client/cli/commands.h"
#include "client/cli/schedule/schedule_view.h"
#include "client/cli/term/table.h"
#include "client/lib/question.h"
#include "proto/base/os/clock.h"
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

/* ---- schedules: the broker does not know when they are due ---- */

struct overdue {
    char name[NAME_MAX_BYTES + 1]; /* of the one that has been due for the longest time */
    uint64_t ms;
};

static int note_overdue(void *user, const struct schedule_status *seen)
{
    struct overdue *o = user;
    uint64_t ms = seen->told.deleted ? 0 : schedule_overdue(seen);
    if (ms > o->ms) {
        o->ms = ms;
        (void)snprintf(o->name, sizeof o->name, "%.*s", SLICE_FMT(seen->told.name));
    }
    return 0;
}

/* Errors end the search in silence: they must not change the verdict, or delay it. */
static struct overdue find_overdue(struct cli *cli, struct zones *zones, uint64_t began_ms)
{
    struct overdue found = {0};
    const struct schedules_reader reader = {.take = note_overdue, .user = &found};
    struct schedules_cursor cursor = {0};
    uint64_t timeout_ms = cli_timeout_ms(cli), used_ms = clock_ms() - began_ms;
    for (bool more = true; more && used_ms < timeout_ms; used_ms = clock_ms() - began_ms) {
        muster_reply_t *reply = NULL;
        struct ask a = ask_first(&(struct msg){.type = MSG_SCHEDULES, .schedules = cursor.at});
        more = !question_ask(cli->client, &a, timeout_ms - used_ms, &reply) &&
               !schedules_page_read(reply, zones, &reader, &cursor) &&
               muster_reply_more(reply, NULL);
        muster_reply_destroy(&reply);
    }
    return found;
}

static void warn_of_overdue(struct cli *cli, json_t *health, uint64_t began_ms)
{
    char text[32];
    struct zones *zones;
    if (zones_new(&zones, NULL))
        return;
    struct overdue found = find_overdue(cli, zones, began_ms);
    zones_free(zones);
    if (!found.ms)
        return;
    table_duration(text, sizeof text, (double)found.ms);
    if (!json_object_get(health, "warnings"))
        (void)json_object_set_new(health, "warnings", json_array());
    json_t *sentence = json_sprintf("schedule %s is overdue by %s: is a muster scheduler running?",
                                    found.name, text);
    (void)json_array_append_new(
        json_object_get(health, "warnings"),
        json_pack("{s:s, s:o}", "code", "schedule_overdue", "text", sentence));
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
    uint64_t began_ms = clock_ms();
    int error = muster_stats(cli->client, cli_timeout_ms(cli), &reply);
    if (error) {
        status = tell_error(cli, error, reply);
    } else {
        json_t *tree = msgpack_to_jansson(reply_body(reply));
        json_t *health = json_object_get(tree, "health");
        if (json_is_true(json_object_get(health, "healthy"))) /* otherwise, the store may hang */
            warn_of_overdue(cli, health, began_ms);
        status = tell(cli, health);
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
