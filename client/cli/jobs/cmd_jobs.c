/* cmd_jobs.c: commands with job IDs: show, wait, cancel. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/commands.h"
#include "client/cli/interrupt.h"
#include "client/cli/jobs/job_batch_wait.h"
#include "client/cli/jobs/jobs.h"
#include "client/cli/jobs/review.h"
#include "client/cli/jobs/unknown_queue.h"
#include "client/cli/jobs/wait_display.h"
#include "client/cli/term/progress.h"
#include "client/lib/client.h"
#include "proto/base/compare.h"
#include "proto/base/limits.h"
#include "proto/base/os/clock.h"

/* ---- show ---- */

static int tell_one(const struct cli *cli, const muster_reply_t *reply, const char *word)
{
    int error = 0;
    struct slice entry = field_first_entry(reply);
    if (!field_is_job(entry, reply, &error))
        return cli_error(cli, error, "job %s: %s", word, jobs_error_text(error));
    if (cli->json) {
        cli_print_json(entry);
        return EXIT_DONE;
    }
    return jobs_print_one(cli, entry)
               ? EXIT_DONE
               : cli_error(cli, MUSTER_EPROTO, "invalid response from the broker: expected a job");
}

static int show_id(struct cli *cli, uint64_t id, const char *word)
{
    muster_reply_t *reply;
    int error = muster_get(cli->client, &id, 1, cli_timeout_ms(cli), &reply), status;
    if (error && !(reply && reply_body(reply).len))
        status = cli_reply_error(cli, error, reply, word);
    else
        status = tell_one(cli, reply, word);
    muster_reply_destroy(&reply);
    return status;
}

static int show(struct cli *cli, const char *command, char **words)
{
    uint64_t *ids;
    int status = cli_ids(cli, command, words, 1, &ids);
    if (status)
        return status;
    status = cli_open(cli);
    if (!status)
        status = show_id(cli, ids[0], words[0]);
    free(ids);
    return status;
}

struct show_values {
    const char *key, *queue;
};

static const struct option_row show_rows[] = {
    {"idempotency-key", OPTION_TEXT, "KEY", "look up the job by this key instead of by ID",
     offsetof(struct show_values, key), 0, 0},
    {"queue", OPTION_NAME, "QUEUE", "the queue to look in, if the key is used in several queues",
     offsetof(struct show_values, queue), 0, 0},
    {0},
};

/* A broker that is away may have the job. */
static int no_such_key(const struct cli *cli, const char *key)
{
    int status = search_fail_if_broker_absent(cli, NULL);
    return status ? status
                  : cli_error(
                        cli, MUSTER_ENOTFOUND,
                        "no job has the idempotency key \"%s\"; a finished job keeps its key for "
                        "24 hours after submission, or for 10 minutes if the key was generated",
                        key);
}

static int show_by_key(struct cli *cli, const struct show_values *v)
{
    muster_reply_t *reply;
    const struct muster_filter filter = {.queue = v->queue, .limit = LIST_MAX};
    const struct client_search search = {.key = v->key, .preview = CLI_SHORT_PREVIEW};
    int status = cli_open(cli);
    if (status)
        return status;
    int error = client_list(cli->client, &filter, &search, 0, cli_timeout_ms(cli), &reply);
    uint32_t count = error ? 0 : field_list_of(reply).count;
    uint64_t id = field_job_id(field_first_entry(reply));
    if (error)
        status = cli_reply_error(cli, error, reply, v->key);
    else if (count == 0)
        status = no_such_key(cli, v->key);
    else if (count > 1)
        status = cli_usage(cli, "show", "%u queues have a job with this key: add --queue", count);
    else if (!id)
        status = cli_error(cli, MUSTER_EPROTO, "invalid response from the broker: expected a job");
    muster_reply_destroy(&reply);
    return status ? status : show_id(cli, id, v->key);
}

static int run_show(struct cli *cli, const void *values, char **args, int count)
{
    const struct show_values *v = values;
    if ((count == 1) == (v->key != NULL) || (v->queue && !v->key))
        return cli_usage(cli, "show", "specify either a job ID or --idempotency-key");
    return v->key ? show_by_key(cli, v) : show(cli, "show", args);
}

static int run_parked_show(struct cli *cli, const void *values, char **args, int count)
{
    (void)values;
    (void)count;
    return show(cli, "parked show", args);
}

