/* model_flow.c: checks the order within groups, the promises of unique keys, and the groups'
 * counts. */
#include "tests/sim/model/model_flow.h"

#include "broker/core/jobs/limiter.h"
#include "broker/store/backup/verify.h"
#include "broker/store/flow/flow_rows.h"
#include "broker/store/tables/record.h"
#include "proto/base/compare.h"
#include "tests/sim/model/model_batches.h"
#include "tests/sim/model/model_retries.h"

/* The most commits in a row that may look for jobs to unblock and find none. Each may clear the
 * agenda of one group or batch; more than that means that the broker is polling. */
#define FRUITLESS_MOST (2 * NAMES * GROUP_NAMES)

static unsigned long long ull(uint64_t value)
{
    return value;
}

static int find_name_index(struct slice name, const char *const *names, int count)
{
    for (int i = 0; i < count; i++)
        if (slice_is(name, names[i]))
            return i;
    return NO_NAME;
}

void model_record_lane_names(struct model *m, const struct op *op)
{
    if (op->lane.drop)
        return;
    m->lanes[op->lane.lane].queue = find_name_index(op->lane.queue, queue_names, NAMES);
    m->lanes[op->lane.lane].kind = find_name_index(op->lane.kind, kind_names, NAMES);
}

/* ---- order ---- */

static void check_group_order_kept(const struct model *m, const struct known_job *j)
{
    LIST_FOREACH (it, &m->alive) {
        const struct known_job *other = CONTAINER_OF(it, const struct known_job, link);
        if (other == j || !other->ordered || !model_same_group(other, j))
            continue;
        if (other->owns || (!j->owns && other->blocked && other->id < j->id))
            model_fail("ordered job %s goes before %s, which is %s", j->args, other->args,
                       other->blocked ? "blocked" : job_state_name(other->state));
    }
}

static bool has_expired(const struct model *m, const struct known_job *j)
{
    return j->expires_ms && j->expires_ms <= m->batch_wall_ms;
}

static bool holds_unique_key(const struct model *m, const struct known_job *j)
{
    return j && !j->ended && j->state != JOB_PARKED && !has_expired(m, j);
}

static void check_debounce_is_over(const struct model *m, const struct known_job *j,
                                   const char *what)
{
    if (!m->clock_set && !j->hurried && m->batch_wall_ms < j->not_before_ms)
        model_fail("job %s %s %llu ms before its debounce is over", j->args, what,
                   ull(j->not_before_ms - m->batch_wall_ms));
}

/* The store has put the job into this state. */
static void check_and_record_job_state(struct model *m, struct known_job *j, uint8_t state,
                                       uint32_t flags)
{
    bool admitted = state == JOB_READY && j->state != JOB_READY;
    if (admitted && j->ordered)
        check_group_order_kept(m, j);
    if (j->state != JOB_READY && !j->blocked && (admitted || flags & JOB_BLOCKED))
        check_debounce_is_over(m, j, "is due");
    if (admitted)
        j->owns = j->ordered;
    if (state == JOB_PARKED)
        j->owns &= !j->skip_parked;
    if (state == JOB_SCHEDULED && !(flags & JOB_BLOCKED) && j->unique != NO_NAME &&
        !j->start_stored)
        j->owns = false; /* it is postponed */
    j->state = state;
    if (j->group != NO_NAME)
        m->group_changed_ms[j->queue][j->group] = m->now_ms;
    if (j->unique != NO_NAME && state != JOB_PARKED &&
        !holds_unique_key(m, m->holders[j->queue][j->kind][j->unique]))
        m->holders[j->queue][j->kind][j->unique] = j;
    model_batches_set_state(m, j, state, flags);
    j->blocked = flags & JOB_BLOCKED && !j->awaits;
    if (j->blocked && (state != JOB_SCHEDULED || (j->group == NO_NAME && !j->own_group)))
        model_fail("job %s is blocked, and %s", j->args, job_state_name(state));
    model_retries_on_job_changed(m, j);
}

/* ---- submits ---- */

static int find_key_among_group_names(struct slice lengths, struct slice keys, uint32_t at)
{
    struct slice key = column_shift(&lengths, &keys);
    for (uint32_t i = 0; i < at; i++)
        key = column_shift(&lengths, &keys);
    return find_name_index(key, group_names, GROUP_NAMES);
}

