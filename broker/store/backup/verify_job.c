/* verify_job.c: checks the rows of jobs. Each reference is followed once, from the smaller table.
 * Plain jobs in a lane only refer to that lane. */
#include "broker/store/backup/verify.h"
#include "broker/store/inner.h"

void verify_saw_id(struct verify *v, uint64_t id)
{
    if (id > v->id_seen)
        v->id_seen = id;
}

int verify_look_up(struct verify *v, enum table table, struct slice key, struct dec *ret,
                   bool *ret_good)
{
    struct slice value;
    int error = engine_get(v->engine, table, key, &value);
    *ret_good = !error && frame_open(table, key, value, ret);
    return error == MUSTER_ENOTFOUND ? 0 : error;
}

static int look_up_job(struct verify *v, uint64_t id, struct record *ret, bool *ret_good)
{
    int error = job_get(v->reader, id, ret);
    *ret_good = !error;
    return error == MUSTER_ENOTFOUND || error == MUSTER_EDAMAGED ? 0 : error;
}

static struct lane_tally *lane_of(struct verify *v, enum table table, struct slice key,
                                  uint32_t number)
{
    struct lane_tally *lane = idmap_get(&v->lanes, number);
    if (!lane)
        verify_problem(v, table, key, "the record refers to lane %u, which does not exist",
                       (unsigned)number);
    return lane;
}

static int check_reference(struct verify *v, struct slice key, uint64_t id)
{
    struct record job;
    bool good;
    int error = look_up_job(v, id, &job, &good);
    if (error)
        return error;
    const struct job_head *h = &job.head;
    if (!good)
        verify_problem(v, TABLE_READY, key, "the record refers to a job that does not exist");
    else if (h->state != JOB_READY || h->lane != key_u32_at(key, 0) || h->priority != key.data[4] ||
             h->seq != key_u64_at(key, 5))
        verify_problem(v, TABLE_READY, key,
                       "the referenced job has a different state or queue position");
    return 0;
}

static int check_whole_job(struct verify *v, struct slice key, const struct record *job)
{
    verify_saw_id(v, job->head.id);
    if (job->head.flags & JOB_SCHEDULE)
        verify_problem(v, TABLE_READY, key,
                       "the job was created by a schedule, but has no row in the job table");
    if (job->spec.group_key.len)
        verify_problem(v, TABLE_READY, key,
                       "the job belongs to a group, but has no row in the job table");
    if (job->head.flags & (JOB_STEPS | JOB_ASLEEP))
        verify_problem(v, TABLE_READY, key, "the job has steps, but has no row in the job table");
    return tally_job_in_batches(v, key, job, NULL);
}

int verify_ready(struct verify *v, struct slice key, struct slice value)
{
    struct record r;
    bool ref;
    if (key.len != KEY_READY_BYTES || key.data[4] >= PRIORITY_COUNT) {
        verify_problem(v, TABLE_READY, key, "the key is not valid for this table");
        return 0;
    }
    if (ready_decode(v->reader, key, value, &r, &ref) != 0)
        return verify_damaged(v, TABLE_READY, key);
    int error = ref ? check_reference(v, key, r.head.id) : check_whole_job(v, key, &r);
    v->ready++;
    verify_saw_id(v, key_u64_at(key, 5));
    struct lane_tally *lane = lane_of(v, TABLE_READY, key, key_u32_at(key, 0));
    if (lane) {
        lane->priorities_seen |= (uint16_t)(1u << key.data[4]);
        lane->queue->ready++;
    }
    return error;
}

/* Checks that the job is in the index of its state. */
static int check_place(struct verify *v, struct slice key, const struct job_head *h)
{
    struct key k;
    struct dec d;
    bool good, waits;
    struct slice at = key_ready(&k, h->lane, h->priority, h->seq), value;
    int error = engine_get(v->engine, TABLE_READY, at, &value);
    waits = !error;
    if (error && error != MUSTER_ENOTFOUND)
        return error;
    if (waits != (h->state == JOB_READY) || (waits && row_kind(value) != ROW_REF)) {
        verify_problem(v, TABLE_JOB, key, "the job's state is inconsistent with the ready table");
        return 0;
    }
    if (h->state == JOB_SCHEDULED && !(h->flags & JOB_BLOCKED))
        error = verify_look_up(v, TABLE_DUE, key_pair(&k, h->due_ms, h->id), &d, &good);
    else if (h->state == JOB_PARKED)
        error = verify_look_up(v, TABLE_PARKED, key_u64(&k, h->id), &d, &good);
    else
        return 0;
    if (!error && !good)
        verify_problem(v, TABLE_JOB, key,
                       "the job is %s, but is missing from the index for that state",
                       job_state_name((enum job_state)h->state));
    return error;
}

