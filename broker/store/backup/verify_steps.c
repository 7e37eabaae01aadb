/* verify_steps.c: checks that the rows of steps, their totals and the flags of their job agree. */
#include "broker/store/backup/verify.h"
#include "broker/store/tables/steps.h"

static bool totals_match(const struct step_totals *totals, const struct step_list *list)
{
    uint64_t value_bytes = 0;
    for (uint32_t i = 0; i < list->count; i++)
        value_bytes += list->steps[i].value_bytes;
    return list->count > 0 && value_bytes == totals->value_bytes;
}

static int check_parked_bytes_cover_steps(struct verify *v, struct slice key,
                                          const struct step_totals *totals)
{
    struct dec d;
    struct parked_record parked;
    bool listed;
    int error = verify_look_up(v, TABLE_PARKED, key, &d, &listed);
    if (listed && parked_decode(&d, &parked) && parked.bytes < step_totals_bytes(totals))
        verify_problem(v, TABLE_PARKED, key,
                       "the recorded size is smaller than the size of the job's steps");
    return error;
}

static int check_steps(struct verify *v, struct slice key, const struct job_head *job,
                       struct page *page)
{
    struct step_totals totals;
    struct step_list list;
    const struct step *awaited;
    int error = step_totals_get(v->reader, job, NULL, &totals);
    if (!error)
        error = steps_read(v->reader, job, 0, page, &list);
    if (!error)
        error = step_read_awaited(v->reader, job, page, &awaited);
    if (error || !totals_match(&totals, &list))
        return verify_report_unless(v, TABLE_JOB, key, error, false,
                                    "the job's steps do not match the recorded totals");
    if (job->flags & JOB_ASLEEP && !is_scheduled_with_open_wait(job, awaited))
        verify_problem(v, TABLE_JOB, key, "the job is asleep, but is not waiting for an open step");
    return job->state == JOB_PARKED ? check_parked_bytes_cover_steps(v, key, &totals) : 0;
}

int verify_job_steps(struct verify *v, struct slice key, const struct job_head *job)
{
    if (!(job->flags & (JOB_STEPS | JOB_ASLEEP)))
        return 0;
    struct page *page = page_new();
    int error = page ? check_steps(v, key, job, page) : MUSTER_ENOMEM;
    page_free(page);
    return error;
}

static int check_totals_row(struct verify *v, struct slice key, struct slice value)
{
    struct dec d;
    struct step_totals totals;
    struct record job;
    if (!frame_open(TABLE_STEP, key, value, &d) || !step_totals_decode(&d, &totals))
        return verify_damaged(v, TABLE_STEP, key);
    v->steps.id = key_u64_at(key, 0);
    v->steps.left = totals.count;
    int error = job_get(v->reader, v->steps.id, &job);
    return verify_report_unless(
        v, TABLE_STEP, key, error, !error && job.head.flags & JOB_STEPS,
        "the step totals belong to a job that does not exist or has no steps");
}

/* Finds surplus rows of steps. Missing rows are found when their job is checked. */
int verify_step(struct verify *v, struct slice key, struct slice value)
{
    struct step step;
    if (key.len == sizeof(uint64_t))
        return check_totals_row(v, key, value);
    if (!step_row_decode(key, value, &step))
        return verify_damaged(v, TABLE_STEP, key);
    if (v->steps.id == key_u64_at(key, 0) && v->steps.left > 0)
        v->steps.left--;
    else
        verify_problem(v, TABLE_STEP, key, "the step is not counted in its job's totals");
    return 0;
}
