/* submit_batch.c: what `submit` does about a batch besides submitting its members: it reports a
 * batch that has ended or lacks some of the jobs, and submits the job of --then. */
#include <inttypes.h>
#include <stdio.h>

#include "client/cli/jobs/search_options.h"
#include "client/cli/submit/bulk_timeout.h"
#include "client/cli/submit/submit.h"
#include "client/lib/reply_fields.h"
#include "proto/base/compare.h"

void submit_explain_closed_batch(const struct cli *cli, const char *name)
{
    muster_reply_t *reply = NULL;
    struct muster_batch_filter filter = {.name = name};
    if (name && !muster_batches(cli->client, &filter, cli_timeout_ms(cli), &reply)) {
        struct slice batch = field_first_entry(reply), ended = field_text(batch, "ended_at");
        if (ended.len)
            cli_remark(cli, "batch %s ended at %.*s; see `muster batch show %s`", name,
                       SLICE_FMT(ended), name);
        else if (field_bool(batch, "cancelled", false))
            cli_remark(cli, "batch %s was cancelled; see `muster batch show %s`", name, name);
    }
    muster_reply_destroy(&reply);
}

/* The duplicates of a file that are not in the batch that it was submitted to. */
struct outsiders {
    const struct cli *cli;
    const char *batch;
    uint64_t count;
    uint64_t unknown; /* jobs that the broker no longer has */
};

static int count_outsiders(void *user, const uint64_t *ids, size_t count)
{
    struct outsiders *o = user;
    muster_reply_t *reply;
    int ignored, error = cli_get_previews(o->cli, ids, count, cli_timeout_ms(o->cli), &reply);
    struct field_list jobs = field_list_of(reply);
    uint64_t known = 0;
    for (struct slice job; field_list_next(&jobs, &job);) {
        if (!field_is_job(job, reply, &ignored))
            continue;
        known++;
        o->count += !slice_is(field_text(job, "batch"), o->batch);
    }
    o->unknown += count - min_u64(count, known);
    muster_reply_destroy(&reply);
    return error == MUSTER_ETIMEOUT || error == MUSTER_ENOBROKER ? EXIT_JOBS : 0;
}

/* Returns how many members the batch lacks to have `expected`; 0 if the broker does not say. */
static uint64_t count_missing_members(const struct cli *cli, const char *name, uint64_t expected)
{
    muster_reply_t *reply;
    const struct muster_batch_filter filter = {.name = name};
    int error = muster_batches(cli->client, &filter, cli_timeout_ms(cli), &reply);
    uint64_t members = error ? 0 : field_number(field_first_entry(reply), "members");
    muster_reply_destroy(&reply);
    return error && error != MUSTER_ENOTFOUND ? 0 : expected - min_u64(expected, members);
}

void submit_warn_of_outsiders(const struct cli *cli, const char *name, const struct buf *duplicates,
                              uint64_t lines)
{
    struct outsiders o = {.cli = cli, .batch = name};
    (void)search_for_each_id_chunk(duplicates, count_outsiders, &o);
    if (o.unknown)
        o.count += min_u64(o.unknown, count_missing_members(cli, name, lines - o.count));
    if (o.count)
        cli_remark(cli,
                   "warning: %" PRIu64
                   " duplicate%s not in batch %s, so later stages will not wait "
                   "for %s or see %s; to include %s, submit with a new idempotency key",
                   o.count, o.count == 1 ? " is" : "s are", name, o.count == 1 ? "it" : "them",
                   o.count == 1 ? "its result" : "their results", o.count == 1 ? "it" : "them");
}

int submit_then_job(const struct cli *cli, const struct submit_values *v, uint64_t members,
                    uint64_t *ret_id)
{
    const char *batch = v->asked[JOB_OPTION_batch], *queue = v->asked[JOB_OPTION_queue];
    char key[KEY_MAX_BYTES + 1], expect[24], why[MESSAGE_MAX_BYTES + 1] = "";
    (void)snprintf(key, sizeof key, "%s/then", batch);
    (void)snprintf(expect, sizeof expect, "%" PRIu64, members);
    const char *const options[][2] = {{"queue", queue ? queue : "default"},
                                      {"after", batch},
                                      {"expect", expect},
                                      {"idempotency_key", key}};
    struct muster_ack ack = {0};
    muster_job_t *job;
    int error = muster_job_new(v->then, &job);
    for (size_t i = 0; i < sizeof options / sizeof *options && !error; i++)
        error = muster_job_set(job, options[i][0], options[i][1], why, sizeof why);
    if (!error)
        error =
            muster_job_submit_wait(cli->client, job, bulk_timeout_ms(cli), &ack, why, sizeof why);
    muster_job_destroy(&job);
    *ret_id = ack.id;
    if (!error)
        return 0;
    return cli_error(cli, error, "cannot submit the --then job: %s", *why ? why : err_text(error));
}
