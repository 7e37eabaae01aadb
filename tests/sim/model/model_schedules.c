/* model_schedules.c: keeps each schedule's ledger as it was committed, and checks the core's
 * replies and memory against it. */
#include "tests/sim/model/model_schedules.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/core/state.h"
#include "proto/base/err.h"
#include "proto/wire/wire.h"
#include "tests/sim/model/model_retries.h"

static unsigned long long ull(uint64_t value)
{
    return value;
}

void model_schedules_init(struct model *m)
{
    idmap_init(&m->schedules);
}

void model_schedules_fini(struct model *m)
{
    size_t at = 0;
    for (struct known_schedule *s; (s = idmap_next(&m->schedules, &at, NULL));) {
        size_t row = 0;
        for (struct known_row *r; (r = idmap_next(&s->rows, &row, NULL));)
            free(r);
        idmap_fini(&s->rows);
        free(s);
    }
    idmap_fini(&m->schedules);
}

struct known_schedule *model_find_schedule(const struct model *m, uint32_t number)
{
    return idmap_get(&m->schedules, number);
}

static struct known_schedule *find_live_schedule(const struct model *m, uint32_t number)
{
    struct known_schedule *s = model_find_schedule(m, number);
    return s && !s->dropped ? s : NULL;
}

/* ---- what is committed ---- */

static struct known_schedule *add_schedule(struct model *m, uint32_t number)
{
    struct known_schedule *s = calloc(1, sizeof *s);
    if (!s || idmap_put(&m->schedules, number, s) != 0)
        model_fail("out of memory");
    s->number = number;
    idmap_init(&s->rows);
    return s;
}

void model_on_schedule_committed(struct model *m, const struct op *op)
{
    struct msg_schedule def;
    uint32_t number = op->schedule.schedule;
    struct known_schedule *s = model_find_schedule(m, number);
    if (s && s->dropped)
        model_fail("schedule %u changes after its end", number);
    if (op->schedule.drop) {
        if (!s)
            model_fail("schedule %u ends and never was", number);
        s->dropped = true;
        m->judged++;
        return;
    }
    if (wire_decode_schedule(op->schedule.definition, &def, NULL, 0) != 0)
        model_fail("schedule %u is stored otherwise than it was put", number);
    if (!s)
        s = add_schedule(m, number);
    snprintf(s->name, sizeof s->name, "%.*s", SLICE_FMT(def.name));
    s->overlap = (uint8_t)def.overlap;
    s->group = def.group_key.len ? def.group_key.data[1] - '0' : NO_NAME;
}

void model_on_schedule_state_committed(struct model *m, const struct op *op)
{
    struct known_schedule *s = find_live_schedule(m, op->schedule_state.schedule);
    if (!s || op->result != 0)
        model_fail("schedule %u changes and is not there", op->schedule_state.schedule);
    s->paused = op->schedule_state.paused;
    if (s->through_ms < op->schedule_state.owed_from_ms)
        s->through_ms = op->schedule_state.owed_from_ms;
}

/* Counts the schedule's unfinished runs that its overlap rule has to consider. */
static uint32_t count_live_runs(const struct model *m, uint32_t number)
{
    uint32_t alive = 0;
    LIST_FOREACH (it, &m->alive) {
        alive += CONTAINER_OF(it, const struct known_job, link)->counts_for == number;
    }
    return alive;
}

static bool must_run_alone(const struct known_schedule *s, const struct verdict_op *v)
{
    return v->over & 1u << VERDICT_WAITING || (v->chained && s->overlap != OVERLAP_ALLOW);
}

static void check_no_overlap(const struct model *m, const struct known_schedule *s,
                             const struct verdict_op *v)
{
    if (must_run_alone(s, v) && count_live_runs(m, s->number) > 0)
        model_fail("schedule %s: %llu is fired, and a run before it has not ended", s->name,
                   ull(v->row.nominal_ms));
}

static void check_verdict_may_change(const struct known_schedule *s, const struct known_row *r,
                                     const struct verdict_op *v)
{
    if (r->row.verdict == VERDICT_FIRED || r->row.verdict == VERDICT_SKIPPED ||
        !(v->over >> r->row.verdict & 1))
        model_fail("schedule %s: %llu was judged before: %s, now %s", s->name,
                   ull(v->row.nominal_ms), fire_verdict_name(r->row.verdict),
                   fire_verdict_name(v->row.verdict));
    if (r->row.verdict == VERDICT_WAITING &&
        (v->row.verdict != VERDICT_FIRED || v->row.reason != r->row.reason))
        model_fail("schedule %s: %llu waited, and is not fired for the same reason", s->name,
                   ull(v->row.nominal_ms));
}

