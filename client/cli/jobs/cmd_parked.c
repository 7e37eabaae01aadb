/* cmd_parked.c: orders for failed and delayed jobs: retry, run-now, parked retry and delete. */
#include <stdlib.h>

#include "client/cli/commands.h"
#include "client/cli/jobs/jobs.h"
#include "client/cli/jobs/review.h"
#include "client/cli/jobs/unknown_queue.h"
#include "client/lib/question.h"
#include "proto/base/limits.h"

struct parked_values {
    bool from_start, new_keys;
    bool all;
    const char *queue, *kind;
    struct search_values found;
};

static const struct option_row retry_rows[] = {
    {"from-start", OPTION_FLAG, NULL,
     "discard the checkpoint, steps and signals; steps keep their idempotency keys",
     offsetof(struct parked_values, from_start), 0, 0},
    {"new-keys", OPTION_FLAG, NULL, "with --from-start: give the steps new idempotency keys",
     offsetof(struct parked_values, new_keys), 0, 0},
    {"all", OPTION_FLAG, NULL, "all jobs that match the filters",
     offsetof(struct parked_values, all), 0, 0},
    FILTER_ROWS_FOR_ALL(struct parked_values),
    {0},
};

static const struct option_row delete_rows[] = {
    {"all", OPTION_FLAG, NULL, "all parked jobs that match the filters",
     offsetof(struct parked_values, all), 0, 0},
    FILTER_ROWS_FOR_ALL(struct parked_values),
    REVIEW_ROWS(struct parked_values, found),
    {0},
};

/* The order, and the words if there was nothing to do. */
struct order {
    enum muster_parked_action action;
    const char *command, *idle, *none;
};
static const struct order retry = {MUSTER_PARKED_RUN_NOW, "retry", "it has not failed",
                                   "no failed jobs"};
static const struct order parked_retry = {
    MUSTER_PARKED_RETRY, "parked retry",
    "it is not parked (use `muster retry` for a job that is waiting to be retried)",
    "no parked jobs"};
static const struct order run_now = {MUSTER_PARKED_RUN_DELAYED, "run-now",
                                     "it is not delayed (see `muster show` for details)", NULL};
static const struct order parked_delete = {
    MUSTER_PARKED_DELETE, "parked delete",
    "this command deletes only parked jobs (use `muster delete` for finished jobs)",
    "no parked jobs"};

/* ---- retry ---- */

/* The broker handles a limited slice at a time, and says where to continue. */
static int retry_all(struct cli *cli, const struct order *order, struct jobs_out *out,
                     const struct parked_values *v)
{
    struct muster_filter filter = {.queue = v->queue, .kind = v->kind};
    for (int skipped = 0;;) {
        muster_reply_t *reply;
        struct ask a = ask_parked_all(order->action, &filter);
        a.whom = skipped ? ASK_CONNECTED : a.whom;
        ask_only_batch(&a, v->found.batch);
        int error = jobs_request(cli, a, cli_timeout_ms(cli), &reply);
        bool done = !error || (reply && reply->partial);
        int status = done ? jobs_add(out, reply, NULL, 0) : 0;
        bool more = done && muster_reply_more(reply, &filter.after);
        skipped = error ? error : skipped;
        if (skipped && !more)
            status = cli_reply_error(cli, skipped, reply, "");
        muster_reply_destroy(&reply);
        if (status || !more)
            return status;
    }
}

/* `named`: the user gave the IDs, so that a missing job is an error. */
static int retry_ids(struct jobs_out *out, enum muster_parked_action action, const uint64_t *ids,
                     size_t count, bool named)
{
    muster_reply_t *reply;
    int error =
        jobs_request(out->cli, ask_parked(action, ids, count), cli_timeout_ms(out->cli), &reply);
    int status =
        reply_body(reply).len ? jobs_add(out, reply, named ? ids : NULL, named ? count : 0) : 0;
    if (!status && error)
        status = cli_reply_error(out->cli, error, reply, "");
    muster_reply_destroy(&reply);
    return status;
}

struct retrying {
    struct jobs_out *out;
    const struct order *order;
};

/* Jobs that are already ready or running again stay as they are. */
static int retry_listed(void *retrying, const uint64_t *ids, size_t count)
{
    const struct retrying *r = retrying;
    int status = 0;
    for (size_t at = 0, some; at < count && !status; at += some) {
        some = jobs_order_size(r->out->cli, ids + at, count - at);
        status = retry_ids(r->out, r->order->action, ids + at, some, false);
    }
    return status;
}

