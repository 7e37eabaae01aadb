/* cmd_brokers.c: lists the brokers and their standbys, and lets a standby take over. */
#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "client/cli/commands.h"
#include "client/cli/term/table.h"
#include "client/lib/brokers_status.h"
#include "proto/base/os/clock.h"
#include "proto/json/json.h"

#define HANDOVER_MS    10000 /* without --timeout */
#define RETRY_PAUSE_MS 50    /* between two attempts to connect */
/* The time limit of the first attempt to reach the new broker. Each further attempt gets more. */
#define ATTEMPT_MS 250

/* Asks one broker for its STATS. Returns 0 or an error; the caller releases *ret. */
static int fetch_stats(struct cli *cli, size_t index, uint64_t timeout_ms, json_t **ret)
{
    struct msg request = {.type = MSG_STATS};
    muster_reply_t *reply = NULL;
    int error = brokers_ask_one(cli->client, index, &request, timeout_ms, &reply);
    *ret = error ? NULL : msgpack_to_jansson(reply_body(reply));
    muster_reply_destroy(&reply);
    return error;
}

/* Returns the table row of one broker, made from its STATS. */
static json_t *fetch_broker_row(struct cli *cli, size_t index)
{
    static const char *const copied_keys[] = {"shard",    "epoch",   "host",
                                              "standbys", "version", "commit"};
    json_t *stats, *row = json_object();
    (void)fetch_stats(cli, index, cli_timeout_ms(cli), &stats);
    (void)json_object_set_new(row, "endpoint",
                              json_string(brokers_endpoint_at(cli->client, index)));
    (void)json_object_set_new(row, "state", json_string(stats ? "serving" : "away"));
    for (size_t i = 0; i < sizeof copied_keys / sizeof copied_keys[0]; i++) {
        json_t *value = json_object_get(stats, copied_keys[i]);
        (void)json_object_set_new(row, copied_keys[i], value ? json_incref(value) : json_null());
    }
    json_decref(stats);
    return row;
}

static void print_brokers(const struct cli *cli, const json_t *rows)
{
    struct table_column columns[] = {{"ENDPOINT", "endpoint", TABLE_TEXT},
                                     {"SHARD", "shard", TABLE_NUMBER},
                                     {"STATE", "state", TABLE_TEXT},
                                     {"HOST", "host", TABLE_TEXT},
                                     {"STANDBYS", "standbys", TABLE_TEXT},
                                     {"EPOCH", "epoch", TABLE_NUMBER},
                                     {"VERSION", "version", TABLE_TEXT},
                                     {"COMMIT", "commit", TABLE_TEXT},
                                     {0}};
    table_drop_if_wide(cli, columns, rows, "epoch");
    table_squeeze(cli, columns, rows, "endpoint", 16);
    table_drop_if_wide(cli, columns, rows, "commit");
    table_print(cli, columns, rows);
}

static int run_list_brokers(struct cli *cli, const void *values, char **args, int count)
{
    struct muster_broker_info info;
    (void)values;
    (void)args;
    (void)count;
    int status = cli_open(cli);
    if (status)
        return status;
    int error = muster_client_ready(cli->client, cli_timeout_ms(cli), &info);
    if (error)
        return cli_reply_error(cli, error, NULL, "");
    cli_tell_alike(cli);
    json_t *rows = json_array();
    for (size_t i = 0; brokers_endpoint_at(cli->client, i); i++)
        (void)json_array_append_new(rows, fetch_broker_row(cli, i));
    if (cli->json)
        table_print_json(rows);
    else
        print_brokers(cli, rows);
    json_decref(rows);
    return 0;
}

static const char *host_from_stats(const json_t *stats)
{
    const char *host = json_string_value(json_object_get(stats, "host"));
    return host ? host : "?";
}

static json_int_t epoch_from_stats(const json_t *stats)
{
    return json_integer_value(json_object_get(stats, "epoch"));
}

static int request_handover(struct cli *cli)
{
    struct msg request = {.type = MSG_HANDOVER};
    muster_reply_t *reply = NULL;
    int error = brokers_ask_one(cli->client, 0, &request, cli_timeout_ms(cli), &reply);
    int status = error ? cli_reply_error(cli, error, reply, "") : 0;
    muster_reply_destroy(&reply);
    return status;
}

/* Waits until a broker of another epoch answers. *ret gets the last STATS, or NULL if no broker
 * answers. Each attempt uses a new connection: closing the first one tells the old broker that its
 * reply has arrived, and a new one connects without a backoff. */
