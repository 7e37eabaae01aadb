/* runs.c: unfinished runs of schedules, which `overlap` depends on. A parked run counts as
 * ended. */
#include <stdlib.h>

#include "broker/core/hooks.h"
#include "broker/core/schedules/inner.h"

int run_add(struct core *core, struct schedule *s, uint64_t id)
{
    if (s->run_count >= SCHEDULE_RUNS_MAX)
        return 0;
    if (s->run_count == s->run_cap) {
        uint32_t cap = s->run_cap ? s->run_cap * 2 : 1;
        uint64_t *runs = realloc(s->runs, cap * sizeof *runs);
        if (!runs)
            return MUSTER_ENOMEM;
        s->runs = runs;
        s->run_cap = cap;
    }
    int error = idmap_put(&core->schedules.runs, id, s);
    if (!error)
        s->runs[s->run_count++] = id;
    return error;
}

void run_drop(struct core *core, struct schedule *s, uint64_t id)
{
    for (uint32_t i = 0; i < s->run_count; i++) {
        if (s->runs[i] != id)
            continue;
        memmove(&s->runs[i], &s->runs[i + 1], (s->run_count - i - 1) * sizeof s->runs[0]);
        s->run_count--;
        idmap_remove(&core->schedules.runs, id);
        break;
    }
}

void run_remove(struct core *core, struct schedule *s, uint64_t id)
{
    run_drop(core, s, id);
    if (s->run_count == 0 && s->waiting_ms)
        fire_waiting(core, s);
}

void runs_forget(struct core *core, struct schedule *s)
{
    for (uint32_t i = 0; i < s->run_count; i++)
        idmap_remove(&core->schedules.runs, s->runs[i]);
    free(s->runs);
    s->runs = NULL;
    s->run_count = s->run_cap = 0;
}

uint64_t *runs_copy(struct core *core, const struct schedule *s)
{
    uint64_t *copy = batch_alloc(core_batch(core), (s->run_count + 1) * sizeof *copy);
    if (!copy)
        core_fail(core, "out of memory for a run of a schedule");
    else if (s->run_count)
        memcpy(copy, s->runs, s->run_count * sizeof *copy);
    return copy;
}

void run_revived(struct core *core, struct slice schedule, uint64_t id)
{
    struct schedule *s = strmap_get(&core->schedules.by_name, schedule);
    if (!s || s->def.overlap == OVERLAP_ALLOW || idmap_get(&core->schedules.runs, id))
        return;
    uint32_t before = s->run_count;
    if (run_add(core, s, id) != 0)
        core_fail(core, "out of memory for a run of a schedule");
    if (s->run_count == before)
        return;
    uint64_t *runs = runs_copy(core, s);
    struct op *op = schedule_store_state(core, s);
    op->schedule_state.runs = runs;
    op->schedule_state.run_count = s->run_count;
}

void run_ended(struct core *core, uint64_t id)
{
    struct schedule *s = idmap_get(&core->schedules.runs, id);
    if (s)
        run_remove(core, s, id);
}

/* ---- reading the runs that matter for overlap ---- */

/* Loads its runs into memory; then the item is judged. */
static void read_runs(struct core *core, struct schedule *s, const struct fire_item *item)
{
    struct request like = {.type = EV_FIRE, .schedule = s->number};
    request_reread_jobs(core, &like, false, s->runs, s->run_count);
    s->reading = true;
    s->held = *item;
}

/* Whether some runs are not in memory yet. */
static bool reading_runs(struct core *core, struct schedule *s, const struct fire_item *item)
{
    bool missing = false;
    for (uint32_t i = 0; i < s->run_count; i++)
        missing = missing || !job_find(core, s->runs[i]);
    if (missing && !s->reading)
        read_runs(core, s, item);
    return missing || s->reading;
}

bool runs_read_row(struct core *core, struct schedule *s, const struct fire_item *item)
{
    if (s->reading || s->looked_ms == item->nominal_ms)
        return s->reading;
    struct request *r = batch_alloc(core_batch(core), sizeof *r);
    if (!r) {
        core_fail(core, "out of memory for a run of a schedule");
        return true;
    }
    r->schedule = s->number;
    struct slice queue = core_keep(core, s->def.queue);
    struct op *op = core_op(core, OP_LEDGER);
    op->ledger.schedule = s->number;
    op->ledger.queue = queue;
    op->ledger.from_ms = item->nominal_ms;
    op->ledger.before_ms = item->nominal_ms + 1;
    op->ledger.limit = 1;
    op->owner = r;
    s->looked_ms = item->nominal_ms;
    read_runs(core, s, item);
    return true;
}

/* The ledger was searched for a run that would cancel others, and its queue for room. */
void on_stored_ledger(struct core *core, struct op *op)
{
    const struct request *r = op->owner;
    struct schedule *s = idmap_get(&core->schedules.by_number, r->schedule);
    if (!s || !s->reading)
        return;
    s->looked_full = op->ledger.full;
    /* a missed one that this run replaces does not count */
    s->looked_has_row = op->ledger.count > 0 && !(s->held.over >> op->ledger.rows[0].verdict & 1);
}

bool runs_expire(struct core *core, struct schedule *s, const struct fire_item *item)
{
    bool any = false;
    if (!s->may_expire || item->overlap == OVERLAP_ALLOW || s->run_count == 0)
        return false;
    if (reading_runs(core, s, item))
        return true;
    for (uint32_t i = 0; i < s->run_count; i++) {
        struct job *job = job_find(core, s->runs[i]);
        if (!job || !is_waiting_and_overdue(core, job))
            continue;
        change_overdue(core, job);
        any = true;
    }
    return any;
}

/* A job in doubt counts as started, because one run too many does less harm than a skipped one. */
static bool has_started(const struct job *job)
{
    return job->head.attempts > 0 || job->place == PLACE_OUT || job->place == PLACE_DOUBT;
}

bool runs_drop_started(struct core *core, struct schedule *s, const struct fire_item *item)
{
    if (!s->def.ignore_started || item->overlap != OVERLAP_SKIP)
        return false;
    if (reading_runs(core, s, item))
        return true;
    for (uint32_t i = s->run_count; i-- > 0;) {
        const struct job *job = job_find(core, s->runs[i]);
        if (job && has_started(job))
            run_remove(core, s, job->head.id);
    }
    return s->unstored > 0; /* a run that had waited under queue_one was just submitted */
}

void runs_cancel(struct core *core, struct schedule *s)
{
    for (uint32_t i = 0; i < s->run_count; i++) {
        struct job *job = job_find(core, s->runs[i]);
        if (job)
            cancel_job(core, job);
    }
}
