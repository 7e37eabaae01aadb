/* store.c: the store's interface: opening, group commit with a retry on a full disk, and the table
 * of operations. */
#include "broker/store/store.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/store/boot.h"
#include "broker/store/flow/flow.h"
#include "broker/store/lmdb/guard.h"
#include "broker/store/room.h"
#include "broker/store/tables/meta.h"
#include "broker/store/wal/wal.h"
#include "proto/base/os/clock.h"

#define RECORD_MAX (1u << 30) /* protects against impossible lengths */
#define EDITED_MAX 1024       /* batches of jobs in memory between two operations */
#define DISK_LEAST (1u << 30) /* the limit for parked jobs treats smaller disks as this large */

#define TRANSACTION_BYTES (8u << 20) /* see store_commit() */

static int (*const operations[OP_TYPE_COUNT])(struct store *, struct batch *, struct op *) = {
#define OP(symbol, name, access, answer) [OP_##symbol] = op_##name,
#include "broker/model/ops.def"
};

/* ---- one transaction ---- */

static int tx_begin(struct store *s)
{
    int error = engine_begin(s->engine);
    if (error)
        return store_failed(s, error);
    s->wrote = false;
    s->id_high_new = s->id_high;
    s->schedule_high_new = s->schedule_high;
    s->keys_added = 0;
    s->written_bytes = 0;
    s->trimmed_parked = 0;
    return 0;
}

/* Reads again everything in memory that the transaction has changed. */
static int tx_abort(struct store *s)
{
    engine_abort(s->engine);
    clients_forget(s);
    flow_discard_edits(s);
    history_aborted(s);
    int error = engine_begin(s->engine);
    if (error)
        return store_failed(s, error);
    error = state_load(s);
    deadlines_reset(s);
    mixed_reset(s);
    engine_abort(s->engine);
    return error;
}

static bool tx_changes(const struct store *s)
{
    return s->wrote || s->dirty_lanes.count || s->dirty_queues.count || s->flow.first ||
           s->flow.edits || s->id_high_new > s->id_high;
}

/* Writes the changes that are still in memory, then makes everything durable. `last` is the last
 * batch of the commit, or NULL. */
static int tx_commit_part(struct store *s, struct batch *last)
{
    int error = history_flush(s);
    if (!error)
        error = flow_flush(s);
    if (!error && last)
        error = flow_index_report(s, last);
    if (!error && last)
        error = miscount_attach_to_commit(s, last);
    if (!error)
        error = clients_flush(s);
    if (!error)
        error = state_flush(s);
    if (!error)
        error = history_committing(s);
    if (error)
        return error;
    if (s->wrote) {
        error = engine_commit(s->engine);
        if (error)
            return store_failed(s, error);
    } else {
        engine_abort(s->engine);
    }
    s->flow.miscounted &= !last;
    s->id_high = s->id_high_new;
    s->schedule_high = s->schedule_high_new;
    clients_forget(s);
    flow_discard_edits(s);
    if (last)
        flow_index_forget_changes(s);
    history_committed(s);
    return 0;
}

/* The same, after deleting old data. If parked jobs fill their space, old ones are also deleted
 * when there are only questions: somebody may be asking for room. */
static int tx_commit(struct store *s, struct batch *last)
{
    int error = history_flush(s);
    if (!error && (tx_changes(s) || s->parked_full))
        error = retain(s);
    return error ? error : tx_commit_part(s, last);
}

/* Called repeatedly, since the filesystem may grow while the store is open. */
static void share_disk(struct store *s, const struct room *room)
{
    uint64_t disk = room->disk > DISK_LEAST ? room->disk : DISK_LEAST;
    if (s->parked_share)
        s->options.parked_bytes = room->disk ? disk / 4 : UINT64_MAX;
}

/* ---- a group ---- */

struct group { /* batches that are committed together */
    struct batch **batches;
    size_t count;
    size_t committed; /* so many of them are durable */
    uint64_t written_bytes;
    struct room room;
};

/* Clears an operation's answers, because it will be repeated or has failed. */
static void op_unanswer(struct op *op)
{
    op->result = 0;
    blob_unref(op->memory);
    op->memory = NULL;
}