const struct cli_command cmd_show = {
    .rows = show_rows,
    .values_size = sizeof(struct show_values),
    .max_args = 1,
    .run = run_show,
    .details = "If the job is waiting, the output explains why. Finished jobs are kept for a\n"
               "limited time, along with their args if the args are small (retain-args). Use\n"
               "--json to see all fields.",
};
const struct cli_command cmd_parked_show = {.min_args = 1, .max_args = 1, .run = run_parked_show};

/* ---- wait and cancel ---- */

/* The time limit is for all jobs together. */
static int wait_some(void *waiting, const uint64_t *ids, size_t count, uint64_t timeout_ms,
                     muster_reply_t **ret_reply)
{
    struct wait_display *w = waiting;
    uint64_t passed_ms = clock_ms() - w->line.begun_ms, left_ms = MUSTER_FOREVER;
    if (timeout_ms != MUSTER_FOREVER)
        left_ms = timeout_ms > passed_ms ? timeout_ms - passed_ms : 0;
    return wait_display_await_jobs(w, ids, count, left_ms, ret_reply);
}

static int cancel_some(void *cli, const uint64_t *ids, size_t count, uint64_t timeout_ms,
                       muster_reply_t **ret_reply)
{
    return jobs_request(cli, ask_cancel(ids, count), timeout_ms, ret_reply);
}

/* If some jobs did not complete, the exit status is 1, for commands where no state is an error by
 * itself. */
static int each(struct cli *cli, const char *command, jobs_ask_fn *ask, void *user,
                uint64_t timeout_ms, char **args, int count, unsigned wanted)
{
    uint64_t *ids;
    int status = cli_ids(cli, command, args, count, &ids);
    if (status)
        return status;
    status = cli_open(cli);
    if (!status) {
        struct jobs_out out;
        jobs_begin(&out, cli, true, wanted);
        out.idle = "nothing to cancel";
        out.read_only = ask == wait_some;
        status = jobs_each(&out, ask, user, ids, (size_t)count, timeout_ms);
        int missing = jobs_end(&out);
        if (!status && !missing && wanted == JOBS_ANY_STATE && out.unhappy)
            status = EXIT_JOBS;
        status = status ? status : missing;
    }
    free(ids);
    return status;
}

struct wait_values {
    const char *batch;
};

static const struct option_row wait_rows[] = {
    {"batch", OPTION_NAME, "BATCH", "wait until no member of this batch is waiting or running",
     offsetof(struct wait_values, batch), 0, 0},
    {0},
};

static int run_wait(struct cli *cli, const void *values, char **args, int count)
{
    const struct wait_values *v = values;
    struct wait_display waiting;
    if ((count > 0) == (v->batch != NULL))
        return cli_usage(cli, "wait", "specify either job IDs or --batch");
    if (v->batch) {
        int status = cli_open(cli);
        return status ? status : job_batch_wait(cli, v->batch, true);
    }
    wait_display_begin(&waiting, cli, (size_t)count);
    waiting.preview = cli_list_preview(cli);
    if (wait_display_is_shown(&waiting) && count == 1)
        interrupt_install_sigint_message(
            "job %s was not cancelled; to keep waiting, run: muster wait %s", args[0], args[0]);
    else if (wait_display_is_shown(&waiting))
        interrupt_install_sigint_message(
            "the jobs were not cancelled; rerun the command to keep waiting");
    return each(cli, "wait", wait_some, &waiting, cli_wait_ms(cli), args, count, JOBS_ANY_STATE);
}

/* ---- cancel by filter ---- */

struct cancel_values {
    bool all;
    const char *queue, *kind, *state;
    struct search_values found;
};

static const struct option_row cancel_rows[] = {
    {"queue", OPTION_NAME, "QUEUE", "all jobs in this queue", offsetof(struct cancel_values, queue),
     0, 0},
    {"kind", OPTION_NAME, "KIND", "all jobs of this kind; with --queue, those that match both",
     offsetof(struct cancel_values, kind), 0, 0},
    {"state", OPTION_TEXT, "STATE", "only jobs that are scheduled, ready or running",
     offsetof(struct cancel_values, state), 0, 0},
    SEARCH_ROWS(struct cancel_values, found),
    REVIEW_ROWS(struct cancel_values, found),
    {"all", OPTION_FLAG, NULL, "all jobs in all queues", offsetof(struct cancel_values, all), 0, 0},
    {0},
};

struct cancelled { /* so far */
    uint64_t count, running;
    struct progress progress;
    struct cli *cli;
    const struct buf *confirmed; /* the sorted IDs that a person has agreed to; NULL: any */
};

