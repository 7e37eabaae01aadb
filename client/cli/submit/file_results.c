/* file_results.c: tracks the job of each line of a file until its ID is printed and the job has
 * ended. */
#include "client/cli/submit/file_results.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/jobs/args_cell.h"
#include "client/cli/jobs/wait_display.h"
#include "client/cli/submit/line_errors.h"
#include "client/lib/client.h"
#include "client/lib/reply_fields.h"
#include "proto/base/limits.h"
#include "proto/base/os/clock.h"
#include "proto/base/os/cond.h"

#define QUIET_MS          1000   /* without any end for this long, jobs are checked for expiry */
#define CHECK_INTERVAL_MS 10000  /* the time between two checks of the same job */
#define RARE_CHECK_MS     600000 /* is added to that for a job that cannot expire */
#define DRAW_MS           100

void file_results_init(struct file_results *f, struct cli *cli, bool ids, bool wait,
                       struct progress *progress)
{
    *f = (struct file_results){.cli = cli, .ids = ids, .wait = wait, .progress = progress};
    (void)pthread_mutex_init(&f->lock, NULL);
    cond_init_monotonic(&f->all_ended);
    list_init(&f->unprinted);
    list_init(&f->open);
    list_init(&f->lost);
    buf_init(&f->duplicates, SIZE_MAX / 2);
}

static struct file_results_job *tracked_job_containing_state(struct file_results_state *state)
{
    return CONTAINER_OF(state, struct file_results_job, state);
}

static void free_tracked_job(struct file_results_state *state)
{
    list_remove(&state->order);
    list_remove(&state->open);
    free(tracked_job_containing_state(state));
}

void file_results_fini(struct file_results *f)
{
    LIST_FOREACH_SAFE (it, &f->unprinted)
        free_tracked_job(CONTAINER_OF(it, struct file_results_state, order));
    LIST_FOREACH_SAFE (open, &f->open)
        free_tracked_job(CONTAINER_OF(open, struct file_results_state, open));
    LIST_FOREACH_SAFE (lost, &f->lost)
        free_tracked_job(CONTAINER_OF(lost, struct file_results_state, open));
    buf_fini(&f->duplicates);
}

/* ---- ids ---- */

static void free_if_done(struct file_results_state *state)
{
    if (state->answered && list_empty(&state->order) && list_empty(&state->open))
        free_tracked_job(state);
}

static void print_id(struct file_results *f, uint64_t id)
{
    char text[MUSTER_ID_TEXT_BYTES] = "";
    if (id)
        muster_id_format(id, text);
    if (!f->cli->json)
        puts(text);
    else if (id)
        printf("%s\"%s\"", f->printed ? "," : "", text);
    else
        printf("%snull", f->printed ? "," : "");
    f->printed++;
}

/* An ID is printed after those of all lines before it. */
static void print_acked_ids_in_order(struct file_results *f)
{
    bool any = false;
    LIST_FOREACH_SAFE (it, &f->unprinted) {
        struct file_results_state *state = CONTAINER_OF(it, struct file_results_state, order);
        if (!state->answered)
            break;
        print_id(f, state->id);
        list_remove(it);
        free_if_done(state);
        any = true;
    }
    if (any && list_empty(&f->unprinted))
        (void)fflush(stdout); /* The program that sent the line may be waiting for its ID. */
}

/* ---- from line to end ---- */

static struct file_results_job *new_tracked_job(struct file_results *f, uint64_t line,
                                                struct slice args)
{
    bool results = f->ids || f->wait;
    size_t kept = f->wait && args.len <= ARGS_CELL_PREVIEW ? args.len : 0;
    struct file_results_job *job = malloc(sizeof *job + (results ? sizeof *job->state + kept : 0));
    if (!job)
        return NULL;
    *job = (struct file_results_job){.results = f, .line = line};
    if (!results)
        return job;
    job->state[0] = (struct file_results_state){.args_len = (uint16_t)kept};
    if (kept)
        memcpy(job->state + 1, args.data, kept);
    list_init(&job->state[0].order);
    list_init(&job->state[0].open);
    return job;
}

struct file_results_job *file_results_add(struct file_results *f, uint64_t line, struct slice args)
{
    struct file_results_job *job = new_tracked_job(f, line, args);
    if (!job || !f->ids)
        return job;
    (void)pthread_mutex_lock(&f->lock);
    list_push_back(&f->unprinted, &job->state[0].order);
    (void)pthread_mutex_unlock(&f->lock);
    return job;
}