static int retry_found(struct cli *cli, const struct order *order, struct jobs_out *out,
                       const struct parked_values *v)
{
    const struct muster_filter filter = {.queue = v->queue, .kind = v->kind};
    struct retrying r = {out, order};
    struct buf ids;
    buf_init(&ids, SIZE_MAX / 2);
    bool with_retrying = parked_runs_now((enum parked_action)order->action);
    unsigned states = with_retrying ? SEARCH_FAILED : 1u << JOB_PARKED;
    int status = search_collect_ids(cli, &v->found, filter, states, UINT64_MAX, &ids);
    status = status ? status : search_for_each_id_chunk(&ids, retry_listed, &r);
    status = status ? status : search_fail_if_broker_absent(cli, &v->found);
    buf_fini(&ids);
    return status;
}

/* ---- delete ---- */

/* Prints the deleted jobs of a list, as they were before. Others may have deleted some meanwhile,
 * which is an error if these were `named`. */
static int tell_deleted(struct jobs_out *out, const muster_reply_t *before,
                        const muster_reply_t *after, bool named)
{
    int ignored;
    struct field_list old = field_list_of(before), new = field_list_of(after);
    struct slice was, is;
    while (field_list_next(&old, &was)) {
        if (field_job_state(was) != JOB_PARKED || !field_list_next(&new, &is))
            continue;
        if (field_is_job(is, after, &ignored))
            continue;
        if (field_bool(is, "changed", false))
            jobs_take(out, was);
        else if (named)
            jobs_miss(out, field_job_id(was), MUSTER_EGONE);
    }
    jobs_flush(out);
    return 0;
}

/* Deletes the parked jobs in a list. Others are errors, unless `ids` is NULL as for a search. */
static int delete_listed(struct jobs_out *out, const muster_reply_t *list, const uint64_t *ids)
{
    uint64_t parked[IDS_PER_REQUEST];
    uint32_t parked_count = 0;
    struct field_list entries = field_list_of(list);
    struct slice entry;
    for (uint32_t i = 0; i < IDS_PER_REQUEST && field_list_next(&entries, &entry); i++) {
        int error = MUSTER_EPROTO;
        uint64_t id = field_job_id(entry);
        if (!field_is_job(entry, list, &error) || !id) {
            if (ids)
                jobs_miss(out, ids[i], error);
        } else if (field_job_state(entry) != JOB_PARKED) {
            if (ids)
                jobs_refuse(out, entry);
        } else {
            parked[parked_count++] = id;
        }
    }
    if (parked_count == 0)
        return 0;
    muster_reply_t *reply;
    int error = jobs_request(out->cli, ask_parked(MUSTER_PARKED_DELETE, parked, parked_count),
                             cli_timeout_ms(out->cli), &reply);
    int status = error ? cli_reply_error(out->cli, error, reply, "")
                       : tell_deleted(out, list, reply, ids != NULL);
    muster_reply_destroy(&reply);
    return status;
}

static int delete_some(struct jobs_out *out, const uint64_t *ids, size_t count, bool named)
{
    const struct cli *cli = out->cli;
    muster_reply_t *list;
    int error = jobs_request(cli, ask_get(ids, count), cli_timeout_ms(cli), &list);
    int status = error && !reply_body(list).len ? cli_reply_error(cli, error, list, "")
                                                : delete_listed(out, list, named ? ids : NULL);
    muster_reply_destroy(&list);
    return status;
}

/* ---- both ---- */

/* "no parked jobs of kind K in queue Q" */
static void tell_none(const struct cli *cli, const struct order *order,
                      const struct parked_values *v)
{
    if (!cli->json && !queue_report_if_missing(cli, v->queue)) /* [] is enough */
        cli_remark(cli, "%s%s%s%s%s%s", order->none, v->kind ? " of kind " : "",
                   v->kind ? v->kind : "", v->queue ? " in queue " : "", v->queue ? v->queue : "",
                   search_has_filters(&v->found) ? " match these options" : "");
}

static int carry_out(struct cli *cli, const struct order *order, const struct parked_values *v,
                     const uint64_t *ids, size_t count)
{
    bool remove = order->action == MUSTER_PARKED_DELETE;
    bool by_listing = v->found.group || search_has_text_or_time(&v->found);
    struct jobs_out out;
    int status = 0;
    jobs_begin(&out, cli, true, remove ? JOBS_ANY_STATE : JOBS_OPEN);
    out.says = remove ? "deleted" : NULL;
    out.retried = out.strict = !remove;
    out.idle = order->idle;
    out.sum = v->all && cli->terminal && !cli->json;
    if (v->all && !remove)
        status = by_listing ? retry_found(cli, order, &out, v) : retry_all(cli, order, &out, v);
    for (size_t at = 0, some; at < count && !status; at += some) {
        some = jobs_order_size(cli, ids + at, count - at);
        status = remove ? delete_some(&out, ids + at, some, !v->all)
                        : retry_ids(&out, order->action, ids + at, some, true);
    }
    int missing = jobs_end(&out);
    if (out.summed)
        printf("%s %zu job%s\n", remove ? "deleted" : "retried", out.summed,
               out.summed == 1 ? "" : "s");
    if (v->all && !status && !missing && out.count == 0)
        tell_none(cli, order, v);
    return status ? status : missing;
}

