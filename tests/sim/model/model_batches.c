/* model_batches.c: checks which jobs a batch of jobs accepts, when its waiters are released, and
 * its stored counts. */
#include "tests/sim/model/model_batches.h"

#include "broker/store/flow/flow_rows.h"
#include "broker/store/tables/record.h"
#include "tests/sim/model/model_flow.h"

static unsigned long long ull(uint64_t value)
{
    return value;
}

static int lowest_bit(uint64_t set)
{
    return __builtin_ctzll(set);
}

static uint64_t parse_batch_set(struct slice names)
{
    uint64_t set = 0;
    while (names.len)
        set |= 1ull << (unsigned)batch_name_index(job_batch_names_shift(&names)) % JOB_BATCHES;
    return set;
}

/* ---- the rules ---- */

static bool batch_can_never_complete(const struct known_batch *b)
{
    return b->lost || b->cancelled;
}

static bool is_sealed_and_idle(const struct known_batch *b)
{
    return b->sealed && !b->alive.pending;
}

static bool batch_is_completed(const struct known_batch *b)
{
    return is_sealed_and_idle(b) && !b->cancelled && b->completed == b->members;
}

static bool batch_has_ended(const struct known_batch *b)
{
    return batch_is_completed(b) || (is_sealed_and_idle(b) && batch_can_never_complete(b));
}

enum fate { WAITS, GOES, IS_CANCELLED };

static enum fate waiter_fate(const struct model *m, const struct known_job *j)
{
    bool completed = true, still = true, spoilt = false, parked = false;
    for (uint64_t rest = j->after; rest; rest &= rest - 1) {
        const struct known_batch *b = &m->batches[lowest_bit(rest)];
        completed &= batch_is_completed(b);
        still &= is_sealed_and_idle(b);
        spoilt |= batch_can_never_complete(b);
        parked |= b->alive.parked > 0;
    }
    if (j->run_if == RUN_IF_ENDED)
        return still ? GOES : WAITS;
    if (j->run_if == RUN_IF_FAILED)
        return spoilt || parked ? GOES : completed ? IS_CANCELLED : WAITS;
    return completed ? GOES : spoilt ? IS_CANCELLED : WAITS;
}

static void recount_live_members(struct model *m)
{
    for (int n = 0; n < JOB_BATCHES; n++)
        memset(&m->batches[n].alive, 0, sizeof m->batches[n].alive);
    LIST_FOREACH (it, &m->stopping) {
        m->batches[CONTAINER_OF(it, struct known_job, link)->batch].alive.pending++;
    }
    LIST_FOREACH (it, &m->alive) {
        const struct known_job *j = CONTAINER_OF(it, const struct known_job, link);
        for (uint64_t rest = j->after; rest; rest &= rest - 1)
            m->batches[lowest_bit(rest)].alive.waiters++;
        if (j->batch == NO_NAME)
            continue;
        m->batches[j->batch].alive.pending += j->state != JOB_PARKED;
        m->batches[j->batch].alive.parked += j->state == JOB_PARKED;
        m->batches[j->batch].alive.awaited |= j->awaits ? j->after : 0;
    }
}

/* Returns `set` and all batches that its members wait for, directly or indirectly. With `now`, only
 * current waits count; otherwise, past ones do, too. */
static uint64_t add_transitively_awaited_batches(const struct model *m, uint64_t set, bool now)
{
    for (uint64_t before = 0; before != set;) {
        before = set;
        for (uint64_t rest = before; rest; rest &= rest - 1)
            set |= now ? m->batches[lowest_bit(rest)].alive.awaited
                       : m->batches[lowest_bit(rest)].ever_awaited;
    }
    return set;
}

/* ---- submits ---- */

static bool may_form_batch_cycle(const struct model *m, int own, uint64_t after)
{
    bool older = set_has(after, own);
    for (uint64_t rest = m->batches[own].sealed ? after : 0; rest; rest &= rest - 1) {
        uint64_t all = batch_is_completed(&m->batches[lowest_bit(rest)])
                           ? 0
                           : add_transitively_awaited_batches(m, 1ull << lowest_bit(rest), false);
        for (; all; all &= all - 1)
            older |= m->batches[lowest_bit(all)].age &&
                     m->batches[lowest_bit(all)].age <= m->batches[own].age;
    }
    return older;
}

/* Returns the batch that records which file an imported job came from. */
static int batch_number_of_import(const struct job_spec *spec)
{
    return lowest_bit(parse_batch_set(spec->batch.len ? spec->batch : spec->after));
}

