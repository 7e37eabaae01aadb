/* model_step_rows.c: derives the rows of steps from the requests alone, and compares them with the
 * store. */
#include "tests/sim/model/model_step_rows.h"

#include <inttypes.h>

#include "broker/store/tables/steps.h"
#include "proto/base/text/words.h"

static unsigned parse_name_set(struct slice names)
{
    unsigned set = 0;
    for (struct slice name; line_take(&names, &name);)
        set |= 1u << step_name_index(name);
    return set;
}

static uint64_t hash_or_zero(struct slice bytes)
{
    return bytes.len ? hash_bytes(bytes) : 0;
}

static bool has_code(const struct known_step *s, const char *code)
{
    return s->outcome.code == hash_bytes(slice_str(code));
}

static struct known_outcome outcome_of(const struct step_request *r)
{
    return (struct known_outcome){r->state, hash_or_zero(r->value), hash_or_zero(r->code)};
}

static bool has_begun_try(const struct known_step *s)
{
    return has_code(s, STEP_CODE_TRYING) || has_code(s, STEP_CODE_LAST_TRY);
}

static void create_if_new(const struct model *m, struct known_job *j, struct known_step *s,
                          const struct step_request *r)
{
    if (s->number)
        return;
    *s = (struct known_step){.number = ++j->step_count, .type = r->type, .first_run = r->run};
    if (r->timeout_ms != STEP_NO_TIMEOUT)
        s->deadline_ms = m->batch_smooth_ms + r->timeout_ms;
}

static bool is_past_deadline(const struct model *m, const struct known_step *s)
{
    return s->deadline_ms && s->deadline_ms <= m->batch_smooth_ms;
}

static void close_if_past_deadline(const struct model *m, struct known_step *s)
{
    if (model_step_is_open(s) && is_past_deadline(m, s))
        s->outcome.state = s->type == STEP_SLEEP ? STEP_DONE : STEP_TIMEOUT;
}

/* ---- waits that name their signals ---- */

static const struct known_step *find_taker(const struct known_job *j, unsigned signal)
{
    for (const struct known_step *s = j->steps; s < j->steps + STEP_NAMES; s++)
        if (s->signalled_ms && s->signals == 1u << signal)
            return s;
    return NULL;
}

static bool are_signals_usable(const struct known_job *j, unsigned signals)
{
    bool any_left = false;
    for (unsigned i = 0; i < STEP_NAMES; i++) {
        const struct known_step *s = &j->steps[i];
        if (!(signals >> i & 1))
            continue;
        if (s->number && (s->type != STEP_WAIT || s->signals))
            return false;
        any_left |= !find_taker(j, i);
    }
    return any_left;
}

static void take_earliest_timely_signal(const struct model *m, struct known_job *j,
                                        struct known_step *wait)
{
    const struct known_step *first = NULL;
    for (unsigned i = 0; i < STEP_NAMES; i++) {
        const struct known_step *s = &j->steps[i];
        if (wait->signals >> i & 1 && s->signalled_ms && !find_taker(j, i) &&
            (!first || s->number < first->number))
            first = s;
    }
    uint64_t deadline_wall_ms = wait->deadline_ms + m->batch_wall_ms - m->batch_smooth_ms;
    if (!first || (is_past_deadline(m, wait) && first->signalled_ms >= deadline_wall_ms))
        return;
    wait->outcome = first->outcome;
    wait->signalled_ms = first->signalled_ms;
    wait->signals = 1u << (first - j->steps);
}

/* ---- requests ---- */

int model_rows_write(const struct model *m, struct known_job *j, const struct step_request *r)
{
    struct known_step *s = &j->steps[step_name_index(r->name)];
    unsigned signals = parse_name_set(r->signals);
    bool usable = are_signals_usable(j, signals);
    if (!model_step_is_open(s))
        return s->type == r->type || r->type == STEP_SLEEP ? 0 : MUSTER_EINVAL;
    if (signals && !usable && !is_past_deadline(m, s))
        return MUSTER_EINVAL;
    create_if_new(m, j, s, r);
    s->tries += s->type == STEP_RUN && s->last_run != r->run && !has_begun_try(s) &&
                !has_code(s, STEP_CODE_GIVEN_UP);
    s->last_run = r->run;
    s->signals = signals;
    s->outcome = outcome_of(r);
    if (usable)
        take_earliest_timely_signal(m, j, s);
    close_if_past_deadline(m, s);
    if (s->type != STEP_RUN && model_step_is_open(s))
        j->wait = (struct known_wait){.run = r->run, .step = s};
    return 0;
}

