/* model_retries.c: see the header. */
#include "tests/sim/model/model_retries.h"

#include "broker/core/state.h"
#include "tests/sim/model/model_flow.h"
#include "tests/sim/model/model_schedules.h"

static bool may_only_await_retry(const struct known_job *j)
{
    return j->retry.failed && !j->retry.has_checkpoint && j->step_count == 0;
}

static bool surely_only_awaits_retry(const struct known_job *j)
{
    return may_only_await_retry(j) && !j->retry.may_have_checkpoint && j->granted_run < j->run;
}

/* ---- runs of schedules ---- */

static bool are_all_giving_way(const struct model *m, const uint64_t *runs, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        const struct known_job *j = model_find_job(m, runs[i]);
        if (!j || j->ended || j->manual || !j->retry.seen_idle || !surely_only_awaits_retry(j))
            return false;
    }
    return count > 0;
}

void model_retries_check_skip(const struct model *m, const struct verdict_op *v)
{
    if (v->chained && v->row.reason == REASON_OVERLAP && !v->waiting_ms &&
        are_all_giving_way(m, v->runs, v->run_count))
        model_fail("schedule %u skips a time for runs that only wait for retries", v->schedule);
}

static bool holds_up_waiting_run(const struct model *m, const struct known_job *j)
{
    const struct schedule *s = idmap_get(&m->core->schedules.runs, j->id);
    const struct known_schedule *known = s ? model_find_schedule(m, s->number) : NULL;
    const struct known_row *next = known ? idmap_get(&known->rows, s->waiting_ms) : NULL;
    return next && next->row.reason == REASON_DUE && !known->paused &&
           are_all_giving_way(m, s->runs, s->run_count);
}

static void check_run_may_be_parked(struct model *m, const struct known_job *j)
{
    struct known_schedule *s = model_find_schedule(m, j->counts_for);
    if (!j->schedule || j->manual || !j->retry.failed || j->retry.has_checkpoint ||
        j->retry.had_steps || j->granted_run == j->run)
        model_fail("job %s loses its retries, and does not only wait for one", j->args);
    if (s && !s->waiting_rows)
        s->owes_run = true;
}

/* ---- unique keys ---- */

static bool keeps_its_order(const struct known_job *j)
{
    return j->ordered && j->group < NAMES;
}

static bool is_newer_version(const struct known_job *newer, const struct known_job *old)
{
    return newer->unique == old->unique && newer->lane == old->lane && newer->id > old->id;
}

static void compare_versions(const struct model *m, struct known_job *old,
                             const struct known_job *newer)
{
    bool due = newer->state == JOB_READY || newer->blocked;
    if (!due || old->state == JOB_PARKED || keeps_its_order(old))
        return;
    bool sure = !m->key_revived[old->queue][old->kind][old->unique] && !newer->expires_ms;
    old->retry.may_be_overtaken = true;
    old->retry.overtaken |= sure && newer->start_stored;
    old->retry.may_be_superseded |= may_only_await_retry(old);
    old->retry.must_be_superseded |= sure && surely_only_awaits_retry(old);
}

void model_retries_on_job_changed(struct model *m, struct known_job *j)
{
    if (j->unique == NO_NAME)
        return;
    LIST_FOREACH (it, &m->alive) {
        struct known_job *other = CONTAINER_OF(it, struct known_job, link);
        if (is_newer_version(j, other))
            compare_versions(m, other, j);
        else if (is_newer_version(other, j))
            compare_versions(m, j, other);
    }
    j->retry.may_be_superseded |= j->retry.may_be_overtaken && may_only_await_retry(j);
    j->retry.must_be_superseded |= j->retry.overtaken && surely_only_awaits_retry(j);
}

/* ---- changes ---- */

void model_retries_on_update(struct model *m, struct known_job *j, const struct op *op)
{
    const struct job_head *h = op->update.stored.id ? &op->update.stored : &op->update.head;
    struct known_retry *r = &j->retry;
    if (h->state == JOB_PARKED && j->state != JOB_PARKED && !op->update.attempt)
        check_run_may_be_parked(m, j);
    if (r->must_be_superseded && j->state == JOB_SCHEDULED && job_is_due(h))
        model_fail("job %s is retried, and a newer one with its unique key was due", j->args);
    if (j->unique != NO_NAME && j->state == JOB_PARKED && h->state != JOB_PARKED)
        m->key_revived[j->queue][j->kind][j->unique] = true;
    if (op->update.from_start)
        r->has_checkpoint = false;
    if (h->state == JOB_PARKED)
        r->may_be_overtaken = r->overtaken = r->may_be_superseded = r->must_be_superseded = false;
    if (op->update.attempt || h->run != j->run) {
        r->failed = op->update.cause == CAUSE_FAILED && h->state == JOB_SCHEDULED;
        r->must_be_superseded = false;
    }
    r->had_steps = j->step_count > 0;
    r->seen_idle = false;
}

void model_retries_on_end(struct model *m, struct known_job *j, const struct end_row *row)
{
    if (row->by_hand)
        j->cancelled_at = ++m->moment;
    if (slice_is(row->code, "superseded")) {
        if (!j->retry.may_be_superseded || row->ran)
            model_fail("job %s is superseded without a reason", j->args);
    } else if (j->schedule && row->state == JOB_CANCELLED && !row->by_hand && !row->attempt) {
        check_run_may_be_parked(m, j);
    }
}

bool model_retries_must_give_way(const struct model *m, struct known_job *j)
{
    const struct job *job = job_find(m->core, j->id);
    j->retry.seen_idle = !job || (!job->session && job->place != PLACE_DOUBT);
    return j->retry.must_be_superseded || holds_up_waiting_run(m, j);
}
