/* cmd_list.c: list, and parked list. */
#include <stdio.h>
#include <string.h>

#include "client/cli/commands.h"
#include "client/cli/jobs/args_cell.h"
#include "client/cli/jobs/jobs.h"
#include "client/cli/jobs/search_options.h"
#include "client/cli/jobs/unknown_queue.h"
#include "client/lib/limits.h"
#include "proto/base/limits.h"

struct list_values {
    const char *state, *queue, *kind, *after, *before, *unique_key, *key;
    bool newest, ended, failing;
    struct search_values found;
    struct option_number limit;
};

static const struct option_row list_rows[] = {
    {"state", OPTION_TEXT, "STATE",
     "scheduled, ready, running, completed, cancelled, expired, parked or failed",
     offsetof(struct list_values, state), 0, 0},
    {"failing", OPTION_FLAG, NULL, "only jobs that have failed and will be retried",
     offsetof(struct list_values, failing), 0, 0},
    {"unique", OPTION_TEXT, "KEY", "with --queue and --kind: only the unfinished job with this key",
     offsetof(struct list_values, unique_key), 0, 0},
    {"queue", OPTION_NAME, "QUEUE", "only this queue", offsetof(struct list_values, queue), 0, 0},
    {"kind", OPTION_NAME, "KIND", "only this kind", offsetof(struct list_values, kind), 0, 0},
    SEARCH_ROWS(struct list_values, found),
    {"idempotency-key", OPTION_TEXT, "KEY", "only the job with this idempotency key",
     offsetof(struct list_values, key), 0, 0},
    {"ended", OPTION_FLAG, NULL,
     "only jobs that have ended; --since and --until apply to the end time",
     offsetof(struct list_values, ended), 0, 0},
    {"limit", OPTION_COUNT, "N", "maximum number of jobs to list (100)",
     offsetof(struct list_values, limit), 1, 1000000000},
    {"after", OPTION_TEXT, "ID", "only IDs above this one", offsetof(struct list_values, after), 0,
     0},
    {"newest", OPTION_FLAG, NULL, "newest first", offsetof(struct list_values, newest), 0, 0},
    {"before", OPTION_TEXT, "ID", "newest first, only IDs below this one",
     offsetof(struct list_values, before), 0, 0},
    {0},
};

/* Asks page after page until the limit. `before` 0: by rising id. */
static int list_pages(struct cli *cli, struct jobs_out *out, struct muster_filter *filter,
                      const struct client_search *search, uint64_t before, uint64_t limit,
                      bool *ret_more)
{
    uint64_t *place = before ? &before : &filter->after, timeout_ms = cli_timeout_ms(cli);
    *ret_more = false;
    while (out->count < limit) {
        uint64_t left = limit - out->count;
        filter->limit = (uint32_t)(left < LIST_MAX ? left : LIST_MAX);
        muster_reply_t *reply;
        int error = client_list(cli->client, filter, search, before, timeout_ms, &reply);
        int status = error ? cli_reply_error(cli, error, reply, "") : jobs_add(out, reply, NULL, 0);
        *ret_more = !error && muster_reply_more(reply, place);
        muster_reply_destroy(&reply);
        if (status || !*ret_more)
            return status;
    }
    return EXIT_DONE;
}

/* A script gets only the jobs that it has asked for, but must know if that is not what it gets. */
static void tell_more(const struct cli *cli, const struct list_values *v, bool newest)
{
    char text[160];
    (void)snprintf(text, sizeof text,
                   "more results are available; use a higher --limit%s, or --%s with the last ID",
                   newest ? "" : ", --newest", newest ? "before" : "after");
    if (v->limit.given)
        cli_note(cli, "%s", text);
    else
        cli_remark(cli, "%s", text);
}

static int list(struct cli *cli, const char *command, const struct list_values *v,
                const char *state)
{
    struct muster_filter filter = {.state = state, .queue = v->queue, .kind = v->kind};
    enum job_state known;
    if (state && strcmp(state, "failed") != 0 && job_state_parse(slice_str(state), &known))
        return cli_usage(cli, command, "--state must be %s, not \"%s\"", list_rows[0].help, state);
    if (v->after && muster_id_parse(v->after, &filter.after))
        return cli_usage(cli, command, "--after: \"%s\" is not a job ID", v->after);
    const char *key = v->key ? v->key : v->unique_key;
    if (v->unique_key && (!v->queue || !v->kind || v->key))
        return cli_usage(
            cli, command,
            "--unique requires --queue and --kind, and cannot be combined with --idempotency-key");
    if (key && group_key_why_invalid(key))
        return cli_usage(cli, command, "--%s: %s", v->key ? "idempotency-key" : "unique",
                         group_key_why_invalid(key));
    struct client_search search = search_to_filter(&v->found);
    search.unique_key = v->unique_key;
    search.key = v->key;
    search.ended = v->ended;
    search.failing = v->failing;
    search.preview = cli->json ? 0 : ARGS_CELL_PREVIEW;
    uint64_t before = v->newest ? UINT64_MAX : 0;
    if (v->before && muster_id_parse(v->before, &before))
        return cli_usage(cli, command, "--before: \"%s\" is not a job ID", v->before);
    before += v->before && !before;
    int status = search_check_and_connect(cli, command, &v->found);
    if (status)
        return status;
    struct jobs_out out;
    jobs_begin(&out, cli, false, JOBS_ANY_STATE);
    out.shows_worker = state && strcmp(state, "parked") == 0;
    out.table.has_one_state = state && strcmp(state, "failed") != 0;
    bool more;
    uint64_t limit = v->limit.given ? v->limit.value : LIST_DEFAULT;
    status = list_pages(cli, &out, &filter, &search, before, limit, &more);
    (void)jobs_end(&out);
    if (!status && more)
        tell_more(cli, v, before != 0);
    else if (!status && out.count == 0 && cli->terminal && !queue_report_if_missing(cli, v->queue))
        cli_note(cli, "no jobs");
    return status;
}

static int run_list(struct cli *cli, const void *values, char **args, int count)
{
    (void)args;
    (void)count;
    const struct list_values *v = values;
    return list(cli, "list", v, v->state);
}

static int run_parked_list(struct cli *cli, const void *values, char **args, int count)
{
    (void)args;
    (void)count;
    return list(cli, "parked list", values, "parked");
}

const struct cli_command cmd_list = {
    .rows = list_rows, .values_size = sizeof(struct list_values), .run = run_list, .of_all = true};
const struct cli_command cmd_parked_list = {.rows = list_rows + 3, /* from --queue on */
                                            .values_size = sizeof(struct list_values),
                                            .run = run_parked_list,
                                            .of_all = true};