static void group_unanswer(const struct group *g)
{
    for (size_t i = 0; i < g->count; i++)
        for (uint32_t o = g->batches[i]->ops_committed; o < g->batches[i]->op_count; o++)
            op_unanswer(&g->batches[i]->ops[o]);
}

static bool op_changes_jobs(const struct op *op)
{
    return op->type == OP_UPDATE || op->type == OP_END;
}

/* Whether a crash between these operations would do no harm: the first completes the change of a
 * job, and the second does not belong to it. A failure handler comes before its job's change. */
static bool are_independent(const struct op *first, const struct op *second)
{
    bool is_handler = second->type == OP_SUBMIT && second->submit.failed.id;
    return op_changes_jobs(first) &&
           (op_changes_jobs(second) || is_handler || second->type == OP_MARK || !op_writes(second));
}

/* Runs the operations that are not committed yet, and sets *ret_end to the first one that has to
 * wait for another transaction. */
static int run_batch(struct store *s, struct batch *b, uint32_t *ret_end)
{
    retain_time(s, b->wall_ms);
    s->smooth_ms = (uint64_t)((int64_t)b->wall_ms + b->smooth_ahead_ms);
    /* Before the first id, only the shard is set, and may still change. */
    if (b->id_high && b->id_high >> SHARD_BITS < s->id_high_new >> SHARD_BITS)
        return store_misuse(s, "the highest id went back", b->id_high);
    if (b->id_high)
        s->id_high_new = b->id_high;
    if (job_id_time(b->id_high) > b->wall_ms + s->id_lead_ms)
        s->id_lead_ms = job_id_time(b->id_high) - b->wall_ms;
    if (b->ops_committed == 0)
        s->returned_bytes = 0;
    int error = 0;
    uint32_t o = b->ops_committed;
    for (; o < b->op_count && !error; o++) {
        struct op *op = &b->ops[o];
        if (op->type >= OP_TYPE_COUNT)
            return store_misuse(s, "there is no such operation", op->type);
        if (s->written_bytes >= s->options.transaction_bytes && o > 0 &&
            are_independent(op - 1, op))
            break;
        error = operations[op->type](s, b, op);
        if (!error && s->flow.batches.count > EDITED_MAX)
            error = flow_flush(s);
    }
    *ret_end = o;
    return error;
}

/* Commits as much of the rest of the group as fits into one transaction. */
static int run_transaction(struct store *s, struct group *g)
{
    size_t at = g->committed;
    uint32_t end = 0;
    int error = tx_begin(s);
    for (; at < g->count && !error; at++) {
        error = run_batch(s, g->batches[at], &end);
        if (end < g->batches[at]->op_count)
            break;
    }
    if (!error && at < g->count) /* a later part may still have to show the jobs that have ended */
        error = tx_commit_part(s, NULL);
    else if (!error)
        error = tx_commit(s, at > 0 ? g->batches[at - 1] : NULL);
    if (error)
        return error;
    g->written_bytes += s->written_bytes;
    for (; g->committed < at; g->committed++)
        g->batches[g->committed]->ops_committed = g->batches[g->committed]->op_count;
    if (at < g->count)
        g->batches[at]->ops_committed = end;
    return 0;
}

static int run_group(struct store *s, struct group *g)
{
    int error;
    s->view_bytes = 0;
    do
        error = run_transaction(s, g);
    while (!error && g->committed < g->count);
    return error;
}

/* If the disk is full, commits the group without its submits: ends and updates free space, and may
 * use the disk reserve, which is released as a last resort. */
static int commit_group(struct store *s, void *arg)
{
    struct group *g = arg;
    s->history.next_before_commit = s->history.next;
    int error = room_make(s, g->batches, g->count, &g->room);
    share_disk(s, &g->room);
    if (!error)
        error = run_group(s, g);
    while (error == MUSTER_ENOSPACE &&
           (s->refuse != MUSTER_ENOSPACE || engine_release(s->engine))) {
        group_unanswer(g);
        error = tx_abort(s);
        s->why[0] = '\0';
        s->refuse = MUSTER_ENOSPACE;
        s->args_room = 0;
        if (!error)
            error = run_group(s, g);
    }
    if (error) {
        group_unanswer(g);
        engine_abort(s->engine);
    }
    return error;
}

