/* ops_unblock.c: makes blocked jobs ready: those whose batches have news, those whose time on the
 * agenda has come, and then those whose turn it is in the bands that have room. */
#include <stdlib.h>

#include "broker/store/flow/inner.h"
#include "proto/base/compare.h"

#define ARGS_BYTES (4u << 20) /* of one answer; the core reads further args like any backlog */
/* Filing a group costs as much as taking a job, so a band that wants many gets several at a time:
 * so few that the groups' numbers of active jobs stay close together. */
#define SHARES 128

struct unblocking {
    struct store *s;
    struct op *op;
    struct page *page;
    uint32_t steps_left; /* each step looks at one job, and may take it */
    uint32_t looks_left; /* at rows of lines, to find those of sublines */
};

/* Copies the job into the answer, before a write invalidates its slices. */
static int answer_with(struct unblocking *u, const struct record *job)
{
    struct op *op = u->op;
    bool with_args = page_used(u->page) < ARGS_BYTES;
    struct record *r = &op->unblock.records[op->unblock.count++];
    *r = (struct record){.head = job->head, .spec = job->spec};
    page_spec(u->page, &r->spec);
    if (!with_args)
        return 0;
    op->unblock.with_args++;
    r->args = page_copy(u->page, job->args);
    return checkpoint_read(u->s, job->head.id, u->page, &r->checkpoint);
}

static const struct record *last_answer(const struct unblocking *u)
{
    return &u->op->unblock.records[u->op->unblock.count - 1];
}

static uint64_t next_seq(const struct unblocking *u)
{
    return u->op->unblock.first_seq + (uint64_t)u->op->unblock.count * ID_STEP;
}

/* ---- batches ---- */

/* Takes a step for each of the waiter's batches. */
static int judge_again(struct unblocking *u, const struct job_batch *job_batch, uint64_t id)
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
        job.head.seq = next_seq(u);
    error = job.head.flags & JOB_BLOCKED ? 0 : answer_with(u, &job);
    if (!error)
        error = job_put(s, &job.head, &job.spec, job.args);
    if (!error)
        error = place_leave(s, lane, &blocked);
    return error ? error : place_enter(s, lane, &job.head, 0);
}

/* Leaves half of the steps, so that a long line holds up no other batch or group. */
static int sweep_line(struct unblocking *u, struct slice name)
{
    struct job_batch_edit *e;
    uint32_t leave = u->steps_left / 2;
    uint64_t id;
    int error = job_batch_edit(u->s, name, NULL, &e);
    if (!error && e->record.agenda_ms != AGENDA_WAITERS_MS)
        return store_damaged(u->s, TABLE_BATCH, name);
    while (!error && (error = job_batch_waiter_next(u->s, &e->record, &id)) == 0) {
        e->record.sweep_from = id;
        if (u->steps_left <= leave) {
            u->op->unblock.more = true;
            break;
        }
        error = judge_again(u, &e->record, id);
        e->record.sweep_from = id + 1;
    }
    if (error == MUSTER_ENOTFOUND)
        e->record.sweep_from = 0;
    return error == MUSTER_ENOTFOUND ? 0 : error;
}

static int sweep_lines(struct unblocking *u)
{
    struct key from, k;
    struct dec d;
    int error = 0;
    key_agenda(&from, AGENDA_WAITERS_MS, SLICE_EMPTY);
    for (uint32_t n = 0; !error; n++) {
        error = row_first(u->s, TABLE_TURN, key_slice(&from), KEY_AGENDA_BYTES, &k, &d);
        if (error)
            break;
        if (u->steps_left == 0 || n == u->op->unblock.most) {
            u->op->unblock.more = true;
            break;
        }
        error = sweep_line(u, agenda_group(key_slice(&k)));
        key_after(&from, key_slice(&k));
    }
    return error == MUSTER_ENOTFOUND ? 0 : error;
}

/* ---- groups ---- */

static bool stands_for(const struct line_record *row, const struct job_head *head)
{
    return head->flags & JOB_BLOCKED && head->lane == row->lane && head->priority == row->priority;
}

static int take(struct unblocking *u, struct group_edit *g, const struct line_record *first)
{
    struct store *s = u->s;
    struct key k;
    struct record job;
    struct lane *lane = lane_row_find(s, first->lane);
    int error = job_get(s, first->id, &job);
    if (error == MUSTER_ENOTFOUND || (!error && !(lane && stands_for(first, &job.head))))
        return store_damaged(s, TABLE_LINE, key_line(&k, g->record.line, first));
    if (error)
        return error;
    struct job_head blocked = job.head;
    gate_admit(g, &job.head, first->ordered);
    mixed_admit(s, g);
    job.head.seq = next_seq(u);
    job.head.due_ms = waits_since(g, first);
    error = answer_with(u, &job);
    if (!error)
        error = job_put(s, &job.head, &job.spec, job.args);
    if (!error) /* it may have waited for the job that had its key; the answer's copy is valid */
        error = unique_reclaim(s, &job.head, last_answer(u)->spec.unique_key);
    if (!error)
        error = gate_move(s, g, &blocked, &job.head, first->ordered);
    if (!error)
        error = place_leave(s, lane, &blocked);
    return error ? error : place_enter(s, lane, &job.head, 0);
}