/* Returns a bit for each reason why the batches must refuse the submit's new jobs. */
static unsigned required_refusals(const struct model *m, const struct op *op)
{
    uint64_t after = parse_batch_set(op->submit.spec->after);
    int own = batch_name_index(op->submit.spec->batch);
    unsigned must = 0;
    for (uint64_t rest = after; rest; rest &= rest - 1)
        if (m->batches[lowest_bit(rest)].members < op->submit.terms.expect)
            must |= 1u << SUBMIT_TOO_FEW_MEMBERS;
    if (own != NO_NAME && (m->batches[own].cancelled || is_sealed_and_idle(&m->batches[own])))
        must |= 1u << SUBMIT_BATCH_ENDED;
    if (own != NO_NAME && set_has(add_transitively_awaited_batches(m, after, true), own))
        must |= 1u << SUBMIT_BATCH_CYCLE;
    return must;
}

/* Returns a bit for each outcome that job `at` may have, unless it is a duplicate by its key. */
static unsigned allowed_outcomes(const struct model *m, const struct op *op, uint32_t at)
{
    const struct job_spec *spec = op->submit.spec;
    uint64_t source = op->submit.terms.source;
    int own = batch_name_index(spec->batch);
    unsigned must = required_refusals(m, op), may = 0;
    if (source) {
        const struct known_batch *b = &m->batches[batch_number_of_import(spec)];
        uint64_t position = op->submit.terms.position + at;
        if ((b->age && b->source != source) || position > b->position)
            must |= 1u << SUBMIT_BATCH_CONFLICT;
        else if (position < b->position)
            return 1u << SUBMIT_DUPLICATE;
    }
    if (own != NO_NAME && may_form_batch_cycle(m, own, parse_batch_set(spec->after)))
        may = 1u << SUBMIT_BATCH_CYCLE;
    return may | (must ? must : 1u << SUBMIT_NEW);
}

static struct known_batch *get_or_begin_batch(struct model *m, int n)
{
    if (!m->batches[n].age)
        m->batches[n].age = ++m->batches_begun;
    return &m->batches[n];
}

static void record_new_member_or_waiter(struct model *m, const struct op *op)
{
    const struct job_spec *spec = op->submit.spec;
    uint64_t after = parse_batch_set(spec->after);
    if (spec->batch.len) {
        struct known_batch *own = get_or_begin_batch(m, batch_name_index(spec->batch));
        own->members++;
        own->ever_awaited |= after;
    }
    for (uint64_t rest = after; rest; rest &= rest - 1)
        get_or_begin_batch(m, lowest_bit(rest))->sealed = true;
    if (op->submit.terms.source) {
        m->batches[batch_number_of_import(spec)].source = op->submit.terms.source;
        m->batches[batch_number_of_import(spec)].position++;
    }
}

void model_batches_on_submit(struct model *m, const struct op *op, uint32_t at, uint8_t outcome,
                             uint64_t id)
{
    const struct job_spec *spec = op->submit.spec;
    if (!spec->batch.len && !spec->after.len && outcome <= SUBMIT_CONFLICT)
        return;
    if (outcome == SUBMIT_QUEUE_FULL)
        return;
    const struct known_job *earlier = outcome == SUBMIT_DUPLICATE ? model_find_job(m, id) : NULL;
    if (earlier && !earlier->ended && spec->batch.len &&
        earlier->batch != batch_name_index(spec->batch))
        model_fail("job %s stands in for a member of a batch that it is not in", earlier->args);
    if (id && (outcome == SUBMIT_DUPLICATE || outcome == SUBMIT_CONFLICT))
        return;
    recount_live_members(m);
    unsigned allowed = allowed_outcomes(m, op, at);
    if (!(allowed >> outcome & 1) || (id != 0) != (outcome == SUBMIT_NEW))
        model_fail("job %u of SUBMIT %llu, in \"%.*s\" after \"%.*s\", has outcome %u and ID "
                   "%llu; allowed are the bits %#x",
                   at, ull(op->submit.number), SLICE_FMT(spec->batch), SLICE_FMT(spec->after),
                   outcome, ull(id), allowed);
    if (outcome == SUBMIT_NEW)
        record_new_member_or_waiter(m, op);
    /* An import that is submitted a second time seals its batch, too. */
    bool accepted =
        outcome == SUBMIT_NEW || (outcome == SUBMIT_DUPLICATE && !required_refusals(m, op));
    if (accepted && spec->batch.len && op->submit.terms.seal && at + 1 == op->submit.count)
        m->batches[batch_name_index(spec->batch)].sealed = true;
}

