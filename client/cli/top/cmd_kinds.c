/* cmd_kinds.c: the command `kinds`, which prints one of top's tables in full. */
#include "client/cli/commands.h"
#include "client/cli/term/table.h"
#include "client/cli/top/sections.h"
#include "client/lib/question.h"
#include "proto/base/text/text.h"
#include "proto/model/access.h"

struct kinds_values {
    const char *queue, *kind;
};

static const struct option_row rows[] = {
    {"queue", OPTION_TEXT, "QUEUE", "only the kinds in this queue",
     offsetof(struct kinds_values, queue), 0, 0},
    {"kind", OPTION_TEXT, "KIND", "only this kind", offsetof(struct kinds_values, kind), 0, 0},
    {0},
};

static void print_kinds(const struct cli *cli, const json_t *kinds)
{
    json_t *prepared = cli->json ? NULL : section_prepare(SECTION_KINDS, kinds);
    if (cli->json)
        table_print_json(kinds);
    else
        section_print(cli, SECTION_KINDS, prepared, json_array_size(kinds), 0);
    json_decref(prepared);
    (void)fflush(stdout);
    if (json_array_size(kinds) == 0)
        cli_note(cli,
                 "no kinds found; a kind is listed while it has jobs, and for an hour after that");
    if (kinds_are_counting(kinds))
        cli_remark(cli, COUNTING_TEXT);
    if (kinds_omitted(kinds))
        cli_remark(cli, "left out the %zu least busy kinds; use --queue or --kind to see them",
                   kinds_omitted(kinds));
}

static int run_kinds(struct cli *cli, const void *values, char **args, int count)
{
    const struct kinds_values *v = values;
    const struct slice queue = slice_str(v->queue);
    (void)args;
    (void)count;
    if (v->queue && !name_valid(queue))
        return cli_usage(cli, "kinds", "invalid queue name \"%s\"", v->queue);
    if (v->kind && !name_valid(slice_str(v->kind)))
        return cli_usage(cli, "kinds", "invalid kind \"%s\"", v->kind);
    int status = cli_open(cli);
    if (status)
        return status;
    const struct access one_queue = {.patterns = &queue, .count = 1};
    struct ask ask = ask_kinds(KINDS_PER_REPLY, v->queue ? &one_queue : NULL, v->kind);
    muster_reply_t *reply;
    int error = question_ask(cli->client, &ask, cli_timeout_ms(cli), &reply);
    json_t *kinds = error ? NULL : section_read(cli, SECTION_KINDS, reply);
    if (kinds)
        print_kinds(cli, kinds);
    else
        status = error ? cli_reply_error(cli, error, reply, "") : cli_unreadable(cli);
    json_decref(kinds);
    muster_reply_destroy(&reply);
    return status;
}

const struct cli_command cmd_kinds = {
    .rows = rows,
    .values_size = sizeof(struct kinds_values),
    .run = run_kinds,
    .of_all = true,
    .details =
        "WAITING jobs are ready or blocked. FAILING jobs will be retried. OUT/S and FAIL/S are\n"
        "jobs completed and attempts failed per second over the last 10 s. P50 and P95 are\n"
        "percentiles of the run time, and TIME is the kind's share of the time that workers spent\n"
        "on the listed kinds, both over the last minute.\n\n"
        "A narrow terminal shows fewer columns. Use --json to see everything.",
};
