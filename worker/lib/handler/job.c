/* job.c: creates bundles of jobs from JOBS messages, without copying anything from the frame. */
#include "worker/lib/handler/job.h"

#include <stdlib.h>

#include "proto/model/job_batch_names.h"
#include "proto/model/traceparent.h"
#include "proto/wire/wire.h"
#include "worker/lib/handler/report.h"

static bool lanes_fill(struct job_bundle *b, const struct msg_jobs *m)
{
    size_t queue_at = 0, kind_at = 0;

    b->lane_count = m->queues.count < m->kinds.count ? m->queues.count : m->kinds.count;
    b->lanes = calloc(b->lane_count ? b->lane_count : 1, sizeof *b->lanes);
    if (!b->lanes)
        return false;
    for (uint32_t i = 0; i < b->lane_count; i++) {
        struct job_lane *lane = &b->lanes[i];
        if (m->queues.items) {
            lane->queue = m->queues.items[i];
            lane->kind = m->kinds.items[i];
        } else if (!strs_next(&m->queues, &queue_at, &lane->queue) ||
                   !strs_next(&m->kinds, &kind_at, &lane->kind)) {
            return false;
        }
    }
    return true;
}

static uint32_t column_or(struct slice column, uint32_t i, uint32_t absent)
{
    return column.len ? slice_u32_at(column, i) : absent;
}

static bool jobs_fill(struct job_bundle *b, const struct msg_jobs *m)
{
    const uint8_t *args = m->args.data, *metas = m->metas.data;

    for (uint32_t i = 0; i < b->count; i++) {
        struct job *job = &b->jobs[i];
        uint32_t lane = column_or(m->lanes, i, 0);
        uint32_t args_len = slice_u32_at(m->arg_lengths, i);
        uint32_t meta_len = column_or(m->meta_lengths, i, 0);

        if (lane >= b->lane_count)
            return false;
        job->id = job_ref_id(m->ids, m->first_id, i);
        job->run = column_or(m->runs, i, 1);
        job->attempt = column_or(m->attempts, i, 1);
        job->max_attempts = column_or(m->max_attempts, i, 0);
        job->run_timeout_ms = column_or(m->run_timeouts_ms, i, RUN_TIMEOUT_DEFAULT_MS);
        job->stall_ms = column_or(m->stalls_ms, i, 0);
        job->interrupted = m->interrupted.len && m->interrupted.data[i];
        job->lane = &b->lanes[lane];
        job->bundle = b;
        job->args = slice_of(args, args_len);
        job->meta = slice_of(metas, meta_len);
        if (args_len)
            args += args_len;
        if (meta_len)
            metas += meta_len;
    }
    return true;
}

/* Stored separately, since few jobs have a schedule. */
static bool schedules_fill(struct job_bundle *b, const struct msg_jobs *m)
{
    size_t cursor = 0;
    uint32_t count = m->schedules.count;

    if (!count || !m->schedule_of.len)
        return true;
    b->schedules = calloc(count, sizeof *b->schedules);
    if (!b->schedules)
        return false;
    for (uint32_t i = 0; i < count; i++) {
        if (m->schedules.items)
            b->schedules[i] = m->schedules.items[i];
        else if (!strs_next(&m->schedules, &cursor, &b->schedules[i]))
            return false;
    }
    for (uint32_t i = 0; i < b->count; i++)
        if (slice_u32_at(m->schedule_of, i) > count)
            return false;
    b->schedule_of = m->schedule_of;
    b->nominals_ms = m->nominals_ms;
    return true;
}

struct slice job_schedule(const struct job *job, uint64_t *ret_nominal_ms)
{
    const struct job_bundle *b = job->bundle;
    size_t at = (size_t)(job - b->jobs);
    uint32_t place = b->schedules ? slice_u32_at(b->schedule_of, at) : 0;

    *ret_nominal_ms = place && b->nominals_ms.len ? slice_u64_at(b->nominals_ms, at) : 0;
    return place ? b->schedules[place - 1] : SLICE_EMPTY;
}