static int name_index_of_unique_key(const struct op *op, uint32_t at)
{
    int name = find_key_among_group_names(op->submit.job_keys.unique_lengths,
                                          op->submit.job_keys.unique_keys, at);
    return name == NO_NAME ? NO_NAME : name - NAMES;
}

static void acquire_unique_key(struct model *m, struct known_job *j)
{
    struct known_job **holder = &m->holders[j->queue][j->kind][j->unique];
    const struct known_job *h = *holder;
    if (holds_unique_key(m, h) && !h->retry.may_be_overtaken &&
        (j->unique == UNIQUE_ENDED || !h->start_stored))
        model_fail("job %s is new, and %s has its unique key", j->args, h->args);
    *holder = j;
    if (j->unique == UNIQUE_DEBOUNCED)
        j->not_before_ms = j->created_ms + DEBOUNCE_MS;
    if (j->group == NO_NAME) {
        j->group = NAMES + j->unique;
        j->ordered = j->skip_parked = true;
    }
}

void model_flow_add_job(struct model *m, struct known_job *j, const struct op *op, uint32_t at)
{
    const struct job_spec *spec = op->submit.spec;
    uint32_t flags = op->submit.stored_flags ? op->submit.stored_flags[at] : 0;
    list_push_back(&m->alive, &j->link);
    j->queue = m->lanes[j->lane].queue;
    j->kind = m->lanes[j->lane].kind;
    j->group = find_key_among_group_names(op->submit.job_keys.group_lengths,
                                          op->submit.job_keys.group_keys, at);
    j->unique = name_index_of_unique_key(op, at);
    j->ordered = spec->ordered;
    j->skip_parked = spec->skip_parked;
    j->created_ms = op->submit.created_ms;
    j->expires_ms = spec->expires_ms;
    j->total_timeout_ms = spec->total_timeout_ms;
    if (j->unique != NO_NAME)
        acquire_unique_key(m, j);
    j->state = JOB_SCHEDULED;
    check_and_record_job_state(
        m, j, flags & (JOB_BLOCKED | JOB_AWAITS) ? JOB_SCHEDULED : op->submit.state, flags);
}

void model_flow_on_merge(struct model *m, struct known_job *j, const struct op *op, uint32_t at,
                         struct slice args)
{
    int unique = name_index_of_unique_key(op, at);
    if (unique == NO_NAME)
        return; /* a duplicate by its idempotency key */
    if (!j || j->unique != unique || j->lane != op->submit.lane)
        model_fail("a submit is merged into a job without its unique key");
    bool expired = j->expires_ms && j->expires_ms <= op->submit.created_ms && !m->clock_set;
    if (j->ended || j->state == JOB_PARKED || expired)
        model_fail("a submit is merged into job %s, which is %s", j->args,
                   expired ? "expired" : job_state_name(j->state));
    if (j->retry.overtaken || j->retry.must_be_superseded)
        model_fail("a submit is merged into job %s, which a newer one has replaced", j->args);
    j->owed = unique != UNIQUE_ENDED;
    if (unique != UNIQUE_DEBOUNCED)
        return;
    j->args_hash = hash_bytes(args);
    j->not_before_ms =
        min_u64(op->submit.created_ms + DEBOUNCE_MS, j->created_ms + DEBOUNCE_MAX_MS);
    uint64_t expires_ms = op->submit.spec->expires_ms;
    if (j->expires_ms && (!expires_ms || expires_ms > j->expires_ms))
        j->expires_ms = expires_ms;
}

/* ---- changes ---- */

static void apply_snooze_hold_to_scope(struct model *m, const struct known_job *j)
{
    struct known_scope *scope = &m->limits.kinds[j->kind];
    if (j->hold.scope == HOLD_GROUP && j->own_group)
        return;
    if (j->hold.scope == HOLD_QUEUE)
        scope = &m->limits.queues[j->queue];
    else if (j->hold.scope == HOLD_GROUP && j->group != NO_NAME && j->group < NAMES)
        scope = model_group_scope(m, j);
    struct asked_change hold = {
        .batch = m->batch, .asked_ms = j->hold.asked_ms, .hold_ms = j->hold.ms};
    known_scope_hold(scope, &hold, m->now_ms);
    m->limits.unsettled = true;
}

static void check_blocked_job_unchanged(const struct known_job *j, const struct job_head *h)
{
    if ((j->blocked || j->in_line) && (h->run != j->run || h->attempts != j->attempts))
        model_fail("blocked job %s gains a run or an attempt", j->args);
}

