/* sending.c: submits the spooled jobs of an import. Each job has its position in the source, and
 * the batch counts them. So the broker accepts no job twice, even if others import the same file at
 * the same time. */
#include <inttypes.h>
#include <stdatomic.h>

#include "client/cli/import/import.h"
#include "client/cli/interrupt.h"
#include "client/cli/submit/bulk_timeout.h"
#include "client/lib/brokers_status.h"
#include "client/lib/client.h"
#include "client/lib/reply_fields.h"
#include "proto/base/compare.h"
#include "proto/base/os/clock.h"
#include "proto/wire/map_writer.h"

#define CHECK_INTERVAL_MS 100
#define JOBS_PER_CHECK    64
#define NAME_PART_BYTES   48 /* the most that the kind and the file each add to a batch's name */

/* The client's thread writes these counts. They are static because callbacks can run until main()
 * destroys the client. */
static struct {
    _Atomic uint64_t answered, duplicates;
    _Atomic int error; /* the first error; it is set after its text */
    char text[512];
} acks;

struct sender {
    struct import *im;
    uint64_t had;                   /* jobs that the batch had before */
    uint64_t answered, answered_ms; /* the count of acknowledgements, and when it last changed */
};

/* ---- which batch ---- */

struct job_batch_info {
    bool exists, same, closed;
    char state[16];
    uint64_t position;
};

void import_name_batch(struct import *im, const struct slicing *slicing)
{
    char file[NAME_PART_BYTES + 1];
    const char *slash = strrchr(im->path, '/'), *asked = im->values->submit.asked[JOB_OPTION_batch];
    (void)snprintf(file, sizeof file, "%s", slash ? slash + 1 : im->path);
    for (char *at = file; *at; at++)
        if (!name_valid(slice_of((char[]){'a', *at}, 2)))
            *at = '_';
    if (asked)
        (void)snprintf(im->batch, sizeof im->batch, "%s", asked);
    else
        (void)snprintf(im->batch, sizeof im->batch, "%.*s/%s/%012" PRIx64, NAME_PART_BYTES,
                       im->job.kind, file, slicing->content >> 16);
}

static int fetch_batch_info(const struct import *im, const struct slicing *slicing,
                            struct job_batch_info *ret)
{
    char source[17];
    muster_reply_t *reply;
    const struct muster_batch_filter filter = {.name = im->batch};
    int error = muster_batches(im->cli->client, &filter, bulk_timeout_ms(im->cli), &reply);
    int status = 0;
    if (error == MUSTER_EDENIED && reply) /* another team has imported the same file */
        status = cli_error(im->cli, error, "%s; use --batch to give the import a different name",
                           muster_reply_text(reply));
    else if (error && error != MUSTER_ENOTFOUND)
        status = cli_reply_error(im->cli, error, reply, "");
    struct slice batch = field_first_entry(reply);
    (void)snprintf(source, sizeof source, "%016" PRIx64, slicing->source);
    *ret = (struct job_batch_info){.exists = !error,
                                   .same = slice_is(field_text(batch, "source"), source),
                                   .closed = field_text(batch, "sealed_at").len > 0,
                                   .position = field_number(batch, "position")};
    (void)snprintf(ret->state, sizeof ret->state, "%.*s", SLICE_FMT(field_text(batch, "state")));
    muster_reply_destroy(&reply);
    return status;
}

/* Names the batch for this slicing, and looks it up. With --again, it is the first of NAME, NAME/2
 * and so on that is new, or that this import has left unfinished. */
static int find_batch(struct import *im, const struct slicing *slicing, struct job_batch_info *ret)
{
    char first[sizeof im->batch];
    import_name_batch(im, slicing);
    memcpy(first, im->batch, sizeof first);
    int status = fetch_batch_info(im, slicing, ret);
    for (unsigned n = 2; !status && im->values->again && ret->exists && (!ret->same || ret->closed);
         n++) {
        (void)snprintf(im->batch, sizeof im->batch, "%.116s/%u", first, n);
        status = fetch_batch_info(im, slicing, ret);
    }
    return status;
}