static void tell_batches(const struct store *s, const struct group *g, uint64_t us)
{
    for (size_t i = 0; i < g->count; i++) {
        struct batch *b = g->batches[i];
        b->commit_us = us;
        b->commit_bytes = g->written_bytes;
        b->disk_used = g->room.used;
        b->disk_free = g->room.free;
        b->refuse = s->refuse;
        b->overdue_ms = s->deadlines.due_ms;
        b->trimmed_parked = i == 0 ? s->trimmed_parked : 0;
        b->evicted = i == 0 ? s->evicted : 0;
        b->history_cut = s->history.cut;
    }
}

static int give_up(struct store *s, int error, char *why, size_t why_size)
{
    s->dead = true;
    snprintf(why, why_size, "%s", s->why[0] ? s->why : err_text(error));
    return error;
}

int store_guarded(struct store *s, int (*work)(struct store *, void *), void *arg)
{
    struct guard g;
    guard_arm(&g);
    if (sigsetjmp(g.back, 0) != 0) {
        snprintf(s->why, sizeof(s->why), "the data file is damaged: %s", guard_text());
        s->engine = NULL;
        s->dead = true;
        return MUSTER_EDAMAGED;
    }
    int error = work(s, arg);
    guard_leave(&g);
    return error;
}

int store_commit(struct store *s, struct batch **batches, size_t count, char *why, size_t why_size)
{
    struct group group = {.batches = batches, .count = count};
    for (size_t i = 0; i < count; i++)
        batches[i]->ops_committed = 0;
    s->why[0] = '\0';
    if (s->dead) {
        snprintf(why, why_size, "the store failed earlier: restart the broker");
        return MUSTER_EIO;
    }
    uint64_t from = clock_us();
    int error = store_guarded(s, commit_group, &group);
    if (error)
        return give_up(s, error, why, why_size);
    tell_batches(s, &group, clock_us() - from);
    return 0;
}

/* ---- the write-ahead log ---- */

bool store_log_begin(struct store *s, char *why, size_t why_size)
{
    struct engine *wal = wal_wrap_engine(s->engine, &s->options, why, why_size);
    s->logs = wal != NULL;
    if (wal)
        s->engine = wal;
    return s->logs;
}

static int flush_log(struct store *s, void *arg)
{
    (void)arg;
    int error = wal_write_back(s->engine);
    return error ? store_failed(s, error) : 0;
}

static int end_log_round(struct store *s, void *arg)
{
    (void)arg;
    int error = wal_end_round(s->engine);
    return error ? store_failed(s, error) : 0;
}

static int run_if_logging(struct store *s, int (*work)(struct store *, void *), char *why,
                          size_t why_size)
{
    s->why[0] = '\0';
    int error = !s->logs ? 0 : s->dead ? MUSTER_EIO : store_guarded(s, work, NULL);
    return error ? give_up(s, error, why, why_size) : 0;
}

int store_log_flush(struct store *s, char *why, size_t why_size)
{
    return run_if_logging(s, flush_log, why, why_size);
}

uint64_t store_log_deadline(struct store *s)
{
    return s->logs && !s->dead ? wal_deadline(s->engine) : UINT64_MAX;
}

int store_log_end_round(struct store *s, char *why, size_t why_size)
{
    return run_if_logging(s, end_log_round, why, why_size);
}

void store_log_end(struct store *s)
{
    if (s->logs && s->engine)
        s->engine = wal_close_and_unwrap(s->engine);
    s->logs = false;
}

/* ---- opening and closing ---- */

static int load(struct store *s, void *arg)
{
    struct room room;
    (void)arg;
    int error = engine_room(s->engine, 0, &room);
    if (error)
        return store_failed(s, error);
    share_disk(s, &room);
    error = tx_begin(s);
    if (!error)
        error = meta_check(s);
    if (!error)
        error = state_load(s);
    if (!error)
        error = history_load(s);
    if (!error) {
        deadlines_reset(s);
        mixed_reset(s);
        s->id_high_new = s->id_high;
        s->schedule_high_new = s->schedule_high;
        retain_time(s, s->options.now_ms);
        error = tx_commit(s, NULL);
    } else {
        engine_abort(s->engine);
    }
    return error;
}

