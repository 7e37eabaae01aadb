/* intake.c: the thread that turns rows of muster.inbox into SUBMITs. It gives the loop everything
 * that it has read, and waits until the core has answered all of it. Jobs that were stored have
 * left the inbox by then; those that are still there were refused.
 *
 * A row that has to follow another one is submitted with it, or is skipped until that one has left
 * the inbox. Their SUBMITs share a commit, so once the store refuses a row of a queue, it refuses
 * the later ones, too. All other refusals come at once, and then the SUBMITs that follow are
 * withheld. A row that waits for batches follows all of their earlier members. */
#include "broker/run/pg/intake.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "broker/run/log.h"
#include "broker/run/pg/intake_submit.h"
#include "proto/base/compare.h"
#include "proto/base/text/text.h"
#include "proto/model/job_batch_names.h"

#define BUSY_MS      10  /* between two reads while jobs arrive */
#define NOTICE_MS    500 /* after this time without a job, muster.submit() has to wake the thread */
#define SLEEP_MS     500 /* between two reads while the thread is asleep */
#define RETRY_MS     1000  /* pause after an error of the database */
#define FULL_SCAN_MS 60000 /* between two scans from the first row, to find skipped rows */
/* the pause after a full scan or a count, as a multiple of its duration */
#define PAUSE_FACTOR 10
#define COUNT_MS     1000 /* between two counts of the rows */
#define HANGS_MS     3000 /* a query that takes longer is reported as a stop of the intake */
#define HELD_MS      1000 /* a refusal by the core for at least this long is reported as a stop */
#define PASSED_MS    100  /* until a row is read again that had to wait for an earlier row */
#define LINES_MAX    10   /* refusals that are logged one by one between two counts */
#define PER_TAKEN    32   /* rows that may be read again for each row that was submitted */

struct submit {
    struct blob *frame;
    char kind[NAME_MAX_BYTES + 1];                                    /* for the log */
    char batch[NAME_MAX_BYTES + 1], after[JOB_BATCH_SHOWN_BYTES + 1]; /* for refusals */
    uint64_t expect;
    uint32_t first, count; /* the range of its jobs in x->ids and x->outcomes */
    bool follows;          /* one of its rows has to follow another row */
    bool withheld;         /* not given to the core, because an earlier SUBMIT was refused */
    int error;
    uint32_t retry_ms; /* with an error, 0 means that the refusal is final */
    char why[WHY_BYTES];
};

struct intake {
    pthread_t thread;
    pthread_mutex_t lock; /* guards the members up to `stop` */
    pthread_cond_t answered;
    struct inbox_counts counts;
    uint64_t counted_ms;
    uint64_t query_since_ms; /* when the thread began its current use of the database, or 0 */
    uint64_t stopped_ms;     /* when the intake stopped; 0 while it works */
    char why[SERVING_WHY_BYTES];
    uint32_t left; /* unanswered SUBMITs; until 0, the loop owns the members below */
    bool stop;
    int submits_fd, stop_fd;
    struct submit submits[INBOX_ROWS];
    uint32_t count;
    bool any_refused;
    struct buf ids; /* COL64 */
    uint8_t outcomes[INBOX_ROWS];
    /* only used by the thread */
    struct inbox *inbox;
    struct draft draft;
    uint64_t awaited[INBOX_ROWS]; /* for each skipped row, the row that it waits for */
    uint32_t awaited_count;
    uint32_t limit;           /* the most rows in a read */
    uint32_t rows;            /* rows in this read */
    uint32_t last_taken;      /* the last of them that was submitted, counted from 1 */
    bool follows;             /* a row of the draft has to follow another row */
    bool one_by_one;          /* one job per SUBMIT, to find out which one is refused */
    bool found;               /* the last read found rows, so there may be more */
    bool asleep;              /* muster.submit() has to wake the thread */
    uint64_t since_ms;        /* when the last job arrived, or `asleep` changed */
    uint64_t full_scan_ms;    /* when the next full scan begins */
    uint64_t began_ms;        /* when the current full scan began; 0: there is none */
    uint64_t count_ms;        /* when to count the rows again */
    uint64_t refusals;        /* rows refused since the last count */
    uint64_t held_ms;         /* when the core last refused jobs for now; 0 once it takes them */
    char held_why[WHY_BYTES]; /* why; empty if only some queues or kinds were refused */
};