int verify_job(struct verify *v, struct slice key, struct slice value)
{
    struct record r;
    const struct job_head *h = &r.head;
    if (job_row_decode(v->reader, key, value, &r) != 0)
        return verify_damaged(v, TABLE_JOB, key);
    verify_saw_id(v, h->id);
    verify_saw_id(v, h->seq);
    struct lane_tally *lane = lane_of(v, TABLE_JOB, key, h->lane);
    if (!lane)
        return 0;
    lane->rows_seen++;
    bool blocked = h->flags & JOB_BLOCKED;
    lane->queue->blocked += blocked;
    lane->queue->scheduled += h->state == JOB_SCHEDULED && !blocked;
    lane->queue->parked += h->state == JOB_PARKED;
    lane->queue->failing += job_is_failing(h);
    v->scheduled += h->state == JOB_SCHEDULED;
    v->parked += h->state == JOB_PARKED;
    int error = check_place(v, key, h);
    if (!error)
        error = verify_job_steps(v, key, h);
    if (!error)
        error = tally_job_in_batches(v, key, &r, lane->queue);
    return error ? error : tally_job_in_group(v, key, &r, lane->queue);
}

int verify_due(struct verify *v, struct slice key, struct slice value)
{
    struct dec d;
    struct record r;
    bool good;
    if (key.len != 16 || !frame_open(TABLE_DUE, key, value, &d))
        return verify_damaged(v, TABLE_DUE, key);
    int error = look_up_job(v, key_u64_at(key, 8), &r, &good);
    if (!error && (!good || r.head.state != JOB_SCHEDULED || r.head.flags & JOB_BLOCKED ||
                   r.head.due_ms != key_u64_at(key, 0)))
        verify_problem(v, TABLE_DUE, key, "the index entry does not match any scheduled job");
    return error;
}

int verify_parked(struct verify *v, struct slice key, struct slice value)
{
    struct key k;
    struct dec d, listed;
    struct record r;
    struct parked_record p;
    bool good = false;
    if (key.len != 8 || !frame_open(TABLE_PARKED, key, value, &d) || !parked_decode(&d, &p))
        return verify_damaged(v, TABLE_PARKED, key);
    uint64_t id = key_u64_at(key, 0);
    int error = look_up_job(v, id, &r, &good);
    if (error)
        return error;
    if (!good || r.head.state != JOB_PARKED || r.head.lane != p.lane)
        verify_problem(v, TABLE_PARKED, key, "the record does not match any parked job");
    struct lane_tally *lane = lane_of(v, TABLE_PARKED, key, p.lane);
    if (lane)
        lane->queue->parked_bytes += p.bytes;
    error = verify_look_up(v, TABLE_PARKED_AT, key_pair(&k, p.at_ms, id), &listed, &good);
    if (!error && !good)
        verify_problem(v, TABLE_PARKED, key,
                       "the job is missing from the time index of parked jobs");
    return error;
}

int verify_parked_at(struct verify *v, struct slice key, struct slice value)
{
    struct key k;
    struct dec d;
    struct parked_record p;
    bool good;
    if (key.len != 16 || !frame_open(TABLE_PARKED_AT, key, value, &d))
        return verify_damaged(v, TABLE_PARKED_AT, key);
    int error = verify_look_up(v, TABLE_PARKED, key_u64(&k, key_u64_at(key, 8)), &d, &good);
    if (!error && !(good && parked_decode(&d, &p) && p.at_ms == key_u64_at(key, 0)))
        verify_problem(v, TABLE_PARKED_AT, key, "the index entry does not match any parked job");
    return error;
}

int verify_attempt(struct verify *v, struct slice key, struct slice value)
{
    struct key k;
    struct dec d;
    struct attempt a;
    struct slice job;
    if (key.len != 16 || !frame_open(TABLE_ATTEMPT, key, value, &d) || !attempt_decode(&d, &a) ||
        a.number != key_u64_at(key, 8))
        return verify_damaged(v, TABLE_ATTEMPT, key);
    int error = engine_get(v->engine, TABLE_JOB, key_u64(&k, key_u64_at(key, 0)), &job);
    if (error == MUSTER_ENOTFOUND)
        verify_problem(v, TABLE_ATTEMPT, key, "the attempt belongs to a job that does not exist");
    return error == MUSTER_ENOTFOUND ? 0 : error;
}

int verify_history(struct verify *v, struct slice key, struct slice value)
{
    struct key k;
    struct dec d;
    struct slice ids, job;
    if (key.len != 8 || !frame_open(TABLE_HISTORY, key, value, &d) || !history_row_good(d, &ids))
        return verify_damaged(v, TABLE_HISTORY, key);
    if (!history_row_follows(v->history_last, key_u64_at(key, 0)))
        verify_problem(v, TABLE_HISTORY, key, "the row number is out of sequence");
    v->history_last = key_u64_at(key, 0);
    for (uint32_t i = 0; i < ids.len / 8; i++) {
        uint64_t id = slice_u64_at(ids, i);
        int error = engine_get(v->engine, TABLE_JOB, key_u64(&k, id), &job);
        if (!error)
            verify_problem(v, TABLE_HISTORY, key,
                           "job %016llx is in the history, but has not ended",
                           (unsigned long long)id);
        else if (error != MUSTER_ENOTFOUND)
            return error;
        verify_saw_id(v, id);
        v->finished++;
    }
    return 0;
}
