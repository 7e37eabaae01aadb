/* model_failures.c: checks that each time a job fails for good, or is cancelled or expires with
 * handle_cancelled, the same batch of operations stores exactly one failure handler, if the job
 * asked for one. A batch is stored as a whole or not at all. */
#include "tests/sim/model/model_failures.h"

#include <stdio.h>

#include "proto/base/text/text.h"

void model_failures_init_job(struct known_job *j, const struct op *op)
{
    j->max_attempts = op->submit.spec->max_attempts;
    const struct job_spec *spec = op->submit.spec;
    j->handler = NO_NAME;
    for (int i = 0; i < NAMES; i++)
        if (slice_is(spec->on_failure, kind_names[i]))
            j->handler = i;
    j->discards = spec->discard_failed;
    j->handles_cancel = spec->handle_cancelled;
    j->own_group = op->submit.failed.id && job_keys_exist(&op->submit.job_keys);
}

void model_check_and_record_handler(struct model *m, const struct op *op, struct known_job *handler)
{
    char id[JOB_ID_TEXT_BYTES];
    struct known_job *j = model_find_job(m, op->submit.failed.id);
    const struct job_spec *spec = op->submit.spec;
    job_id_format(op->submit.failed.id, id);
    if (op->result != 0 || !j || j->ended || j->handled)
        model_fail("a handler of job %s is refused, late, or the second one", id);
    if (handler->kind != j->handler || handler->queue != j->queue ||
        handler->priority != j->priority || spec->on_failure.len ||
        !memmem(spec->meta.data, spec->meta.len, id, strlen(id)))
        model_fail("job %s gets a handler that it has not asked for", j->args);
    memcpy(handler->args, j->args, sizeof j->args);
    handler->args_hash = j->args_hash;
    j->handled = true;
    j->handler_id = handler->id;
    m->early_handlers++;
}

static void check_and_settle_handler(struct model *m, struct known_job *j, const char *event)
{
    if (j->handler != NO_NAME && !j->handled)
        model_fail("job %s %s without its handler", j->args, event);
    m->early_handlers -= j->handled;
    j->handled = false;
}

static void check_and_settle_final_failure(struct model *m, struct known_job *j, bool discarded)
{
    check_and_settle_handler(m, j, "fails for good");
    if (discarded != j->discards)
        model_fail("job %s is %s", j->args, discarded ? "discarded unasked" : "not discarded");
}

void model_failures_on_update(struct model *m, struct known_job *j, const struct job_head *head)
{
    if (head->state == JOB_PARKED && j->state != JOB_PARKED)
        check_and_settle_final_failure(m, j, false);
}

void model_failures_on_end(struct model *m, struct known_job *j, const struct end_row *row)
{
    j->cancel_handler = row->by_hand && j->handled ? j->handler_id : 0;
    j->discards = j->discards || slice_is(row->code, "hopeless"); /* its worker has asked for it */
    bool unwanted = slice_is(row->code, "discarded") || slice_is(row->code, "batch_failed") ||
                    slice_is(row->code, "not_needed") || slice_is(row->code, "superseded");
    if (row->state == JOB_CANCELLED && !row->by_hand && !unwanted)
        check_and_settle_final_failure(m, j, true);
    else if (j->handles_cancel && j->state != JOB_PARKED && row->state != JOB_COMPLETED &&
             !slice_is(row->code, "not_needed"))
        check_and_settle_handler(m, j, "is cancelled or expires");
}

void model_failures_check_commit(const struct model *m)
{
    if (m->early_handlers)
        model_fail("a handler is stored without its failure");
}
