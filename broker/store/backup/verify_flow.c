/* verify_flow.c: checks limits, groups with their lines and turns, and unique keys.
 *
 * There can be more groups than fit in memory, and a group's active jobs are not stored together.
 * So each queue has a balance for each count: a job adds the hash of its group's key, and the group
 * takes it off as many times as it counts. All balances have to end at 0. */
#include "broker/store/backup/verify.h"
#include "broker/store/flow/flow_rows.h"
#include "broker/store/tables/limit_rows.h"

static uint64_t weight(struct slice group_key)
{
    return hash_bytes(group_key) | 1; /* odd, so that no multiple of it is 0 */
}

static struct queue_tally *queue_of(struct verify *v, struct slice group_key)
{
    struct slice queue, name;
    return key_group_split(group_key, &queue, &name) ? strmap_get(&v->queues, queue) : NULL;
}

/* The key of a job's group; empty if it has none, or its lane is unknown. */
static struct slice group_of(struct verify *v, const struct record *job, struct key *k)
{
    const struct lane_tally *lane = idmap_get(&v->lanes, job->head.lane);
    struct slice name = job->spec.group_key;
    bool has = lane && name.len && lane->queue->name.len + name.len < KEY_BYTES_MAX;
    return has ? key_group(k, lane->queue->name, name) : SLICE_EMPTY;
}

static int look_up_group(struct verify *v, struct slice key, struct group_record *ret,
                         bool *ret_good)
{
    struct dec d;
    *ret_good = false;
    int error = key.len ? verify_look_up(v, TABLE_GROUP, key, &d, ret_good) : 0;
    *ret_good = *ret_good && group_decode(&d, ret);
    return error;
}

static struct line_record in_line(const struct record *job)
{
    return (struct line_record){.id = job->head.id,
                                .lane = job->head.lane,
                                .priority = job->head.priority,
                                .ordered = job->spec.ordered};
}

/* ---- from a job ---- */

static bool flags_fit(const struct record *job)
{
    uint32_t flags = job->head.flags;
    if (!job->spec.group_key.len)
        return !(flags & (JOB_GROUPED | JOB_BLOCKED | JOB_RESERVED));
    return flags & JOB_GROUPED && (!(flags & JOB_BLOCKED) || job->head.state == JOB_SCHEDULED) &&
           (!(flags & JOB_RESERVED) || job->head.state == JOB_READY);
}

int verify_job_in_group(struct verify *v, struct slice key, const struct record *job)
{
    struct key k, line_key;
    struct dec d;
    struct group_record g;
    bool good, ready = job->head.state == JOB_READY, blocked = job->head.flags & JOB_BLOCKED;
    if (!flags_fit(job))
        verify_problem(v, TABLE_JOB, key, "its flags do not fit its group and state");
    struct slice group = group_of(v, job, &k);
    struct queue_tally *q = queue_of(v, group);
    if (!q || !(ready || blocked))
        return 0;
    q->balance.active += ready * weight(group);
    q->balance.blocked += blocked * weight(group);
    q->balance.reserved += job->head.flags & JOB_RESERVED ? weight(group) : 0;
    int error = look_up_group(v, group, &g, &good);
    if (!error && !good)
        verify_problem(v, TABLE_JOB, key, "its group is not there");
    if (error || !good)
        return error;
    if (ready && job->spec.ordered && g.state.owner != job->head.id)
        verify_problem(v, TABLE_JOB, key, "it is ordered and ready, and does not own its group");
    const struct line_record place = in_line(job);
    if (blocked)
        error = verify_look_up(v, TABLE_LINE, key_line(&line_key, g.line, &place), &d, &good);
    if (!error && !good)
        verify_problem(v, TABLE_JOB, key, "it is blocked, and not in its group's line");
    return error;
}

/* ---- from a group ---- */

