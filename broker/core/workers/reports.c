/* reports.c: progress and checkpoints of running jobs. Progress stays in memory, and is stored with
 * the attempt when it ends. A checkpoint is stored, and passed to the job's next run. */
#include <stdlib.h>

#include "broker/core/workers/inner.h"

struct session *require_worker_session(struct core *core, const struct event *e)
{
    struct session *s = session_on(core, e->route);
    if (!s) {
        report_ignored(core, WHY_NOT_GREETED, 0, 0);
        core_emit(core, ACT_WORKER_UNKNOWN, e->route, 0);
        return NULL;
    }
    session_touch(core, s);
    return s;
}

/* Returns WHY_NONE if the session still has this run, as far as is known. */
static enum ignore_reason report_refusal_reason(const struct core *core, const struct job *job,
                                                uint32_t run, const struct session *s)
{
    enum ignore_reason why = result_refused(core, job, run, s, s->access);
    return !why && job->place != PLACE_OUT ? WHY_NOT_GIVEN : why;
}

/* ---- progress ---- */

/* The text is stored right after the struct, with room for the longest text. A `done` above the
 * total is lowered to the total. */
static void set_job_progress(struct core *core, struct job *job, const struct progress *p)
{
    uint64_t all = p->total ? p->total : PROGRESS_PERCENT_ALL;
    uint64_t done = p->done < all ? p->done : all;
    struct progress_mark first = {p->at_ms, done, p->total};
    if (job->progress)
        first = job->progress->first;
    else
        job->progress = malloc(sizeof *job->progress + PROGRESS_TEXT_BYTES);
    if (!job->progress) {
        core_fail(core, "out of memory for progress");
        return;
    }
    uint8_t *text = (uint8_t *)(job->progress + 1);
    *job->progress = *p;
    job->progress->done = done;
    job->progress->first = first;
    if (p->text.len)
        memcpy(text, p->text.data, p->text.len);
    job->progress->text = slice_of(text, p->text.len);
}

static void publish_progress(struct core *core, const struct job *job, const struct session *s)
{
    struct action *a = publish_job(core, TOPIC_PROGRESS, 0, &job->head, s->name, SLICE_EMPTY);
    if (!a || core->failed)
        return;
    /* the attempt's number; job.* events count only failures */
    a->event.attempt = job->head.attempts + 1;
    a->event.progress = *job->progress;
    a->event.progress.text = core_copy(core, 0, job->progress->text);
}

void core_on_progress(struct core *core, const struct event *e)
{
    struct session *s = require_worker_session(core, e);
    size_t text_at = 0;
    for (uint32_t i = 0; s && i < e->progress.jobs.count; i++) {
        uint64_t id = job_refs_id(&e->progress.jobs, i);
        uint32_t run = job_refs_run(&e->progress.jobs, i);
        uint32_t len = e->progress.text_lengths.len ? slice_u32_at(e->progress.text_lengths, i) : 0;
        struct progress p = {
            .at_ms = core->wall_ms,
            .done = slice_u64_at(e->progress.done, i),
            .total = e->progress.totals.len ? slice_u64_at(e->progress.totals, i) : 0,
            .text = slice_of(e->progress.texts.data + text_at, len),
        };
        text_at += len;
        struct job *job = job_find(core, id);
        enum ignore_reason why = job ? report_refusal_reason(core, job, run, s) : WHY_NO_JOB;
        if (why) {
            report_ignored(core, why, id, run);
            continue;
        }
        set_job_progress(core, job, &p);
        publish_progress(core, job, s);
    }
}

/* ---- checkpoints ---- */

/* Returns whether to pass the checkpoint to the store. For a job that is parked or not in memory,
 * the store decides, since its run may have continued after a loss. */
static bool validate_checkpoint_for_store(struct core *core, struct session *s,
                                          struct checkpoint *c)
{
    struct job *job = job_find(core, c->id);
    c->known = job && job->head.state != JOB_PARKED;
    enum ignore_reason why = c->known ? report_refusal_reason(core, job, c->run, s) : WHY_NONE;
    if (why) {
        report_ignored(core, why, c->id, c->run);
        session_after(s, job); /* a crash could undo the change that outdated the checkpoint */
    } else if (c->known && job->baseline && job->baseline == hash_bytes(c->value)) {
        job->head.flags &= ~(uint32_t)JOB_ADVANCED; /* the run is back where it began */
    } else if (c->known) {
        job->head.flags |= JOB_ADVANCED;
    }
    return !why;
}

static void acknowledge_checkpoints(struct core *core, const struct event *e, uint64_t after)
{
    struct slice ids = core_copy(core, after, e->checkpoint.jobs.ids);
    struct slice runs = core_copy(core, after, e->checkpoint.jobs.runs);
    struct slice numbers = core_copy(core, after, e->checkpoint.numbers);
    struct action *a = core_emit_after(core, after, ACT_CHECKPOINT_ACK, e->route, 0);
    a->checkpoint.ids = ids;
    a->checkpoint.runs = runs;
    a->checkpoint.numbers = numbers;
}

void core_on_checkpoint(struct core *core, const struct event *e)
{
    struct session *s = require_worker_session(core, e);
    if (!s)
        return;
    uint32_t n = e->checkpoint.jobs.count, count = 0;
    const uint8_t *value = e->checkpoint.values.data;
    struct checkpoint *rows = batch_alloc(core_batch(core), n * sizeof *rows);
    if (!rows) {
        core_fail(core, "out of memory for checkpoints");
        return;
    }
    for (uint32_t i = 0; i < n; i++) {
        struct checkpoint *c = &rows[count];
        uint32_t len = slice_u32_at(e->checkpoint.lengths, i);
        *c = (struct checkpoint){.id = job_refs_id(&e->checkpoint.jobs, i),
                                 .run = job_refs_run(&e->checkpoint.jobs, i),
                                 .number = slice_u32_at(e->checkpoint.numbers, i),
                                 .value = slice_of(value, len)};
        if (validate_checkpoint_for_store(core, s, c))
            count++;
        value += len;
    }
    if (count == 0) {
        acknowledge_checkpoints(core, e, s->batch);
        return;
    }
    const struct access *access = access_for_store(core, s->access);
    struct op *op = core_op(core, OP_CHECKPOINT);
    op->checkpoint.rows = rows;
    op->checkpoint.count = count;
    op->checkpoint.access = access;
    if (batch_hold(core_batch(core), e->checkpoint.frame) != 0)
        core_fail(core, "out of memory for checkpoints");
    acknowledge_checkpoints(core, e, core->batch_last);
}