void file_results_skip_line(struct file_results *f, uint64_t line)
{
    struct file_results_job *job = f->ids ? new_tracked_job(f, line, SLICE_EMPTY) : NULL;
    if (!job)
        return;
    list_push_back(&f->unprinted, &job->state[0].order);
    file_results_on_ack(job, NULL);
}

void file_results_on_ack(struct file_results_job *job, const struct muster_ack *ack)
{
    struct file_results *f = job->results;
    struct file_results_state *state = job->state;
    bool exists = ack && !ack->error;
    if (exists)
        f->jobs++;
    if (!f->ids && !f->wait) {
        free(job);
        return;
    }
    state->answered = true;
    state->id = exists ? ack->id : 0;
    if (f->wait && exists && ack->duplicate)
        (void)buf_append(&f->duplicates, &ack->id, sizeof ack->id);
    else if (f->wait && exists)
        list_push_back(&f->open, &state->open);
    if (f->ids)
        print_acked_ids_in_order(f);
    else
        free_if_done(state);
}

/* Counts a job's end. Returns whether it is to be reported. */
static bool record_job_end(struct file_results *f, uint64_t id, struct slice state)
{
    enum job_state known;
    f->ended++;
    f->ended_ms = clock_ms();
    *f->obstacle = '\0';
    if (job_state_parse(state, &known))
        return false;
    if (known == JOB_PARKED && f->states[known] < PARKED_REPORT_SAMPLE)
        f->parked[f->states[known]] = id;
    f->states[known]++;
    return known != JOB_COMPLETED && f->reported++ < max_reported_errors(f->cli);
}

/* Takes the reference to `input`, which may be NULL. */
static void report_job_end(struct file_results *f, json_t *input, uint64_t id, struct slice state,
                           struct slice code, struct slice message)
{
    char id_text[MUSTER_ID_TEXT_BYTES], name[16];
    muster_id_format(id, id_text);
    (void)snprintf(name, sizeof name, "%.*s", SLICE_FMT(state));
    progress_clear(f->progress);
    (void)cli_error_code(f->cli, EXIT_JOBS, name, "%s%sjob %s is %s%s%.*s%s%.*s",
                         input ? json_string_value(input) : "", input ? ": " : "", id_text, name,
                         code.len ? ": " : "", SLICE_FMT(code), message.len ? ": " : "",
                         SLICE_FMT(message));
    json_decref(input);
}

/* Returns the job's args as people see them, or else the number of its line. */
static json_t *describe_input(const struct file_results_job *job)
{
    json_t *args = args_cell_of_value(slice_of(job->state + 1, job->state[0].args_len));
    return args ? args : json_sprintf("line %" PRIu64, job->line);
}

void file_results_on_end(void *user, const struct muster_end *end)
{
    struct file_results_job *job = user;
    struct file_results *f = job->results;
    (void)pthread_mutex_lock(&f->lock);
    if (job->state[0].lost) { /* The job was counted as gone, but its end has come after all. */
        f->gone--;
        f->ended--;
    }
    if (record_job_end(f, end->id, slice_str(end->state)))
        report_job_end(f, describe_input(job), end->id, slice_str(end->state), slice_str(end->code),
                       slice_str(end->message));
    list_remove(&job->state[0].open);
    free_if_done(job->state);
    if (list_empty(&f->open))
        (void)pthread_cond_signal(&f->all_ended);
    (void)pthread_mutex_unlock(&f->lock);
}

/* ---- waiting ---- */

static void draw_progress(struct file_results *f)
{
    char line[sizeof f->obstacle + 64];
    if (!*f->obstacle) {
        progress_show(f->progress, f->ended, f->ended, "jobs ended", clock_ms());
        return;
    }
    (void)snprintf(line, sizeof line, "%" PRIu64 " of %" PRIu64 " ended: %s", f->ended, f->jobs,
                   f->obstacle);
    progress_line(f->progress, line, clock_ms());
}

/* If no job has ended for a while, asks the broker why the oldest one waits, and shows that on the
 * terminal. Releases the lock meanwhile. */
static void fetch_and_show_wait_reason(struct file_results *f, uint64_t left_ms)
{
    muster_reply_t *reply;
    if (!f->progress->shown || list_empty(&f->open) || clock_ms() - f->ended_ms < QUIET_MS)
        return;
    uint64_t id = CONTAINER_OF(f->open.next, struct file_results_state, open)->id;
    (void)pthread_mutex_unlock(&f->lock);
    int error = cli_get_previews(f->cli, &id, 1, left_ms < QUIET_MS ? left_ms : QUIET_MS, &reply);
    (void)pthread_mutex_lock(&f->lock);
    if (!error)
        wait_display_format_stall_reason(field_first_entry(reply), f->obstacle, sizeof f->obstacle);
    else if (error == MUSTER_ENOBROKER)
        cli_put_absence(f->cli, f->cli->broker, f->obstacle);
    muster_reply_destroy(&reply);
    draw_progress(f);
}