static int check_owner(struct verify *v, struct slice key, uint64_t owner)
{
    struct key k;
    struct record job;
    bool good;
    int error = verify_look_up_job(v, owner, &job, &good);
    if (!error && !(good && job.spec.ordered && slice_eq(group_of(v, &job, &k), key)))
        verify_problem(v, TABLE_GROUP, key, "its owner is not one of its ordered jobs");
    return error;
}

/* Finds the job that goes next, as line_first() does. */
static int find_first(struct verify *v, const struct group_record *g, struct line_record *ret,
                      bool *ret_found)
{
    struct key k;
    struct dec d;
    struct cursor c;
    key_line(&k, g->line, &(struct line_record){.id = g->state.owner, .ordered = true});
    int error = cursor_open(&c, v->engine, TABLE_LINE);
    if (!error)
        error = cursor_seek(&c, key_slice(&k));
    *ret_found = !error && key_starts(c.key, k.bytes, g->state.owner ? k.len : sizeof g->line) &&
                 frame_open(TABLE_LINE, c.key, c.value, &d) && line_decode(&d, c.key, ret);
    cursor_close(&c);
    return error == MUSTER_ENOTFOUND ? 0 : error;
}

/* A job that waits only for a time or a worker would be forgotten without a row in TURN. */
static int check_next(struct verify *v, struct slice key, const struct group_record *g,
                      const struct queue_tally *q)
{
    struct key all, k;
    struct dec d;
    struct line_record first;
    bool found, sweeps;
    int error = find_first(v, g, &first, &found);
    if (error)
        return error;
    if (g->filed_len == KEY_TURN_BYTES &&
        !(found && memcmp(key_turn(&k, &first, g->state.active).data, g->filed, g->filed_len) == 0))
        verify_problem(v, TABLE_GROUP, key, "its turn is not that of the first job in its line");
    struct limit limit = group_limit(&g->state, &q->each_group);
    if (g->filed_len || !found ||
        group_judge(&g->state, &limit, first.id, first.ordered, 0).until_ms == UINT64_MAX)
        return 0;
    /* After a change of the limit for each group, one row stands for those not yet filed again. */
    key_agenda(&k, 0, key_group(&all, q->name, SLICE_EMPTY));
    error = verify_look_up(v, TABLE_TURN, key_slice(&k), &d, &sweeps);
    if (!error && !sweeps)
        verify_problem(v, TABLE_GROUP, key, "its first job may go, and it has no turn");
    return error;
}

int verify_group(struct verify *v, struct slice key, struct slice value)
{
    struct key k;
    struct dec d;
    struct slice queue, name;
    struct group_record g;
    bool filed = true;
    if (!key_group_split(key, &queue, &name) || !name.len ||
        !frame_open(TABLE_GROUP, key, value, &d) || !group_decode(&d, &g))
        return verify_damaged(v, TABLE_GROUP, key);
    struct queue_tally *q = queue_of(v, key);
    if (q) {
        q->balance.active -= g.state.active * weight(key);
        q->balance.blocked -= g.state.blocked * weight(key);
        q->balance.reserved -= g.state.reserved * weight(key);
    } else if (g.state.active || g.state.blocked || g.state.reserved) {
        verify_problem(v, TABLE_GROUP, key, "it counts jobs, and its queue is not there");
    }
    int error = g.filed_len ? verify_look_up(v, TABLE_TURN, key_filed(&k, &g, key), &d, &filed) : 0;
    if (!error && !filed)
        verify_problem(v, TABLE_GROUP, key, "its turn is not there");
    if (!error && g.state.owner)
        error = check_owner(v, key, g.state.owner);
    return error || !q ? error : check_next(v, key, &g, q);
}

void verify_balances(struct verify *v, const struct queue_tally *q)
{
    const char *wrong = q->balance.active     ? "active"
                        : q->balance.blocked  ? "blocked"
                        : q->balance.reserved ? "unstarted"
                                              : NULL;
    if (wrong)
        verify_problem(v, TABLE_QUEUE, q->name, "one of its groups miscounts its %s jobs", wrong);
}

