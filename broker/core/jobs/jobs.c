/* jobs.c: jobs in memory: allocation, states, and leaving whatever place they are in. */
#include "broker/core/jobs/jobs.h"

#include <stdlib.h>

#include "broker/core/hooks.h"
#include "broker/core/jobs/inner.h"
#include "broker/model/bug.h"

#define SLAB_JOBS 512

struct job_slab {
    struct job_slab *next;
    struct job jobs[SLAB_JOBS];
};

bool job_move(struct core *core, struct job *job, enum job_event event)
{
    static const struct {
        bool can_be;
        uint8_t to, why;
    } table[JOB_STATE_COUNT][JOB_EV_COUNT] = {
#define EDGE(from, ev, next)      [JOB_##from][JOB_EV_##ev] = {.can_be = true, .to = JOB_##next},
#define IGNORED(from, ev, reason) [JOB_##from][JOB_EV_##ev] = {.can_be = true, .why = WHY_##reason},
#include "broker/core/jobs/job_states.def"
    };
    if (!table[job->head.state][event].can_be) {
        core_fail(core, BUG_TEXT("a job was to change in a way that its state does not allow"));
        return false;
    }
    enum ignore_reason why = table[job->head.state][event].why;
    if (why)
        report_ignored(core, why, job->head.id, job->head.run);
    else
        job->head.state = table[job->head.state][event].to;
    return !why;
}

static struct job *pool_take(struct job_pool *pool)
{
    if (list_empty(&pool->free)) {
        struct job_slab *slab = malloc(sizeof *slab);
        if (!slab)
            return NULL;
        slab->next = pool->slabs;
        pool->slabs = slab;
        for (size_t i = SLAB_JOBS; i-- > 0;)
            list_push_front(&pool->free, &slab->jobs[i].link);
    }
    struct job *job = CONTAINER_OF(pool->free.next, struct job, link);
    list_remove(&job->link);
    return job;
}

void job_pool_fini(struct job_pool *pool)
{
    while (pool->slabs) {
        struct job_slab *slab = pool->slabs;
        pool->slabs = slab->next;
        free(slab);
    }
}

struct job *job_new(struct core *core, const struct job_head *head, struct job_spec *spec)
{
    struct job *job = pool_take(&core->pool);
    if (!job) {
        core_fail(core, "out of memory for a job");
        return NULL;
    }
    memset(job, 0, sizeof *job);
    job->head = *head;
    list_init(&job->link);
    list_init(&job->clock);
    if (idmap_put(&core->jobs, head->id, job) != 0) {
        list_push_front(&core->pool.free, &job->link);
        core_fail(core, "out of memory for a job");
        return NULL;
    }
    spec->refs++;
    job->spec = spec;
    return job;
}

struct job *job_load(struct core *core, const struct job_head *head, const struct job_spec *like)
{
    struct job_spec *spec = spec_take(core, like);
    struct job *job = spec ? job_new(core, head, spec) : NULL;
    spec_release(spec);
    return job;
}

struct job *job_find(const struct core *core, uint64_t id)
{
    return idmap_get(&core->jobs, id);
}

void job_forget(struct core *core, struct job *job)
{
    CORE_CHECK(core, job->changes == 0, "a job was to leave memory before its change is stored");
    job_unplace(core, job);
    job_drop_args(job);
    progress_forget(job);
    idmap_remove(&core->jobs, job->head.id);
    spec_release(job->spec);
    list_push_front(&core->pool.free, &job->link);
}

bool job_is_leaving(const struct job *job)
{
    return !job || (job->place == PLACE_NONE && job->changes > 0 && job->head.state != JOB_READY &&
                    job->head.state != JOB_SCHEDULED);
}

void job_set_baseline(struct job *job, struct slice checkpoint)
{
    bool advanced = job->head.flags & JOB_ADVANCED; /* no checkpoint takes that back */
    job->baseline = checkpoint.len && !advanced ? hash_bytes(checkpoint) : 0;
}