static void record_ledger_row(struct known_schedule *s, const struct verdict_op *v)
{
    struct known_row *r = idmap_get(&s->rows, v->row.nominal_ms);
    if (r) {
        check_verdict_may_change(s, r, v);
        s->waiting_rows -= r->row.verdict == VERDICT_WAITING;
    } else {
        r = calloc(1, sizeof *r);
        if (!r || idmap_put(&s->rows, v->row.nominal_ms, r) != 0)
            model_fail("out of memory");
        s->row_count++;
    }
    r->row = v->row;
    r->ever |= (uint8_t)(1u << v->row.verdict);
    s->waiting_rows += v->row.verdict == VERDICT_WAITING;
    if (s->waiting_rows > 1)
        model_fail("schedule %s: two runs wait", s->name);
}

static void tally_verdict(struct model *m, const struct verdict_op *v, int result)
{
    uint8_t as = result == 0               ? v->row.verdict
                 : result == MUSTER_EINUSE ? (uint8_t)VERDICT_KNOWN
                 : result == MUSTER_ESTATE ? (uint8_t)VERDICT_BEHIND
                                           : (uint8_t)VERDICT_FULL;
    m->verdicts[as]++;
    m->judged++;
    m->started += result == 0 && v->over & 1u << VERDICT_WAITING;
}

static void check_and_record_verdict(struct model *m, const struct verdict_op *v, int result)
{
    struct known_schedule *s = find_live_schedule(m, v->schedule);
    if (result == 0 && !s)
        model_fail("schedule %u is fired and is not there", v->schedule);
    if (result == 0 && v->chained && v->previous_ms != s->through_ms)
        model_fail("schedule %s: %llu is judged after %llu, and %llu was the last", s->name,
                   ull(v->row.nominal_ms), ull(v->previous_ms), ull(s->through_ms));
    if (result == 0)
        record_ledger_row(s, v);
    if (s && v->row.verdict == VERDICT_FIRED)
        s->owes_run = false;
    tally_verdict(m, v, result);
    if (s && v->chained && (result == 0 || result == MUSTER_EINUSE))
        s->through_ms = v->row.nominal_ms;
}

void model_on_verdict_committed(struct model *m, const struct op *op)
{
    const struct verdict_op *v = op->verdict.verdict;
    if (v->row.verdict == VERDICT_FIRED)
        model_fail("schedule %u: %llu is fired without a job", v->schedule, ull(v->row.nominal_ms));
    model_retries_check_skip(m, v);
    check_and_record_verdict(m, v, op->result);
}

void model_on_fired_verdict_committed(struct model *m, const struct op *op)
{
    const struct verdict_op *v = op->submit.verdict;
    const struct known_schedule *s = find_live_schedule(m, v->schedule);
    if (v->row.verdict != VERDICT_FIRED || v->row.job != op->submit.first_id ||
        op->submit.count != 1)
        model_fail("schedule %u: a job is no run of it", v->schedule);
    if (op->result == 0 && s)
        check_no_overlap(m, s, v);
    check_and_record_verdict(m, v, op->result);
}

void model_link_job_to_schedule(struct model *m, const struct op *op, struct known_job *j)
{
    const struct verdict_op *v = op->submit.verdict;
    const struct known_schedule *s = find_live_schedule(m, v->schedule);
    j->schedule = v->schedule;
    j->nominal_ms = v->row.nominal_ms;
    j->counts_for = s->overlap == OVERLAP_ALLOW ? 0 : s->number;
    j->alone_at = must_run_alone(s, v) ? ++m->moment : 0;
    j->manual = v->row.reason != REASON_DUE;
    if (j->group != s->group)
        model_fail("schedule %s: a run is not in its group", s->name);
    snprintf(j->args, sizeof j->args, "%.8s@%llu", s->name, ull(v->row.nominal_ms));
}

/* A parked run that is retried counts for whichever schedule has the name now. */
void model_set_overlap_by_parking(const struct model *m, struct known_job *j, bool parked)
{
    size_t at = 0;
    size_t name = strcspn(j->args, "@");
    j->counts_for = 0;
    for (const struct known_schedule *s; (s = idmap_next(&m->schedules, &at, NULL));)
        if (j->schedule && !parked && !s->dropped && s->overlap != OVERLAP_ALLOW &&
            strlen(s->name) == name && memcmp(s->name, j->args, name) == 0)
            j->counts_for = s->number;
}