/* ---- status ---- */

/* Call with the lock held. */
static void mark_stopped(struct intake *x, uint64_t since_ms, const char *why)
{
    snprintf(x->why, sizeof x->why, "%s", why);
    if (x->stopped_ms)
        return;
    x->stopped_ms = since_ms;
    log_write(LEVEL_WARN, "cannot fetch jobs submitted from SQL; retrying every second",
              LOG_FIELDS(log_text("reason", why)));
}

/* Records and logs whether the intake works. `why` is NULL if it does. */
static void record_working_or_stop_reason(struct intake *x, const char *why)
{
    pthread_mutex_lock(&x->lock);
    x->query_since_ms = 0;
    if (why) {
        mark_stopped(x, clock_ms(), why);
    } else if (x->stopped_ms) {
        log_write(LEVEL_INFO, "resumed fetching jobs submitted from SQL",
                  LOG_FIELDS(log_number("stopped_ms", clock_ms() - x->stopped_ms)));
        x->stopped_ms = 0;
        x->why[0] = '\0';
    }
    pthread_mutex_unlock(&x->lock);
}

struct intake_status intake_status(struct intake *x)
{
    struct intake_status s = {0};
    if (!x)
        return s;
    pthread_mutex_lock(&x->lock);
    uint64_t now_ms = clock_ms();
    if (x->query_since_ms && now_ms - x->query_since_ms > HANGS_MS)
        mark_stopped(x, x->query_since_ms, "PostgreSQL is not responding");
    if (x->stopped_ms)
        s.stopped_ms = now_ms > x->stopped_ms ? now_ms - x->stopped_ms : 1;
    memcpy(s.why, x->why, sizeof s.why);
    s.waiting = x->counts.waiting;
    s.oldest_ms = s.waiting ? x->counts.oldest_ms + (now_ms - x->counted_ms) : 0;
    s.refused = x->counts.refused;
    pthread_mutex_unlock(&x->lock);
    return s;
}

static int purge_and_count_if_due(struct intake *x, uint64_t now_ms)
{
    struct inbox_counts counts;
    if (now_ms < x->count_ms)
        return 0;
    if (x->refusals > LINES_MAX)
        log_write(LEVEL_WARN, "more jobs from SQL were refused; see muster.inbox",
                  LOG_FIELDS(log_number("count", x->refusals - LINES_MAX)));
    x->refusals = 0;
    int error = inbox_purge_stored_and_count(x->inbox, x->held_ms != 0, &counts);
    if (error)
        return error;
    x->count_ms = now_ms + COUNT_MS + PAUSE_FACTOR * (clock_ms() - now_ms);
    pthread_mutex_lock(&x->lock);
    x->counts = counts;
    x->counted_ms = clock_ms();
    pthread_mutex_unlock(&x->lock);
    return 0;
}

/* ---- reading ---- */

static int refuse_row(struct intake *x, uint64_t id, struct slice kind, const char *why)
{
    int error = inbox_mark_refused(x->inbox, id, why);
    if (error)
        return error;
    x->refusals++;
    if (x->refusals <= LINES_MAX)
        log_write(LEVEL_WARN, "a job from SQL was refused; it stays in muster.inbox",
                  LOG_FIELDS(log_number("id", id), {.key = "kind", .text = kind},
                             log_text("reason", why)));
    return 0;
}

