/* job_batch_wait.c: waits for a batch by polling, since the broker keeps nothing about a batch in
 * memory. */
#include "client/cli/jobs/job_batch_wait.h"

#include <string.h>

#include "client/cli/interrupt.h"
#include "client/cli/jobs/parked_report.h"
#include "client/cli/jobs/wait_display.h"
#include "client/cli/term/job_progress.h"
#include "client/lib/reply_fields.h"
#include "proto/base/compare.h"
#include "proto/base/limits.h"
#include "proto/base/os/clock.h"
#include "proto/base/text/text.h"
#include "proto/json/json.h"

#define PAUSE_FIRST_MS  10 /* the first pause between two polls; it doubles */
#define PAUSE_MAX_MS    500
#define STAGES_CHECK_MS 2000 /* between two searches for an earlier stage with parked jobs */
#define STAGES_MAX      64   /* the batches that one search reads */

struct waiting {
    const struct cli *cli;
    const char *name;
    json_t *batch; /* as of the last poll */
    struct progress line;
    json_t *progress; /* in the form of a job's progress, so that it is shown in the same way */
    uint64_t stages_due_ms; /* when to search the earlier stages; UINT64_MAX: one was reported */
};

static json_int_t get_integer_field(const json_t *batch, const char *key)
{
    return json_integer_value(json_object_get(batch, key));
}

/* Asks the broker for the batch, and replaces *batch unless there is an error. */
static int fetch_batch(const struct cli *cli, const char *name, uint64_t timeout_ms, json_t **batch,
                       muster_reply_t **ret_reply)
{
    const struct muster_batch_filter filter = {.name = name};
    int error = muster_batches(cli->client, &filter, timeout_ms, ret_reply);
    json_t *found = error ? NULL : msgpack_to_jansson(field_first_entry(*ret_reply));
    if (!found)
        return error ? error : MUSTER_EPROTO;
    json_decref(*batch);
    *batch = found;
    return 0;
}

int job_batch_fetch(const struct cli *cli, const char *name, json_t **ret_batch)
{
    muster_reply_t *reply;
    *ret_batch = NULL;
    int error = fetch_batch(cli, name, cli_timeout_ms(cli), ret_batch, &reply);
    int status = error ? cli_reply_error(cli, error, reply, "") : 0;
    muster_reply_destroy(&reply);
    return status;
}

int job_batch_fetch_results(const struct cli *cli, const char *name, job_batch_result_fn *on_result,
                            void *user)
{
    uint64_t after = 0;
    int status = 0;
    for (bool more = true; more && !status;) {
        muster_reply_t *reply;
        int error =
            muster_batch_results(cli->client, name, after, LIST_MAX, cli_timeout_ms(cli), &reply);
        status = error ? cli_reply_error(cli, error, reply, "") : 0;
        struct field_list list = field_list_of(reply);
        for (struct slice entry; !status && field_list_next(&list, &entry);)
            status = on_result(user, entry);
        more = muster_reply_more(reply, &after);
        muster_reply_destroy(&reply);
    }
    return status;
}

/* Whether the batch belongs to an import that will add more members. An import seals its batch
 * after the last one. */
static bool is_import_unfinished(const json_t *batch)
{
    return *json_text(batch, "source") && strcmp(json_text(batch, "state"), "open") == 0;
}

/* Writes why the batch makes no progress: what keeps the last member in `held_by`, which is a
 * pending one, from running. */
static void fetch_and_format_wait_reason(const struct waiting *w, char *text, size_t size)
{
    const json_t *holders = json_object_get(w->batch, "held_by");
    const json_t *last = json_array_get(holders, json_array_size(holders) - 1);
    muster_reply_t *reply = NULL;
    uint64_t id;
    (void)snprintf(text, size, "%s",
                   is_import_unfinished(w->batch) ? "its import has not finished" : "");
    if (!job_id_parse(json_text(last, "id"), &id) &&
        !cli_get_previews(w->cli, &id, 1, PAUSE_MAX_MS, &reply))
        wait_display_format_stall_reason(field_first_entry(reply), text, size);
    muster_reply_destroy(&reply);
}