/* ---- what the core sends ---- */

/* Deleted schedules of that name are included, since a reply may be sent after the deletion. */
static const struct known_schedule *next_schedule_named(const struct model *m, const char *name,
                                                        size_t *cursor)
{
    for (const struct known_schedule *s; (s = idmap_next(&m->schedules, cursor, NULL));)
        if (strcmp(s->name, name) == 0)
            return s;
    return NULL;
}

static bool had_verdict(const struct model *m, const char *name, uint64_t nominal_ms,
                        uint8_t verdicts)
{
    size_t cursor = 0;
    for (const struct known_schedule *s; (s = next_schedule_named(m, name, &cursor));) {
        const struct known_row *r = idmap_get(&s->rows, nominal_ms);
        if (r && r->ever & verdicts)
            return true;
    }
    return false;
}

static uint64_t highest_through_ms(const struct model *m, const char *name)
{
    uint64_t highest = 0;
    size_t cursor = 0;
    for (const struct known_schedule *s; (s = next_schedule_named(m, name, &cursor));)
        if (s->through_ms > highest)
            highest = s->through_ms;
    return highest;
}

void model_check_fire_reply(const struct model *m, const struct fire_reply *told)
{
    uint8_t bit = (uint8_t)(1u << told->verdict);
    bool by_hand = told->mode == FIRE_TRIGGER; /* the core chooses a trigger's nominal time */
    if (told->verdict < VERDICT_STORED_COUNT && !by_hand &&
        !had_verdict(m, told->name, told->nominal_ms, bit))
        model_fail("schedule %s: %llu is told to be %s, and that is not stored", told->name,
                   ull(told->nominal_ms), fire_verdict_name(told->verdict));
    if (told->verdict == VERDICT_KNOWN && told->mode == FIRE_DUE &&
        highest_through_ms(m, told->name) < told->nominal_ms)
        model_fail("schedule %s: %llu is told to be known, and nothing of it is stored", told->name,
                   ull(told->nominal_ms));
    if (told->verdict == VERDICT_KNOWN && told->mode == FIRE_BACKFILL &&
        !had_verdict(m, told->name, told->nominal_ms, 0xff))
        model_fail("schedule %s: %llu is told to be known, and has no row", told->name,
                   ull(told->nominal_ms));
    model_check_through_ms(m, told->name, told->through_ms);
}

void model_check_through_ms(const struct model *m, const char *name, uint64_t through_ms)
{
    uint64_t highest = highest_through_ms(m, name);
    if (through_ms > highest)
        model_fail("schedule %s is told to be judged up to %llu, and is up to %llu", name,
                   ull(through_ms), ull(highest));
}

static void check_ledger_page(const struct known_schedule *s, const struct op *read, uint32_t limit)
{
    uint32_t count = s->row_count < limit ? s->row_count : limit;
    if (read->ledger.count != count || read->ledger.more != (s->row_count > limit))
        model_fail("schedule %s: its ledger has %u rows, and %u are shown", s->name, s->row_count,
                   read->ledger.count);
    for (uint32_t i = 0; i < count; i++) {
        const struct ledger_row *row = &read->ledger.rows[i];
        const struct known_row *r = idmap_get(&s->rows, row->nominal_ms);
        if (!r || r->row.verdict != row->verdict || r->row.job != row->job ||
            r->row.reason != row->reason || r->row.count != row->count)
            model_fail("schedule %s: the row of %llu is not as it was stored", s->name,
                       ull(row->nominal_ms));
    }
}

void model_check_ledger_reply(const struct model *m, const char *name, const struct op *read,
                              uint32_t limit, bool now)
{
    size_t cursor = 0;
    for (uint32_t i = 0; i < read->ledger.count; i++)
        if (!had_verdict(m, name, read->ledger.rows[i].nominal_ms,
                         (uint8_t)(1u << read->ledger.rows[i].verdict)))
            model_fail("schedule %s: a row of %llu is shown that was never stored", name,
                       ull(read->ledger.rows[i].nominal_ms));
    for (const struct known_schedule *s; now && (s = next_schedule_named(m, name, &cursor));)
        if (!s->dropped)
            check_ledger_page(s, read, limit);
}