static int await_new_epoch(struct cli *cli, const json_t *before, json_t **ret)
{
    uint64_t until_ms = clock_ms() + (cli->timeout.given ? cli->timeout.value : HANDOVER_MS);
    *ret = NULL;
    for (uint64_t attempt_ms = ATTEMPT_MS;; attempt_ms += attempt_ms / 2) {
        muster_client_destroy(&cli->client);
        (void)poll(NULL, 0, RETRY_PAUSE_MS);
        uint64_t now_ms = clock_ms();
        int status = now_ms < until_ms ? cli_open(cli) : 0;
        if (status || now_ms >= until_ms)
            return status;
        json_decref(*ret);
        int error = fetch_stats(
            cli, 0, until_ms - now_ms < attempt_ms ? until_ms - now_ms : attempt_ms, ret);
        if (!error && epoch_from_stats(*ret) != epoch_from_stats(before))
            return 0;
    }
}

static int report_old_broker_resumed(const struct cli *cli, const json_t *after)
{
    bool connected = json_is_number(json_object_get(after, "standby_lag_s"));
    return cli_error(cli, MUSTER_ENOTFOUND,
                     "%s is active again because the standby %s; check both brokers' logs",
                     host_from_stats(after), connected ? "is lagging behind" : "has disconnected");
}

/* No broker answers after the handover. That is the expected outcome if the user has named only the
 * old broker's address. */
static int report_no_answer_after_handover(const struct cli *cli, const json_t *before)
{
    if (strchr(cli->broker, ','))
        return cli_error(
            cli, MUSTER_ETIMEOUT,
            "%s has stopped serving, but no standby has taken over yet; check both brokers' logs",
            host_from_stats(before));
    cli_remark(cli,
               "%s has stopped serving; to see whether the standby has taken over, specify both "
               "brokers: --broker tcp://HOST1:PORT,HOST2:PORT",
               host_from_stats(before));
    return EXIT_DONE;
}

static int report_handover_outcome(const struct cli *cli, const json_t *before, const json_t *after)
{
    if (!after)
        return report_no_answer_after_handover(cli, before);
    if (epoch_from_stats(after) == epoch_from_stats(before))
        return cli_error(
            cli, MUSTER_ETIMEOUT,
            "%s has not handed over to the standby yet; run `muster brokers` to check its status",
            host_from_stats(before));
    if (json_is_false(json_object_get(after, "took_over")) &&
        strcmp(host_from_stats(after), host_from_stats(before)) == 0)
        return report_old_broker_resumed(cli, after);
    json_t *outcome =
        json_pack("{s:s, s:I}", "host", host_from_stats(after), "epoch", epoch_from_stats(after));
    if (cli->json) {
        table_print_json(outcome);
    } else {
        cli_put(stdout, host_from_stats(after), "");
        puts(" has taken over");
    }
    json_decref(outcome);
    return EXIT_DONE;
}

/* A key that was revoked only on the old broker is about to work again. */
static void warn_if_keys_differ(const struct cli *cli, const json_t *stats)
{
    const json_t *warnings = json_object_get(json_object_get(stats, "health"), "warnings");
    for (size_t i = 0; i < json_array_size(warnings); i++) {
        const char *code = json_string_value(json_object_get(json_array_get(warnings, i), "code"));
        if (code && strcmp(code, "standby_keys_differ") == 0)
            cli_remark(cli, "warning: the standby has different keys, so this handover changes who "
                            "may connect");
    }
}

static int run_handover(struct cli *cli, const void *values, char **args, int count)
{
    json_t *before, *after = NULL;
    (void)values;
    (void)args;
    (void)count;
    int status = cli_open_one(cli, "brokers handover");
    if (status)
        return status;
    int error = fetch_stats(cli, 0, cli_timeout_ms(cli), &before);
    status = error ? cli_reply_error(cli, error, NULL, "") : request_handover(cli);
    if (!status) {
        warn_if_keys_differ(cli, before);
        status = await_new_epoch(cli, before, &after);
    }
    if (!status)
        status = report_handover_outcome(cli, before, after);
    json_decref(before);
    json_decref(after);
    return status;
}

const struct cli_command cmd_brokers = {
    .run = run_list_brokers,
    .details = "STANDBYS lists the hosts of brokers that are ready to take over, which requires\n"
               "PostgreSQL (musterd --store). A narrow terminal shows fewer columns. Use --json\n"
               "to see everything.",
};
const struct cli_command cmd_brokers_handover = {
    .run = run_handover,
    .details = "Use this before maintenance. The old broker becomes a standby, and running jobs\n"
               "continue. Waits up to 10 s (--timeout), then prints the active broker's host. The\n"
               "exit status is 3 if no standby took over, and 6 on a timeout.",
};