/* A job counts as gone once the broker has lacked it in two checks in a row. After the first, its
 * end may still be on its way. */
static void mark_gone_if_missing_twice(struct file_results *f, struct file_results_state *state,
                                       bool missing)
{
    if (missing && state->missing) {
        state->lost = true;
        f->gone++;
        f->ended++;
        list_remove(&state->open);
        list_push_back(&f->lost, &state->open);
    }
    state->missing = missing;
}

/* Handles the reply to a GET of `ids`. The jobs that were asked for are those with this `check_ms`.
 * They are still in the order of `ids`, but some may have ended and left the list. */
static void on_poll_reply(struct file_results *f, const uint64_t *ids, uint64_t check_ms,
                          const muster_reply_t *reply)
{
    struct field_list jobs = field_list_of(reply);
    struct slice job;
    LIST_FOREACH_SAFE (it, &f->open) {
        struct file_results_state *state = CONTAINER_OF(it, struct file_results_state, open);
        if (state->check_ms != check_ms)
            continue;
        bool exists = field_list_next(&jobs, &job);
        for (; exists && *ids != state->id; ids++)
            exists = field_list_next(&jobs, &job);
        if (!exists)
            return;
        ids++;
        bool missing = field_job_is_gone(job, reply);
        if (!missing && !field_text(job, "expires_at").len && !field_text(job, "total_timeout").len)
            state->check_ms += RARE_CHECK_MS;
        mark_gone_if_missing_twice(f, state, missing);
    }
}

/* Asks the broker for the jobs that are due for a check, because it expires a job only when
 * somebody reads it. Releases the lock meanwhile. Returns whether more jobs are due now. */
static bool poll_due_open_jobs(struct file_results *f, uint64_t left_ms)
{
    uint64_t ids[IDS_PER_REQUEST] = {0}, now_ms = clock_ms();
    size_t count = 0;
    muster_reply_t *reply;
    if (now_ms - f->ended_ms < QUIET_MS)
        return false;
    LIST_FOREACH (it, &f->open) {
        struct file_results_state *state = CONTAINER_OF(it, struct file_results_state, open);
        if (state->check_ms > now_ms)
            continue;
        state->check_ms = now_ms + CHECK_INTERVAL_MS;
        ids[count++] = state->id;
        if (count == IDS_PER_REQUEST)
            break;
    }
    if (count == 0)
        return false;
    (void)pthread_mutex_unlock(&f->lock);
    /* The timeout is fixed, since the last results may arrive ahead of this answer. */
    int error = cli_get_previews(f->cli, ids, count,
                                 left_ms < CLIENT_TIMEOUT_MS ? left_ms : CLIENT_TIMEOUT_MS, &reply);
    (void)pthread_mutex_lock(&f->lock);
    if (!error)
        on_poll_reply(f, ids, now_ms + CHECK_INTERVAL_MS, reply);
    muster_reply_destroy(&reply);
    return !error && count == IDS_PER_REQUEST;
}

static int report_timeout(const struct file_results *f)
{
    progress_clear(f->progress);
    return cli_error(f->cli, MUSTER_ETIMEOUT, "%" PRIu64 " of %" PRIu64 " jobs have not finished",
                     f->jobs - f->ended, f->jobs);
}

/* Polls would pile up behind a large message. Releases the lock meanwhile. */
static bool is_link_busy(struct file_results *f)
{
    (void)pthread_mutex_unlock(&f->lock);
    bool busy = client_is_receiving(f->cli->client);
    (void)pthread_mutex_lock(&f->lock);
    return busy;
}

static int await_open_jobs(struct file_results *f, uint64_t begun_ms)
{
    uint64_t checked_ms = begun_ms, limit_ms = cli_wait_ms(f->cli), passed_ms = 0;
    bool more = false;
    (void)pthread_mutex_lock(&f->lock);
    while (!list_empty(&f->open) && passed_ms < limit_ms) {
        if (!more)
            (void)cond_wait_until(&f->all_ended, &f->lock, clock_ms() + DRAW_MS);
        draw_progress(f);
        if (more || (clock_ms() - checked_ms >= QUIET_MS && !is_link_busy(f))) {
            if (!more)
                fetch_and_show_wait_reason(f, limit_ms - passed_ms);
            more = poll_due_open_jobs(f, limit_ms - passed_ms);
            checked_ms = clock_ms();
        }
        passed_ms = clock_ms() - begun_ms;
    }
    int status = list_empty(&f->open) ? 0 : report_timeout(f);
    (void)pthread_mutex_unlock(&f->lock);
    return status;
}