static int finish_draft_as_submit(struct intake *x)
{
    if (!x->draft.count)
        return 0;
    struct submit *s = &x->submits[x->count];
    *s = (struct submit){.count = x->draft.count, .follows = x->follows};
    x->follows = false;
    s->first = (uint32_t)(x->ids.len / 8) - s->count;
    snprintf(s->kind, sizeof s->kind, "%.*s", SLICE_FMT(buf_slice(&x->draft.kind)));
    snprintf(s->batch, sizeof s->batch, "%.*s", SLICE_FMT(x->draft.asked.batch));
    snprintf(s->after, sizeof s->after, "%.*s", SLICE_FMT(x->draft.asked.after));
    s->expect = x->draft.asked.expect;
    s->frame = draft_encode_submit(&x->draft);
    if (!s->frame)
        return MUSTER_ENOMEM;
    x->count++;
    return 0;
}

static bool is_in_this_read(const struct intake *x, uint64_t id)
{
    for (size_t i = x->ids.len / 8; i > 0; i--)
        if (slice_u64_at(buf_slice(&x->ids), i - 1) == id)
            return true;
    return false;
}

/* Returns the ID of an earlier row that this one has to wait for; 0 if it can be submitted with the
 * rows read so far. */
static uint64_t find_blocking_row(const struct intake *x, const struct inbox_row *row)
{
    char *end;
    for (const char *at = row->before; *at; at = end) {
        uint64_t id = strtoull(at, &end, 10);
        if (!id)
            return strtoull(row->before, NULL, 10);
        if (x->one_by_one || !is_in_this_read(x, id))
            return id;
    }
    return 0;
}

static int on_inbox_row(void *user, const struct inbox_row *row)
{
    char why[WHY_BYTES] = "";
    struct intake *x = user;
    x->found = true;
    x->rows++;
    if (row->fault)
        return refuse_row(x, row->id, row->kind, row->fault);
    uint64_t awaited = find_blocking_row(x, row);
    if (awaited) {
        x->awaited[x->awaited_count++] = awaited;
        return 0;
    }
    int error = x->one_by_one ? finish_draft_as_submit(x) : 0;
    if (!error)
        error = draft_add_row(&x->draft, row, why, sizeof why);
    if (error == MUSTER_EFULL) {
        error = finish_draft_as_submit(x);
        if (!error)
            error = draft_add_row(&x->draft, row, why, sizeof why);
    }
    if (error == MUSTER_EINVAL || error == MUSTER_ETOOBIG)
        return refuse_row(x, row->id, row->kind, why);
    x->follows = x->follows || *row->before;
    x->last_taken = x->rows;
    return error ? error : buf_u64(&x->ids, row->id);
}

/* Returns false if the thread has to stop. */
static bool pass_to_loop_and_wait(struct intake *x)
{
    pthread_mutex_lock(&x->lock);
    x->query_since_ms = 0;
    x->left = x->count;
    if (x->left)
        (void)eventfd_write(x->submits_fd, 1);
    while (x->left && !x->stop)
        pthread_cond_wait(&x->answered, &x->lock);
    x->query_since_ms = clock_ms();
    bool stop = x->stop;
    pthread_mutex_unlock(&x->lock);
    return !stop;
}

static int refuse_job_at(struct intake *x, const struct submit *s, uint32_t at, const char *why)
{
    return refuse_row(x, slice_u64_at(buf_slice(&x->ids), at), slice_str(s->kind), why);
}

/* Brings the next full scan forward, which finds the jobs that were refused for now. */
static void schedule_rescan(struct intake *x, uint32_t retry_ms)
{
    uint64_t now_ms = clock_ms();
    x->full_scan_ms = min_u64(x->full_scan_ms, now_ms + retry_ms);
    if (retry_ms >= HELD_MS)
        x->held_ms = now_ms;
}

static void retry_submit_later(struct intake *x, const struct submit *s)
{
    schedule_rescan(x, s->retry_ms);
    if (s->retry_ms >= HELD_MS && s->error != MUSTER_EPARKED_FULL && s->error != MUSTER_ELANES)
        memcpy(x->held_why, s->why, sizeof x->held_why);
}

/* Marks the SUBMIT's refused rows in the inbox, or plans a retry. Sets *ret_one_by_one if one of
 * its several jobs can never be accepted or may have held up the others. */
