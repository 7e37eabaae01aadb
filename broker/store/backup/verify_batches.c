/* verify_batches.c: recounts job batches, with balances like those in verify_flow.c, and checks
 * that no waiter has been forgotten. */
#include "broker/store/backup/verify.h"
#include "broker/store/flow/flow.h"

static uint64_t hash_batch_number(uint64_t number)
{
    struct key k;
    return verify_weight(key_u64(&k, number));
}

/* A blocked waiter must be in the line of each of its job batches that has not completed. Also,
 * either its batches still block it, or one of them is about to check it again. */
static int check_blocked_waiter(struct verify *v, struct slice key, const struct record *job)
{
    struct key k;
    struct dec d;
    struct job_batch job_batch;
    enum waiter_verdict all = WAITER_MAY_GO;
    bool swept = false;
    for (struct slice names = job->spec.after; names.len;) {
        int error = job_batch_read(v->reader, job_batch_names_shift(&names), &job_batch);
        if (!error && !job_batch_all_completed(&job_batch))
            error =
                row_get(v->reader, TABLE_LINE, key_waiter(&k, job_batch.number, job->head.id), &d);
        if (error)
            return verify_report_unless(
                v, TABLE_JOB, key, error, false,
                "the job is missing from the wait list of a batch it is waiting for");
        enum waiter_verdict one = job_batch_waiter_verdict(&job_batch, job->spec.run_if);
        all = one > all ? one : all;
        swept = swept || (job_batch.sweep_from && job_batch.sweep_from <= job->head.id);
    }
    return verify_report_unless(v, TABLE_JOB, key, 0, swept || all == WAITER_WAITS,
                                "the job is marked as blocked, but no batch is blocking it");
}

int tally_job_in_batches(struct verify *v, struct slice key, const struct record *job,
                         struct queue_tally *q)
{
    const struct job_head *head = &job->head;
    if (job->spec.batch.len && head->state == JOB_PARKED)
        v->batches.parked += verify_weight(job->spec.batch);
    else if (job->spec.batch.len)
        v->batches.pending += verify_weight(job->spec.batch);
    for (struct slice names = job->spec.after; names.len;)
        v->batches.waiters += verify_weight(job_batch_names_shift(&names));
    if (!q || !job_waits_for_batches(head))
        return 0;
    q->in_lines++;
    return check_blocked_waiter(v, key, job);
}

int verify_waiter_in_line(struct verify *v, struct slice key)
{
    struct record job;
    struct job_batch job_batch;
    bool good = false;
    int error = job_get(v->reader, line_key_job_id(key), &job);
    struct slice names = !error && job_waits_for_batches(&job.head) ? job.spec.after : SLICE_EMPTY;
    while (names.len && !error && !good) {
        error = job_batch_read(v->reader, job_batch_names_shift(&names), &job_batch);
        good = !error && job_batch.number == key_u64_at(key, 0);
    }
    return verify_report_unless(v, TABLE_LINE, key, error, good,
                                "the entry does not match any job waiting for this batch");
}

int verify_batch_on_agenda(struct verify *v, struct slice key)
{
    struct job_batch job_batch;
    int error = job_batch_read(v->reader, agenda_key_batch_name(key), &job_batch);
    return verify_report_unless(v, TABLE_TURN, key, error,
                                !error && job_batch.agenda_ms == agenda_key_time_ms(key),
                                "the timer entry does not match any batch");
}

int verify_batch(struct verify *v, struct slice key, struct slice value)
{
    struct key k;
    struct dec d;
    struct job_batch job_batch;
    if (key.len > NAME_MAX_BYTES || !frame_open(TABLE_BATCH, key, value, &d) ||
        !job_batch_decode(&d, &job_batch))
        return verify_damaged(v, TABLE_BATCH, key);
    uint64_t weight = verify_weight(key), by_number = hash_batch_number(job_batch.number);
    verify_saw_id(v, job_batch.number);
    v->batches.pending -= job_batch.pending * weight;
    v->batches.parked -= job_batch.parked * weight;
    v->batches.stopping -= (job_batch.pending + job_batch.parked + job_batch.completed +
                            job_batch.lost - job_batch.members) *
                           weight;
    v->batches.waiters -= job_batch.waiters * weight;
    v->batches.results -= job_batch.results * by_number;
    v->batches.in_state[job_batch_state(&job_batch)]++;
    v->batches.unfinished +=
        job_batch_state(&job_batch) < JOB_BATCH_FAILED ? weight * by_number : 0;
    if (!job_batch.sweep_from && !job_batch_is_unreferenced(&job_batch))
        return 0;
    uint64_t at_ms = job_batch.sweep_from ? AGENDA_WAITERS_MS : job_batch.agenda_ms;
    int error = row_get(v->reader, TABLE_TURN, key_agenda(&k, at_ms, key), &d);
    return verify_report_unless(v, TABLE_BATCH, key, error, !error, "the batch has no timer entry");
}

int tally_unfinished_row(struct verify *v, struct slice key, struct slice value)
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

int tally_result_row(struct verify *v, struct slice key, struct slice value)
{
    struct dec d;
    struct kept_result r;
    if (!frame_open(TABLE_RESULT, key, value, &d) || !result_decode(&d, key, &r))
        return verify_damaged(v, TABLE_RESULT, key);
    v->batches.results += hash_batch_number(key_u64_at(key, 0));
    return 0;
}

void verify_batch_counts(struct verify *v)
{
    uint64_t totals = v->batches.unfinished;
    for (int state = 0; state < JOB_BATCH_STATE_COUNT; state++)
        totals |= v->batches.in_state[state];
    if (v->batches.pending || v->batches.parked || v->batches.stopping)
        verify_problem(v, TABLE_BATCH, SLICE_EMPTY, "a batch has an incorrect member count");
    if (v->batches.waiters)
        verify_problem(v, TABLE_BATCH, SLICE_EMPTY,
                       "a batch has an incorrect count of waiting jobs");
    if (v->batches.results)
        verify_problem(v, TABLE_BATCH, SLICE_EMPTY, "a batch has an incorrect result count");
    if (totals)
        verify_problem(v, TABLE_UNFINISHED, SLICE_EMPTY,
                       "the table is inconsistent with the stored batches");
}
