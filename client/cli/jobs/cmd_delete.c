/* cmd_delete.c: deletes finished jobs, by ID or by search. */
#include <inttypes.h>
#include <stdlib.h>

#include "client/cli/commands.h"
#include "client/cli/jobs/jobs.h"
#include "client/cli/jobs/review.h"
#include "client/cli/jobs/unknown_queue.h"
#include "client/lib/question.h"

#define FINISHED (1u << JOB_COMPLETED | 1u << JOB_CANCELLED | 1u << JOB_EXPIRED)

struct delete_values {
    bool all;
    const char *queue, *kind;
    struct search_values found;
};

static const struct option_row delete_rows[] = {
    {"all", OPTION_FLAG, NULL, "all finished jobs that match the filters",
     offsetof(struct delete_values, all), 0, 0},
    FILTER_ROWS_FOR_ALL(struct delete_values),
    REVIEW_ROWS(struct delete_values, found),
    {0},
};

struct deleting {
    struct cli *cli;
    bool named; /* the user gave the IDs, so a job that is not deleted is an error */
    uint64_t count;
    int status; /* the exit status for the first job that was not deleted */
};

static void report_not_deleted(struct deleting *d, struct slice entry, const muster_reply_t *reply)
{
    int error = MUSTER_EPROTO;
    (void)field_is_job(entry, reply, &error);
    struct slice id = field_text(entry, "id");
    int status;
    if (error == MUSTER_ESTATE)
        status = cli_error(d->cli, error,
                           "job %.*s has not finished; use `muster cancel`, or `muster parked "
                           "delete` if it is parked",
                           SLICE_FMT(id));
    else
        status = cli_error(d->cli, error, "job %.*s: %s", SLICE_FMT(id), jobs_error_text(error));
    d->status = d->status ? d->status : status;
}

static int delete_job_chunk(void *deleting, const uint64_t *ids, size_t count)
{
    struct deleting *d = deleting;
    muster_reply_t *reply;
    struct slice entry;
    struct ask a = ask_delete(ids, count, NULL);
    int error = question_ask(d->cli->client, &a, cli_timeout_ms(d->cli), &reply);
    struct field_list entries = field_list_of(reply);
    while (field_list_next(&entries, &entry)) {
        if (field_bool(entry, "deleted", false))
            d->count++;
        else if (d->named)
            report_not_deleted(d, entry, reply);
    }
    int status = error ? cli_reply_error(d->cli, error, reply, "") : 0;
    muster_reply_destroy(&reply);
    return status;
}

static int delete_jobs(struct cli *cli, const struct delete_values *v, struct buf *ids)
{
    const struct muster_filter filter = {.queue = v->queue, .kind = v->kind};
    struct deleting d = {.cli = cli, .named = !v->all};
    int status = v->all ? search_collect_ids(cli, &v->found, filter, FINISHED, UINT64_MAX, ids) : 0;
    if (review_is_needed(cli, &v->found)) {
        status = status ? status : review_jobs(cli, &v->found, v->queue, "delete", ids);
        if (status || v->found.dry_run)
            return status;
    }
    status = status ? status : search_for_each_id_chunk(ids, delete_job_chunk, &d);
    if (!status && v->all)
        status = search_fail_if_broker_absent(cli, &v->found);
    if (cli->json)
        printf("{\"deleted\":%" PRIu64 "}\n", d.count);
    else
        printf("deleted %" PRIu64 " finished job%s\n", d.count, d.count == 1 ? "" : "s");
    if (!status && !d.count)
        (void)queue_report_if_missing(cli, v->queue);
    return status ? status : d.status;
}

static int run_delete(struct cli *cli, const void *values, char **args, int count)
{
    const struct delete_values *v = values;
    uint64_t *named = NULL;
    struct buf ids;
    if (v->all == (count > 0))
        return cli_usage(cli, "delete", "specify either job IDs or --all");
    if (!v->all && search_refuse_with_ids(cli, "delete", v->queue, v->kind, &v->found))
        return EXIT_USAGE;
    buf_init(&ids, SIZE_MAX / 2);
    int status = v->all ? 0 : cli_ids(cli, "delete", args, count, &named);
    if (!status && buf_append(&ids, named, (size_t)count * sizeof *named))
        status = cli_error(cli, MUSTER_ENOMEM, "out of memory");
    status = status ? status : search_check_and_connect(cli, "delete", &v->found);
    status = status ? status : delete_jobs(cli, v, &ids);
    buf_fini(&ids);
    free(named);
    return status;
}

const struct cli_command cmd_delete = {
    .rows = delete_rows,
    .values_size = sizeof(struct delete_values),
    .max_args = -1,
    .changes_by_filter = true,
    .run = run_delete,
    .details =
        "Deletes completed, cancelled and expired jobs with their args, attempts and results.\n"
        "A result stored with a batch becomes null. Idempotency keys and batch counts are not\n"
        "affected. For parked jobs, see muster parked delete.",
};
