/* ops_unblock.c: OP_UNBLOCK, which makes blocked jobs ready. It handles first the waiters whose job
 * batches have changed, then the groups whose time on the agenda has come, and then the next groups
 * in the bands that have room. */
#include <stdlib.h>

#include "broker/store/flow/inner.h"
#include "proto/base/compare.h"

/* Reindexing a group costs as much as unblocking a job. So a band that wants many jobs gets several
 * from each group, but only 1/SHARES of what it wants, which keeps the groups' numbers of active
 * jobs close together. */
#define SHARES 128

struct unblocking {
    struct store *s;
    struct op *op;
    struct page *page;
    uint32_t steps_left;  /* each step examines one job, and may unblock it */
    uint32_t reads_left;  /* rows of lines that may still be read to find the jobs of sublines */
    uint64_t write_limit; /* the current phase ends when s->written_bytes reaches this */
};

/* Each phase may rewrite its own share of args, so that large jobs in one cannot starve another. */
static void begin_phase(struct unblocking *u)
{
    u->write_limit = u->s->written_bytes + SLICE_ARGS_BYTES;
}

static bool has_written_enough(const struct unblocking *u)
{
    return u->s->written_bytes >= u->write_limit;
}

static bool can_take_step(const struct unblocking *u)
{
    return u->steps_left > 0 && !has_written_enough(u);
}

/* Copies the job into the answer, before a write invalidates its slices. */
static int add_job_to_answer(struct unblocking *u, const struct record *job)
{
    struct op *op = u->op;
    if (op->unblock.count >= op->unblock.most)
        return store_misuse(u->s, "more jobs were unblocked than the core asked for",
                            op->unblock.most);
    uint64_t max_bytes = page_used(u->page) < SLICE_ARGS_BYTES ? UINT64_MAX : 0;
    return job_copy_with_args(u->s, job, max_bytes, u->page,
                              &op->unblock.records[op->unblock.count++]);
}

static const struct record *last_unblocked_record(const struct unblocking *u)
{
    return &u->op->unblock.records[u->op->unblock.count - 1];
}

static uint64_t seq_of_next_unblocked(const struct unblocking *u)
{
    return u->op->unblock.first_seq + (uint64_t)u->op->unblock.count * ID_STEP;
}

/* ---- job batches ---- */

/* Uses up one step for each of the waiter's job batches. */
static int recheck_waiter(struct unblocking *u, const struct job_batch *job_batch, uint64_t id)
{
    struct store *s = u->s;
    struct key k;
    struct record job;
    int error = job_get(s, id, &job);
    if (error && error != MUSTER_ENOTFOUND)
        return error;
    struct lane *lane = error ? NULL : lane_row_find(s, job.head.lane);
    if (!lane || !job_waits_for_batches(&job.head) || !job.spec.after.len)
        return store_damaged(s, TABLE_LINE, key_waiter(&k, job_batch->number, id));
    u->steps_left -= (uint32_t)min_u64(job_batch_names_count(job.spec.after), u->steps_left);
    struct job_head blocked = job.head;
    error = job_hold(s, &job);
    if (!error)
        error = gate_recheck_waiter(s, lane, &job.spec, &job.head);
    if (error || job_waits_for_batches(&job.head))
        return error;
    if (job.head.state == JOB_READY)
        job.head.seq = seq_of_next_unblocked(u);
    error = job.head.flags & JOB_BLOCKED ? 0 : add_job_to_answer(u, &job);
    if (!error)
        error = job_put(s, &job.head, &job.spec, job.args);
    if (!error)
        error = place_leave(s, lane, &blocked);
    return error ? error : place_enter(s, lane, &job.head, 0);
}

/* Uses at most half of the remaining steps, so that a long line holds up no other job batch or
 * group. */
static int recheck_batch_waiters(struct unblocking *u, struct slice name)
{
    struct job_batch_edit *e;
    uint32_t steps_kept = u->steps_left / 2;
    uint64_t id;
    int error = job_batch_open_for_edit(u->s, name, NULL, &e);
    if (!error && e->record.agenda_ms != AGENDA_WAITERS_MS)
        return store_damaged(u->s, TABLE_BATCH, name);
    while (!error && (error = job_batch_waiter_next(u->s, &e->record, &id)) == 0) {
        e->record.sweep_from = id;
        if (u->steps_left <= steps_kept || has_written_enough(u)) {
            u->op->unblock.more = true;
            break;
        }
        error = recheck_waiter(u, &e->record, id);
        e->record.sweep_from = id + 1;
    }
    if (error == MUSTER_ENOTFOUND)
        e->record.sweep_from = 0;
    return error == MUSTER_ENOTFOUND ? 0 : error;
}