int import_choose_max_payload(struct import *im, uint32_t *ret)
{
    struct job_batch_info batch;
    *ret = im->slicing.max_payload;
    int status = find_batch(im, &im->slicing, &batch);
    if (status || batch.same)
        return status;
    (void)brokers_await_and_count_configured(im->cli->client, UINT64_MAX);
    *ret = (uint32_t)min_u64(*ret, client_max_payload(im->cli->client));
    if (*ret <= im->former.max_payload || im->former.source == im->slicing.source)
        return 0;
    status = find_batch(im, &im->former, &batch);
    if (status || !batch.same)
        return status;
    *ret = im->former.max_payload;
    cli_remark(im->cli,
               "batch %s was created with a max-payload of %" PRIu32
               " bytes, so that limit still applies",
               im->batch, *ret);
    return 0;
}

/* Chooses the batch, and sets *ret_had to the number of jobs that it already has. */
static int choose_batch_and_position(struct import *im, uint64_t *ret_had)
{
    struct job_batch_info batch;
    int status = find_batch(im, &im->slicing, &batch);
    *ret_had = batch.position;
    if (!status && batch.exists && !batch.same)
        return cli_error(
            im->cli, MUSTER_EBATCH_CONFLICT,
            "batch %s was created from different rows, or with a different kind, queue or slice "
            "size; to import all of %s anyway, add --again or use a different --batch",
            im->batch, im->name);
    if (!status && batch.closed && batch.position < im->jobs)
        return cli_error(im->cli, MUSTER_EBATCH_ENDED,
                         "batch %s was cancelled or sealed after %" PRIu64 " of %" PRIu64
                         " jobs were submitted; to import all of %s as a new batch, add --again",
                         im->batch, batch.position, im->jobs, im->name);
    if (!status && batch.exists && batch.position >= im->jobs)
        cli_remark(
            im->cli,
            "all of %s was already submitted (batch state: %s); use --again to import it again",
            im->name, batch.state);
    if (!status && batch.position > im->jobs && im->values->submit.then)
        cli_remark(im->cli,
                   "the --then job has already been submitted too; to submit another, run: muster "
                   "submit %s --after %s",
                   im->values->submit.then, im->batch);
    return status;
}

/* ---- the jobs ---- */

static struct new_job make_member_job_template(const struct import *im)
{
    char why[JOB_OPTION_WHY_SIZE];
    struct new_job job = im->job;
    (void)!job_option_set(&job.options, JOB_OPTION_batch, im->batch, why);
    if (!im->values->each || im->values->submit.wait || im->values->submit.then)
        (void)!job_option_set(&job.options, JOB_OPTION_keep_result, "true", why);
    return job;
}

static struct new_job make_then_job(const struct import *im)
{
    char why[JOB_OPTION_WHY_SIZE];
    struct new_job job = {.kind = im->values->submit.then, .options = job_options_none};
    job.options.values[JOB_OPTION_queue] = im->job.options.values[JOB_OPTION_queue];
    (void)!job_option_set(&job.options, JOB_OPTION_after, im->batch, why);
    if (!im->jobs)
        (void)!job_option_set(&job.options, JOB_OPTION_expect, "0", why);
    return job;
}

static void on_ack(void *is_member, const struct muster_ack *ack)
{
    if (ack->error && !acks.error) {
        (void)snprintf(acks.text, sizeof acks.text, "%s", ack->text);
        acks.error = ack->error;
    }
    if (is_member && ack->duplicate)
        acks.duplicates++;
    acks.answered++;
}

static int report_send_error(struct import *im, int error, const char *why)
{
    progress_clear(&im->progress);
    if (error == MUSTER_EDENIED) /* Repeating the command would not help. */
        return cli_error(im->cli, error, "%s", why);
    return cli_error(im->cli, error, "%s; rerun the command to add the missing jobs to batch %s",
                     why, im->batch);
}

/* Draws the progress bar. Fails if the broker has refused a job, or has acknowledged none in
 * time. */
static int show_progress_and_check_acks(struct sender *s)
{
    struct import *im = s->im;
    struct muster_client_status status;
    uint64_t now = clock_ms(), answered = acks.answered;
    if (acks.error)
        return report_send_error(im, acks.error, acks.text);
    if (answered != s->answered)
        s->answered_ms = now;
    s->answered = answered;
    double part = (double)(answered < im->progress.total ? answered : im->progress.total);
    double rows = im->jobs ? part / (double)im->jobs * (double)im->rows : 0;
    progress_show(&im->progress, answered, (uint64_t)rows, "rows submitted", now);
    if (!bulk_timeout_expired(im->cli, &im->progress, s->answered_ms))
        return 0;
    (void)muster_client_status(im->cli->client, &status);
    if (!status.connected)
        return report_send_error(im, MUSTER_ENOBROKER, "the broker stopped responding");
    return status.error
               ? report_send_error(im, status.error, err_text(status.error))
               : report_send_error(im, MUSTER_ETIMEOUT,
                                   "timed out waiting for the broker to acknowledge the jobs");
}

