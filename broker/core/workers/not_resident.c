/* not_resident.c: handles what workers report about jobs that are not in memory, because they were
 * parked after losses or ended long ago. The store looks the jobs up, and nothing is acknowledged
 * before it has answered. */
#include "broker/core/workers/inner.h"

#define NOT_RESIDENT_MAX 200000 /* jobs looked up at the same time; one HELLO may exceed it */

struct not_resident {
    uint8_t session[SESSION_ID_BYTES];
    const struct access *access; /* a copy, since the session may be gone when the store answers */
    uint64_t hello;
    bool results; /* true: the jobs are from a RESULTS; false: from a HELLO */
    uint32_t count;
    struct blob *frame;
    uint64_t *ids; /* of the OP_JOBS */
    struct not_resident_job {
        uint64_t id;
        uint32_t run, ms;
        uint8_t outcome;
        struct run_end end;
    } entries[];
};

static struct not_resident *begin_lookup(struct core *core, struct session *s, uint32_t count,
                                         const struct event *like)
{
    struct not_resident *jobs =
        batch_alloc(core_batch(core), sizeof *jobs + count * sizeof jobs->entries[0]);
    struct request *request = request_new(core, like);
    uint64_t *ids = batch_alloc(core_batch(core), count * sizeof *ids);
    if (!jobs || !request || !ids) {
        core_fail(core, "out of memory for late results");
        return NULL;
    }
    memcpy(jobs->session, s->id, SESSION_ID_BYTES);
    jobs->access = access_for_store(core, s->access);
    jobs->hello = s->hello;
    jobs->count = count;
    jobs->ids = ids;
    request->not_resident = jobs;
    struct op *op = core_op(core, OP_JOBS);
    op->jobs.preview = PREVIEW_MIN;
    op->jobs.ids = ids;
    op->jobs.count = count;
    op->owner = request;
    s->lookups++;
    core->not_resident += count;
    return jobs;
}

bool not_resident_lookups_full(const struct core *core)
{
    return core->not_resident >= NOT_RESIDENT_MAX;
}

static struct slice result_value_at(const struct event *e, uint32_t at)
{
    struct slice lengths = e->results.result_lengths;
    size_t offset = 0;
    if (!lengths.len)
        return SLICE_EMPTY;
    for (uint32_t i = 0; i < at; i++)
        offset += slice_u32_at(lengths, i);
    return slice_of(e->results.results.data + offset, slice_u32_at(lengths, at));
}

void not_resident_look_up_results(struct core *core, struct session *s, const struct event *e,
                                  const uint32_t *missing, uint32_t count)
{
    struct not_resident *jobs = begin_lookup(core, s, count, e);
    if (!jobs)
        return;
    struct slice worker = core_keep(core, s->name);
    jobs->results = true;
    jobs->frame = e->results.frame;
    if (jobs->frame && batch_hold(core_batch(core), jobs->frame) != 0)
        core_fail(core, "out of memory for late results");
    for (uint32_t i = 0; i < count; i++) {
        uint32_t at = missing[i];
        struct not_resident_job *entry = &jobs->entries[i];
        entry->id = jobs->ids[i] = job_refs_id(&e->results.jobs, at);
        entry->run = job_refs_run(&e->results.jobs, at);
        entry->outcome = (uint8_t)results_outcome(e, at);
        entry->end = run_end_of(e, at, result_value_at(e, at));
        entry->end.worker = worker;
    }
}

void not_resident_look_up_hello(struct core *core, struct session *s, const uint64_t *held_ids,
                                const uint32_t *runs, const uint32_t *ms, uint32_t count)
{
    struct event like = {.type = EV_WORKER_HELLO, .route = s->route};
    struct not_resident *jobs = begin_lookup(core, s, count, &like);
    if (!jobs)
        return;
    for (uint32_t i = 0; i < count; i++) {
        jobs->entries[i].id = jobs->ids[i] = held_ids[i];
        jobs->entries[i].run = runs[i];
        jobs->entries[i].ms = ms[i];
    }
}

