/* submit_batch.c: what `submit` does about a batch besides submitting its members: it reports a
 * batch that has ended, and submits and awaits the job of --then. */
#include <inttypes.h>
#include <stdio.h>

#include "client/cli/interrupt.h"
#include "client/cli/jobs/wait_display.h"
#include "client/cli/submit/bulk_timeout.h"
#include "client/cli/submit/submit.h"
#include "client/lib/client.h"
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
    (void)snprintf(key, sizeof key, SUBMIT_THEN_KEY, batch);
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

#define KEEP_WAITING "the --then job has not finished; to keep waiting, run: muster wait %s"

static int await_job(const struct cli *cli, uint64_t id)
{
    char text[MUSTER_ID_TEXT_BYTES];
    struct wait_display waiting;
    muster_reply_t *reply;
    muster_id_format(id, text);
    interrupt_install_sigint_message(KEEP_WAITING, text);
    wait_display_begin(&waiting, cli, 1);
    waiting.warns_of_no_worker = true;
    int status = 0, error = wait_display_await_jobs(&waiting, &id, 1, cli_wait_ms(cli), &reply);
    struct slice job = field_first_entry(reply);
    const char *state = job_state_name(field_job_state(job));
    if (error == MUSTER_ETIMEOUT)
        status = cli_error(cli, error, KEEP_WAITING, text);
    else if (error)
        status = cli_reply_error(cli, error, reply, "");
    else if (!field_job_is_gone(job, reply) && field_job_state(job) != JOB_COMPLETED)
        status = cli_error_code(cli, EXIT_JOBS, state, "the --then job is %s; see `muster show %s`",
                                state, text);
    muster_reply_destroy(&reply);
    return status;
}

/* The job is found by its key, because a repeated import is not told its ID. */
int submit_await_then_job(const struct cli *cli, const struct submit_values *v, const char *batch)
{
    char key[KEY_MAX_BYTES + 1];
    muster_reply_t *reply;
    const char *queue = v->asked[JOB_OPTION_queue];
    const struct muster_filter filter = {.queue = queue ? queue : "default"};
    const struct client_search search = {.key = key, .preview = CLI_SHORT_PREVIEW};
    (void)snprintf(key, sizeof key, SUBMIT_THEN_KEY, batch);
    int error = client_list(cli->client, &filter, &search, 0, bulk_timeout_ms(cli), &reply);
    int status = error ? cli_reply_error(cli, error, reply, "") : 0;
    uint64_t id = field_job_id(field_first_entry(reply)); /* 0 if the job has left the history */
    muster_reply_destroy(&reply);
    return id ? await_job(cli, id) : status;
}