/* Deletes only the jobs that were counted, and none that are parked while a person thinks. */
static int delete_found(struct cli *cli, const struct parked_values *v)
{
    const struct muster_filter filter = {.queue = v->queue, .kind = v->kind};
    struct buf ids;
    buf_init(&ids, SIZE_MAX / 2);
    int status = search_collect_ids(cli, &v->found, filter, 1u << JOB_PARKED, UINT64_MAX, &ids);
    if (!status && review_is_needed(cli, &v->found))
        status = review_jobs(cli, &v->found, v->queue, "delete", &ids);
    if (!status && !v->found.dry_run)
        status =
            carry_out(cli, &parked_delete, v, buf_as_id_array(&ids), ids.len / sizeof(uint64_t));
    buf_fini(&ids);
    return status || v->found.dry_run ? status : search_fail_if_broker_absent(cli, &v->found);
}

static int run(struct cli *cli, const struct order *order, const void *values, char **args,
               int count)
{
    const struct parked_values *v = values;
    uint64_t *ids = NULL;
    if (v->all == (count > 0))
        return cli_usage(cli, order->command, "`muster %s` needs either job IDs or --all",
                         order->command);
    if (v->new_keys && !v->from_start)
        return cli_usage(cli, order->command, "--new-keys needs --from-start");
    if (!v->all && search_refuse_with_ids(cli, order->command, v->queue, v->kind, &v->found))
        return EXIT_USAGE;
    int status = v->all ? 0 : cli_ids(cli, order->command, args, count, &ids);
    status = status ? status : search_check_and_connect(cli, order->command, &v->found);
    if (!status && order == &parked_delete && v->all)
        status = delete_found(cli, v);
    else if (!status)
        status = carry_out(cli, order, v, ids, (size_t)count);
    free(ids);
    return status;
}

static int run_retry(struct cli *cli, const void *values, char **args, int count)
{
    const struct parked_values *v = values;
    struct order order = retry;
    if (v->from_start)
        order.action = v->new_keys ? MUSTER_PARKED_NEW_KEYS : MUSTER_PARKED_FROM_START;
    return run(cli, &order, values, args, count);
}

static int run_run_now(struct cli *cli, const void *values, char **args, int count)
{
    (void)values;
    return run(cli, &run_now, &(struct parked_values){0}, args, count);
}

static int run_parked_retry(struct cli *cli, const void *values, char **args, int count)
{
    const struct parked_values *v = values;
    struct order order = parked_retry;
    if (v->from_start)
        order.action = v->new_keys ? MUSTER_PARKED_RETRY_NEW_KEYS : MUSTER_PARKED_RETRY_FROM_START;
    return run(cli, &order, values, args, count);
}

static int run_parked_delete(struct cli *cli, const void *values, char **args, int count)
{
    return run(cli, &parked_delete, values, args, count);
}

const struct cli_command cmd_retry = {
    .rows = retry_rows,
    .values_size = sizeof(struct parked_values),
    .max_args = -1,
    .changes_by_filter = true,
    .run = run_retry,
    .details =
        "A job that is waiting for its next attempt becomes ready immediately and keeps its\n"
        "failure count. A parked job has its failure and loss counts reset. In both cases the job\n"
        "no longer expires, and it resumes from its last checkpoint if it has one. A job that has\n"
        "not failed is left unchanged, and the exit status is 5.\n\n"
        "With --from-start, steps keep their idempotency keys, so a payment service would ignore\n"
        "a repeated charge. With --new-keys, it would charge again.",
};
const struct cli_command cmd_run_now = {
    .min_args = 1,
    .max_args = -1,
    .run = run_run_now,
    .details =
        "Skips the rest of each job's delay, backoff or debounce. The job still waits for limits,\n"
        "for earlier jobs in its group and for any batches it depends on. A job that is not\n"
        "delayed is left unchanged, and the exit status is 5.",
};
const struct cli_command cmd_parked_retry = {
    .rows = retry_rows,
    .values_size = sizeof(struct parked_values),
    .max_args = -1,
    .changes_by_filter = true,
    .run = run_parked_retry,
    .details = "The jobs become ready again, and their failure and loss counts are reset. Their\n"
               "earlier attempts stay visible. To include jobs that are waiting for their next\n"
               "attempt, use muster retry.",
};
const struct cli_command cmd_parked_delete = {
    .rows = delete_rows,
    .values_size = sizeof(struct parked_values),
    .max_args = -1,
    .changes_by_filter = true,
    .run = run_parked_delete,
};