static int add_slice(struct cli *cli, struct cancelled *c, const muster_reply_t *reply)
{
    struct wire_token count = field_wire_token(reply_body(reply), "cancelled");
    struct wire_token running = field_wire_token(reply_body(reply), "running");
    if (count.kind != WIRE_UINT || running.kind != WIRE_UINT)
        return cli_unreadable(cli);
    c->count += count.uint;
    c->running += running.uint;
    return EXIT_DONE;
}

/* The broker cancels a limited slice at a time, and says where to continue. */
static int cancel_slices(struct cli *cli, const struct cancel_values *v, struct cancelled *c)
{
    struct muster_filter filter = {.state = v->state, .queue = v->queue, .kind = v->kind};
    const struct client_search search = search_to_filter(&v->found);
    muster_reply_t *before = NULL, *reply;
    bool more = true;
    int status = EXIT_DONE;
    while (more && !status) {
        int error =
            client_cancel_all(cli->client, &filter, &search, before, cli_timeout_ms(cli), &reply);
        if (error)
            progress_clear(&c->progress);
        status = !error || reply_body(reply).len ? add_slice(cli, c, reply) : 0;
        status = error ? cli_reply_error(cli, error, reply, "") : status;
        more = !error && muster_reply_more(reply, NULL);
        muster_reply_destroy(&before);
        before = reply;
        progress_show(&c->progress, 0, c->count, "jobs cancelled", clock_ms());
    }
    muster_reply_destroy(&before);
    progress_clear(&c->progress);
    if (status)
        cli_note(cli, "rerun the command to cancel the rest");
    return status;
}

/* ---- with --text, --since or --until ---- */

static int cancel_listed(void *cancelled, const uint64_t *ids, size_t count)
{
    struct cancelled *c = cancelled;
    muster_reply_t *reply;
    struct slice job;
    struct ask a = ask_cancel(ids, count);
    ask_preview(&a, CLI_SHORT_PREVIEW);
    int ignored, error = question_ask(c->cli->client, &a, cli_timeout_ms(c->cli), &reply);
    struct field_list jobs = field_list_of(reply);
    while (field_list_next(&jobs, &job)) {
        if (!field_is_job(job, reply, &ignored) || !field_bool(job, "changed", true))
            continue;
        c->count++;
        c->running += field_bool(job, "stopping", false);
    }
    if (error)
        progress_clear(&c->progress);
    int status = error ? cli_reply_error(c->cli, error, reply, "") : 0;
    muster_reply_destroy(&reply);
    progress_show(&c->progress, 0, c->count, "jobs cancelled", clock_ms());
    return status;
}

static int collect_open_jobs(const struct cli *cli, const struct cancel_values *v, uint64_t before,
                             struct buf *ids)
{
    const struct muster_filter filter = {.queue = v->queue, .kind = v->kind};
    enum job_state state;
    bool has_state = v->state && !job_state_parse(slice_str(v->state), &state);
    return search_collect_ids(cli, &v->found, filter, has_state ? 1u << state : JOBS_OPEN, before,
                              ids);
}

/* Keeps the IDs that are also in `sorted`. */
static void keep_common_ids(struct buf *ids, const struct buf *sorted)
{
    uint64_t *all = (void *)ids->data;
    size_t kept = 0;
    for (size_t i = 0; sorted->len && i < ids->len / sizeof *all; i++)
        if (bsearch(&all[i], sorted->data, sorted->len / sizeof *all, sizeof *all, compare_u64))
            all[kept++] = all[i];
    ids->len = kept * sizeof *all;
}

static int cancel_once(struct cli *cli, const struct cancel_values *v, uint64_t before,
                       struct cancelled *c)
{
    struct buf ids;
    buf_init(&ids, SIZE_MAX / 2);
    struct cancel_values pass = *v;
    if (c->confirmed || c->count) /* An earlier search has reported the jobs with longer words. */
        pass.found.whole_words = true;
    int status = collect_open_jobs(cli, &pass, before, &ids);
    if (c->confirmed)
        keep_common_ids(&ids, c->confirmed);
    status = status ? status : search_for_each_id_chunk(&ids, cancel_listed, c);
    buf_fini(&ids);
    return status;
}

/* Jobs may change their state while they are looked for, so it looks until there are no more. */
static int cancel_found(struct cli *cli, const struct cancel_values *v, struct cancelled *c)
{
    uint64_t before, count;
    int status = search_fetch_id_upper_bound(cli, &before);
    do {
        count = c->count;
        status = status ? status : cancel_once(cli, v, before, c);
    } while (!status && c->count > count);
    status = status ? status : search_fail_if_broker_absent(cli, &v->found);
    progress_clear(&c->progress);
    if (status)
        cli_note(cli, "rerun the command to cancel the rest");
    return status;
}