/* Counts the jobs in a reply to WAIT as ended. */
static void record_ends_from_reply(struct file_results *f, const muster_reply_t *reply)
{
    struct field_list jobs = field_list_of(reply);
    struct slice job;
    while (field_list_next(&jobs, &job)) {
        int error;
        struct slice why = field_value(job, "error"), state = field_text(job, "state");
        if (!field_is_job(job, reply, &error)) {
            f->gone++;
            f->ended++;
            continue;
        }
        if (record_job_end(f, field_job_id(job), state))
            report_job_end(f, args_cell(job, SLICE_EMPTY), field_job_id(job), state,
                           field_text(why, "code"), field_text(why, "message"));
    }
}

static int await_duplicate_job_ends(struct file_results *f, uint64_t begun_ms)
{
    const uint64_t *ids = (const uint64_t *)(const void *)f->duplicates.data;
    size_t count = f->duplicates.len / sizeof *ids, at = 0;
    struct wait_display waiting;
    wait_display_begin(&waiting, f->cli, f->jobs);
    waiting.preview = ARGS_CELL_PREVIEW;
    while (at < count) {
        size_t some = count - at < IDS_PER_REQUEST ? count - at : IDS_PER_REQUEST;
        uint64_t passed_ms = clock_ms() - begun_ms, limit_ms = cli_wait_ms(f->cli);
        muster_reply_t *reply;
        if (passed_ms >= limit_ms)
            return report_timeout(f);
        uint64_t left_ms = limit_ms == MUSTER_FOREVER ? limit_ms : limit_ms - passed_ms;
        waiting.ended = f->ended;
        progress_clear(f->progress);
        int error =
            wait_display_is_shown(&waiting)
                ? wait_display_await_jobs(&waiting, ids + at, some, left_ms, &reply)
                : client_wait_for_jobs(f->cli->client, ids + at, some, waiting.preview,
                                       client_deadline(left_ms), CLIENT_WAIT_GRACE_MS, &reply);
        bool some_missing = error == MUSTER_ETIMEOUT || error == MUSTER_ENOBROKER;
        bool exists = !some_missing && reply_body(reply).len;
        int status = 0;
        if (exists)
            record_ends_from_reply(f, reply);
        else if (error != MUSTER_ETIMEOUT)
            status = cli_reply_error(f->cli, error, reply, "");
        at += exists ? some : 0;
        muster_reply_destroy(&reply);
        if (status)
            return status;
        draw_progress(f);
    }
    return 0;
}

static int final_exit_status(const struct file_results *f)
{
    if (f->states[JOB_PARKED] || f->states[JOB_CANCELLED] || f->states[JOB_EXPIRED])
        return EXIT_JOBS;
    if (!f->gone)
        return EXIT_DONE;
    return cli_error(f->cli, MUSTER_EGONE,
                     "the broker no longer has %" PRIu64
                     " of the jobs: either they finished and were not retained, or the broker's "
                     "data was replaced, for example from a backup",
                     f->gone);
}

int file_results_await(struct file_results *f)
{
    uint64_t begun_ms = clock_ms();
    (void)pthread_mutex_lock(&f->lock);
    progress_begin(f->progress, true, f->jobs, begun_ms);
    (void)pthread_mutex_unlock(&f->lock);
    int status = await_open_jobs(f, begun_ms);
    status = status ? status : await_duplicate_job_ends(f, begun_ms);
    (void)pthread_mutex_lock(&f->lock); /* jobs may still be ending */
    progress_clear(f->progress);
    (void)pthread_mutex_unlock(&f->lock);
    if (!status && f->states[JOB_PARKED])
        parked_report_jobs(f->cli, f->parked,
                           (struct parked_totals){f->states[JOB_PARKED], f->states[JOB_COMPLETED]});
    return status ? status : final_exit_status(f);
}

void file_results_print_state_counts(const struct file_results *f, FILE *out)
{
    static const enum job_state ends[] = {JOB_COMPLETED, JOB_PARKED, JOB_CANCELLED, JOB_EXPIRED};
    for (size_t i = 0; i < sizeof ends / sizeof ends[0]; i++) {
        const char *name = job_state_name(ends[i]);
        uint64_t count = f->states[ends[i]];
        if (f->cli->json)
            fprintf(out, ",\"%s\":%" PRIu64, name, count);
        else if (count || ends[i] == JOB_COMPLETED)
            fprintf(out, ", %" PRIu64 " %s", count, name);
    }
}