void model_batches_init_job(struct known_job *j, const struct job_spec *spec)
{
    j->batch = batch_name_index(spec->batch);
    j->after = parse_batch_set(spec->after);
    j->awaits = j->after != 0;
    j->run_if = (uint8_t)spec->run_if;
    j->keep_result = spec->keep_result;
}

/* ---- changes ---- */

/* Notes which waiters' conditions hold now. A waiter that is released and then blocked in its group
 * is seen only after the transaction, when its condition may no longer hold. */
static void mark_releasable_waiters(struct model *m, bool anew)
{
    recount_live_members(m);
    LIST_FOREACH (it, &m->alive) {
        struct known_job *j = CONTAINER_OF(it, struct known_job, link);
        j->might_go = j->awaits && ((j->might_go && !anew) || waiter_fate(m, j) == GOES);
    }
}

void model_batches_set_state(struct model *m, struct known_job *j, uint8_t state, uint32_t flags)
{
    if (flags & JOB_AWAITS && (!j->awaits || state != JOB_SCHEDULED))
        model_fail("job %s waits for its batches %s", j->args,
                   j->awaits ? "and is not scheduled" : "a second time");
    if (!j->awaits)
        return;
    recount_live_members(m);
    j->unwanted = flags & JOB_UNWANTED;
    j->in_line = flags & JOB_AWAITS && flags & JOB_BLOCKED;
    if (j->unwanted && waiter_fate(m, j) != IS_CANCELLED)
        model_fail("job %s is to be cancelled, and its batches give no reason", j->args);
    if (j->unwanted || flags & JOB_AWAITS)
        return;
    if (waiter_fate(m, j) != GOES && !(j->group != NO_NAME && j->might_go))
        model_fail("job %s goes, and its condition does not hold", j->args);
    j->awaits = false;
    j->went_at = ++m->moment;
}

void model_batches_on_end(struct model *m, struct known_job *j, const struct end_row *row)
{
    bool not_needed = slice_is(row->code, "not_needed");
    bool by_batch = not_needed || slice_is(row->code, "batch_failed");
    if (by_batch && (!j->awaits || waiter_fate(m, j) != IS_CANCELLED ||
                     not_needed != (j->run_if == RUN_IF_FAILED) || row->state != JOB_CANCELLED))
        model_fail("job %s ends with %.*s, and its batches give no reason", j->args,
                   SLICE_FMT(row->code));
    if (j->batch == NO_NAME)
        return;
    struct known_batch *b = &m->batches[j->batch];
    bool completed = row->state == JOB_COMPLETED;
    b->completed += completed || not_needed;
    b->lost += !completed && !not_needed;
    *(m->disk_full ? &b->results_dropped : &b->results) += completed && j->keep_result;
    j->ended_at = ++m->moment;
    j->seen_running = row->ran;
    if (row->by_hand && (row->ran || row->doubt))
        list_push_back(&m->stopping, &j->link);
    recount_live_members(m);
}

void model_batches_on_cancel(struct model *m, struct slice pattern)
{
    bool prefix = pattern.data[pattern.len - 1] == '*';
    for (int n = 0; n < JOB_BATCHES; n++) {
        struct known_batch *b = &m->batches[n];
        bool named = prefix ? memcmp(batch_names[n], pattern.data, pattern.len - 1) == 0
                            : n == batch_name_index(pattern);
        if (named && b->age && !(prefix ? batch_has_ended(b) : batch_is_completed(b)))
            b->cancelled = b->sealed = true;
    }
}

void model_update_stopping_and_releasable(struct model *m, const struct op *op)
{
    LIST_FOREACH_SAFE (it, &m->stopping) {
        struct known_job *j = CONTAINER_OF(it, struct known_job, link);
        bool reported = op->type == OP_STOPPED && op->stopped.id == j->id;
        j->seen_running |= reported;
        if (reported ? !op->stopped.goes_on
                     : op->type == OP_UNBLOCK && op->unblock.settle && !j->seen_running)
            list_remove(it);
    }
    if (m->batches_begun)
        mark_releasable_waiters(m, false);
}

void model_batches_on_crash(struct model *m)
{
    LIST_FOREACH (it, &m->stopping) {
        CONTAINER_OF(it, struct known_job, link)->seen_running = false;
    }
}