/* Whether the job may be taken for this row of TURN. On the agenda, only a group without an active
 * job may go. The limit for each group may have changed since the row was written. */
static bool may_take(const struct store *s, const struct key *row, const struct group_edit *g,
                     const struct line_record *first)
{
    uint32_t lane = key_u32_at(key_slice(row), 0);
    bool fits =
        lane ? first->lane == lane && first->priority == row->bytes[4] : !g->record.state.active;
    return fits && group_verdict(s, g, first->id, first->ordered).obstacle == GROUP_FREE;
}

/* Takes up to `share` jobs of the group that a row of TURN stands for, and files it again. */
static int serve(struct unblocking *u, const struct key *row, struct slice key, uint32_t share)
{
    struct key k;
    struct group_edit *g;
    struct line_record first;
    int error = group_edit(u->s, key, &g);
    if (!error && !slice_eq(key_group_index(&k, &g->record, g->key), key_slice(row)))
        return store_damaged(u->s, TABLE_TURN, key_slice(row));
    for (; !error && share > 0 && u->steps_left > 0; share--) {
        u->steps_left--;
        error = line_first(u->s, &g->record, &first);
        if (error || !may_take(u->s, row, g, &first))
            break;
        error = take(u, g, &first);
    }
    return error && error != MUSTER_ENOTFOUND ? error : group_reindex(u->s, g);
}

/* The same for a subline. It ends with a seek, because its place depends on its next job. */
static int serve_subline(struct unblocking *u, struct subline *sub, struct slice key,
                         uint32_t share)
{
    struct group_edit *g;
    struct line_record next;
    int error = group_edit(u->s, key, &g);
    while (!error && (error = subline_seek(u->s, g, sub, &u->looks_left, &next)) == 0) {
        if (share-- == 0 || u->steps_left == 0 ||
            group_verdict(u->s, g, next.id, false).obstacle != GROUP_FREE)
            break;
        u->steps_left--;
        error = take(u, g, &next);
    }
    return error && error != MUSTER_ENOTFOUND ? error : group_reindex(u->s, g);
}

static int work_off_agenda(struct unblocking *u)
{
    struct key k;
    struct dec d;
    int error = 0;
    while (!error) {
        error = agenda_first(u->s, AGENDA_WAITERS_MS + 1, &k, &d);
        if (error || agenda_ms(key_slice(&k)) > u->s->smooth_ms)
            break;
        if (u->steps_left == 0) {
            u->op->unblock.more = true;
            break;
        }
        struct slice row = key_slice(&k);
        error = agenda_job_batch(row).len ? job_batch_expire(u->s, row, &u->steps_left)
                                          : serve(u, &k, agenda_group(row), 1);
    }
    return error == MUSTER_ENOTFOUND ? 0 : error;
}

/* Whose turn it is in a band. */
struct next_turn {
    struct key key;
    struct slice group;
    struct subline *sub; /* NULL: it is a row of TURN */
};

/* MUSTER_ENOTFOUND: nobody waits for the band. */
static int find_turn(const struct unblocking *u, const struct hungry_band *band,
                     struct next_turn *ret)
{
    struct key k;
    struct flow_index_record turn = {0};
    ret->sub = NULL;
    int error = flow_index_first(u->s, band->lane, band->priority, &k, &turn);
    if (error && error != MUSTER_ENOTFOUND)
        return error;
    if (u->looks_left > 0)
        ret->sub = subline_first(u->s, band->lane, band->priority, &ret->key, &ret->group);
    if (ret->sub && (error || memcmp(ret->key.bytes, k.bytes, KEY_BAND_INDEX_BYTES) < 0))
        return 0;
    if (!error)
        *ret = (struct next_turn){.key = k, .group = turn.group};
    return error;
}

/* The first `early` jobs of the answer came from the agenda, and count for their bands. */
static int feed_band(struct unblocking *u, const struct hungry_band *band, uint32_t early)
{
    const struct op *op = u->op;
    struct next_turn turn;
    uint32_t got = 0;
    int error = 0;
    for (uint32_t i = 0; i < early; i++)
        got += op->unblock.records[i].head.state == JOB_READY &&
               op->unblock.records[i].head.lane == band->lane &&
               op->unblock.records[i].head.priority == band->priority;
    while (!error && got < band->want && u->steps_left > 0) {
        uint32_t before = op->unblock.count, share = 1 + (band->want - got) / SHARES;
        error = find_turn(u, band, &turn);
        if (!error)
            error = turn.sub ? serve_subline(u, turn.sub, turn.group, share)
                             : serve(u, &turn.key, turn.group, share);
        got += op->unblock.count - before;
    }
    /* The core may think of sublines that an aborted transaction has taken with it. */
    return error == MUSTER_ENOTFOUND
               ? flow_index_note_band(u->s, band_number(band->lane, band->priority))
               : error;
}

