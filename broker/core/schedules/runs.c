/* runs.c: unfinished runs of schedules, which `overlap` depends on. A parked run counts as
 * ended, and a cancelled one only once it has stopped. */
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
    if (s->run_count == 0) /* both say something about one of the runs */
        s->has_delayed_run = s->has_unreported = false;
}

void run_remove(struct core *core, struct schedule *s, uint64_t id)
{
    run_drop(core, s, id);
    if (s->waiting_ms)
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

static void store_runs(struct core *core, struct schedule *s)
{
    uint64_t *runs = runs_copy(core, s);
    struct op *op = schedule_store_state(core, s);
    op->schedule_state.runs = runs;
    op->schedule_state.run_count = s->run_count;
}

void run_revived(struct core *core, struct slice schedule, uint64_t id)
{
    struct schedule *s = strmap_get(&core->schedules.by_name, schedule);
    if (!s || s->def.overlap == OVERLAP_ALLOW || idmap_get(&core->schedules.runs, id))
        return;
    uint32_t before = s->run_count;
    if (run_add(core, s, id) != 0)
        core_fail(core, "out of memory for a run of a schedule");
    if (s->run_count > before)
        store_runs(core, s);
}

/* The run also leaves the stored list, or the next start of the broker would wait for it. */
static void remove_stopped(struct core *core, struct schedule *s, uint64_t id)
{
    run_drop(core, s, id);
    store_runs(core, s);
    fire_waiting(core, s);
}

/* After a start of the broker, a cancelled run may go on at a worker that has not reported yet. */
static void remove_unless_unreported(struct core *core, struct schedule *s, uint64_t id)
{
    if (core_knows_runs(core) || s->def.ignore_started) {
        remove_stopped(core, s, id);
        return;
    }
    s->has_unreported = true;
    schedule_revisit(core, s);
}

void run_ended(struct core *core, const struct job *job)
{
    struct schedule *s = idmap_get(&core->schedules.runs, job->head.id);
    if (!s || job->place == PLACE_STOPPING)
        return;
    if (job->head.state == JOB_CANCELLED)
        remove_unless_unreported(core, s, job->head.id);
    else
        run_remove(core, s, job->head.id);
}

void schedule_run_stopped(struct core *core, uint64_t id)
{
    struct schedule *s = idmap_get(&core->schedules.runs, id);
    if (s)
        remove_stopped(core, s, id);
}

void run_delayed(struct core *core, uint64_t id)
{
    struct schedule *s = idmap_get(&core->schedules.runs, id);
    if (!s)
        return;
    s->has_delayed_run = true;
    fire_waiting(core, s);
}

/* ---- reading the runs that matter for overlap ---- */

/* Loads its runs into memory; then the item is judged. */
static void read_runs(struct core *core, struct schedule *s, const struct fire_item *item)
{
    struct request like = {.type = EV_FIRE, .schedule = s->number};
    request_reread_jobs(core, &like, false, s->runs, s->run_count);
    s->reading = true;
    s->held = *item;
    s->held.runs = NULL;
}

void runs_read_again(struct core *core, struct schedule *s)
{
    if (s->reading)
        schedule_revisit(core, s);
    else
        read_runs(core, s, &(struct fire_item){0});
}

void runs_load(struct core *core, struct schedule *s, const struct op *read)
{
    s->has_unreported = false;
    for (uint32_t i = 0; i < read->jobs.count; i++) {
        const struct job_view *view = &read->jobs.views[i];
        bool is_run = idmap_get(&core->schedules.runs, view->id) == s;
        if (is_run && !job_find(core, view->id) && !job_from_view(core, view))
            remove_unless_unreported(core, s, view->id);
    }
}

bool runs_check_unreported(struct core *core, struct schedule *s)
{
    if (s->has_unreported && core_knows_runs(core))
        runs_read_again(core, s);
    else if (s->has_unreported)
        schedule_revisit(core, s);
    return s->has_unreported;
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

/* The ledger was searched for a run that would replace others, and its queue for room. */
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
    if (!s->may_expire || s->run_count == 0)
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

bool runs_drop_started(struct core *core, struct schedule *s, const struct fire_item *item)
{
    if (!s->def.ignore_started || item->overlap != OVERLAP_SKIP)
        return false;
    if (reading_runs(core, s, item))
        return true;
    for (uint32_t i = s->run_count; i-- > 0;) {
        const struct job *job = job_find(core, s->runs[i]);
        if (job && (job->head.attempts > 0 || job_may_be_at_worker(job)))
            run_remove(core, s, job->head.id);
    }
    return s->unstored > 0; /* a run that had waited under queue_one was just submitted */
}

/* ---- making way for a new run ---- */

bool runs_are_at_workers(const struct core *core, const struct schedule *s)
{
    for (uint32_t i = 0; i < s->run_count; i++) {
        const struct job *job = job_find(core, s->runs[i]);
        if (job && job_may_be_at_worker(job))
            return true;
    }
    return false;
}

bool runs_are_all_stopping(const struct core *core, const struct schedule *s)
{
    for (uint32_t i = 0; i < s->run_count; i++) {
        const struct job *job = job_find(core, s->runs[i]);
        if (!job || job->place != PLACE_STOPPING)
            return false;
    }
    return s->run_count > 0;
}

bool runs_may_await_retries(const struct schedule *s)
{
    return s->run_count > 0 && s->has_delayed_run && !s->def.ignore_started;
}

static bool gives_way(const struct job_view *view)
{
    return !(view->head.flags & JOB_MANUAL) && view->attempt_count > 0 &&
           job_only_awaits_retry(&view->head, &view->attempts[view->attempt_count - 1],
                                 view->checkpoint.len > 0);
}

/* Returns NULL unless the view is of a waiting run of this schedule, and is still up to date. */
static struct job *waiting_run_of(const struct core *core, const struct schedule *s,
                                  const struct job_view *view)
{
    struct job *job = job_find(core, view->id);
    bool waits = job && job->changes == 0 && !job->session && job->place != PLACE_DOUBT;
    return waits && idmap_get(&core->schedules.runs, view->id) == s ? job : NULL;
}

bool runs_only_await_retries(const struct core *core, const struct schedule *s,
                             const struct op *read)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < read->jobs.count; i++)
        count += waiting_run_of(core, s, &read->jobs.views[i]) && gives_way(&read->jobs.views[i]);
    return runs_may_await_retries(s) && count == s->run_count;
}

void runs_park(struct core *core, const struct schedule *s, const struct op *read)
{
    for (uint32_t i = 0; i < read->jobs.count; i++) {
        const struct job_view *view = &read->jobs.views[i];
        struct job *job = waiting_run_of(core, s, view);
        if (job)
            change_forgo_retry(core, job, view->code, view->message);
    }
}

void runs_cancel(struct core *core, struct schedule *s)
{
    for (uint32_t i = 0; i < s->run_count; i++) {
        struct job *job = job_find(core, s->runs[i]);
        if (job && job->head.state != JOB_CANCELLED)
            cancel_job(core, job);
    }
}