void model_batches_check_idle(const struct model *m)
{
    LIST_FOREACH (it, &m->alive) {
        const struct known_job *j = CONTAINER_OF(it, const struct known_job, link);
        if (j->awaits && (j->unwanted || (j->in_line && waiter_fate(m, j) != WAITS)))
            model_fail("the store is idle, and job %s could %s", j->args,
                       waiter_fate(m, j) == GOES ? "go" : "be cancelled");
    }
}

/* ---- the store's rows ---- */

static void sync_waiter_from_store(struct model *m, struct engine *e, struct known_job *j)
{
    struct job_head head;
    if (!model_read_job_head(e, j->id, &head))
        model_fail("waiter %s has no row", j->args);
    if (head.state != j->state)
        model_fail("waiter %s is %s, and the core was not told", j->args,
                   job_state_name(head.state));
    model_batches_set_state(m, j, head.state, head.flags);
    j->blocked = head.flags & JOB_BLOCKED && !j->awaits;
}

static void check_batch_row_matches_model(int n, const struct known_batch *b,
                                          const struct job_batch *row)
{
    const struct {
        const char *name;
        uint64_t stored, counted;
    } counts[] = {{"row", row->number != 0, b->age != 0},
                  {"sealed", row->sealed_ms != 0, b->sealed},
                  {"cancelled", row->cancelled, b->cancelled},
                  {"ended", row->ended_ms != 0, batch_has_ended(b)},
                  {"members", row->members, b->members},
                  {"pending", row->pending, b->alive.pending},
                  {"parked", row->parked, b->alive.parked},
                  {"completed", row->completed, b->completed},
                  {"lost", row->lost, b->lost},
                  {"waiters", row->waiters, b->alive.waiters},
                  {"results", row->results, b->results},
                  {"results_dropped", row->results_dropped, b->results_dropped},
                  {"source", row->source, b->source},
                  {"position", row->position, b->position}};
    for (size_t i = 0; i < sizeof counts / sizeof counts[0]; i++)
        if (counts[i].stored != counts[i].counted)
            model_fail("batch %s is stored with %s %llu, and a recount gives %llu", batch_names[n],
                       counts[i].name, ull(counts[i].stored), ull(counts[i].counted));
}

/* Returns the number of rows in the table. If `rows` is not NULL, decodes them into it as
 * batches. */
static uint64_t count_rows_and_decode_batches(struct engine *e, enum table table,
                                              struct job_batch *rows)
{
    struct cursor c;
    struct dec d;
    uint64_t count = 0;
    if (cursor_open(&c, e, table) != 0)
        model_fail("out of memory");
    for (int error = cursor_seek(&c, SLICE_EMPTY); !error; error = cursor_next(&c), count++)
        if (rows && (!frame_open(table, c.key, c.value, &d) ||
                     !job_batch_decode(&d, &rows[batch_name_index(c.key)])))
            model_fail("the row of batch %.*s is damaged", SLICE_FMT(c.key));
    cursor_close(&c);
    return count;
}

void model_batches_sync_and_check(struct model *m, struct engine *e)
{
    struct job_batch rows[JOB_BATCHES] = {0};
    uint64_t results = 0;
    if (!m->batches_begun || m->batches_may_go)
        return;
    mark_releasable_waiters(m, false);
    LIST_FOREACH (it, &m->alive) {
        struct known_job *j = CONTAINER_OF(it, struct known_job, link);
        if (j->awaits)
            sync_waiter_from_store(m, e, j);
    }
    mark_releasable_waiters(m, true);
    (void)count_rows_and_decode_batches(e, TABLE_BATCH, rows);
    for (int n = 0; n < JOB_BATCHES; n++) {
        if (m->batches[n].age || rows[n].number)
            check_batch_row_matches_model(n, &m->batches[n], &rows[n]);
        results += m->batches[n].results;
    }
    if (count_rows_and_decode_batches(e, TABLE_RESULT, NULL) != results)
        model_fail("the store does not have the %llu results that were kept", ull(results));
}

void model_batches_check_gone(struct engine *e)
{
    static const enum table tables[] = {TABLE_BATCH, TABLE_RESULT, TABLE_LINE, TABLE_TURN};
    for (size_t i = 0; i < sizeof tables / sizeof tables[0]; i++)
        if (count_rows_and_decode_batches(e, tables[i], NULL) > 0)
            model_fail("table %s has rows a day after the last job", table_name(tables[i]));
    if (count_rows_and_decode_batches(e, TABLE_UNFINISHED, NULL) > 1) /* the totals */
        model_fail("a batch is unfinished a day after the last job");
}
