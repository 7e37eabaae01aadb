/* supersede.c: keeps a failed job from being retried once a newer job with its unique key is due.
 * The newer job would have to wait for those retries, or else the old args would run last.
 *
 * The failed job is marked in the same transaction that makes the newer one due, or that stores the
 * failure. The core then cancels it, like any other unwanted job. */
#include "broker/store/flow/inner.h"

static bool keeps_its_order(const struct job_spec *spec)
{
    return spec->ordered && !job_group_is_unique_key(spec);
}

static int only_awaits_retry(struct store *s, const struct job_head *head,
                             const struct attempt *last, bool *ret)
{
    uint64_t checkpoint;
    int error = checkpoint_bytes(s, head->id, &checkpoint);
    *ret = !error && job_only_awaits_retry(head, last, checkpoint > 0);
    return error;
}

static int is_newer_job_due(struct store *s, const struct record *job, bool *ret)
{
    struct unique_jobs jobs;
    struct record newer;
    *ret = job->head.flags & JOB_OVERTAKEN;
    if (*ret)
        return 0;
    int error = unique_find_jobs(s, job->head.lane, job->spec.unique_key, &jobs);
    if (error || jobs.newest <= job->head.id)
        return error;
    error = job_get(s, jobs.newest, &newer);
    *ret = !error && job_is_due(&newer.head) && !expiry_has_passed(s, newer.spec.expires_ms);
    return error == MUSTER_ENOTFOUND ? 0 : error;
}

/* Whether the update may be about a run that a worker has. */
static bool may_be_running(const struct op *op, const struct job_head *old)
{
    return old->state == JOB_READY && !op->update.starts && !op->update.requeue;
}

int supersede_on_job_update(struct store *s, const struct op *op, const struct record *old,
                            struct job_head *head)
{
    bool may_go = false, superseded = false;
    if (head->state == JOB_PARKED) { /* whoever retries it wants it to run */
        head->flags &= ~(uint32_t)(JOB_OVERTAKEN | JOB_SUPERSEDED);
        return 0;
    }
    if (!op->update.attempt && !op->update.ran) {
        if (head->flags & JOB_SUPERSEDED && !may_be_running(op, &old->head))
            job_make_unwanted(head, JOB_SUPERSEDED);
        return 0;
    }
    head->flags &= ~(uint32_t)JOB_SUPERSEDED; /* its retry had started, and the outcome decides */
    int error = 0;
    if (op->update.attempt && !keeps_its_order(&old->spec))
        error = only_awaits_retry(s, head, op->update.attempt, &may_go);
    if (!error && may_go)
        error = is_newer_job_due(s, old, &superseded);
    if (superseded)
        job_make_unwanted(head, JOB_SUPERSEDED);
    return error;
}

/* The core may have the job in memory, so only its flags change here. OP_OVERDUE reports it. */
static int mark_previous_job(struct store *s, uint64_t id, bool overtaken)
{
    struct record job;
    struct attempt last;
    bool superseded = false;
    int error = job_get(s, id, &job);
    if (error || job.head.state == JOB_PARKED || keeps_its_order(&job.spec))
        return error;
    error = attempt_get(s, id, job.head.attempts, &last);
    if (!error)
        error = only_awaits_retry(s, &job.head, &last, &superseded);
    if (error && error != MUSTER_ENOTFOUND)
        return error;
    if (!superseded && !overtaken)
        return 0;
    job.head.flags |= (superseded ? JOB_SUPERSEDED : 0) | (overtaken ? JOB_OVERTAKEN : 0);
    error = deadlines_add(s, &job.head, &job.spec);
    return error ? error : job_put(s, &job.head, &job.spec, job.args);
}

int supersede_previous_job(struct store *s, const struct job_head *head, struct slice key)
{
    struct unique_jobs jobs;
    int error = unique_find_jobs(s, head->lane, key, &jobs);
    if (!error && jobs.newest == head->id && jobs.previous)
        error = mark_previous_job(s, jobs.previous, head->flags & JOB_STARTED);
    return error == MUSTER_ENOTFOUND ? 0 : error;
}