void model_flow_on_update(struct model *m, struct known_job *j, const struct op *op)
{
    const struct job_head *h = op->update.stored.id ? &op->update.stored : &op->update.head;
    const struct attempt *a = op->update.attempt;
    if (h->state != JOB_PARKED) /* by its total_timeout, or for its schedule's next run */
        check_blocked_job_unchanged(j, h);
    if (a && a->outcome == ATTEMPT_SNOOZED && j->hold.run == a->run)
        apply_snooze_hold_to_scope(m, j);
    if (j->state == JOB_READY) { /* the update may record a start */
        known_scope_charge_rate(&m->limits.queues[j->queue], m->now_ms);
        known_scope_charge_rate(&m->limits.kinds[j->kind], m->now_ms);
        if (j->group != NO_NAME)
            known_scope_charge_rate(model_group_scope(m, j), m->now_ms);
    }
    if (op->update.starts && h->state == JOB_READY) {
        check_debounce_is_over(m, j, "starts");
        j->start_stored = true;
    }
    j->changed_ms = m->batch_opened_ms;
    j->attempts = h->attempts;
    j->begun_ms = h->begun_ms;
    j->overdue_ms = 0;
    if (op->update.never_expires)
        j->expires_ms = 0;
    j->seq = h->seq;
    check_and_record_job_state(m, j, h->state, h->flags);
}

void model_flow_on_unblock(struct model *m, const struct op *op)
{
    for (uint32_t i = 0; i < op->unblock.count; i++) {
        const struct job_head *h = &op->unblock.records[i].head;
        struct known_job *j = model_find_job(m, h->id);
        if (!j || j->ended || !(j->blocked || j->in_line))
            model_fail("job %llu is unblocked, and was not blocked", ull(h->id));
        check_blocked_job_unchanged(j, h);
        j->seq = h->seq;
        j->flags = h->flags;
        check_and_record_job_state(m, j, h->state, h->flags);
    }
}

void model_check_and_unlist_ended(const struct model *m, struct known_job *j,
                                  const struct end_row *row)
{
    if (row->state == JOB_EXPIRED && !m->clock_set && !has_expired(m, j))
        model_fail("job %s expires before its time, or that of a submit merged into it", j->args);
    if (j->owed && row->state == JOB_COMPLETED)
        model_fail("job %s completes, and no run began after a submit was merged into it", j->args);
    list_remove(&j->link);
}

void model_flow_finish_batch(struct model *m, const struct batch *b)
{
    bool fruitless = true;
    if (b->miscount.len)
        model_fail("the store has miscounted the %.*s", SLICE_FMT(b->miscount));
    for (uint32_t i = 0; i < b->op_count; i++) {
        const struct op *op = &b->ops[i];
        fruitless &= op->type == OP_MARK || (op->type == OP_UNBLOCK && op->unblock.count == 0);
    }
    m->fruitless = fruitless ? m->fruitless + 1 : 0;
    if (m->fruitless > FRUITLESS_MOST + m->batches_begun)
        model_fail("%u commits in a row only look for jobs to unblock", m->fruitless);
    known_limits_commit(&m->limits, b->number, m->now_ms);
}

/* ---- the store's rows ---- */

bool model_read_job_head(struct engine *e, uint64_t id, struct job_head *ret)
{
    struct key k;
    struct slice value;
    struct dec d;
    struct record r;
    if (engine_get(e, TABLE_JOB, key_u64(&k, id), &value) != 0)
        return false;
    if (!frame_open(TABLE_JOB, key_slice(&k), value, &d) || !job_decode(&d, &r))
        model_fail("the row of job %llu is damaged", ull(id));
    *ret = r.head;
    return true;
}

struct counts {
    uint64_t ready, stopping, blocked, owner;
    struct group_state stored;
};

static struct counts *counts_of_group(struct counts all[NAMES][GROUP_NAMES], struct slice key)
{
    struct slice queue, name;
    int q =
        key_group_split(key, &queue, &name) ? find_name_index(queue, queue_names, NAMES) : NO_NAME;
    int g = q == NO_NAME ? NO_NAME : find_name_index(name, group_names, GROUP_NAMES);
    if (g == NO_NAME)
        model_fail("the store has a group that nobody named");
    return &all[q][g];
}