static void draw_progress(struct waiting *w)
{
    char now[TIME_TEXT_BYTES], parked[48] = "", why[256] = "", text[JOB_PROGRESS_TEXT_BYTES];
    json_int_t total = get_integer_field(w->batch, "members"),
               done = total - get_integer_field(w->batch, "pending");
    double percent = total ? (double)done * 100 / (double)total : 0;
    time_format(clock_wall_ms(), now);
    if (!w->progress)
        w->progress =
            json_pack("{s:f,s:s,s:s}", "first_percent", percent, "first_at", now, "at", now);
    else if (done != get_integer_field(w->progress, "done"))
        (void)json_object_set_new(w->progress, "at", json_string(now));
    else
        fetch_and_format_wait_reason(w, why, sizeof why);
    if (get_integer_field(w->batch, "parked"))
        (void)snprintf(parked, sizeof parked, "%" JSON_INTEGER_FORMAT " parked%s",
                       get_integer_field(w->batch, "parked"), *why ? "; " : "");
    (void)json_object_update_new(w->progress,
                                 json_pack("{s:I,s:I,s:f,s:s+}", "done", done, "total", total,
                                           "percent", percent, "text", parked, why));
    json_t *job = json_pack("{s:s,s:O}", "state", "running", "progress", w->progress);
    job_progress_format(job, clock_wall_ms(), text);
    json_decref(job);
    progress_line(&w->line, text, clock_ms());
}

/* Adds the batches that this one waits for to the set `stages`. */
static void add_awaited_stages(json_t *stages, const json_t *batch)
{
    size_t i;
    json_t *name;
    json_array_foreach(json_object_get(batch, "after"), i, name)
    {
        if (json_object_size(stages) < STAGES_MAX)
            (void)json_object_set_new(stages, json_string_value(name), json_true());
    }
}

/* Reports the nearest earlier stage that has parked jobs. Returns false if there is none. */
static bool report_parked_stage(const struct waiting *w)
{
    json_t *stages = json_object(), *stage = NULL;
    json_int_t parked = 0;
    add_awaited_stages(stages, w->batch);
    for (void *it = json_object_iter(stages); it && !parked;
         it = json_object_iter_next(stages, it)) {
        const char *name = json_object_iter_key(it);
        muster_reply_t *reply;
        if (!fetch_batch(w->cli, name, PAUSE_MAX_MS, &stage, &reply)) {
            parked = get_integer_field(stage, "parked");
            add_awaited_stages(stages, stage);
        }
        muster_reply_destroy(&reply);
        if (parked)
            cli_remark(w->cli,
                       "batch %s waits for batch %s, which has %" JSON_INTEGER_FORMAT
                       " parked job%s; see `muster parked list --batch %s`",
                       w->name, name, parked, parked == 1 ? "" : "s", name);
    }
    json_decref(stage);
    json_decref(stages);
    return parked > 0;
}

/* Whether the error may go away by itself, as when a broker comes back. */
static bool is_transient_error(int error)
{
    return error == MUSTER_ENOBROKER || error == MUSTER_ETIMEOUT || error == MUSTER_EBUSY ||
           error == MUSTER_ESHUTDOWN;
}

