/* view.c: what people see of a job: its stored record, and where it is right now. */
#include "broker/core/inspect/inner.h"

const char *waits_name(enum waits_reason reason)
{
    static const char *const names[WAITS_COUNT] = {
        [WAITS_NONE] = "",
        [WAITS_SCHEDULED] = "scheduled",
        [WAITS_RETRY] = "retry",
        [WAITS_PAUSED] = "paused",
        [WAITS_NO_WORKER] = "no_worker",
        [WAITS_DRAINED] = "drained",
        [WAITS_NO_CREDIT] = "no_credit",
        [WAITS_BEHIND] = "behind",
        [WAITS_RESTART] = "restart",
        [WAITS_CANNOT_START] = "cannot_start",
        [WAITS_SET_ASIDE] = "set_aside",
        [WAITS_APART] = "apart",
        [WAITS_GAVE_WAY] = "gave_way",
        [WAITS_LIMIT] = "limit",
        [WAITS_RATE] = "rate",
        [WAITS_HOLD] = "hold",
        [WAITS_TURN] = "turn",
        [WAITS_GROUP] = "group",
        [WAITS_BATCH] = "batch",
        [WAITS_SLEEP] = "sleep",
        [WAITS_SIGNAL] = "signal",
        [WAITS_CALL] = "call",
    };
    return reason < WAITS_COUNT ? names[reason] : "";
}

const char *waits_text(enum waits_reason reason)
{
    static const char *const texts[WAITS_COUNT] = {
        [WAITS_NONE] = "",
        [WAITS_SCHEDULED] = "it is not due yet",
        [WAITS_RETRY] = "it is waiting for its next attempt",
        [WAITS_PAUSED] = "its queue is paused",
        [WAITS_NO_WORKER] = "no worker that serves this queue handles this kind",
        [WAITS_DRAINED] =
            "every worker that could run it is drained; resume one with muster workers resume",
        [WAITS_NO_CREDIT] = "all workers that could run it are busy",
        [WAITS_BEHIND] = "other jobs are ahead of it",
        [WAITS_RESTART] = "the broker restarted, and a worker may still be running it",
        [WAITS_CANNOT_START] =
            "every worker that handles this kind failed to start it; run muster workers to see why",
        [WAITS_SET_ASIDE] = "the only free workers are on trial or set aside, because they keep "
                            "failing this kind; see muster workers",
        [WAITS_GAVE_WAY] = "it was parked with attempts left, because its schedule's next run was "
                           "due; run it again with muster retry",
        [WAITS_APART] = "its workers are busy with jobs that repeatedly lost their worker and are "
                        "being isolated to find the cause",
        [WAITS_BATCH] = "it is waiting for its batches",
    };
    return reason < WAITS_COUNT && texts[reason] ? texts[reason] : "";
}

static enum waits_reason waits_of(const struct core *core, const struct job_view *view,
                                  const struct job *job)
{
    if (view->head.flags & JOB_BLOCKED && view->head.flags & JOB_AWAITS)
        return WAITS_BATCH;
    if (view->head.state == JOB_SCHEDULED)
        return view->head.attempts > 0 ? WAITS_RETRY : WAITS_SCHEDULED;
    if (view->head.state != JOB_READY)
        return view->head.flags & JOB_GAVE_WAY ? WAITS_GAVE_WAY : WAITS_NONE;
    if (job && job->place == PLACE_DOUBT)
        return WAITS_RESTART;
    const struct lane *lane = lane_at(core, view->head.lane);
    enum waits_reason reason = lane ? lane_wait_reason(core, lane) : WAITS_NONE;
    return reason == WAITS_BEHIND && job && job->place == PLACE_APART ? WAITS_APART : reason;
}

void view_overlay(struct core *core, struct job_view *view)
{
    if (view->error != 0)
        return;
    const struct job *job = job_find(core, view->id);
    const struct lane *lane = lane_at(core, view->head.lane);
    if (lane && view->queue.len == 0) {
        view->queue = lane->queue->name;
        view->kind = lane->kind;
    }
    if (job && job->place == PLACE_OUT && view->head.state == JOB_READY) {
        view->running = true;
        view->progress = job->progress ? *job->progress : (struct progress){0};
        /* its run may end before this step does */
        view->progress.text = core_copy(core, 0, view->progress.text);
        view->worker = job->session->name;
        view->started_ms = job->started_wall_ms;
        view->stall_unwatched = job->spec->stall_ms && !job->session->watches_stall;
        return;
    }
    view->stopping = job && job->place == PLACE_STOPPING;
    view->waits = (uint8_t)waits_of(core, view, job);
}

const char *core_job_state(const struct core *core, const struct job_head *head)
{
    const struct job *job = job_find(core, head->id);
    enum waits_reason waits = waits_of(core, &(struct job_view){.head = *head}, job);
    if (job_is_failing(head))
        return "failing";
    if (job && job->place == PLACE_OUT && head->state == JOB_READY)
        return job_state_name(JOB_RUNNING);
    return waits == WAITS_PAUSED || waits == WAITS_NO_WORKER
               ? waits_name(waits)
               : job_state_name((enum job_state)head->state);
}

bool view_ended(const struct job_view *view)
{
    return view->error != 0 || view->head.state == JOB_COMPLETED ||
           view->head.state == JOB_CANCELLED || view->head.state == JOB_EXPIRED ||
           view->head.state == JOB_PARKED;
}

struct job *job_from_view(struct core *core, const struct job_view *view)
{
    uint8_t state = view->head.state;
    bool alive = state == JOB_SCHEDULED || state == JOB_READY || state == JOB_PARKED;
    if (view->error != 0 || !alive || !lane_at(core, view->head.lane))
        return NULL;
    struct job *job = job_load(core, &view->head, &view->spec);
    if (job)
        job_set_baseline(job, view->checkpoint);
    return job;
}

void job_seen(struct core *core, struct job *job)
{
    if (job->place == PLACE_NONE && job->changes == 0)
        job_forget(core, job);
}
