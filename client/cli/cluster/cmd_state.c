/* cmd_state.c: queues and the broker's figures; pause, resume and delete. */
#include <stdio.h>

#include "client/cli/cluster/totals.h"
#include "client/cli/commands.h"
#include "client/cli/jobs/unknown_queue.h"
#include "client/cli/term/table.h"
#include "client/lib/brokers_status.h"
#include "client/lib/question.h"
#include "proto/base/text/text.h"
#include "proto/json/json.h"

typedef int ask_fn(muster_client_t *client, uint64_t timeout_ms, muster_reply_t **ret_reply);

/* Asks, and prints JSON or, for people, returns the body as a tree. `of_one`: the answer concerns
 * one broker. */
static int ask(struct cli *cli, ask_fn *question, bool of_one, json_t **ret_tree)
{
    muster_reply_t *reply;
    *ret_tree = NULL;
    int status = cli_open(cli);
    if (status)
        return status;
    int error = question(cli->client, cli_timeout_ms(cli), &reply);
    if (error)
        status = cli_reply_error(cli, error, reply, "");
    else if (of_one)
        cli_tell_one(cli, brokers_reply_endpoint(cli->client, reply));
    if (!error && cli->json)
        cli_print_json(reply_body(reply));
    else if (!error && !(*ret_tree = msgpack_to_jansson(reply_body(reply))))
        status = cli_unreadable(cli);
    muster_reply_destroy(&reply);
    return status;
}

static void print_queues(const struct cli *cli, json_t *rows)
{
    struct table_column columns[] = {
        {"QUEUE", "queue", TABLE_TEXT},
        {"PAUSED", "paused", TABLE_TEXT},
        {"READY", "ready", TABLE_NUMBER},
        {"RUNNING", "running", TABLE_NUMBER},
        {"SCHEDULED", "scheduled", TABLE_NUMBER},
        {"BLOCKED", "blocked", TABLE_NUMBER},
        {"FAILING", "failing", TABLE_NUMBER},
        {"PARKED", "parked", TABLE_NUMBER},
        {"OLDEST", "oldest_ready_s", TABLE_SECONDS},
        {"IN/S", "submitted_per_s", TABLE_RATE},
        {"OUT/S", "completed_per_s", TABLE_RATE},
        {"FAIL/S", "failed_per_s", TABLE_RATE},
        {"WAIT", "wait_ms.p95", TABLE_MS},
        {"RUN", "run_ms.p95", TABLE_MS},
        {0},
    };
    totals_merge_broker_rows(cli, rows, &totals_of_queues);
    totals_take_longest_wait(rows);
    if (json_array_size(rows) == 0)
        cli_note(cli, "no queues: a queue is created when its first job is submitted");
    table_drop_unused(columns, rows, (const char *[]){"blocked", "failing", NULL});
    table_print(cli, columns, rows);
}

static int run_queues(struct cli *cli, const void *values, char **args, int count)
{
    (void)values;
    (void)args;
    (void)count;
    json_t *tree;
    int status = ask(cli, muster_queues, false, &tree);
    if (tree)
        print_queues(cli, tree);
    json_decref(tree);
    return status;
}

/* Prints lines "a.b value" for all figures, padded to `width`; if told is false, only measures the
 * names. Returns the width of the longest one. */
static int each_figure(const struct cli *cli, const char *prefix, const json_t *tree, int width,
                       bool told)
{
    const char *key;
    json_t *value;
    int widest = 0;
    json_object_foreach((json_t *)tree, key, value)
    {
        char name[128];
        int used = snprintf(name, sizeof name, "%s%s%s", prefix, *prefix ? "." : "", key);
        if (json_is_object(value))
            used = each_figure(cli, name, value, width, told);
        else if (told)
            table_print_field(cli, width, name, value);
        widest = used > widest ? used : widest;
    }
    return widest;
}

static int fetch_stats(muster_client_t *client, uint64_t timeout_ms, muster_reply_t **ret_reply)
{
    uint64_t until_ms = client_until(timeout_ms);
    int error = muster_stats(client, timeout_ms, ret_reply);
    if (!error)
        brokers_prefer_stats_of_successor(client, until_ms, ret_reply);
    return error;
}

static int run_stats(struct cli *cli, const void *values, char **args, int count)
{
    (void)values;
    (void)args;
    (void)count;
    json_t *tree;
    int status = ask(cli, fetch_stats, true, &tree);
    if (tree) {
        (void)json_object_del(tree, "topic"); /* it belongs to the event with the same figures */
        (void)each_figure(cli, "", tree, each_figure(cli, "", tree, 0, false), true);
    }
    json_decref(tree);
    return status;
}

