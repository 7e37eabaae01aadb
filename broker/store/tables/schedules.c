/* schedules.c: the definitions and states of schedules, and verdicts on their nominal times. A
 * schedule's number is never reused. */
#include "broker/store/inner.h"
#include "broker/store/tables/meta.h"

int schedule_state_get(struct store *s, uint32_t number, struct schedule_state *ret)
{
    struct key k;
    struct dec d;
    struct slice key = key_u32(&k, number);
    int error = row_get(s, TABLE_SCHEDULE_STATE, key, &d);
    if (error)
        return error;
    return schedule_state_decode(&d, ret) ? 0 : store_damaged(s, TABLE_SCHEDULE_STATE, key);
}

static int put_state(struct store *s, uint32_t number, const struct schedule_state *state)
{
    struct key k;
    struct enc e;
    int error = row_begin(s, schedule_state_bound(state), &e);
    if (error)
        return error;
    schedule_state_encode(&e, state);
    return row_put(s, &e, TABLE_SCHEDULE_STATE, key_u32(&k, number), PUT_SET);
}

/* ---- put, drop, pause ---- */

static int put_definition(struct store *s, const struct op *op)
{
    struct key k;
    struct enc e;
    struct schedule_record r = {.name = op->schedule.name,
                                .source = op->schedule.source,
                                .definition = op->schedule.definition};
    int error = row_begin(s, schedule_bound(&r), &e);
    if (error)
        return error;
    schedule_encode(&e, &r);
    return row_put(s, &e, TABLE_SCHEDULE, key_u32(&k, op->schedule.schedule), PUT_SET);
}

/* Creates the state of a new schedule, since every schedule must have one. */
static int put_schedule(struct store *s, const struct op *op)
{
    struct key k;
    struct dec d;
    struct schedule_state state;
    uint32_t number = op->schedule.schedule;
    int error = schedule_state_get(s, number, &state);
    if (error == MUSTER_ENOTFOUND) {
        error = row_get(s, TABLE_SCHEDULE_GONE, key_u32(&k, number), &d);
        if (!error)
            return store_misuse(s, "a schedule has a number that was another's", number);
        state = (struct schedule_state){.forgotten.from_ms = s->now_ms};
        if (error == MUSTER_ENOTFOUND)
            error = put_state(s, number, &state);
    }
    if (error)
        return error;
    if (number > s->schedule_high_new)
        s->schedule_high_new = number;
    return put_definition(s, op);
}

/* Its ledger is deleted later, in parts. */
static int drop_schedule(struct store *s, struct op *op)
{
    struct key k;
    uint32_t number = op->schedule.schedule;
    int error = row_del(s, TABLE_SCHEDULE, key_u32(&k, number));
    if (error == MUSTER_ENOTFOUND) {
        op->result = MUSTER_ENOTFOUND;
        return 0;
    }
    if (!error)
        error = row_drop(s, TABLE_SCHEDULE_STATE, key_u32(&k, number));
    return error ? error : row_put_empty(s, TABLE_SCHEDULE_GONE, key_u32(&k, number));
}

static int put_source(struct store *s, const struct op *op)
{
    struct key k = {0};
    struct enc e;
    struct slice hashes = op->schedule.definition;
    key_add_bytes(&k, slice_str(META_SOURCE));
    key_add_bytes(&k, op->schedule.source);
    if (op->schedule.drop)
        return row_drop(s, TABLE_META, key_slice(&k));
    int error = row_begin(s, hashes.len, &e);
    if (error)
        return error;
    enc_raw(&e, hashes);
    return row_put(s, &e, TABLE_META, key_slice(&k), PUT_SET);
}

int op_schedule(struct store *s, struct batch *b, struct op *op)
{
    (void)b;
    if (op->schedule.schedule == 0 && op->schedule.source.len && !op->schedule.name.len)
        return put_source(s, op);
    bool named = op->schedule.drop || op->schedule.name.len;
    if (op->schedule.schedule == 0 || !named)
        return store_misuse(s, "a schedule without a number or name", op->schedule.schedule);
    return op->schedule.drop ? drop_schedule(s, op) : put_schedule(s, op);
}

/* The ids lie in memory that the next operation reuses. */
static int take_runs(struct store *s, const uint64_t *runs, uint32_t count,
                     struct schedule_state *state)
{
    buf_reset(&s->gather);
    for (uint32_t i = 0; i < count; i++)
        buf_u64(&s->gather, runs[i]);
    if (s->gather.error)
        return store_nomem(s);
    state->runs = buf_slice(&s->gather);
    return 0;
}

