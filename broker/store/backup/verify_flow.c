/* verify_flow.c: checks limits, groups with their lines and index rows, and unique keys.
 *
 * There can be more groups than fit in memory, and a group's active jobs are not stored together.
 * So each queue has a *balance* for each count: a job adds the hash of its group's key, and the
 * group's row subtracts that hash once for each job that it counts. All balances must end at 0. */
#include "broker/store/backup/verify.h"
#include "broker/store/flow/flow.h"
#include "broker/store/tables/limit_rows.h"

/* The key of a job's group; empty if its lane is unknown. */
static struct slice group_key_of_job(struct verify *v, const struct record *job, struct key *k)
{
    const struct lane_tally *lane = idmap_get(&v->lanes, job->head.lane);
    bool fits = lane && lane->queue->name.len + job->spec.group_key.len < KEY_BYTES_MAX;
    return fits ? key_group(k, lane->queue->name, job->spec.group_key) : SLICE_EMPTY;
}

static int read_group_of_job(struct verify *v, const struct record *job, struct group_record *ret)
{
    struct key k;
    struct slice key = group_key_of_job(v, job, &k);
    return key.len ? group_read(v->reader, key, ret) : MUSTER_ENOTFOUND;
}

int verify_report_unless(struct verify *v, enum table table, struct slice key, int error, bool good,
                         const char *problem)
{
    if (error && error != MUSTER_ENOTFOUND && error != MUSTER_EDAMAGED)
        return error;
    if (!good)
        verify_problem(v, table, key, "%s", problem);
    return 0;
}

int tally_job_in_group(struct verify *v, struct slice key, const struct record *job,
                       struct queue_tally *q)
{
    struct key k;
    struct group_record g;
    uint32_t flags = job->head.flags;
    bool ready = job->head.state == JOB_READY;
    if (!(flags & JOB_GROUPED) || flags & JOB_AWAITS)
        return 0;
    uint64_t weight = verify_weight(group_key_of_job(v, job, &k));
    q->balance.active += ready ? weight : 0;
    q->balance.blocked += flags & JOB_BLOCKED ? weight : 0;
    q->balance.reserved += flags & JOB_RESERVED ? weight : 0;
    if (!ready || !job->spec.ordered)
        return 0;
    int error = read_group_of_job(v, job, &g);
    return verify_report_unless(v, TABLE_JOB, key, error, !error && g.state.owner == job->head.id,
                                "the job is ordered and ready, but is not the owner of its group");
}

/* A group that waits only for a time or a worker would be forgotten without a row in the flow
 * index. */
static int verify_group_is_indexed(struct verify *v, struct slice key, struct slice queue,
                                   const struct group_record *g)
{
    struct key k;
    struct dec d;
    struct limit limit;
    struct line_record first;
    int error = line_first(v->reader, g, &first);
    if (error && error != MUSTER_ENOTFOUND && error != MUSTER_EDAMAGED)
        return error;
    if (g->index_key_len == KEY_BAND_INDEX_BYTES &&
        (error || memcmp(key_band_index(&k, &first, g->state.active).data, g->index_key,
                         g->index_key_len) != 0))
        return verify_report_unless(v, TABLE_GROUP, key, error, false,
                                    "the group's index entry does not match its first job");
    if (!g->index_key_len) {
        error = error ? error : group_effective_limit(v->reader, queue, &g->state, &limit);
        if (error || group_find_obstacle(&g->state, &limit, first.id, first.ordered, 0).until_ms ==
                         UINT64_MAX)
            return verify_report_unless(v, TABLE_GROUP, key, error, true, "");
    }
    /* After the limit for each group has changed, one row stands for all groups that are not yet
     * reindexed. */
    struct slice index_row =
        g->index_key_len ? group_current_index_key(&k, g, key) : key_queue_sweep(&k, queue);
    error = row_get(v->reader, TABLE_TURN, index_row, &d);
    return verify_report_unless(v, TABLE_GROUP, key, error, !error,
                                "the group's index entry is missing");
}

int verify_group(struct verify *v, struct slice key, struct slice value)
{
    struct key k;
    struct dec d;
    struct slice queue, name;
    struct group_record g;
    struct record owner;
    if (!key_group_split(key, &queue, &name) || !frame_open(TABLE_GROUP, key, value, &d) ||
        !group_decode(&d, &g))
        return verify_damaged(v, TABLE_GROUP, key);
    struct queue_tally *q = strmap_get(&v->queues, queue);
    if (q) {
        q->balance.active -= g.state.active * verify_weight(key);
        q->balance.blocked -= g.state.blocked * verify_weight(key);
        q->balance.reserved -= g.state.reserved * verify_weight(key);
    }
    int error = verify_group_is_indexed(v, key, queue, &g);
    if (error || !g.state.owner)
        return error;
    error = row_get(v->reader, TABLE_STOPPING, key_u64(&k, g.state.owner), &d);
    if (!error)
        return 0; /* the owner was cancelled, and its run may not have stopped */
    if (error != MUSTER_ENOTFOUND)
        return verify_report_unless(v, TABLE_GROUP, key, error, true, "");
    error = job_get(v->reader, g.state.owner, &owner);
    bool good = !error && owner.spec.ordered && slice_eq(group_key_of_job(v, &owner, &k), key);
    return verify_report_unless(v, TABLE_GROUP, key, error, good,
                                "the group's owner is not one of its ordered jobs");
}