static int process_submit_answer(struct intake *x, const struct submit *s, bool *ret_one_by_one)
{
    int error = 0;
    if (s->error && s->retry_ms)
        retry_submit_later(x, s);
    else if (s->withheld || (s->error && s->count > 1))
        *ret_one_by_one = true;
    else if (s->error)
        error = refuse_job_at(x, s, s->first, s->why);
    for (uint32_t i = s->first; i < s->first + s->count && !s->error && !error; i++) {
        char why[JOB_BATCH_WHY_SIZE];
        if (x->outcomes[i] == SUBMIT_QUEUE_FULL)
            schedule_rescan(x, HELD_MS);
        else if (x->outcomes[i] == SUBMIT_CONFLICT)
            error = refuse_job_at(x, s, i,
                                  "another job in this queue has the same idempotency key, with a "
                                  "different kind, args or batch; use a new key");
        else if (job_batch_explain_refusal(x->outcomes[i], slice_str(s->batch), slice_str(s->after),
                                           s->expect, why))
            error = refuse_job_at(x, s, i, why);
    }
    return error;
}

/* Whether a skipped row can be submitted now, because the row that it waited for has become a
 * job. */
static bool is_any_blocking_row_stored(struct intake *x)
{
    qsort(x->awaited, x->awaited_count, sizeof x->awaited[0], compare_u64);
    for (const struct submit *s = x->submits; s < x->submits + x->count; s++) {
        for (uint32_t i = s->first; i < s->first + s->count && !s->error; i++) {
            uint64_t id = slice_u64_at(buf_slice(&x->ids), i);
            if (x->outcomes[i] <= SUBMIT_DUPLICATE &&
                bsearch(&id, x->awaited, x->awaited_count, sizeof id, compare_u64))
                return true;
        }
    }
    return false;
}

/* Frees the frames that the loop has not received. */
static void free_submit_frames(struct intake *x)
{
    for (uint32_t i = 0; i < x->count; i++)
        blob_unref(x->submits[i].frame);
    x->count = 0;
}

/* Decides where the next read begins, and how many rows it gets. A chain of jobs may yield only one
 * row per read. So while rows are read again, the limit follows the number that were submitted;
 * otherwise it doubles. A read that a lowered limit has cut short is repeated before any of its
 * rows are left for later, since they may wait for a row just beyond the limit. */
static void set_next_read_range(struct intake *x)
{
    bool cut_short = x->rows == x->limit && x->limit < INBOX_ROWS;
    uint64_t limit = 2 * (uint64_t)x->limit;
    if (!x->one_by_one && x->awaited_count && is_any_blocking_row_stored(x)) {
        limit = min_u64(2 * (uint64_t)x->last_taken, PER_TAKEN * (x->ids.len / 8));
        inbox_rewind_last_read(x->inbox);
    } else if (x->one_by_one || (x->awaited_count && cut_short)) {
        inbox_rewind_last_read(x->inbox);
    } else if (x->awaited_count) {
        x->full_scan_ms = min_u64(x->full_scan_ms, clock_ms() + (x->held_ms ? HELD_MS : PASSED_MS));
    }
    x->limit = (uint32_t)min_u64(limit, INBOX_ROWS);
}

static int read_inbox_and_submit(struct intake *x)
{
    bool one_by_one = false;
    x->found = x->follows = x->any_refused = false;
    x->count = x->awaited_count = x->rows = 0;
    draft_reset(&x->draft);
    buf_reset(&x->ids);
    int error = inbox_read(x->inbox, x->limit, on_inbox_row, x);
    if (!error)
        error = finish_draft_as_submit(x);
    if (error)
        free_submit_frames(x);
    if (error || !pass_to_loop_and_wait(x))
        return error;
    for (uint32_t i = 0; i < x->count && !error; i++)
        error = process_submit_answer(x, &x->submits[i], &one_by_one);
    x->one_by_one = one_by_one;
    set_next_read_range(x);
    return error;
}