static int poll_until_none_pending(struct waiting *w, muster_reply_t **reply)
{
    char absence[CLI_ABSENCE_BYTES];
    uint64_t limit_ms = cli_wait_ms(w->cli), pause_ms = PAUSE_FIRST_MS;
    uint64_t timeout_ms =
        w->cli->timeout.given ? min_u64(limit_ms, CLIENT_TIMEOUT_MS) : MUSTER_DEFAULT_TIMEOUT;
    for (;; pause_ms = min_u64(2 * pause_ms, PAUSE_MAX_MS)) {
        muster_reply_destroy(reply);
        int error = fetch_batch(w->cli, w->name, timeout_ms, &w->batch, reply);
        if (error && !is_transient_error(error))
            return error;
        if (!error && !get_integer_field(w->batch, "pending") && !is_import_unfinished(w->batch))
            return 0;
        uint64_t passed_ms = clock_ms() - w->line.begun_ms;
        if (passed_ms >= limit_ms)
            return error ? error : MUSTER_ETIMEOUT;
        if (error) {
            cli_put_absence(w->cli, w->cli->broker, absence);
            progress_line(&w->line, absence, clock_ms());
        } else if (w->line.redraws) {
            draw_progress(w);
        } else if (clock_ms() >= w->stages_due_ms) {
            w->stages_due_ms = report_parked_stage(w) ? UINT64_MAX : clock_ms() + STAGES_CHECK_MS;
        }
        clock_sleep_ms(min_u64(pause_ms, limit_ms - passed_ms));
    }
}

static int report_batch_outcome(const struct cli *cli, const char *name, const json_t *batch)
{
    json_int_t parked = get_integer_field(batch, "parked"), lost = get_integer_field(batch, "lost");
    if (json_is_true(json_object_get(batch, "cancelled")))
        cli_remark(cli, "batch %s was cancelled", name);
    else if (lost)
        cli_remark(cli,
                   "batch %s cannot complete: %" JSON_INTEGER_FORMAT
                   " of its jobs expired or %s cancelled or deleted",
                   name, lost, lost == 1 ? "was" : "were");
    else if (parked)
        cli_remark(cli,
                   "%" JSON_INTEGER_FORMAT " job%s parked; see `muster parked list --batch %s`",
                   parked, parked == 1 ? " is" : "s are", name);
    else
        return EXIT_DONE;
    return EXIT_JOBS;
}

void job_batch_set_interrupt_message(const char *name, uint64_t then_id)
{
    char id[MUSTER_ID_TEXT_BYTES] = "";
    if (then_id)
        muster_id_format(then_id, id);
    interrupt_install_sigint_message("the batch was not cancelled; to keep waiting, run: muster "
                                     "wait --batch %s%s%s" HOW_TO_CANCEL,
                                     name, then_id ? " && muster wait " : "", id, name);
}

int job_batch_wait(struct cli *cli, const char *name, bool print)
{
    struct waiting w = {.cli = cli, .name = name};
    muster_reply_t *reply = NULL;
    progress_begin(&w.line, !cli->json, 0, clock_ms());
    if (w.line.shown && print)
        job_batch_set_interrupt_message(name, 0);
    int error = poll_until_none_pending(&w, &reply);
    progress_clear(&w.line);
    if (print && w.batch && cli->json)
        cli_print_tree(stdout, json_incref(w.batch));
    else if (print && w.batch)
        printf("%s: %" JSON_INTEGER_FORMAT " of %" JSON_INTEGER_FORMAT " completed\n", name,
               get_integer_field(w.batch, "completed"), get_integer_field(w.batch, "members"));
    (void)fflush(stdout);
    if (error == MUSTER_ETIMEOUT)
        (void)report_parked_stage(&w);
    const struct parked_totals totals = {(uint64_t)get_integer_field(w.batch, "parked"),
                                         (uint64_t)get_integer_field(w.batch, "completed")};
    if (print && !error && totals.parked)
        parked_report_batch(cli, name, totals);
    int status = error ? cli_reply_error(cli, error, reply,
                                         error == MUSTER_ETIMEOUT
                                             ? "timed out waiting for the batch to finish"
                                             : "")
                       : report_batch_outcome(cli, name, w.batch);
    muster_reply_destroy(&reply);
    json_decref(w.batch);
    json_decref(w.progress);
    return status;
}