static int recheck_due_batch_waiters(struct unblocking *u)
{
    struct key from, k;
    struct dec d;
    int error = 0;
    begin_phase(u);
    key_agenda(&from, AGENDA_WAITERS_MS, SLICE_EMPTY);
    for (uint32_t n = 0; !error; n++) {
        error = row_first(u->s, TABLE_TURN, key_slice(&from), KEY_AGENDA_BYTES, &k, &d);
        if (error)
            break;
        if (!can_take_step(u) || n == u->op->unblock.most) {
            u->op->unblock.more = true;
            break;
        }
        error = recheck_batch_waiters(u, agenda_key_group(key_slice(&k)));
        key_after(&from, key_slice(&k));
    }
    return error == MUSTER_ENOTFOUND ? 0 : error;
}

/* ---- groups ---- */

static bool row_matches_job(const struct line_record *row, const struct job_head *head)
{
    return head->flags & JOB_BLOCKED && head->lane == row->lane && head->priority == row->priority;
}

static int unblock_job(struct unblocking *u, struct group_edit *g, const struct line_record *first)
{
    struct store *s = u->s;
    struct key k;
    struct record job;
    struct lane *lane = lane_row_find(s, first->lane);
    int error = job_get(s, first->id, &job);
    if (error == MUSTER_ENOTFOUND || (!error && !(lane && row_matches_job(first, &job.head))))
        return store_damaged(s, TABLE_LINE, key_line(&k, g->record.line, first));
    if (error)
        return error;
    struct job_head blocked = job.head;
    gate_mark_ready(g, &job.head, first->ordered);
    mixed_count_newly_ready_job(s, g);
    job.head.seq = seq_of_next_unblocked(u);
    job.head.due_ms = group_waiting_since(g, first);
    error = add_job_to_answer(u, &job);
    if (!error)
        error = job_put(s, &job.head, &job.spec, job.args);
    /* The job may have waited for the holder of its unique key. The write has invalidated
     * `job.spec`, so the key comes from the copy in the answer. */
    if (!error)
        error = unique_reclaim(s, &job.head, last_unblocked_record(u)->spec.unique_key);
    if (!error)
        error = gate_update_counts_and_line(s, g, &blocked, &job.head, first->ordered);
    if (!error)
        error = place_leave(s, lane, &blocked);
    return error ? error : place_enter(s, lane, &job.head, 0);
}

/* Whether the job may be unblocked for this row of the flow index. A row on the agenda allows that
 * only if the group has no active job. The limits are checked again, because the limit for each
 * group may have changed since the row was written. */
static bool may_unblock(const struct store *s, const struct key *row, const struct group_edit *g,
                        const struct line_record *first)
{
    uint32_t lane = key_u32_at(key_slice(row), 0);
    bool fits =
        lane ? first->lane == lane && first->priority == row->bytes[4] : !g->record.state.active;
    return fits && group_verdict(s, g, first->id, first->ordered).obstacle == GROUP_FREE;
}

/* Unblocks up to `share` jobs of the group that has this row in the flow index, and reindexes the
 * group. */
static int unblock_jobs_of_group(struct unblocking *u, const struct key *row, struct slice key,
                                 uint32_t share)
{
    struct key k;
    struct group_edit *g;
    struct line_record first;
    int error = group_open_for_edit(u->s, key, &g);
    if (!error && !slice_eq(group_current_index_key(&k, &g->record, g->key), key_slice(row)))
        return store_damaged(u->s, TABLE_TURN, key_slice(row));
    for (; !error && share > 0 && can_take_step(u); share--) {
        u->steps_left--;
        error = line_first(u->s, &g->record, &first);
        if (error || !may_unblock(u->s, row, g, &first))
            break;
        error = unblock_job(u, g, &first);
    }
    return error && error != MUSTER_ENOTFOUND ? error : group_reindex(u->s, g);
}