/* ---- when to read ---- */

static int begin_full_scan_if_due(struct intake *x, uint64_t now_ms)
{
    if (x->found || now_ms < x->full_scan_ms) /* the current read continues to its end first */
        return 0;
    int error = inbox_begin_full_scan(x->inbox);
    x->began_ms = now_ms;
    x->full_scan_ms = now_ms + FULL_SCAN_MS;
    return error ? error : inbox_set_asleep(x->inbox, x->asleep);
}

static void end_full_scan(struct intake *x, uint64_t now_ms)
{
    uint64_t rested_ms = now_ms + PAUSE_FACTOR * (now_ms - x->began_ms);
    if (x->began_ms && x->full_scan_ms < rested_ms)
        x->full_scan_ms = rested_ms;
    if (x->held_ms < x->began_ms) {
        x->held_ms = 0;
        x->held_why[0] = '\0';
    }
    x->began_ms = 0;
}

/* Switches between polling and waiting for a NOTIFY. NOTIFY locks the whole database during the
 * commit, so it is not used while many jobs arrive. Jobs of transactions that did not yet see
 * `asleep` are found by the slower reads. */
static int switch_polling_or_notify(struct intake *x, uint64_t now_ms, int *ret_wait_ms)
{
    bool found = x->found;
    uint64_t quiet_ms = now_ms - x->since_ms;
    bool asleep = x->asleep ? !found || quiet_ms > BUSY_MS * 10 : !found && quiet_ms > NOTICE_MS;
    bool changes = asleep != x->asleep;
    x->asleep = asleep;
    *ret_wait_ms = asleep && quiet_ms > NOTICE_MS ? SLEEP_MS : BUSY_MS;
    if (found || changes) {
        x->since_ms = now_ms;
        *ret_wait_ms = 0;
    }
    return changes ? inbox_set_asleep(x->inbox, asleep) : 0;
}

/* Returns false if the thread has to stop. */
static bool mark_query_start_unless_stopping(struct intake *x)
{
    pthread_mutex_lock(&x->lock);
    x->query_since_ms = clock_ms();
    bool stop = x->stop;
    pthread_mutex_unlock(&x->lock);
    return !stop;
}

static void record_error_and_restart_scan(struct intake *x, int error)
{
    record_working_or_stop_reason(x,
                                  error == MUSTER_ENOMEM ? err_text(error) : inbox_error(x->inbox));
    x->found = false;
    x->began_ms = x->full_scan_ms = 0;
}

static void *intake_thread_main(void *arg)
{
    struct intake *x = arg;
    while (mark_query_start_unless_stopping(x)) {
        int wait_ms = RETRY_MS;
        int error = begin_full_scan_if_due(x, clock_ms());
        if (!error)
            error = purge_and_count_if_due(x, clock_ms());
        if (!error)
            error = read_inbox_and_submit(x);
        if (!error && !x->found)
            end_full_scan(x, clock_ms());
        if (!error)
            error = switch_polling_or_notify(x, clock_ms(), &wait_ms);
        if (error)
            record_error_and_restart_scan(x, error);
        else
            record_working_or_stop_reason(x, *x->held_why ? x->held_why : NULL);
        if (wait_ms)
            inbox_wait(x->inbox, x->stop_fd, wait_ms);
    }
    return NULL;
}

/* ---- the loop's side ---- */

/* Records the core's answer to a SUBMIT, and wakes the thread after the last one. If `outcomes` is
 * NULL, all jobs are new. */
static void record_answer(struct intake *x, uint64_t number, int error, uint32_t retry_ms,
                          const char *why, const uint8_t *outcomes)
{
    struct submit *s = &x->submits[number - 1];
    x->any_refused = x->any_refused || error;
    s->error = error;
    s->retry_ms = retry_ms;
    snprintf(s->why, sizeof s->why, "%s", why);
    for (uint32_t i = 0; i < s->count; i++)
        x->outcomes[s->first + i] = outcomes ? outcomes[i] : (uint8_t)SUBMIT_NEW;
    pthread_mutex_lock(&x->lock);
    x->left--;
    if (x->left == 0)
        pthread_cond_signal(&x->answered);
    pthread_mutex_unlock(&x->lock);
}

