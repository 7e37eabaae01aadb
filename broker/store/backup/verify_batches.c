/* verify_batches.c: recounts batches of jobs, with balances like those in verify_flow.c, and checks
 * that no waiter has been forgotten. */
#include "broker/store/backup/verify.h"
#include "broker/store/flow/flow.h"

static uint64_t weight_of_number(uint64_t number)
{
    struct key k;
    return verify_weight(key_u64(&k, number));
}

/* It is in the line of each batch that may have news, and either has to wait or will be judged. */
static int check_blocked(struct verify *v, struct slice key, const struct record *job)
{
    struct key k;
    struct dec d;
    struct job_batch b;
    enum waiter_verdict all = WAITER_MAY_GO;
    bool swept = false;
    for (struct slice names = job->spec.after; names.len;) {
        int error = job_batch_read(v->reader, job_batch_names_shift(&names), &b);
        if (!error && !job_batch_is_complete(&b))
            error = row_get(v->reader, TABLE_LINE, key_waiter(&k, b.number, job->head.id), &d);
        if (error)
            return verify_demand(v, TABLE_JOB, key, error, false, "it is not in its batch's line");
        enum waiter_verdict one = job_batch_judge(&b, job->spec.run_if);
        all = one > all ? one : all;
        swept = swept || (b.sweep_from && b.sweep_from <= job->head.id);
    }
    return verify_demand(v, TABLE_JOB, key, 0, swept || all == WAITER_WAITS,
                         "it is blocked, and its batches do not keep it back");
}

int verify_job_in_batches(struct verify *v, struct slice key, const struct record *job,
                          struct queue_tally *q)
{
    const struct job_head *head = &job->head;
    if (job->spec.batch.len)
        *(head->state == JOB_PARKED ? &v->batches.parked : &v->batches.pending) +=
            verify_weight(job->spec.batch);
    for (struct slice names = job->spec.after; names.len;)
        v->batches.waiters += verify_weight(job_batch_names_shift(&names));
    if (!q || !job_waits_for_batches(head))
        return 0;
    q->in_lines++;
    return check_blocked(v, key, job);
}

int verify_waiter_in_line(struct verify *v, struct slice key)
{
    struct record job;
    struct job_batch b;
    bool good = false;
    int error = job_get(v->reader, line_id(key), &job);
    struct slice names = !error && job_waits_for_batches(&job.head) ? job.spec.after : SLICE_EMPTY;
    while (names.len && !error && !good) {
        error = job_batch_read(v->reader, job_batch_names_shift(&names), &b);
        good = !error && b.number == key_u64_at(key, 0);
    }
    return verify_demand(v, TABLE_LINE, key, error, good, "no such job waits for this batch");
}

int verify_batch_on_agenda(struct verify *v, struct slice key)
{
    struct job_batch b;
    int error = job_batch_read(v->reader, agenda_job_batch(key), &b);
    return verify_demand(v, TABLE_TURN, key, error, !error && b.agenda_ms == agenda_ms(key),
                         "no batch has this time");
}

int verify_batch(struct verify *v, struct slice key, struct slice value)
{
    struct key k;
    struct dec d;
    struct job_batch b;
    if (key.len > NAME_MAX_BYTES || !frame_open(TABLE_BATCH, key, value, &d) ||
        !job_batch_decode(&d, &b))
        return verify_damaged(v, TABLE_BATCH, key);
    uint64_t one = verify_weight(key), by_number = weight_of_number(b.number);
    verify_saw_id(v, b.number);
    v->batches.pending -= b.pending * one;
    v->batches.parked -= b.parked * one;
    v->batches.stopping -= (b.pending + b.parked + b.completed + b.lost - b.members) * one;
    v->batches.waiters -= b.waiters * one;
    v->batches.results -= b.results * by_number;
    v->batches.in_state[job_batch_state(&b)]++;
    v->batches.unfinished += job_batch_state(&b) < JOB_BATCH_FAILED ? one * by_number : 0;
    if (!b.sweep_from && !job_batch_is_idle(&b))
        return 0;
    uint64_t at_ms = b.sweep_from ? AGENDA_WAITERS_MS : b.agenda_ms;
    int error = row_get(v->reader, TABLE_TURN, key_agenda(&k, at_ms, key), &d);
    return verify_demand(v, TABLE_BATCH, key, error, !error, "it is not on the agenda");
}

int verify_unfinished(struct verify *v, struct slice key, struct slice value)
{
    struct dec d;
    if (key.len != sizeof(uint64_t) || !frame_open(TABLE_UNFINISHED, key, value, &d))
        return verify_damaged(v, TABLE_UNFINISHED, key);
    if (key_u64_at(key, 0) == 0) {
        for (int state = 0; state < JOB_BATCH_STATE_COUNT; state++)
            v->batches.in_state[state] -= dec_var(&d);
    } else {
        (void)dec_var(&d);
        v->batches.unfinished -= verify_weight(dec_rest(&d)) * verify_weight(key);
    }
    return d.bad ? verify_damaged(v, TABLE_UNFINISHED, key) : 0;
}

int verify_result(struct verify *v, struct slice key, struct slice value)
{
    struct dec d;
    struct kept_result r;
    if (!frame_open(TABLE_RESULT, key, value, &d) || !result_decode(&d, key, &r))
        return verify_damaged(v, TABLE_RESULT, key);
    v->batches.results += weight_of_number(key_u64_at(key, 0));
    return 0;
}

void verify_batch_counts(struct verify *v)
{
    uint64_t totals = v->batches.unfinished;
    for (int state = 0; state < JOB_BATCH_STATE_COUNT; state++)
        totals |= v->batches.in_state[state];
    if (v->batches.pending || v->batches.parked || v->batches.stopping)
        verify_problem(v, TABLE_BATCH, SLICE_EMPTY, "a batch miscounts its members");
    if (v->batches.waiters)
        verify_problem(v, TABLE_BATCH, SLICE_EMPTY, "a batch miscounts its waiters");
    if (v->batches.results)
        verify_problem(v, TABLE_BATCH, SLICE_EMPTY, "a batch miscounts its results");
    if (totals)
        verify_problem(v, TABLE_UNFINISHED, SLICE_EMPTY, "it does not agree with the batches");
}