/* Each row names a different blocked job. So no row is missing if there are as many rows as blocked
 * jobs. */
int verify_line_row(struct verify *v, struct slice key, struct slice value)
{
    struct key k;
    struct dec d;
    struct line_record r;
    struct record job;
    struct group_record g;
    bool opens = frame_open(TABLE_LINE, key, value, &d);
    if (opens && key.len == KEY_LINE_BYTES && key.data[sizeof(uint64_t)] == LINE_OF_JOB_BATCH)
        return verify_waiter_in_line(v, key);
    if (!opens || !line_decode(&d, key, &r))
        return verify_damaged(v, TABLE_LINE, key);
    struct lane_tally *lane = idmap_get(&v->lanes, r.lane);
    if (lane)
        lane->queue->in_lines++;
    int error = job_get(v->reader, r.id, &job);
    error = error ? error : read_group_of_job(v, &job, &g);
    bool good = !error && (job.head.flags & (JOB_BLOCKED | JOB_AWAITS)) == JOB_BLOCKED &&
                job.head.lane == r.lane && job.head.priority == r.priority &&
                job.spec.ordered == r.ordered && slice_eq(key_line(&k, g.line, &r), key);
    return verify_report_unless(v, TABLE_LINE, key, error, good,
                                "the entry does not match any blocked job in this group");
}

/* The row stands for the groups of its queue that follow `position`. */
static int verify_sweep_position(struct verify *v, struct slice key, struct slice position)
{
    struct slice all = agenda_key_group(key);
    return key_starts(position, all.data, all.len) ? 0 : verify_damaged(v, TABLE_TURN, key);
}

int verify_flow_index_row(struct verify *v, struct slice key, struct slice value)
{
    struct key k;
    struct dec d;
    struct flow_index_record r;
    struct group_record g;
    bool good = key.len > KEY_AGENDA_BYTES && frame_open(TABLE_TURN, key, value, &d);
    if (good && key_u32_at(key, 0) == 0 && agenda_key_batch_name(key).len)
        return verify_batch_on_agenda(v, key);
    if (good && key_u32_at(key, 0) == 0 && agenda_key_time_ms(key) != AGENDA_SWEEP_MS)
        r.group = agenda_key_group(key);
    else if (!good || !flow_index_decode(&d, &r))
        return verify_damaged(v, TABLE_TURN, key);
    else if (key_u32_at(key, 0) == 0)
        return verify_sweep_position(v, key, r.group);
    int error = group_read(v->reader, r.group, &g);
    good = !error && slice_eq(group_current_index_key(&k, &g, r.group), key);
    return verify_report_unless(v, TABLE_TURN, key, error, good,
                                "the index entry does not match any group");
}

int verify_and_tally_stopping_run(struct verify *v, struct slice key, struct slice value)
{
    struct dec d;
    struct stopping_record r;
    struct slice queue, name;
    if (key.len != 8 || !frame_open(TABLE_STOPPING, key, value, &d) || !stopping_decode(&d, &r))
        return verify_damaged(v, TABLE_STOPPING, key);
    struct queue_tally *q =
        key_group_split(r.group, &queue, &name) ? strmap_get(&v->queues, queue) : NULL;
    if (r.batch.len) {
        v->batches.pending += verify_weight(r.batch);
        v->batches.stopping += verify_weight(r.batch);
    }
    if (q)
        q->balance.active += verify_weight(r.group);
    int error = row_get(v->reader, TABLE_JOB, key, &d);
    return verify_report_unless(v, TABLE_STOPPING, key, error, error != 0,
                                "the run is marked as stopping, but its job has not ended");
}

int verify_limit(struct verify *v, struct slice key, struct slice value)
{
    struct limit_row r;
    return limit_row_decode(key, value, &r) ? 0 : verify_damaged(v, TABLE_LIMIT, key);
}

/* The row of a unique key may outlive its job, so a missing job is no problem. */
int verify_unique_key_matches_job(struct verify *v, struct slice key, uint64_t id)
{
    struct key k;
    struct record job;
    int error = job_get(v->reader, id, &job);
    bool good = error || (job.spec.unique_key.len <= KEY_MAX_BYTES &&
                          slice_eq(key_unique(&k, job.head.lane, job.spec.unique_key), key));
    return verify_report_unless(v, TABLE_KEY, key, error, good,
                                "the referenced job does not have this unique key");
}
