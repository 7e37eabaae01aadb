/* model_steps.c: checks that a job is asleep exactly while it snoozes for an open step. Once both
 * the snooze and the signal are committed, the job must be due, in the store and in the core. */
#include "tests/sim/model/model_steps.h"

#include <stdio.h>

#include "proto/base/text/text.h"
#include "tests/sim/model/model_flow.h"
#include "tests/sim/model/model_step_rows.h"

#define VERIFY_EVERY 16 /* writes of steps between checks of the whole store */

/* A write that advances the job resets its failures. The broker does that only so often, so the
 * check is limited to jobs with few attempts. */
static void check_step_write_by_run(struct known_job *j, const struct step_request *request)
{
    bool is_call = request->type == STEP_CALL;
    bool advances = is_call ? j->steps[step_name_index(request->name)].first_run == request->run
                            : request->type != STEP_RUN || request->state != STEP_OPEN;
    bool reset_due =
        advances && j->failures && !(j->flags & JOB_SPENT) && j->attempts + 1 < ADVANCES_MAX;
    if (request->run != j->run)
        model_fail("job %s has a step written by run %u, in run %u", j->args, request->run, j->run);
    if (reset_due && !is_call)
        model_fail("job %s has written a step, and its failures are not forgiven", j->args);
    j->reset_due = reset_due; /* for a call, a later commit does it */
    j->expires_ms = 0;
}

void model_steps_on_write(struct model *m, const struct op *op)
{
    const struct step_request *request = op->step.request;
    struct known_job *j = model_find_job(m, request->id);
    if (!j || j->ended || (request->run && op->result == MUSTER_ESTATE))
        return;
    int expected =
        request->run ? model_rows_write(m, j, request) : model_rows_signal(m, j, request);
    if (op->result != expected)
        model_fail("step %.*s of job %s answers %s with %s, not %s", SLICE_FMT(request->name),
                   j->args, request->run ? "a run" : "a signal", err_code(op->result),
                   err_code(expected));
    j->steps_changed = true;
    m->step_writes++;
    m->verify_due |= j->state == JOB_PARKED || m->step_writes % VERIFY_EVERY == 0;
    if (request->run && op->result == 0)
        check_step_write_by_run(j, request);
}

void model_steps_on_update(struct known_job *j, const struct op *op)
{
    const struct attempt *a = op->update.attempt;
    j->wait.snoozes = a && a->outcome == ATTEMPT_SNOOZED && a->run == j->wait.run;
    j->reset_due = false;
    j->steps_changed |= j->step_count || op->update.from_start;
    model_rows_on_update(j, op);
}

static bool is_in_open_call(const struct known_job *j, struct slice batch)
{
    const struct known_step *s = j->wait.step;
    char id[JOB_ID_TEXT_BYTES], name[BATCH_NAME_BYTES];
    if (j->wait.run != j->run || s->type != STEP_CALL || !model_step_is_open(s))
        return false;
    job_id_format(j->id, id);
    snprintf(name, sizeof name, "%s/%u.%u", id, s->first_run, s->number);
    return slice_is(batch, name);
}

/* A seed has too few jobs to reach the bound for calls. */
uint64_t model_queue_room(const struct model *m, const struct op *op)
{
    const struct job_spec *spec = op->submit.spec;
    uint64_t room = op->submit.max_waiting;
    if (!room)
        return UINT64_MAX;
    LIST_FOREACH (it, &m->alive) {
        const struct known_job *j = CONTAINER_OF(it, const struct known_job, link);
        if (j->queue != m->lanes[op->submit.lane].queue)
            continue;
        if (is_in_open_call(j, spec->batch.len ? spec->batch : spec->after))
            return UINT64_MAX;
        room -= room && j->state != JOB_PARKED;
    }
    return room;
}

static bool is_woken_by_signal(const struct known_job *j)
{
    return j->wait.snoozes && j->wait.step->signalled_ms;
}

static void check_stored_step_flags(const struct model *m, const struct known_job *j,
                                    const struct job_head *h)
{
    bool asleep = j->wait.snoozes && model_step_is_open(j->wait.step);
    if ((j->step_count > 0) != ((h->flags & JOB_STEPS) != 0))
        model_fail("job %s is stored %s JOB_STEPS", j->args, j->step_count ? "without" : "with");
    if (asleep != ((h->flags & JOB_ASLEEP) != 0))
        model_fail("job %s is stored %s JOB_ASLEEP", j->args, asleep ? "without" : "with");
    if (is_woken_by_signal(j) && (h->delay_ms || (h->due_ms > m->wall_ms && !m->clock_set)))
        model_fail("job %s has got its signal, and is not stored as due", j->args);
}

void model_steps_check_store(struct model *m, struct engine *e)
{
    struct job_head head;
    if (!m->step_writes)
        return;
    LIST_FOREACH (it, &m->alive) {
        struct known_job *j = CONTAINER_OF(it, struct known_job, link);
        if (j->steps_changed)
            model_rows_check_store(j, e);
        j->steps_changed = false;
        bool has_row = model_read_job_head(e, j->id, &head);
        check_stored_step_flags(m, j, has_row ? &head : &(struct job_head){0});
    }
    if (m->verify_due)
        model_verify_store(e);
    m->verify_due = false;
}

void model_steps_check_idle(const struct model *m)
{
    LIST_FOREACH (it, &m->alive) {
        const struct known_job *j = CONTAINER_OF(it, const struct known_job, link);
        if (is_woken_by_signal(j) && !m->clock_set)
            model_fail("job %s has got its signal, and the core lets it sleep", j->args);
        if (j->reset_due)
            model_fail("job %s has begun a call, and its failures are not forgiven", j->args);
    }
}
