/* model_steps.c: checks that a job is asleep exactly while it snoozes for an open step. Once both
 * the snooze and the signal are committed, the job must be due, in the store and in the core. */
#include "tests/sim/model/model_steps.h"

#include "tests/sim/model/model_flow.h"

#define VERIFY_EVERY 16 /* writes of steps between checks of the whole store */

/* A write that advances the job resets its failures. The broker does that only so often, so the
 * check is limited to jobs with few attempts. */
static void check_step_write_by_run(struct known_job *j, const struct step_request *request)
{
    bool advances = request->type != STEP_RUN || request->state != STEP_OPEN;
    if (request->run != j->run)
        model_fail("job %s has a step written by run %u, in run %u", j->args, request->run, j->run);
    if (advances && j->failures && !(j->flags & JOB_SPENT) && j->attempts + 1 < ADVANCES_MAX)
        model_fail("job %s has written a step, and its failures are not forgiven", j->args);
    j->expires_ms = 0;
}

void model_steps_on_write(struct model *m, const struct op *op)
{
    const struct step_request *request = op->step.request;
    struct known_job *j = model_find_job(m, request->id);
    bool timed_out = op->result == MUSTER_ETOOLATE; /* a late signal may store the timeout */
    if (!j || j->ended || (op->result != 0 && !timed_out))
        return;
    int index = request->name.data[1] - '0';
    j->has_steps = true;
    m->step_writes++;
    m->verify_due |= j->state == JOB_PARKED || m->step_writes % VERIFY_EVERY == 0;
    if (request->run)
        check_step_write_by_run(j, request);
    if (request->run && step_is_open_wait(op->step.list.steps))
        j->wait = (struct known_wait){.run = request->run, .step = index};
    else if (j->wait.run && j->wait.step == index && !j->wait.closed)
        j->wait.closed = request->run || timed_out ? CLOSED_BY_TIME : CLOSED_BY_SIGNAL;
}

void model_steps_on_update(struct known_job *j, const struct op *op)
{
    const struct attempt *a = op->update.attempt;
    j->wait.snoozes = a && a->outcome == ATTEMPT_SNOOZED && a->run == j->wait.run;
    if (op->update.from_start) {
        j->has_steps = false;
        j->wait = (struct known_wait){0};
    }
}

static bool is_woken_by_signal(const struct known_job *j)
{
    return j->wait.snoozes && j->wait.closed == CLOSED_BY_SIGNAL;
}

static void check_stored_step_flags(const struct model *m, const struct known_job *j,
                                    const struct job_head *h)
{
    bool asleep = j->wait.snoozes && !j->wait.closed;
    if (j->has_steps != ((h->flags & JOB_STEPS) != 0))
        model_fail("job %s is stored %s JOB_STEPS", j->args, j->has_steps ? "without" : "with");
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
        const struct known_job *j = CONTAINER_OF(it, const struct known_job, link);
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
    }
}