void intake_on_stored(struct intake *x, const struct action *a)
{
    record_answer(x, a->submit_ack.number, 0, 0, "", a->submit_ack.outcomes);
}

void intake_on_refused(struct intake *x, const struct action *a)
{
    const char *why = a->busy.text ? a->busy.text : err_text(a->busy.reason);
    record_answer(x, a->busy.number, a->busy.reason, a->busy.retry_ms, why, NULL);
}

void intake_on_invalid(struct intake *x, uint64_t number, const struct refusal *refusal)
{
    record_answer(x, number, refusal->error, 0, refusal->why, NULL);
}

int intake_fd(const struct intake *x)
{
    return x ? x->submits_fd : -1;
}

uint32_t intake_poll_pending_submits(struct intake *x)
{
    eventfd_t given;
    if (eventfd_read(x->submits_fd, &given))
        return 0;
    pthread_mutex_lock(&x->lock);
    uint32_t count = x->left;
    pthread_mutex_unlock(&x->lock);
    return count;
}

struct intake_frame intake_get_submit_unless_withheld(struct intake *x, uint32_t at)
{
    struct submit *s = &x->submits[at];
    if (s->follows && x->any_refused) {
        s->withheld = true;
        blob_unref(s->frame);
        record_answer(x, at + 1, MUSTER_EBUSY, 0, "", NULL);
        return (struct intake_frame){0};
    }
    struct slice rows = slice_of(x->ids.data + 8 * (size_t)s->first, 8 * (size_t)s->count);
    return (struct intake_frame){.frame = s->frame, .number = at + 1, .rows = rows};
}

/* ---- start and end ---- */

static void intake_free(struct intake *x)
{
    inbox_free(x->inbox);
    draft_fini(&x->draft);
    buf_fini(&x->ids);
    pthread_cond_destroy(&x->answered);
    pthread_mutex_destroy(&x->lock);
    if (x->submits_fd >= 0)
        close(x->submits_fd);
    if (x->stop_fd >= 0)
        close(x->stop_fd);
    free(x);
}

int intake_start(struct intake **ret, const struct config *config, uint64_t max_memory,
                 struct serving *serving)
{
    struct intake *x = calloc(1, sizeof *x);
    if (!x)
        return MUSTER_ENOMEM;
    pthread_mutex_init(&x->lock, NULL);
    pthread_cond_init(&x->answered, NULL);
    buf_init(&x->ids, sizeof(uint64_t) * INBOX_ROWS);
    draft_init(&x->draft, config->max_payload, max_memory);
    x->limit = INBOX_ROWS;
    x->asleep = true;
    x->since_ms = clock_ms();
    x->submits_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    x->stop_fd = eventfd(0, EFD_CLOEXEC);
    x->inbox = inbox_new(config->store, (uint32_t)config->shard, x->draft.args_max, serving);
    int error = x->submits_fd < 0 || x->stop_fd < 0 ? MUSTER_EIO : 0;
    if (!error && (!x->inbox || pthread_create(&x->thread, NULL, intake_thread_main, x) != 0))
        error = MUSTER_ENOMEM;
    if (error)
        intake_free(x);
    else
        *ret = x;
    return error;
}

void intake_stop(struct intake **intake)
{
    struct intake *x = *intake;
    eventfd_t given;
    if (!x)
        return;
    pthread_mutex_lock(&x->lock);
    x->stop = true;
    pthread_cond_signal(&x->answered);
    pthread_mutex_unlock(&x->lock);
    (void)eventfd_write(x->stop_fd, 1);
    pthread_join(x->thread, NULL);
    if (eventfd_read(x->submits_fd, &given) == 0)
        free_submit_frames(x);
    intake_free(x);
    *intake = NULL;
}