struct ranked_band {
    const struct hungry_band *band;
    uint64_t first_id; /* of the job whose turn it is */
};

static int by_urgency(const void *a, const void *b)
{
    const struct ranked_band *x = a, *y = b;
    int order = x->band->priority - y->band->priority;
    order = order ? order : order_u64(&x->first_id, &y->first_id);
    return order ? order : (x->band > y->band) - (x->band < y->band);
}

/* A group that waits for several bands may have room for only one job: its most urgent one. */
static int feed_bands(struct unblocking *u)
{
    const struct op *op = u->op;
    uint32_t count = op->unblock.band_count, early = op->unblock.count;
    bool compete = count > 1 && u->s->mixed.by_key.count > 0;
    struct ranked_band *all = page_alloc(u->page, (count + 1) * sizeof *all);
    struct next_turn turn;
    int error = 0;
    if (!all)
        return store_nomem(u->s);
    for (uint32_t i = 0; i < count && !error; i++) {
        all[i] = (struct ranked_band){&op->unblock.bands[i], 0};
        error = compete ? find_turn(u, all[i].band, &turn) : MUSTER_ENOTFOUND;
        if (!error)
            all[i].first_id =
                key_u64_at(key_slice(&turn.key), KEY_BAND_INDEX_BYTES - sizeof(uint64_t));
        error = error == MUSTER_ENOTFOUND ? 0 : error;
    }
    if (!error && compete)
        qsort(all, count, sizeof *all, by_urgency);
    for (uint32_t i = 0; i < count && !error; i++)
        error = feed_band(u, all[i].band, early);
    return error;
}

/* Files the next groups of a queue again, after its limit for each group has changed. */
static int sweep(struct unblocking *u)
{
    struct store *s = u->s;
    struct key row, from, last;
    struct dec d;
    struct flow_index_record position;
    struct group_edit *g;
    int error = agenda_first(s, AGENDA_SWEEP_MS, &row, &d);
    if (error || agenda_ms(key_slice(&row)) != AGENDA_SWEEP_MS)
        return error == MUSTER_ENOTFOUND ? 0 : error;
    struct slice all = agenda_group(key_slice(&row)); /* what the keys of its groups begin with */
    if (!flow_index_decode(&d, &position) || !key_starts(position.group, all.data, all.len))
        return store_damaged(s, TABLE_TURN, key_slice(&row));
    key_copy(&last, position.group);
    for (uint32_t n = 0; n < u->op->unblock.most && !error; n++) {
        error = row_first(s, TABLE_GROUP, key_after(&from, key_slice(&last)), all.len, &last, &d);
        if (!error)
            error = group_edit(s, key_slice(&last), &g);
    }
    if (error)
        return error == MUSTER_ENOTFOUND ? flow_index_drop(s, key_slice(&row)) : error;
    u->op->unblock.more = true;
    return agenda_put_sweep(s, slice_of(all.data, all.len - 1), key_slice(&last));
}

static int unblock(struct unblocking *u)
{
    struct op *op = u->op;
    int error =
        op->unblock.settle ? gate_settle(u->s, op->unblock.most, &op->unblock.unsettled) : 0;
    if (!error)
        error = flow_flush(u->s);
    if (!error && op->unblock.runs && !op->unblock.unsettled)
        error = mixed_count(u->s, op);
    if (!error && u->s->mixed.surveying)
        error = mixed_survey(u->s);
    if (!error)
        error = flow_flush(u->s);
    if (!error)
        error = sweep_lines(u);
    if (!error)
        error = sweep(u);
    if (!error)
        error = flow_flush(u->s);
    if (!error)
        error = work_off_agenda(u);
    return error ? error : feed_bands(u);
}

int op_unblock(struct store *s, struct batch *b, struct op *op)
{
    struct unblocking u = {.s = s, .op = op, .page = page_new(), .steps_left = op->unblock.most};
    u.looks_left = LOOK_MAX;
    op->unblock.count = op->unblock.with_args = 0;
    op->unblock.more = op->unblock.unsettled = false;
    op->unblock.records = batch_alloc(b, op->unblock.most * sizeof(struct record));
    return page_answer(u.page, op, u.page && op->unblock.records ? unblock(&u) : store_nomem(s));
}