static bool is_group_of_handler(struct slice key)
{
    return memmem(key.data, key.len, HANDLER_GROUP_PREFIX, strlen(HANDLER_GROUP_PREFIX));
}

static void tally_stopping_job(struct counts *c, const struct known_job *j)
{
    if (!j || !j->ended)
        model_fail("a job is stopping, and has not ended");
    c->stopping++;
    if (j->owns && c->stored.owner == j->id)
        c->owner = j->id;
}

/* Returns the number of rows. */
static uint32_t read_and_count_group_rows(const struct model *m, struct engine *e, enum table table,
                                          struct counts all[NAMES][GROUP_NAMES])
{
    struct cursor c;
    uint32_t rows = 0;
    if (cursor_open(&c, e, table) != 0)
        model_fail("out of memory");
    for (int error = cursor_seek(&c, SLICE_EMPTY); !error; error = cursor_next(&c), rows++) {
        struct group_record group;
        struct stopping_record stopping;
        struct dec d;
        bool good = frame_open(table, c.key, c.value, &d);
        if (table == TABLE_GROUP && (good = good && group_decode(&d, &group)) &&
            !is_group_of_handler(c.key))
            counts_of_group(all, c.key)->stored = group.state;
        if (table == TABLE_STOPPING && (good = good && stopping_decode(&d, &stopping)) &&
            stopping.group.len && !is_group_of_handler(stopping.group))
            tally_stopping_job(counts_of_group(all, stopping.group),
                               model_find_job(m, key_u64_at(c.key, 0)));
        if (!good)
            model_fail("a row of table %s is damaged", table_name(table));
    }
    cursor_close(&c);
    return rows;
}

void model_flow_check_group_counts(struct model *m, struct engine *e)
{
    struct counts all[NAMES][GROUP_NAMES] = {0};
    (void)read_and_count_group_rows(m, e, TABLE_GROUP, all);
    (void)read_and_count_group_rows(m, e, TABLE_STOPPING, all);
    LIST_FOREACH (it, &m->alive) {
        const struct known_job *j = CONTAINER_OF(it, const struct known_job, link);
        struct counts *c = j->group == NO_NAME ? NULL : &all[j->queue][j->group];
        if (!c)
            continue;
        c->ready += j->state == JOB_READY;
        c->blocked += j->blocked;
        c->owner = j->owns ? j->id : c->owner;
    }
    for (int i = 0; i < NAMES * GROUP_NAMES; i++) {
        const struct counts *c = &all[i / GROUP_NAMES][i % GROUP_NAMES];
        const struct group_state *s = &c->stored;
        if (s->active != c->ready + c->stopping || s->blocked != c->blocked || s->owner != c->owner)
            model_fail("%s is stored with %llu active, %llu blocked and owner %llu; it has %llu "
                       "ready, %llu stopping, %llu blocked and owner %llu",
                       m->limits.groups[i / GROUP_NAMES][i % GROUP_NAMES].name, ull(s->active),
                       ull(s->blocked), ull(s->owner), ull(c->ready), ull(c->stopping),
                       ull(c->blocked), ull(c->owner));
        m->groups[i / GROUP_NAMES][i % GROUP_NAMES] = *s;
    }
}

void model_verify_store(struct engine *e)
{
    struct verify v = {.engine = e};
    if (verify_records(&v) != 0 || v.problems > 0)
        model_fail("the store does not verify: %s", v.first);
}

void model_check_group_tables_empty(const struct model *m, struct engine *e)
{
    static const enum table tables[] = {TABLE_GROUP, TABLE_LINE, TABLE_TURN, TABLE_STOPPING};
    struct counts all[NAMES][GROUP_NAMES] = {0};
    uint32_t limited = 0;
    for (int i = 0; i < NAMES * GROUP_NAMES; i++)
        limited += limit_is_set(&m->limits.groups[i / GROUP_NAMES][i % GROUP_NAMES].stored);
    for (size_t i = 0; i < sizeof tables / sizeof tables[0]; i++) {
        uint32_t rows = read_and_count_group_rows(m, e, tables[i], all),
                 expected = i == 0 ? limited : 0;
        if (tables[i] == TABLE_TURN) /* when each batch is to be deleted */
            expected = (uint32_t)m->batches_begun;
        if (rows != expected)
            model_fail("table %s is left with %u rows, not %u", table_name(tables[i]), rows,
                       expected);
    }
}