/* Returns the job's part of a column that contains those of all jobs. */
static struct slice own_part(const struct job *job, struct slice lengths, struct slice all)
{
    size_t at = (size_t)(job - job->bundle->jobs), from = 0;

    if (!lengths.len || !all.len)
        return SLICE_EMPTY;
    for (size_t i = 0; i < at; i++)
        from += slice_u32_at(lengths, i);
    return slice_of(all.data + from, slice_u32_at(lengths, at));
}

struct slice job_checkpoint(const struct job *job)
{
    return own_part(job, job->bundle->checkpoint_lengths, job->bundle->checkpoints);
}

struct slice job_traceparent(const struct job *job)
{
    struct slice text = own_part(job, job->bundle->traceparent_lengths, job->bundle->traceparents);
    return text.len && !traceparent_check(text) ? text : SLICE_EMPTY;
}

struct slice job_group(const struct job *job)
{
    return own_part(job, job->bundle->group_lengths, job->bundle->group_keys);
}

struct slice job_batch_name(const struct job *job)
{
    struct slice name = own_part(job, job->bundle->batch_lengths, job->bundle->batches);
    return name_valid(name) ? name : SLICE_EMPTY;
}

struct slice job_after(const struct job *job)
{
    struct slice names = own_part(job, job->bundle->after_lengths, job->bundle->afters);
    for (struct slice rest = names; rest.len;)
        if (!name_valid(job_batch_names_shift(&rest)))
            return SLICE_EMPTY;
    return names;
}

struct job_bundle *job_bundle_new(const struct msg_jobs *m, uint64_t now_ms)
{
    uint32_t count = (uint32_t)m->count;
    struct job_bundle *b = calloc(1, sizeof *b + count * sizeof b->jobs[0]);

    if (!b)
        return NULL;
    list_init(&b->link);
    b->arrived_ms = now_ms;
    b->hello = m->hello;
    b->count = count;
    b->checkpoint_lengths = m->checkpoint_lengths;
    b->checkpoints = m->checkpoints;
    b->traceparent_lengths = m->traceparent_lengths;
    b->traceparents = m->traceparents;
    b->group_lengths = m->group_lengths;
    b->group_keys = m->group_keys;
    b->batch_lengths = m->batch_lengths;
    b->batches = m->batches;
    b->after_lengths = m->after_lengths;
    b->afters = m->afters;
    if (!lanes_fill(b, m) || !jobs_fill(b, m) || !schedules_fill(b, m)) {
        job_bundle_free(b);
        return NULL;
    }
    return b;
}

void job_bundle_free(struct job_bundle *b)
{
    list_remove(&b->link);
    for (uint32_t i = 0; i < b->count; i++)
        job_clear(&b->jobs[i]);
    if (b->release)
        b->release(b->frame);
    free(b->lanes);
    free(b->schedules);
    free(b);
}

bool job_ask_stop(struct job *job, enum job_stop why)
{
    uint8_t now = atomic_load(&job->stop);

    while (now < (uint8_t)why) {
        if (atomic_compare_exchange_weak(&job->stop, &now, (uint8_t)why))
            return true;
    }
    return false;
}

/* Only the first reason counts, because a stopping job may well be silent. */
bool job_expire(struct job *job, uint64_t now_us)
{
    if (job_stall_us(job) <= now_us && atomic_load(&job->stop) < STOP_TIMEOUT)
        atomic_store(&job->stalled, true);
    return job_ask_stop(job, STOP_TIMEOUT);
}

struct job_note *job_note(struct job *job)
{
    if (!job->note) {
        job->note = calloc(1, sizeof *job->note);
        if (job->note)
            job->note->exit_status = -1;
    }
    return job->note;
}

void job_clear(struct job *job)
{
    if (job->note) {
        free(job->note->log);
        free(job->note);
    }
    if (job->result) /* most jobs have none of the three, and each call costs */
        free(job->result);
    if (job->report)
        report_free(job->report);
    job->report = NULL;
    job->note = NULL;
    job->result = NULL;
    job->result_len = 0;
}