static void apply_late_result(struct core *core, struct session *s, const struct not_resident *jobs,
                              const struct not_resident_job *entry, struct job *job)
{
    enum ignore_reason refused =
        job ? result_refused(core, job, entry->run, s, jobs->access) : WHY_NO_JOB;
    if (refused) {
        result_stale(core, refused, entry->id, entry->run);
        return;
    }
    if (jobs->frame && batch_hold(core_batch(core), jobs->frame) != 0)
        core_fail(core, "out of memory for late results");
    apply_outcome(core, job, entry->outcome, &entry->end, jobs->access);
}

/* A job that waits for another run, or was parked after losses, continues at the worker whose HELLO
 * lists its last run. */
static void adopt_or_abandon_run(struct core *core, struct session *s,
                                 const struct not_resident *jobs,
                                 const struct not_resident_job *entry, struct job *job)
{
    if (!s || s->hello != jobs->hello || !s->route) {
        report_ignored(core, WHY_OLD_HELLO, entry->id, entry->run);
        return;
    }
    if (!job)
        report_ignored(core, WHY_NO_JOB, entry->id, entry->run);
    if (job && held_keep(core, s, jobs->access, job, entry->run, entry->ms))
        session_refresh(core, s);
    else
        tell_abandon(core, s, entry->id, entry->run, job ? job->batch : 0);
}

/* Returns true if the job was cancelled before the broker restarted, and its run has not stopped
 * yet. The run is then watched like any other that is stopping. It is not, if RESULTS were accepted
 * that the worker does not know about: they may have ended this run, and will not be sent again.
 * JOB_KEYED is always set, since the history does not say whether the job had a key. */
static bool adopt_stopping_run(struct core *core, struct session *s,
                               const struct not_resident *jobs,
                               const struct not_resident_job *entry, const struct job_view *view)
{
    const struct lane *lane = NULL;
    if (s && s->hello == jobs->hello && s->route && s->results_told == s->results_next &&
        view->error == 0 && view->head.state == JOB_CANCELLED && view->head.run == entry->run)
        lane = lane_find(core, view->queue, view->kind);
    if (!lane || !access_selects(jobs->access, SLICE_EMPTY, SLICE_EMPTY, view->queue, view->kind))
        return false;
    struct job_head head = view->head;
    head.lane = lane->number;
    head.flags |= JOB_KEYED;
    head.attempts++; /* the history does not count the last attempt */
    struct job *job = job_load(core, &head, &view->spec);
    if (!job)
        return true;
    take_slot(core, job, s);
    grant_stopping(core, job);
    job->listed = s->hello;
    struct op *op = core_op(core, OP_STOPPED);
    op->stopped.id = entry->id;
    op->stopped.goes_on = true;
    tell_stop(core, job);
    session_refresh(core, s);
    return true;
}

void not_resident_on_lookup_done(struct core *core, struct op *op)
{
    const struct request *request = op->owner;
    const struct not_resident *jobs = request->not_resident;
    struct session *s = session_find(core, jobs->session);
    CORE_CHECK(core, core->not_resident >= jobs->count, "the store has looked up jobs unasked");
    core->not_resident -= jobs->count;
    for (uint32_t i = 0; i < jobs->count; i++) {
        const struct not_resident_job *entry = &jobs->entries[i];
        struct job *job = job_find(core, entry->id);
        if (!job)
            job = job_from_view(core, &op->jobs.views[i]);
        if (jobs->results)
            apply_late_result(core, s, jobs, entry, job);
        else if (job || !adopt_stopping_run(core, s, jobs, entry, &op->jobs.views[i]))
            adopt_or_abandon_run(core, s, jobs, entry, job);
        if (s && job)
            session_after(s, job);
        if (job)
            job_seen(core, job);
    }
    if (!s)
        return;
    session_after_open(core, s);
    if (s->lookups == 0)
        return;
    s->lookups--;
    if (s->lookups > 0 || !s->route)
        return;
    if (s->welcome_owed)
        hello_welcome(core, s);
    else
        results_acknowledge(core, s);
}
