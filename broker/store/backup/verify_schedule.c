/* verify_schedule.c: checks the rows of schedules: each has a definition and a state, or was
 * dropped and only has a ledger. */
#include <stdlib.h>

#include "broker/store/backup/verify.h"
#include "broker/store/tables/keys.h"

/* Names must be unique. */
static int note_name(struct verify *v, struct slice key, uint32_t number, struct slice name)
{
    const struct schedule_tally *other = strmap_get(&v->schedules, name);
    if (other) {
        verify_problem(v, TABLE_SCHEDULE, key, "schedule %u has the same name",
                       (unsigned)other->number);
        return 0;
    }
    struct schedule_tally *t = malloc(sizeof(*t) + name.len);
    if (!t)
        return MUSTER_ENOMEM;
    *t = (struct schedule_tally){.number = number};
    t->name = slice_of(memcpy(t + 1, name.data, name.len), name.len);
    if (strmap_put(&v->schedules, t->name, t) == 0)
        return 0;
    free(t);
    return MUSTER_ENOMEM;
}

/* *ret: whether the schedule has a row in `table`. */
static int is_in(struct verify *v, enum table table, uint32_t number, bool *ret)
{
    struct key k;
    struct slice value;
    int error = engine_get(v->engine, table, key_u32(&k, number), &value);
    *ret = !error;
    return error == MUSTER_ENOTFOUND ? 0 : error;
}

int verify_schedule(struct verify *v, struct slice key, struct slice value)
{
    struct dec d;
    struct schedule_record r;
    bool has_state;
    uint32_t number = key.len == 4 ? key_u32_at(key, 0) : 0;
    if (number == 0 || !frame_open(TABLE_SCHEDULE, key, value, &d) || !schedule_decode(&d, &r))
        return verify_damaged(v, TABLE_SCHEDULE, key);
    if (number > v->schedule_seen)
        v->schedule_seen = number;
    int error = is_in(v, TABLE_SCHEDULE_STATE, number, &has_state);
    if (error)
        return error;
    if (!has_state)
        verify_problem(v, TABLE_SCHEDULE, key, "the schedule's state is missing");
    if (v->schedule_valid && !v->schedule_valid(r.name, r.definition))
        verify_problem(v, TABLE_SCHEDULE, key, "the schedule's definition cannot be read");
    return note_name(v, key, number, r.name);
}

int verify_schedule_state(struct verify *v, struct slice key, struct slice value)
{
    struct key k;
    struct dec d, row;
    struct schedule_state state;
    struct ledger_row last;
    bool exists, kept;
    if (key.len != 4 || !frame_open(TABLE_SCHEDULE_STATE, key, value, &d) ||
        !schedule_state_decode(&d, &state))
        return verify_damaged(v, TABLE_SCHEDULE_STATE, key);
    uint32_t number = key_u32_at(key, 0);
    int error = is_in(v, TABLE_SCHEDULE, number, &exists);
    if (error)
        return error;
    if (!exists)
        verify_problem(v, TABLE_SCHEDULE_STATE, key,
                       "the record belongs to a schedule that does not exist");
    for (size_t i = 0; i < state.runs.len / 8; i++)
        verify_saw_id(v, slice_u64_at(state.runs, i));
    if (!state.last.judged_ms)
        return 0;
    verify_saw_id(v, state.last.job);
    error =
        verify_look_up(v, TABLE_LEDGER, key_ledger(&k, number, state.last.nominal_ms), &row, &kept);
    if (kept && ledger_decode(&row, state.last.nominal_ms, &last) &&
        (last.verdict != state.last.verdict || last.job != state.last.job))
        verify_problem(v, TABLE_SCHEDULE_STATE, key,
                       "the schedule's last run does not match the ledger");
    return error;
}

int verify_schedule_gone(struct verify *v, struct slice key, struct slice value)
{
    struct dec d;
    bool exists;
    if (key.len != 4 || !frame_open(TABLE_SCHEDULE_GONE, key, value, &d))
        return verify_damaged(v, TABLE_SCHEDULE_GONE, key);
    uint32_t number = key_u32_at(key, 0);
    if (number > v->schedule_seen)
        v->schedule_seen = number;
    int error = is_in(v, TABLE_SCHEDULE, number, &exists);
    if (!error && exists)
        verify_problem(v, TABLE_SCHEDULE_GONE, key, "an existing schedule is marked as deleted");
    return error;
}

/* Rows of the same schedule are adjacent, so it is only looked up once. */
static int schedule_of(struct verify *v, uint32_t number)
{
    bool exists;
    if (v->schedule.number == number)
        return 0;
    int error = is_in(v, TABLE_SCHEDULE, number, &exists);
    if (!error && !exists)
        error = is_in(v, TABLE_SCHEDULE_GONE, number, &exists);
    v->schedule.number = number;
    v->schedule.exists = exists;
    return error;
}

int verify_ledger(struct verify *v, struct slice key, struct slice value)
{
    struct dec d;
    struct ledger_row row;
    if (key.len != KEY_LEDGER_BYTES || !frame_open(TABLE_LEDGER, key, value, &d) ||
        !ledger_decode(&d, key_u64_at(key, 4), &row))
        return verify_damaged(v, TABLE_LEDGER, key);
    verify_saw_id(v, row.job);
    int error = schedule_of(v, key_u32_at(key, 0));
    if (!error && !v->schedule.exists)
        verify_problem(v, TABLE_LEDGER, key,
                       "the record belongs to a schedule that does not exist");
    return error;
}
