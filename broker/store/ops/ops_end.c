/* ops_end.c: ends jobs: deletes their rows and adds them to the packed history. A plain completion
 * only deletes one row and adds some bytes; jobs with a row by id cost more. */
#include <stdlib.h>

#include "broker/model/bullmq_job.h"
#include "broker/store/flow/flow.h"
#include "broker/store/tables/steps.h"

/* Data about a job that ends, in addition to its end_row. */
struct ending {
    struct end_row *row;
    struct lane *lane;
    struct history_job history;
    uint8_t notify[SESSION_ID_BYTES];
    bool has_row, tell;
    bool unkept; /* it does not go to the history */
};

static struct history_job history_of(const struct end_row *r, struct lane *lane)
{
    return (struct history_job){.id = r->id,
                                .created_ms = r->created_ms,
                                .started_ms = r->started_ms,
                                .finished_ms = r->finished_ms,
                                .lapse_ms = UINT64_MAX,
                                .retain_for_ms = RETAIN_FOR_UNSET,
                                .run = r->run,
                                .failures = r->cause == CAUSE_FAILED,
                                .losses = r->cause == CAUSE_LOST,
                                .priority = r->priority,
                                .state = r->state,
                                .lane = lane,
                                .worker = r->worker,
                                .code = r->code,
                                .message = r->message,
                                .result = r->result,
                                .last = r->attempt,
                                .log_follows = r->ran && r->by_hand};
}

static int keep_spec(struct store *s, struct ending *x, const struct job_spec *spec)
{
    if (!job_spec_non_default_bits(spec))
        return 0;
    memcpy(x->notify, spec->notify, sizeof(x->notify));
    x->history.lapse_ms = history_lapse_ms(&x->history, spec);
    x->history.retain_for_ms = spec->retain_for_ms;
    x->history.removed = job_is_removed(spec, x->row->state, x->row->result);
    /* The answer to a cancel shows the job, however briefly it is kept. */
    x->unkept = x->history.lapse_ms == x->row->finished_ms && !x->row->by_hand;
    uint8_t *place = buf_reserve(&s->gather, spec_bound(spec));
    if (!place)
        return store_nomem(s);
    struct enc e = {place};
    spec_encode(&e, spec);
    /* Only the length is kept: s->gather may still move while earlier attempts are added. */
    x->history.spec = slice_of(NULL, (size_t)(e.at - place));
    s->gather.len += x->history.spec.len;
    return 0;
}

/* A job with retain_for has asked for its args. They only move from its row to the history, so they
 * need no share of args_room. A job that BullMQ removes as it ends only lingers for its outcome. */
static bool take_room_for_args(struct store *s, const struct ending *x, size_t bytes)
{
    bool only_lingers = x->history.removed && !x->row->by_hand;
    if (x->history.lapse_ms != UINT64_MAX && !only_lingers && s->options.retain_args_is_default)
        return !s->refuse && bytes <= s->options.retain_bytes;
    if (bytes > s->options.retain_args || bytes > s->args_room)
        return false;
    s->args_room -= bytes;
    return true;
}

/* Appended right after the spec. */
static int keep_args(struct store *s, struct ending *x, struct slice args)
{
    if (x->row->state == JOB_STATE_COUNT || x->unkept || !take_room_for_args(s, x, args.len))
        return 0;
    x->history.args = slice_of(NULL, args.len);
    return buf_append(&s->gather, args.data, args.len) ? store_nomem(s) : 0;
}

/* Deletes a job that only has a row in its lane. MUSTER_ENOTFOUND: there is none. */
static int end_plain(struct store *s, struct ending *x)
{
    struct key k;
    struct slice value;
    const struct end_row *r = x->row;
    struct slice key = key_ready(&k, r->lane, r->priority, r->seq);
    int error = engine_pick(s->engine, TABLE_READY, key, &value);
    if (error)
        return error == MUSTER_ENOTFOUND ? error : store_failed(s, error);
    uint8_t kind = row_kind(value);
    if (kind == ROW_REF)
        return MUSTER_ENOTFOUND;
    if (kind != ROW_JOB || r->flags & JOB_NOTIFY || s->args_room) {
        struct record job;
        bool ref;
        error = ready_decode(s, key, value, &job, &ref);
        if (!error && kind != ROW_JOB)
            error = keep_spec(s, x, &job.spec);
        if (!error)
            error = keep_args(s, x, job.args);
        if (!error && (job.spec.batch.len || job.spec.handle_cancelled))
            error = gate_on_job_end(s, x->lane, &job, r);
        if (error)
            return error;
        x->tell = job.head.flags & JOB_NOTIFY;
    }
    s->wrote = true;
    error = engine_drop(s->engine, TABLE_READY);
    return error ? store_failed(s, error) : 0;
}