int store_open_engine(struct store **ret, struct engine *engine,
                      const struct store_options *options, char *why, size_t why_size)
{
    struct store *s = calloc(1, sizeof(*s));
    if (!s) {
        engine_destroy(engine);
        snprintf(why, why_size, "out of memory");
        return MUSTER_ENOMEM;
    }
    s->engine = engine;
    s->options = *options;
    if (!s->options.transaction_bytes)
        s->options.transaction_bytes = TRANSACTION_BYTES;
    s->parked_share = options->parked_bytes == 0;
    buf_init(&s->scratch, RECORD_MAX);
    buf_init(&s->gather, RECORD_MAX);
    idmap_init(&s->lanes);
    strmap_init(&s->queues);
    strmap_init(&s->clients);
    strmap_init(&s->flow.edited);
    strmap_init(&s->flow.batches);
    idmap_init(&s->flow.bands);
    history_init(&s->history);
    int error = store_guarded(s, load, NULL);
    if (error) {
        snprintf(why, why_size, "%s", s->why[0] ? s->why : err_text(error));
        store_close(&s);
        return error;
    }
    *ret = s;
    return 0;
}

int store_open_lmdb(struct store **ret, const struct store_options *options, char *why,
                    size_t why_size)
{
    struct engine *engine;
    struct store_options o = *options;
    char reason[STORE_WHY_BYTES];
    int error = wal_open_and_recover_lmdb(&engine, &o, why, why_size);
    if (error)
        return error;
    error = store_open_engine(ret, engine, &o, reason, sizeof(reason));
    if (error)
        snprintf(why, why_size, "%s: %s", o.directory, reason);
    return error;
}

struct engine *store_engine(struct store *s)
{
    return s->engine->copy ? s->engine->copy : s->engine;
}

bool store_shard(const struct store *s, uint8_t *ret)
{
    *ret = (uint8_t)s->id_high;
    return s->id_high >> SHARD_BITS != 0;
}

struct engine *store_detach(struct store **store)
{
    struct store *s = *store;
    struct engine *engine = s->engine;
    *store = NULL;
    clients_forget(s);
    flow_discard_edits(s);
    state_clear(s);
    deadlines_reset(s);
    mixed_reset(s);
    history_fini(&s->history);
    idmap_fini(&s->lanes);
    strmap_fini(&s->queues);
    strmap_fini(&s->clients);
    strmap_fini(&s->flow.edited);
    strmap_fini(&s->flow.batches);
    idmap_fini(&s->flow.bands);
    free(s->dirty_lanes.items);
    free(s->dirty_queues.items);
    buf_fini(&s->scratch);
    buf_fini(&s->gather);
    free(s);
    return engine;
}

void store_close(struct store **store)
{
    if (*store)
        engine_destroy(store_detach(store));
}

/* The format rises here, where a full disk is handled. Commands that only inspect or copy a store
 * leave it as it is. */
static int raise_epoch_and_format(struct store *s)
{
    int error = tx_begin(s);
    if (!error)
        error = meta_put_number(s, META_FORMAT, STORE_FORMAT);
    if (!error)
        error = meta_put_number(s, META_EPOCH, s->epoch + 1);
    if (!error)
        error = tx_commit(s, NULL);
    if (error)
        engine_abort(s->engine);
    else
        s->epoch++;
    s->id_high_before = s->id_high;
    return error;
}

static int boot(struct store *s, void *arg)
{
    int error = raise_epoch_and_format(s);
    while (error == MUSTER_ENOSPACE && engine_release(s->engine)) {
        error = tx_abort(s); /* retain() may have counted jobs that are still there */
        s->why[0] = '\0';
        if (!error)
            error = raise_epoch_and_format(s);
    }
    if (error)
        return error;
    error = tx_begin(s);
    if (!error)
        error = boot_read(s, arg);
    engine_abort(s->engine);
    return error;
}

int store_boot(struct store *s, struct boot *ret, char *why, size_t why_size)
{
    *ret = (struct boot){0};
    s->why[0] = '\0';
    int error = store_guarded(s, boot, ret);
    if (!error)
        return 0;
    boot_free(ret);
    return give_up(s, error, why, why_size);
}
