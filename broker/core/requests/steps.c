/* steps.c: requests about a job's durable steps. The store keeps the steps and decides when a job
 * wakes up. The core only checks that a run is going on, and follows the store. */
#include "broker/core/requests/inner.h"

/* A step's value counts as one row of read cost per this many bytes, which limits the bytes that
 * wait for the store. */
#define BYTES_PER_ROW 256

static bool leaves_open(const struct step_request *request, enum step_type type)
{
    return request->type == type && request->state == STEP_OPEN;
}

/* Returns false, and sends a refusal, if the job is in memory and the request's run is not its
 * current one. */
static bool check_run_is_current(struct core *core, const struct event *e, const struct job *job)
{
    const struct step_request *request = &e->step.request;
    enum ignore_reason why =
        job ? result_refused(core, job, request->run, job->session, e->access) : WHY_NONE;
    if (why == WHY_NONE)
        return true;
    report_ignored(core, why, request->id, request->run);
    struct action *a = core_emit(core, ACT_REPLY_CODE, e->route, e->request);
    a->reply.error = MUSTER_ESTATE;
    a->reply.text = STEP_NOT_RUNNING_TEXT; /* the reason could reveal a job of another queue */
    return false;
}

/* `job` is NULL if the job is not in memory. */
static void add_step_op(struct core *core, const struct event *e, enum op_type type,
                        const struct job *job)
{
    struct request *owner = request_new(core, e);
    const struct access *access = access_for_store(core, e->access);
    struct step_request *request = batch_alloc(core_batch(core), sizeof *request);
    if (!owner || !request || batch_hold(core_batch(core), e->step.frame) != 0) {
        core_fail(core, "out of memory for a step");
        return;
    }
    *request = e->step.request;
    struct op *op = core_op(core, type);
    op->owner = owner;
    op->access = access;
    op->step.request = request;
    if (job) {
        op->step.known = true;
        op->step.lane = job->head.lane;
        op->step.priority = job->head.priority;
    }
    bool reads_all = type == OP_STEPS || request->signals.len;
    uint64_t rows = reads_all ? STEPS_MAX : 1 + request->value.len / BYTES_PER_ROW;
    core_add_read_cost(core, job ? rows : rows + core->lane_count);
}

void core_on_steps(struct core *core, const struct event *e)
{
    const struct job *job = job_find(core, e->step.request.id);
    if (request_require_session(core, e) && check_run_is_current(core, e, job))
        add_step_op(core, e, OP_STEPS, job);
}

/* Passes a step of the current run to the store. If the step ends or waits, the job's failures and
 * losses are reset; for a call, on_stored_step() decides that. */
void core_on_step(struct core *core, const struct event *e)
{
    struct job *job = job_find(core, e->step.request.id);
    if (!request_require_session(core, e) || !check_run_is_current(core, e, job))
        return;
    /* The run may end before the write is stored, and the job must not expire in between. */
    if (job && (job->place == PLACE_OUT || job->place == PLACE_DOUBT))
        job_set_expiry(core, job, 0);
    if (job && !leaves_open(&e->step.request, STEP_RUN) &&
        !leaves_open(&e->step.request, STEP_CALL))
        change_forgive(core, job);
    add_step_op(core, e, OP_STEP, job);
}

void core_on_signal(struct core *core, const struct event *e)
{
    if (request_require_session(core, e))
        add_step_op(core, e, OP_STEP, job_find(core, e->step.request.id));
}

static void reply_with_steps(struct core *core, const struct op *op)
{
    const struct request *r = op->owner;
    core_emit(core, ACT_REPLY_STEPS, r->route, r->request)->answer.read = op;
}

void on_stored_steps(struct core *core, struct op *op)
{
    reply_with_steps(core, op);
}

/* The store has made a sleeping job due. If the job has a later change pending, that change has
 * ended the sleep already. */
static void wake_sleeping_job(struct core *core, const struct record *woken)
{
    struct job *job = job_find(core, woken->head.id);
    if (!job)
        job = job_load(core, &woken->head, &woken->spec);
    if (job && job->changes == 0)
        due_early(core, job);
}

/* Each attempt opens a call again if its jobs are refused, so only the first time is progress. */
static bool has_begun_call(const struct op *op, const struct job *job)
{
    return op->result == 0 && leaves_open(op->step.request, STEP_CALL) &&
           op->step.list.steps->first_run == job->head.run;
}

void on_stored_step(struct core *core, struct op *op)
{
    const struct step_request *request = op->step.request;
    struct job *job = job_find(core, request->id);
    if (job && request->run > 0 && op->result == 0)
        job_set_expiry(core, job, 0); /* as the store has done */
    if (job && has_begun_call(op, job))
        change_forgive(core, job);
    if (op->step.woken)
        wake_sleeping_job(core, op->step.woken);
    reply_with_steps(core, op);
}