int op_schedule_state(struct store *s, struct batch *b, struct op *op)
{
    (void)b;
    struct schedule_state state;
    uint32_t number = op->schedule_state.schedule;
    int error = schedule_state_get(s, number, &state);
    if (error == MUSTER_ENOTFOUND) {
        op->result = MUSTER_ENOTFOUND;
        return 0;
    }
    if (error)
        return error;
    state.paused = op->schedule_state.paused;
    if (state.through_ms < op->schedule_state.owed_from_ms)
        state.through_ms = op->schedule_state.owed_from_ms;
    if (op->schedule_state.runs)
        error = take_runs(s, op->schedule_state.runs, op->schedule_state.run_count, &state);
    return error ? error : put_state(s, number, &state);
}

/* ---- verdicts ---- */

static bool verdict_is_one(const struct verdict_op *v)
{
    return v->row.verdict < VERDICT_STORED_COUNT && v->row.reason < REASON_COUNT &&
           v->row.judged_ms != 0;
}

static bool chain_holds(const struct verdict_op *v, const struct schedule_state *state)
{
    return !v->chained ||
           (v->previous_ms == state->through_ms && v->row.nominal_ms > v->previous_ms);
}

/* The time was already judged, and that verdict stands. */
static int pass_by(struct store *s, const struct verdict_op *v, struct schedule_state *state,
                   const struct ledger_row *found)
{
    if (!v->chained)
        return 0;
    state->through_ms = v->row.nominal_ms;
    state->last = *found;
    return put_state(s, v->schedule, state);
}

static int update_missed(struct store *s, uint32_t number, const struct ledger_row *row,
                         struct ledger_row *missed)
{
    if (ledger_row_is_unwanted_miss(row) && row->nominal_ms >= missed->nominal_ms)
        *missed = *row;
    else if (missed->judged_ms && row->nominal_ms == missed->nominal_ms)
        return ledger_find_miss(s, number, row->nominal_ms, missed);
    return 0;
}

static int put_verdict(struct store *s, struct verdict_op *v, struct schedule_state *state)
{
    const struct ledger_row *row = &v->row;
    int error = ledger_complete_state(s, v->schedule, state);
    error = error ? error : ledger_put(s, v->schedule, row);
    error = error ? error : update_missed(s, v->schedule, row, &state->missed);
    if (error)
        return error;
    if (v->chained)
        state->through_ms = row->nominal_ms;
    if (v->chained || (state->last.judged_ms && state->last.nominal_ms == row->nominal_ms))
        state->last = *row;
    state->waiting_ms = v->waiting_ms;
    v->missed = state->missed;
    error = ledger_trim(s, v->schedule, v->keep_ms, state);
    error = error ? error : take_runs(s, v->runs, v->run_count, state);
    return error ? error : put_state(s, v->schedule, state);
}

int verdict_carry_out(struct store *s, struct verdict_op *v, int *ret_result)
{
    struct schedule_state state;
    struct ledger_row found;
    *ret_result = verdict_is_one(v) ? 0 : MUSTER_EINVAL;
    if (*ret_result)
        return 0;
    int error = schedule_state_get(s, v->schedule, &state);
    if (error) {
        *ret_result = error;
        return error == MUSTER_ENOTFOUND ? 0 : error;
    }
    if (!chain_holds(v, &state)) {
        *ret_result = MUSTER_ESTATE;
        return 0;
    }
    error = ledger_get(s, v->schedule, v->row.nominal_ms, &found);
    if (error && error != MUSTER_ENOTFOUND)
        return error;
    if (!error && !(v->over >> found.verdict & 1)) {
        *ret_result = MUSTER_EINUSE;
        return pass_by(s, v, &state, &found);
    }
    return put_verdict(s, v, &state);
}

int verdict_queue_full(struct store *s, struct verdict_op *fired, int *ret_result)
{
    struct verdict_op v = *fired;
    *ret_result = 0;
    v.run_count -= v.run_count && v.runs[v.run_count - 1] == v.row.job;
    ledger_row_set_queue_full(&v.row);
    int error = full_queue_counts_as_missed(&v) ? verdict_carry_out(s, &v, ret_result) : 0;
    fired->missed = v.missed;
    if (!*ret_result)
        *ret_result = MUSTER_EQUEUE_FULL;
    return error;
}

/* Ledger rows take space and free none, so they are refused like jobs when there is none. */
int op_verdict(struct store *s, struct batch *b, struct op *op)
{
    (void)b;
    op->result = s->refuse;
    return s->refuse ? 0 : verdict_carry_out(s, op->verdict.verdict, &op->result);
}
