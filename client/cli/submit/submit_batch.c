/* submit_batch.c: what `submit` does about a batch besides submitting its members: it reports a
 * batch that has ended, and submits the job of --then. */
#include <inttypes.h>
#include <stdio.h>

#include "client/cli/submit/bulk_timeout.h"
#include "client/cli/submit/submit.h"
#include "client/lib/reply_fields.h"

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