static void close_by_signal(const struct model *m, struct known_step *s,
                            const struct step_request *r)
{
    s->outcome = outcome_of(r);
    s->signalled_ms = m->batch_wall_ms;
}

int model_rows_signal(const struct model *m, struct known_job *j, const struct step_request *r)
{
    unsigned name = step_name_index(r->name);
    struct known_step *s = &j->steps[name], *wait = j->wait.step;
    const struct known_step *earlier = s->signalled_ms ? s : find_taker(j, name);
    struct known_outcome sent = outcome_of(r);
    if (s->signals || (s->number && s->type == STEP_RUN))
        return MUSTER_ECONFLICT;
    if (earlier)
        return earlier->outcome.value == sent.value && earlier->outcome.code == sent.code
                   ? 0
                   : MUSTER_ECONFLICT;
    close_if_past_deadline(m, s);
    bool passes =
        wait && model_step_is_open(wait) && wait->signals >> name & 1 && !is_past_deadline(m, wait);
    if (!model_step_is_open(s) && !passes)
        return MUSTER_ETOOLATE;
    if (m->disk_full)
        return m->disk_full;
    create_if_new(m, j, s, r);
    if (model_step_is_open(s))
        close_by_signal(m, s, r);
    if (passes) {
        close_by_signal(m, wait, r);
        wait->signals = 1u << name;
    }
    return 0;
}

/* ---- changes of the job ---- */

static void fail_begun_tries(struct known_job *j, const struct attempt *a)
{
    bool fatal = slice_is(a->code, "timeout") || slice_is(a->code, "stalled") ||
                 slice_is(a->code, "process_died");
    if (!fatal || slice_is(a->message, RUN_UNREPORTED_TEXT))
        return;
    for (struct known_step *s = j->steps; s < j->steps + STEP_NAMES; s++) {
        if (!has_begun_try(s) || s->last_run != a->run)
            continue;
        s->outcome.state = has_code(s, STEP_CODE_LAST_TRY) ? STEP_FAILED : STEP_OPEN;
        s->outcome.code = hash_bytes(a->code);
    }
}

static void start_over(struct known_job *j, const struct op *op)
{
    uint32_t run = op->update.head.run;
    struct known_step keys = j->steps[KEYS_STEP];
    if (op->update.new_keys) {
        const uint8_t msgpack[] = {0xce, 0, 0, (uint8_t)(run >> 8), (uint8_t)run};
        if (run <= j->granted_run)
            model_fail("job %s gets the keys of run %u, which has begun already", j->args, run);
        keys = (struct known_step){.number = 1, .first_run = run, .outcome.state = STEP_DONE};
        keys.outcome.value = hash_bytes(slice_of(msgpack, sizeof msgpack));
    }
    memset(j->steps, 0, sizeof j->steps);
    j->steps[KEYS_STEP] = keys;
    j->step_count = keys.number;
    j->wait = (struct known_wait){0};
}

void model_rows_on_update(struct known_job *j, const struct op *op)
{
    if (op->update.from_start)
        start_over(j, op);
    else if (op->update.attempt)
        fail_begun_tries(j, op->update.attempt);
}

/* ---- the store ---- */

static void check_row(const struct known_job *j, unsigned name, const struct step *row)
{
    const struct known_step *s = &j->steps[name];
    const struct {
        const char *name;
        uint64_t stored, expected;
    } fields[] = {{"number", row->number, s->number},
                  {"type", row->type, s->type},
                  {"state", row->state, s->outcome.state},
                  {"first run", row->first_run, s->first_run},
                  {"last run", row->last_run, s->last_run},
                  {"tries", row->tries, s->tries},
                  {"deadline", row->deadline_ms, s->deadline_ms},
                  {"set of signals", parse_name_set(row->signals), s->signals},
                  {"value's hash", hash_or_zero(row->value), s->outcome.value},
                  {"code's hash", hash_or_zero(row->code), s->outcome.code}};
    for (size_t i = 0; i < sizeof fields / sizeof fields[0]; i++)
        if (fields[i].stored != fields[i].expected)
            model_fail("step %s of job %s is stored with %s %" PRIu64 ", not %" PRIu64,
                       step_names[name], j->args, fields[i].name, fields[i].stored,
                       fields[i].expected);
}

void model_rows_check_store(const struct known_job *j, struct engine *e)
{
    for (unsigned i = 0; i < STEP_NAMES; i++) {
        struct key k;
        struct step row = {0};
        struct slice value, key = key_step(&k, j->id, slice_str(step_names[i]));
        if (engine_get(e, TABLE_STEP, key, &value) == 0 && !step_row_decode(key, value, &row))
            model_fail("step %s of job %s is damaged", step_names[i], j->args);
        check_row(j, i, &row);
    }
}