/* Like unblock_jobs_of_group(), for a subline. The loop always ends with a seek, because the
 * subline's position in its heap depends on its next job. */
static int unblock_subline(struct unblocking *u, struct subline *sub, struct slice key,
                           uint32_t share)
{
    struct group_edit *g;
    struct line_record next;
    int error = group_open_for_edit(u->s, key, &g);
    while (!error && (error = subline_seek(u->s, g, sub, &u->reads_left, &next)) == 0) {
        if (share == 0 || !can_take_step(u) ||
            group_verdict(u->s, g, next.id, false).obstacle != GROUP_FREE)
            break;
        share--;
        u->steps_left--;
        error = unblock_job(u, g, &next);
    }
    return error && error != MUSTER_ENOTFOUND ? error : group_reindex(u->s, g);
}

static int unblock_due_and_delete_expired(struct unblocking *u)
{
    struct key k;
    struct dec d;
    int error = 0;
    begin_phase(u);
    while (!error) {
        error = agenda_seek(u->s, AGENDA_WAITERS_MS + 1, &k, &d);
        if (error || agenda_key_time_ms(key_slice(&k)) > u->s->smooth_ms)
            break;
        if (!can_take_step(u)) {
            u->op->unblock.more = true;
            break;
        }
        struct slice row = key_slice(&k);
        error = agenda_key_batch_name(row).len
                    ? job_batch_delete_expired(u->s, row, &u->steps_left)
                    : unblock_jobs_of_group(u, &k, agenda_key_group(row), 1);
    }
    return error == MUSTER_ENOTFOUND ? 0 : error;
}

/* The group that is served next in a band. */
struct next_group {
    struct key key;
    struct slice group;
    struct subline *sub; /* NULL: the group was found in the flow index */
};

/* Returns MUSTER_ENOTFOUND if no group waits for the band. */
static int find_next_group(const struct unblocking *u, const struct hungry_band *band,
                           struct next_group *ret)
{
    struct key k;
    struct flow_index_record row = {0};
    ret->sub = NULL;
    int error = flow_index_first_in_band(u->s, band->lane, band->priority, &k, &row);
    if (error && error != MUSTER_ENOTFOUND)
        return error;
    if (u->reads_left > 0)
        ret->sub = subline_first(u->s, band->lane, band->priority, &ret->key, &ret->group);
    if (ret->sub && (error || memcmp(ret->key.bytes, k.bytes, KEY_BAND_INDEX_BYTES) < 0))
        return 0;
    if (!error)
        *ret = (struct next_group){.key = k, .group = row.group};
    return error;
}

/* The first `early` jobs of the answer were unblocked before any band was served. They count toward
 * what their bands want. */
static int unblock_band(struct unblocking *u, const struct hungry_band *band, uint32_t early)
{
    const struct op *op = u->op;
    struct next_group upcoming;
    uint32_t got = 0;
    int error = 0;
    for (uint32_t i = 0; i < early; i++) {
        const struct job_head *head = &op->unblock.records[i].head;
        if (head->state == JOB_READY && head->lane == band->lane &&
            head->priority == band->priority)
            got++;
    }
    while (!error && got < band->want && can_take_step(u)) {
        uint32_t before = op->unblock.count, share = 1 + (band->want - got) / SHARES;
        error = find_next_group(u, band, &upcoming);
        if (!error)
            error = upcoming.sub ? unblock_subline(u, upcoming.sub, upcoming.group, share)
                                 : unblock_jobs_of_group(u, &upcoming.key, upcoming.group, share);
        got += op->unblock.count - before;
    }
    /* Report the empty band: the core may still count on sublines that an aborted transaction has
     * discarded. */
    return error == MUSTER_ENOTFOUND ? flow_index_mark_band_changed(
                                           u->s, pack_lane_and_priority(band->lane, band->priority))
                                     : error;
}

struct ranked_band {
    const struct hungry_band *band;
    uint64_t first_id; /* the ID of the band's next job */
};

static int compare_priority_then_first_id(const void *a, const void *b)
{
    const struct ranked_band *x = a, *y = b;
    int order = x->band->priority - y->band->priority;
    order = order ? order : compare_u64(&x->first_id, &y->first_id);
    return order ? order : (x->band > y->band) - (x->band < y->band);
}