/* Copies earlier attempts for history, with shortened logs. */
static int gather_attempts(struct store *s, struct ending *x, uint64_t id)
{
    struct attempt *all;
    uint32_t count;
    size_t before = s->gather.len;
    struct page *page = page_new();
    if (!page)
        return store_nomem(s);
    int error = attempts_read(s, id, page, &all, &count);
    if (!error)
        error = page_error(page);
    for (uint32_t i = 0; i < count && !error; i++) {
        all[i].log = log_tail(all[i].log, LOG_EARLIER_BYTES);
        uint8_t *place = buf_reserve(&s->gather, attempt_bound(&all[i]));
        if (!place) {
            error = store_nomem(s);
            break;
        }
        struct enc e = {place};
        attempt_encode(&e, &all[i]);
        s->gather.len += (size_t)(e.at - place);
    }
    x->history.earlier = slice_of(NULL, s->gather.len - before);
    page_free(page);
    return error;
}

/* Moves the job's steps to the history, after its attempts. Their values have the limit of args. */
static int end_steps(struct store *s, struct ending *x, const struct job_head *head)
{
    size_t before = s->gather.len;
    int error = 0;
    if (x->row->state != JOB_STATE_COUNT)
        error = steps_pack(s, head, s->args_room ? s->options.retain_args : 0);
    x->history.steps = slice_of(NULL, s->gather.len - before);
    return error ? error : steps_drop(s, head);
}

/* Deletes a job's row by id, its index entry, attempts and steps. MUSTER_ENOTFOUND: there is none.
 */
static int end_row_by_id(struct store *s, struct ending *x)
{
    struct key k;
    struct record job;
    uint64_t id = x->row->id;
    int error = job_get(s, id, &job);
    if (error)
        return error;
    struct job_head head = job.head;
    x->has_row = true;
    x->tell = head.flags & JOB_NOTIFY;
    x->history.failures += head.failures;
    x->history.losses += head.losses;
    x->history.attempts = head.attempts;
    error = keep_spec(s, x, &job.spec);
    if (!error)
        error = keep_args(s, x, job.args);
    if (!error)
        error = lane_of_record(s, head.lane, TABLE_JOB, key_u64(&k, id), &x->lane);
    if (!error && (job_is_gated(&job.spec) || job.spec.handle_cancelled))
        error = gate_on_job_end(s, x->lane, &job, x->row);
    if (error)
        return error;
    x->history.lane = x->lane;
    x->history.priority = head.priority;
    if (x->row->state != JOB_STATE_COUNT && head.attempts)
        error = gather_attempts(s, x, id);
    if (!error && head.attempts)
        error = attempts_drop(s, id);
    if (!error)
        error = end_steps(s, x, &head);
    if (!error)
        error = place_leave(s, x->lane, &head);
    if (!error)
        error = row_drop(s, TABLE_JOB, key_u64(&k, id));
    if (!error && x->row->by_hand)
        error = key_free(s, &head, x->row->ran);
    if (!error)
        error = lane_touch(s, x->lane);
    queue_count_down(s, x->lane->queue, &x->lane->rows, 1, "jobs in a lane");
    return error;
}

static void count_end(struct store *s, struct ending *x)
{
    struct queue_counters *c = &x->lane->queue->record.counters;
    c->completed += x->row->state == JOB_COMPLETED;
    c->cancelled += x->row->state == JOB_CANCELLED;
    c->expired += x->row->state == JOB_EXPIRED;
    c->failed += x->row->cause == CAUSE_FAILED;
    c->lost += x->row->cause == CAUSE_LOST;
    if (x->has_row)
        return;
    queue_count_down(s, x->lane->queue, &c->ready, 1, "ready jobs");
    census_count_inline(s, x->lane, x->row->priority, x->row->seq, -1);
}