static int send_job(struct sender *s, struct new_job *job)
{
    int status = job->source.position % JOBS_PER_CHECK ? 0 : show_progress_and_check_acks(s);
    job->source.hash = s->im->slicing.source;
    job->nonblocking = true;
    job->on_ack = on_ack;
    while (!status) {
        int error = client_submit(s->im->cli->client, job);
        if (!error)
            break;
        if (error != MUSTER_EFULL)
            return report_send_error(s->im, error, err_text(error));
        (void)muster_client_await_room(s->im->cli->client, CHECK_INTERVAL_MS);
        status = show_progress_and_check_acks(s);
    }
    return status;
}

static int send_members(struct sender *s)
{
    struct import *im = s->im;
    struct new_job job = make_member_job_template(im);
    int status = 0;
    job.user = im;
    for (uint64_t n = 0; n < im->jobs && !status; n++) {
        if (!spool_read_next(&im->args, &job.source.position))
            return import_report_spool_error(im);
        job.args = buf_slice(&im->args.bytes);
        job.source.seal = n + 1 == im->jobs;
        if (n < s->had) /* already imported; time spent skipping must not cause a timeout */
            s->answered_ms = clock_ms();
        else
            status = send_job(s, &job);
    }
    return status;
}

int import_submit_jobs(struct import *im)
{
    struct sender s = {.im = im};
    int status = choose_batch_and_position(im, &s.had);
    if (status)
        return status;
    uint64_t had = s.had < im->jobs ? s.had : im->jobs;
    interrupt_install_sigint_message("rerun the command to submit the remaining rows");
    s.answered_ms = clock_ms();
    progress_begin(&im->progress, true, im->jobs - had, s.answered_ms);
    status = had < im->jobs ? send_members(&s) : 0;
    if (!status && im->values->submit.then) {
        char key[KEY_MAX_BYTES + 1];
        struct new_job job = make_then_job(im);
        (void)snprintf(key, sizeof key, SUBMIT_THEN_KEY, im->batch);
        job.options.values[JOB_OPTION_idempotency_key] = (struct job_value){key, strlen(key)};
        job.source.position = im->jobs;
        status = send_job(&s, &job);
    }
    for (bool done = false; !status && !done;) {
        done = !muster_client_flush(im->cli->client, CHECK_INTERVAL_MS, NULL);
        status = show_progress_and_check_acks(&s);
    }
    progress_clear(&im->progress);
    im->duplicates = had + acks.duplicates;
    return status;
}

/* ---- --dry-run ---- */

/* Prints a job as a line of JSON. `v` has the options as they were typed, and may be NULL. */
static void print_job_json_line(const struct new_job *job, const struct submit_values *v,
                                struct buf *line)
{
    buf_reset(line);
    struct map_writer map = wire_map_begin(line);
    put_cstr(&map, "kind", job->kind);
    if (job->args.len)
        put_value(&map, "args", job->args);
    for (enum job_option i = 0; i < JOB_OPTIONS; i++) {
        const struct job_value *value = &job->options.values[i];
        const char *key = job_option_rows[i].key;
        if (job_option_rows[i].kind == JOB_OPTION_IS_FLAG && value->number)
            put_bool(&map, key, true);
        else if (value->text || (v && v->asked[i]))
            put_cstr(&map, key, value->text ? value->text : v->asked[i]);
    }
    wire_map_end(&map);
    cli_print_json(buf_slice(line));
}

int import_print_jobs(struct import *im)
{
    struct new_job job = make_member_job_template(im);
    struct buf line;
    uint64_t printed = 0, position;
    buf_init(&line, SIZE_MAX);
    for (; !ferror(stdout) && spool_read_next(&im->args, &position); printed++) {
        job.args = buf_slice(&im->args.bytes);
        print_job_json_line(&job, &im->values->submit, &line);
    }
    if (im->values->submit.then && printed == im->jobs) {
        job = make_then_job(im);
        print_job_json_line(&job, NULL, &line);
    }
    buf_fini(&line);
    return printed == im->jobs || ferror(stdout) ? 0 : import_report_spool_error(im);
}
