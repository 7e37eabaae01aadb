/* job_control.c: what people can do to jobs: cancel, retry, run now, delete. */
#include "broker/core/requests/inner.h"

/* Retries, runs or deletes a failed or delayed job. Other jobs are not changed. */
static void retry_run_or_delete_job(struct core *core, struct job *job, enum parked_action action)
{
    bool delayed = job->head.state == JOB_SCHEDULED && !(job->head.flags & JOB_BLOCKED);
    if (job->changes > 0 && job->place == PLACE_NONE)
        report_ignored(core, WHY_CHANGING, job->head.id, 0);
    else if (action == PARKED_RUN_DELAYED && delayed)
        due_early(core, job);
    else if (action == PARKED_RUN_DELAYED)
        report_ignored(core, WHY_NOT_DELAYED, job->head.id, 0);
    else if (action == PARKED_DELETE)
        change_delete(core, job);
    else if (parked_runs_now(action) && delayed && job_has_failed(&job->head))
        change_run_now(core, job, action);
    else
        change_revive(core, job, action);
}

bool apply_order_to_job(struct core *core, const struct request *r, const struct job_view *view)
{
    struct job *job = job_find(core, view->id);
    if (!job)
        job = job_from_view(core, view);
    if (!job) {
        report_ignored(core, view->error ? WHY_NO_JOB : WHY_HAS_ENDED, view->id, 0);
        return false;
    }
    if (!request_may_access(core, r, lane_at(core, job->head.lane)->queue->name)) {
        report_ignored(core, WHY_NO_ACCESS, view->id, 0);
        job_seen(core, job);
        return false;
    }
    uint32_t before = job->changes;
    if (r->unless_running && (job->place == PLACE_OUT || job->place == PLACE_DOUBT))
        report_ignored(core, WHY_AT_WORKER, view->id, 0);
    else if (r->type == EV_CANCEL)
        cancel_job(core, job);
    else
        retry_run_or_delete_job(core, job, r->action);
    bool changed = job->changes != before;
    job_seen(core, job);
    return changed;
}