void job_set_args(struct job *job, struct blob *blob, struct slice args, struct slice checkpoint)
{
    struct blob *old = job->blob;
    job->blob = blob_ref(blob);
    job->args = args;
    job->checkpoint = checkpoint;
    if (blob) {
        job->head.args_bytes = (uint32_t)args.len;
        job_set_baseline(job, checkpoint);
    }
    blob_unref(old);
}

void job_drop_args(struct job *job)
{
    job_set_args(job, NULL, SLICE_EMPTY, SLICE_EMPTY);
}

void job_unplace(struct core *core, struct job *job)
{
    switch (job->place) {
    case PLACE_WAITING:
    case PLACE_RETURNED:
        window_remove(core, job);
        break;
    case PLACE_APART:
        list_remove(&job->link);
        break;
    case PLACE_OUT:
    case PLACE_STOPPING:
        ungrant(core, job);
        break;
    case PLACE_DOUBT:
        CORE_CHECK(core, core->doubt_count > 0, "fewer jobs were counted in doubt than there are");
        list_remove(&job->link);
        core->doubt_count--;
        break;
    case PLACE_DUE:
    case PLACE_LATE:
        due_leave(core, job);
        break;
    default:
        break;
    }
    job->place = PLACE_NONE;
}

void job_stopped(struct core *core, struct job *job, const struct run_end *end)
{
    bool logged = end && end->log.len;
    bool counted = job->spec->group_key.len || job->spec->batch.len || job->spec->handle_cancelled;
    if (counted)
        unblock_on_job_change(core, job);
    if (logged || counted || job->head.flags & JOB_KEYED) {
        struct op *op = core_op(core, OP_STOPPED);
        op->stopped.id = job->head.id;
        op->stopped.run = job->head.run;
        op->stopped.log = logged ? end->log : SLICE_EMPTY;
        op->stopped.log_bytes = logged ? end->log_bytes : 0;
    }
    uint64_t id = job->head.id;
    job_unplace(core, job);
    if (job->changes > 0)
        return;
    job_forget(core, job);
    schedule_run_stopped(core, id);
}

struct job_spec *spec_take(struct core *core, const struct job_spec *like)
{
    if (!job_spec_non_default_bits(like)) {
        core->default_spec->refs++;
        return core->default_spec;
    }
    struct job_spec *spec = malloc(sizeof *spec + job_spec_slices_length(like));
    if (!spec) {
        core_fail(core, "out of memory for a job's options");
        return NULL;
    }
    *spec = *like;
    spec->refs = 1;
    uint8_t *at = (uint8_t *)(spec + 1);
    struct slice *slices[JOB_SPEC_SLICES];
    job_spec_slice_pointers(spec, slices);
    for (size_t i = 0; i < JOB_SPEC_SLICES; i++) {
        if (slices[i]->len)
            slices[i]->data = memcpy(at, slices[i]->data, slices[i]->len);
        at += slices[i]->len;
    }
    return spec;
}

void spec_release(struct job_spec *spec)
{
    if (spec && --spec->refs == 0)
        free(spec);
}

void job_set_expiry(struct core *core, struct job *job, uint64_t expires_ms)
{
    struct job_spec like = *job->spec;
    if (like.expires_ms == expires_ms)
        return; /* keep sharing its spec with other jobs */
    like.expires_ms = expires_ms;
    struct job_spec *spec = spec_take(core, &like);
    if (!spec)
        return;
    spec_release(job->spec);
    job->spec = spec;
}

void job_debounced(struct core *core, uint64_t id, const struct job_spec *submit)
{
    struct job *job = job_find(core, id);
    if (job)
        job_set_expiry(core, job, job_later_expiry(job->spec, submit));
}

void progress_forget(struct job *job)
{
    free(job->progress);
    job->progress = NULL;
}

struct progress progress_take(struct core *core, struct job *job)
{
    if (!job->progress)
        return (struct progress){0};
    struct progress last = *job->progress;
    last.text = core_keep(core, last.text);
    progress_forget(job);
    return last;
}
