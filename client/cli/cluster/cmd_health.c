/* cmd_health.c: reports whether the brokers are healthy, for programs that restart it or redirect
 * clients. */
#include <stdio.h>
#include <string.h>

#include "client/cli/commands.h"
#include "client/cli/schedule/schedule_view.h"
#include "client/cli/term/table.h"
#include "client/lib/brokers_status.h"
#include "client/lib/question.h"
#include "client/schedules/survey.h"
#include "proto/json/json.h"

static void print_reasons(const json_t *reasons)
{
    size_t index;
    json_t *reason;
    json_array_foreach(reasons, index, reason)
    {
        cli_put(stdout, json_text(reason, "code"), "");
        fputs(": ", stdout);
        cli_put(stdout, json_text(reason, "text"), "");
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
        cli_remark(cli, "warning: %s: %s", json_text(warning, "code"), json_text(warning, "text"));
    }
}

static void print_health(const struct cli *cli, const json_t *health)
{
    if (cli->json)
        table_print_json(health);
    else if (json_is_true(json_object_get(health, "healthy")))
        puts("healthy");
    else
        print_reasons(json_object_get(health, "reasons"));
    if (!cli->json)
        print_warnings(cli, json_object_get(health, "warnings"));
}

/* Adds to "reasons" or "warnings". Takes the reference to `text`; NULL adds nothing. */
static void add_entry(json_t *health, const char *list, const char *code, json_t *text,
                      const char *broker)
{
    if (text && broker) {
        json_t *own = text;
        text = json_sprintf("%s: %s", broker, json_string_value(own));
        json_decref(own);
    }
    if (text && !json_object_get(health, list))
        (void)json_object_set_new(health, list, json_array());
    (void)json_array_append_new(
        json_object_get(health, list),
        json_pack("{s:s, s:o, s:s*}", "code", code, "text", text, "broker", broker));
}

/* ---- schedules: the broker does not know when they are due ---- */

struct overdue {
    char name[NAME_MAX_BYTES + 1]; /* of the one that has been due for the longest time */
    uint64_t ms;
};

static int note_overdue(void *user, const struct schedule_status *seen)
{
    struct overdue *o = user;
    uint64_t ms = seen->stored.deleted ? 0 : schedule_overdue(seen);
    if (ms > o->ms) {
        o->ms = ms;
        (void)snprintf(o->name, sizeof o->name, "%.*s", SLICE_FMT(seen->stored.name));
    }
    return 0;
}

static void warn_of_schedules(struct cli *cli, json_t *health, uint64_t until_ms)
{
    char text[32];
    struct zones *zones;
    struct overdue found = {0};
    const struct schedules_reader reader = {.take = note_overdue, .user = &found};
    if (zones_new(&zones, NULL))
        return;
    survey_read_broker_schedules(cli->client, 0, zones, &reader, until_ms);
    zones_free(zones);
    table_duration(text, sizeof text, (double)found.ms);
    if (found.ms)
        add_entry(health, "warnings", "schedule_overdue",
                  json_sprintf("schedule %s is overdue by %s; is a muster scheduler running?",
                               found.name, text),
                  NULL);
    add_entry(health, "warnings", "schedule_duplicate",
              survey_duplicate_schedule_warning(cli->client, until_ms), NULL);
}

/* ---- brokers ---- */

/* Adds a broker's answer to `health`, with its endpoint if there are several. Returns the exit
 * status that it has by itself. */
static int add_broker(const struct cli *cli, json_t *health, const char *endpoint, int error,
                      const muster_reply_t *reply)
{
    json_t *tree = error ? NULL : msgpack_to_jansson(reply_body(reply));
    json_t *entry, *own = json_object_get(tree, "health");
    int status = json_is_true(json_object_get(own, "healthy")) ? EXIT_DONE : EXIT_JOBS;
    size_t i;
    if (error) {
        error = error == MUSTER_ETIMEOUT ? MUSTER_ENOBROKER : error;
        add_entry(health, "reasons", err_code(error), json_string(err_text(error)), endpoint);
        status = endpoint ? (int)cli_exit_of(error) : cli_reply_error(cli, error, reply, "");
    } else if (!json_is_object(own)) {
        status = cli_error(cli, MUSTER_EPROTO, BROKER_TOO_OLD);
    }
    for (const char *const *list = (const char *[]){"reasons", "warnings", NULL}; *list; list++)
        json_array_foreach(json_object_get(own, *list), i, entry)
        {
            json_t *text = json_string(json_text(entry, "text"));
            add_entry(health, *list, json_text(entry, "code"), text, endpoint);
        }
    json_decref(tree);
    return status;
}

/* Asks all at once, so that one that is away takes no time from the others. Returns the highest
 * exit status. */
static int ask_brokers(const struct cli *cli, json_t *health, uint64_t until_ms)
{
    struct question *questions[CLIENT_ROUTES_MAX] = {0};
    struct ask a = {.request.type = MSG_STATS, .whom = ASK_ROUTE};
    int worst = EXIT_DONE;
    for (; brokers_endpoint_at(cli->client, a.route); a.route++)
        (void)!client_ask_async(cli->client, &a, NULL, NULL, &questions[a.route]);
    for (size_t i = 0; i < a.route; i++) {
        muster_reply_t *reply = NULL;
        const char *endpoint = a.route > 1 ? brokers_endpoint_at(cli->client, i) : NULL;
        const struct deadline fixed = {.until_ms = until_ms};
        int error =
            questions[i] ? question_collect_and_free(questions[i], fixed, &reply) : MUSTER_ENOMEM;
        if (!error)
            brokers_prefer_stats_of_successor(cli->client, until_ms, &reply);
        int status = add_broker(cli, health, endpoint, error, reply);
        worst = status > worst ? status : worst;
        muster_reply_destroy(&reply);
    }
    return worst;
}

static int run_health(struct cli *cli, const void *values, char **args, int count)
{
    (void)values;
    (void)args;
    (void)count;
    int status = cli_open(cli);
    if (status)
        return status;
    uint64_t until_ms = client_until(cli_timeout_ms(cli));
    json_t *health = json_pack("{s:b, s:[]}", "healthy", false, "reasons");
    status = ask_brokers(cli, health, until_ms);
    (void)json_object_set_new(health, "healthy", json_boolean(status == EXIT_DONE));
    if (status == EXIT_DONE) /* otherwise, a store may hang */
        warn_of_schedules(cli, health, until_ms);
    /* With --json, there is always an object, so that readers need not check for errors, too. */
    if (cli->json || status <= EXIT_JOBS || brokers_endpoint_at(cli->client, 1))
        print_health(cli, health);
    json_decref(health);
    return status;
}

const struct cli_command cmd_health = {
    .finds_up = true,
    .run = run_health,
    .details =
        "Prints \"healthy\", or a line for each problem: dispatch_stalled, store_stalled,\n"
        "commit_slow, disk_reserve, clock_jumped, database_away or sql_jobs_stopped. Warnings,\n"
        "such as no_standby, go to standard error. The exit status is 0 if the broker is\n"
        "healthy, 1 if it is unhealthy, and 4 if no broker responded. With several brokers, the\n"
        "worst result determines the status. A standby does not respond, so check it on its\n"
        "host with musterd --probe.",
};