static int tell(struct store *s, struct ending *x)
{
    struct end_row *r = x->row;
    struct done_row end = {.id = r->id,
                           .state = r->state,
                           .result = r->result,
                           .code = r->code,
                           .message = r->message};
    return client_end(s, x->notify, &end, &r->done_number);
}

static int add_history(struct store *s, struct ending *x)
{
    /* s->gather no longer moves, so pointers to its parts are valid from here on. */
    x->history.spec.data = s->gather.data;
    x->history.args.data = s->gather.data ? s->gather.data + x->history.spec.len : NULL;
    x->history.earlier.data = s->gather.data ? x->history.args.data + x->history.args.len : NULL;
    x->history.steps.data =
        s->gather.data ? x->history.earlier.data + x->history.earlier.len : NULL;
    return history_add(s, &x->history);
}

static int end_one(struct store *s, struct end_row *r)
{
    struct ending x = {.row = r};
    buf_reset(&s->gather);
    x.lane = lane_row_find(s, r->lane);
    if (!x.lane)
        return store_misuse(s, "a job that ends names a lane that is not there", r->lane);
    x.history = history_of(r, x.lane);
    int error = r->flags & JOB_HAS_ROW ? end_row_by_id(s, &x) : end_plain(s, &x);
    /* The core may not know yet which kind of row the job has. */
    if (error == MUSTER_ENOTFOUND)
        error = r->flags & JOB_HAS_ROW ? end_plain(s, &x) : end_row_by_id(s, &x);
    if (error)
        return error == MUSTER_ENOTFOUND ? 0 : error;
    error = checkpoint_drop(s, r->id);
    if (!error)
        error = queue_touch(s, x.lane->queue);
    if (error)
        return error;
    count_end(s, &x);
    if (r->state == JOB_STATE_COUNT)
        return 0;
    if (x.tell)
        error = tell(s, &x);
    return error || x.unkept ? error : add_history(s, &x);
}

static int by_place(const void *a, const void *b)
{
    const struct end_row *x = *(struct end_row *const *)a, *y = *(struct end_row *const *)b;
    if (x->lane != y->lane)
        return x->lane < y->lane ? -1 : 1;
    if (x->priority != y->priority)
        return x->priority < y->priority ? -1 : 1;
    return (x->seq > y->seq) - (x->seq < y->seq);
}

/* Sorts jobs by their lane rows, since neighbors share pages. If clients are to be told about any
 * of them, keeps the core's order, in which those ends are numbered. */
static struct end_row **in_order(struct batch *b, struct end_row *rows, uint32_t count)
{
    struct end_row **order = batch_alloc(b, count * sizeof(struct end_row *));
    bool sorted = true, told = false;
    for (uint32_t i = 0; order && i < count; i++) {
        order[i] = &rows[i];
        told = told || rows[i].flags & JOB_NOTIFY;
        sorted = sorted && (i == 0 || by_place(&order[i - 1], &order[i]) <= 0);
    }
    if (order && !sorted && !told)
        qsort(order, count, sizeof(struct end_row *), by_place);
    return order;
}

int op_end(struct store *s, struct batch *b, struct op *op)
{
    int error = 0;
    struct end_row **rows = in_order(b, op->end.rows, op->end.count);
    if (!rows)
        return store_nomem(s);
    for (uint32_t i = 0; i < op->end.count && !error; i++) {
        rows[i]->done_number = 0;
        error = end_one(s, rows[i]);
    }
    return error;
}

int op_stopped(struct store *s, struct batch *b, struct op *op)
{
    (void)b;
    uint64_t id = op->stopped.id;
    struct slice log = op->stopped.log;
    int error = log.len ? history_add_log(s, id, op->stopped.run, log, op->stopped.log_bytes) : 0;
    if (!error)
        error = gate_on_run_stopped(s, id, op->stopped.goes_on);
    return error ? error : key_stopped(s, id, op->stopped.goes_on);
}