/* ---- rows that refer to jobs and groups ---- */

int verify_line(struct verify *v, struct slice key, struct slice value)
{
    struct key k;
    struct dec d;
    struct line_record r;
    struct record job;
    struct group_record g;
    bool good;
    if (!frame_open(TABLE_LINE, key, value, &d) || !line_decode(&d, key, &r))
        return verify_damaged(v, TABLE_LINE, key);
    int error = verify_look_up_job(v, r.id, &job, &good);
    good = good && job.head.flags & JOB_BLOCKED && job.head.lane == r.lane &&
           job.head.priority == r.priority && job.spec.ordered == r.ordered;
    if (good)
        error = look_up_group(v, group_of(v, &job, &k), &g, &good);
    if (!error && !(good && slice_eq(key_line(&k, g.line, &r), key)))
        verify_problem(v, TABLE_LINE, key, "no such job is blocked in this line");
    return error;
}

int verify_turn(struct verify *v, struct slice key, struct slice value)
{
    struct key k;
    struct dec d;
    struct turn_record r;
    struct group_record g;
    struct slice queue, name;
    bool good = key.len > KEY_AGENDA_BYTES && frame_open(TABLE_TURN, key, value, &d);
    if (good && key_u32_at(key, 0) != 0) {
        good = key.len == KEY_TURN_BYTES && turn_decode(&d, &r);
    } else if (good) {
        r.group = slice_of(key.data + KEY_AGENDA_BYTES, key.len - KEY_AGENDA_BYTES);
        good = key_group_split(r.group, &queue, &name);
        if (good && !name.len && key_u64_at(key, 4) == 0 && turn_decode(&d, &r))
            return 0; /* it stands for all groups of its queue */
    }
    if (!good)
        return verify_damaged(v, TABLE_TURN, key);
    int error = look_up_group(v, r.group, &g, &good);
    if (!error && !(good && slice_eq(key_filed(&k, &g, r.group), key)))
        verify_problem(v, TABLE_TURN, key, "no group has this turn");
    return error;
}

int verify_stopping(struct verify *v, struct slice key, struct slice value)
{
    struct dec d;
    struct stopping_record r;
    bool exists;
    if (key.len != 8 || !frame_open(TABLE_STOPPING, key, value, &d) || !stopping_decode(&d, &r))
        return verify_damaged(v, TABLE_STOPPING, key);
    struct queue_tally *q = queue_of(v, r.group);
    if (q)
        q->balance.active += weight(r.group);
    int error = verify_look_up(v, TABLE_JOB, key, &d, &exists);
    if (!error && (exists || !q))
        verify_problem(v, TABLE_STOPPING, key, "no such job was cancelled");
    return error;
}

/* ---- limits and unique keys ---- */

int verify_limit(struct verify *v, struct slice key, struct slice value)
{
    struct limit_row r;
    if (!limit_row_decode(key, value, &r))
        return verify_damaged(v, TABLE_LIMIT, key);
    struct queue_tally *q = r.scope == LIMIT_OF_EACH_GROUP ? strmap_get(&v->queues, r.name) : NULL;
    if (q)
        q->each_group = r.limit;
    return 0;
}

/* Its key is 1, NUL, the lane and the unique key (claim.c). The row may outlive its job. */
int verify_unique_key(struct verify *v, struct slice key, uint64_t id)
{
    struct record job;
    bool exists;
    if (key.data[0] != 1)
        return 0;
    if (key.len <= 6)
        return verify_damaged(v, TABLE_KEY, key);
    int error = verify_look_up_job(v, id, &job, &exists);
    if (exists && !(job.head.lane == key_u32_at(key, 2) &&
                    slice_eq(job.spec.unique_key, slice_of(key.data + 6, key.len - 6))))
        verify_problem(v, TABLE_KEY, key, "its job does not have this unique key");
    return error;
}