void model_check_schedule_event(const struct model *m, const struct action *a)
{
    static const uint8_t verdicts[TOPIC_COUNT] = {
        [TOPIC_SCHEDULE_FIRED] = 1u << VERDICT_FIRED,
        [TOPIC_SCHEDULE_SKIPPED] = 1u << VERDICT_SKIPPED,
        [TOPIC_SCHEDULE_MISSED] = 1u << VERDICT_MISSED,
    };
    char name[32];
    snprintf(name, sizeof name, "%.*s", SLICE_FMT(a->event.schedule));
    uint8_t verdict = verdicts[a->event.topic];
    if (verdict && !had_verdict(m, name, a->event.nominal_ms, verdict))
        model_fail("the feed tells of schedule %s at %llu, and nothing of it is stored", name,
                   ull(a->event.nominal_ms));
}

/* ---- checks while the store is idle ---- */

static void check_live_runs_match_model(const struct model *m, const struct schedule *s)
{
    uint32_t known = 0;
    for (uint32_t i = 0; i < s->run_count; i++) {
        const struct known_job *j = model_find_job(m, s->runs[i]);
        bool its = j && (j->schedule == s->number || j->counts_for == s->number);
        const struct job *job = job_find(m->core, s->runs[i]);
        bool may_run = s->has_unreported || (job && job->place == PLACE_STOPPING);
        if (j && j->ended && j->state == JOB_CANCELLED && may_run)
            continue;
        if (!its || j->ended || j->state == JOB_PARKED)
            model_fail("schedule %.*s takes job %llu for a run of its that is alive",
                       SLICE_FMT(s->name), ull(s->runs[i]));
        known += j->counts_for == s->number;
    }
    if (known != count_live_runs(m, s->number))
        model_fail("schedule %.*s knows of %u runs that are alive, and there are %u",
                   SLICE_FMT(s->name), known, count_live_runs(m, s->number));
}

static void check_schedule_matches_model(const struct model *m, const struct schedule *s)
{
    const struct known_schedule *k = find_live_schedule(m, s->number);
    if (!k)
        model_fail("schedule %.*s is not stored", SLICE_FMT(s->name));
    if (s->through_ms != k->through_ms || s->kept_ms != k->through_ms)
        model_fail("schedule %s is judged up to %llu, and memory has %llu, %llu", k->name,
                   ull(k->through_ms), ull(s->through_ms), ull(s->kept_ms));
    if (s->paused != k->paused || s->def.overlap != k->overlap)
        model_fail("schedule %s is another one in memory", k->name);
    const struct known_row *r = idmap_get(&k->rows, s->waiting_ms);
    bool waits = r && r->row.verdict == VERDICT_WAITING;
    if ((s->waiting_ms != 0) != waits || k->waiting_rows != waits)
        model_fail("schedule %s: %llu waits in memory, %u in the store", k->name,
                   ull(s->waiting_ms), k->waiting_rows);
    r = s->last.judged_ms ? idmap_get(&k->rows, s->last.nominal_ms) : NULL;
    if (s->last.judged_ms && !r)
        model_fail("schedule %s: the last row, of %llu, is not stored", k->name,
                   ull(s->last.nominal_ms));
    check_live_runs_match_model(m, s);
}

void model_schedules_compare_with_core(const struct model *m, const struct core *core)
{
    size_t at = 0;
    uint32_t count = 0;
    for (const struct schedule *s; (s = idmap_next(&core->schedules.by_number, &at, NULL));)
        check_schedule_matches_model(m, s);
    at = 0;
    for (const struct known_schedule *s; (s = idmap_next(&m->schedules, &at, NULL));)
        count += !s->dropped;
    if (count != core->schedules.by_number.count)
        model_fail("%u schedules are stored, and %zu in memory", count,
                   core->schedules.by_number.count);
}

void model_check_no_run_is_owed(const struct model *m)
{
    size_t at = 0;
    for (const struct known_schedule *s; (s = idmap_next(&m->schedules, &at, NULL));)
        if (s->owes_run)
            model_fail("schedule %s: a run is parked, and no other takes its place", s->name);
}

void model_check_no_run_waits(const struct model *m)
{
    size_t at = 0;
    for (const struct known_schedule *s; (s = idmap_next(&m->schedules, &at, NULL));)
        if (!s->dropped && !s->paused && s->waiting_rows) /* a request to pause may come late */
            model_fail("schedule %s: a run still waits, and all jobs have ended", s->name);
}