static int set_paused(struct cli *cli, const char *command, const char *queue, bool paused,
                      bool create)
{
    char meant[QUEUE_MEANT_BYTES];
    muster_reply_t *reply;
    if (!name_valid(slice_str(queue)))
        return cli_usage(cli, command, "invalid queue name \"%s\"", queue);
    int status = cli_open(cli);
    if (status)
        return status;
    struct ask everywhere = ask_pause_rest(queue, 0);
    int error = create ? question_ask(cli->client, &everywhere, cli_timeout_ms(cli), &reply)
                       : muster_pause(cli->client, queue, paused, cli_timeout_ms(cli), &reply);
    if (error == MUSTER_ENOTFOUND && queue_is_missing(cli, queue, meant))
        status = cli_error(
            cli, error, "queue %s not found%s; a queue is created when its first job is submitted",
            queue, meant);
    else if (error)
        status = cli_reply_error(cli, error, reply, queue);
    else if (cli->json)
        printf("{\"queue\":\"%s\",\"paused\":%s}\n", queue, paused ? "true" : "false");
    else
        printf("%s %s\n", queue, paused ? "paused" : "resumed");
    muster_reply_destroy(&reply);
    return status;
}

static int run_pause(struct cli *cli, const void *values, char **args, int count)
{
    const bool *create = values;
    (void)count;
    return set_paused(cli, "pause", args[0], true, *create);
}

static int run_resume(struct cli *cli, const void *values, char **args, int count)
{
    (void)values;
    (void)count;
    return set_paused(cli, "resume", args[0], false, false);
}

static int run_delete(struct cli *cli, const void *values, char **args, int count)
{
    (void)values;
    (void)count;
    char meant[QUEUE_MEANT_BYTES];
    const char *queue = args[0];
    muster_reply_t *reply;
    if (!name_valid(slice_str(queue)))
        return cli_usage(cli, "queues delete", "invalid queue name \"%s\"", queue);
    int status = cli_open(cli);
    if (status)
        return status;
    const struct ask check = ask_queue_delete(queue, true), order = ask_queue_delete(queue, false);
    int error = question_ask(cli->client, &check, cli_timeout_ms(cli), &reply);
    if (!error) {
        muster_reply_destroy(&reply);
        error = question_ask(cli->client, &order, cli_timeout_ms(cli), &reply);
    }
    if (error == MUSTER_ENOTFOUND && queue_is_missing(cli, queue, meant))
        status = cli_error(cli, error, "queue %s not found%s", queue, meant);
    else if (error)
        status = cli_reply_error(cli, error, reply, queue);
    else
        printf(cli->json ? "{\"queue\":\"%s\",\"deleted\":true}\n" : "%s deleted\n", queue);
    muster_reply_destroy(&reply);
    return status;
}

const struct cli_command cmd_queues = {
    .run = run_queues,
    .of_all = true,
    .details =
        "READY, RUNNING, SCHEDULED, BLOCKED and PARKED are job counts. BLOCKED jobs are waiting\n"
        "for their group or for a batch. FAILING jobs will be retried, and are also counted under\n"
        "their state. OLDEST is how long the oldest job has been ready or waiting for its turn.\n\n"
        "IN/S, OUT/S and FAIL/S are jobs submitted, jobs completed and attempts failed per second\n"
        "over the last 10 s. WAIT and RUN are the 95th percentiles of wait time and run time over\n"
        "the last minute. Use --json for more detail. To remove an empty queue, use muster queues\n"
        "delete.",
};
const struct cli_command cmd_queues_delete = {
    .min_args = 1,
    .max_args = 1,
    .run = run_delete,
    .details = "The queue and its totals disappear from all lists and metrics until it receives a\n"
               "new job. Its finished jobs, limits and defaults are kept. The queue must not be\n"
               "paused, have unfinished or parked jobs, or be used by a worker or a schedule.",
};
const struct cli_command cmd_stats = {
    .run = run_stats,
    .details = "See docs/operations.md for the metrics to watch. To follow them live, use muster\n"
               "monitor broker.stats. disk_free_bytes refers to the broker's own disk, not\n"
               "PostgreSQL's.",
};
static const struct option_row pause_rows[] = {
    {"create", OPTION_FLAG, NULL, "pause the queue even if it has never had a job", 0, 0, 0},
    {0},
};
const struct cli_command cmd_pause = {
    .rows = pause_rows,
    .values_size = sizeof(bool),
    .min_args = 1,
    .max_args = 1,
    .run = run_pause,
    .details =
        "Running jobs continue. New jobs are accepted and wait. The pause survives restarts.",
};
const struct cli_command cmd_resume = {
    .min_args = 1,
    .max_args = 1,
    .run = run_resume,
    .details = "Waiting jobs start immediately, in the usual order.",
};