static int cancel_and_report(struct cli *cli, const struct cancel_values *v,
                             const struct buf *confirmed)
{
    struct cancelled c = {.cli = cli, .confirmed = confirmed};
    progress_begin(&c.progress, !cli->json, 0, clock_ms());
    int status =
        search_has_text_or_time(&v->found) ? cancel_found(cli, v, &c) : cancel_slices(cli, v, &c);
    if (cli->json)
        printf("{\"cancelled\":%" PRIu64 ",\"running\":%" PRIu64 "}\n", c.count, c.running);
    else if (c.running)
        printf("cancelled %" PRIu64 " jobs, %" PRIu64 " of them running\n", c.count, c.running);
    else
        printf("cancelled %" PRIu64 " job%s\n", c.count, c.count == 1 ? "" : "s");
    if (!status && !c.count)
        (void)queue_report_if_missing(cli, v->queue);
    return status;
}

/* A job is cancelled only if it was counted, and still matches after the person has answered. */
static int cancel_reviewed(struct cli *cli, const struct cancel_values *v)
{
    struct buf ids;
    buf_init(&ids, SIZE_MAX / 2);
    int status = collect_open_jobs(cli, v, UINT64_MAX, &ids);
    status = status ? status : review_jobs(cli, &v->found, v->queue, "cancel", &ids);
    if (ids.len)
        qsort(ids.data, ids.len / sizeof(uint64_t), sizeof(uint64_t), compare_u64);
    if (!status && !v->found.dry_run)
        status = cancel_and_report(cli, v, &ids);
    buf_fini(&ids);
    return status;
}

static int cancel_matching(struct cli *cli, const struct cancel_values *v)
{
    enum job_state state;
    if (v->state && (job_state_parse(slice_str(v->state), &state) || state > JOB_RUNNING))
        return cli_usage(cli, "cancel", "--state must be scheduled, ready or running, not \"%s\"",
                         v->state);
    int status = search_check_and_connect(cli, "cancel", &v->found);
    if (status)
        return status;
    return review_is_needed(cli, &v->found) ? cancel_reviewed(cli, v)
                                            : cancel_and_report(cli, v, NULL);
}

static int run_cancel(struct cli *cli, const void *values, char **args, int count)
{
    const struct cancel_values *v = values;
    bool filtered = v->queue || v->kind || v->state || search_has_filters(&v->found);
    if (count > 0 ? filtered || v->all : !filtered && !v->all)
        return cli_usage(cli, "cancel",
                         "specify job IDs, or one of --queue, --kind, --group, --batch or --all");
    if (count > 0 && v->found.dry_run)
        return cli_usage(cli, "cancel", "--dry-run cannot be combined with job IDs");
    if (count == 0 && v->all && (v->queue || v->kind))
        return cli_usage(cli, "cancel", "--all cannot be combined with --queue or --kind");
    if (count == 0 && !v->all && !v->queue && !v->kind && !v->found.group && !v->found.batch)
        return cli_usage(cli, "cancel",
                         "--state, --text, --since and --until can only be used with --queue, "
                         "--kind, --group, --batch or --all");
    if (count == 0)
        return cancel_matching(cli, v);
    return each(cli, "cancel", cancel_some, cli, cli_timeout_ms(cli), args, count,
                1u << JOB_CANCELLED);
}

const struct cli_command cmd_wait = {
    .rows = wait_rows,
    .values_size = sizeof(struct wait_values),
    .max_args = -1,
    .run = run_wait,
    .details = "Prints the jobs when all of them have ended. The exit status is 1 if any job was\n"
               "parked, cancelled or expired, and 6 if --timeout is reached. By default, there\n"
               "is no timeout.",
};
const struct cli_command cmd_cancel = {
    .rows = cancel_rows,
    .values_size = sizeof(struct cancel_values),
    .max_args = -1,
    .changes_by_filter = true,
    .run = run_cancel,
    .details =
        "A running job's processes receive SIGTERM, followed by SIGKILL after 10 s. With a\n"
        "filter, the command cancels all matching jobs that were submitted before it began.\n"
        "If it is interrupted, repeat it to cancel the rest. Parked jobs have already ended,\n"
        "so use muster parked delete to remove them. With --batch and no other filter, the\n"
        "batch also stops accepting members.",
};