/* Serves the most urgent bands first, because a group that waits for several bands may have room
 * for only one job. */
static int unblock_bands(struct unblocking *u)
{
    const struct op *op = u->op;
    uint32_t count = op->unblock.band_count, early = op->unblock.count;
    bool compete = count > 1 && u->s->mixed.by_key.count > 0;
    struct ranked_band *all = page_alloc(u->page, (count + 1) * sizeof *all);
    struct next_group upcoming;
    int error = 0;
    if (!all)
        return store_nomem(u->s);
    for (uint32_t i = 0; i < count && !error; i++) {
        all[i] = (struct ranked_band){&op->unblock.bands[i], 0};
        error = compete ? find_next_group(u, all[i].band, &upcoming) : MUSTER_ENOTFOUND;
        if (!error)
            all[i].first_id =
                key_u64_at(key_slice(&upcoming.key), KEY_BAND_INDEX_BYTES - sizeof(uint64_t));
        error = error == MUSTER_ENOTFOUND ? 0 : error;
    }
    if (!error && compete)
        qsort(all, count, sizeof *all, compare_priority_then_first_id);
    begin_phase(u);
    for (uint32_t i = 0; i < count && !error; i++)
        error = unblock_band(u, all[i].band, early);
    u->op->unblock.bands_left = has_written_enough(u);
    return error;
}

/* Reindexes the next groups of a queue whose limit for each group has changed. */
static int reindex_queue_groups(struct unblocking *u)
{
    struct store *s = u->s;
    struct key row, from, last;
    struct dec d;
    struct flow_index_record position;
    struct group_edit *g;
    int error = agenda_seek(s, AGENDA_SWEEP_MS, &row, &d);
    if (error || agenda_key_time_ms(key_slice(&row)) != AGENDA_SWEEP_MS)
        return error == MUSTER_ENOTFOUND ? 0 : error;
    struct slice all = agenda_key_group(key_slice(&row)); /* the prefix of the queue's group keys */
    if (!flow_index_decode(&d, &position) || !key_starts(position.group, all.data, all.len))
        return store_damaged(s, TABLE_TURN, key_slice(&row));
    key_copy(&last, position.group);
    for (uint32_t n = 0; n < u->op->unblock.most && !error; n++) {
        error = row_first(s, TABLE_GROUP, key_after(&from, key_slice(&last)), all.len, &last, &d);
        if (!error)
            error = group_open_for_edit(s, key_slice(&last), &g);
    }
    if (error)
        return error == MUSTER_ENOTFOUND ? flow_index_drop(s, key_slice(&row)) : error;
    u->op->unblock.more = true;
    return agenda_put_queue_sweep(s, slice_of(all.data, all.len - 1), key_slice(&last));
}

static int run_unblock_phases(struct unblocking *u)
{
    struct op *op = u->op;
    int error = op->unblock.settle ? gate_release_unreported_stopping_runs(u->s, op->unblock.most,
                                                                           &op->unblock.unsettled)
                                   : 0;
    if (!error)
        error = flow_flush(u->s);
    if (!error && op->unblock.runs && !op->unblock.unsettled)
        error = mixed_recount_idle_jobs(u->s, op);
    if (!error && u->s->mixed.surveying)
        error = mixed_rebuild_more_sublines(u->s);
    if (!error)
        error = flow_flush(u->s);
    if (!error)
        error = recheck_due_batch_waiters(u);
    if (!error)
        error = reindex_queue_groups(u);
    if (!error)
        error = flow_flush(u->s);
    if (!error)
        error = unblock_due_and_delete_expired(u);
    return error ? error : unblock_bands(u);
}

int op_unblock(struct store *s, struct batch *b, struct op *op)
{
    struct unblocking u = {.s = s, .op = op, .page = page_new(), .steps_left = op->unblock.most};
    u.reads_left = LOOK_MAX;
    op->unblock.count = 0;
    op->unblock.more = op->unblock.unsettled = false;
    op->unblock.records = batch_alloc(b, op->unblock.most * sizeof(struct record));
    return page_answer(u.page, op,
                       u.page && op->unblock.records ? run_unblock_phases(&u) : store_nomem(s));
}
