/* judge.c: decides whether a nominal time runs, waits, is skipped or is missed. */
#include "broker/core/schedules/inner.h"

static bool too_late(const struct core *core, const struct schedule *s, uint64_t nominal_ms)
{
    return nominal_ms + schedule_def_window_ms(&s->def) < core->wall_ms;
}

/* An earlier run is in the way. */
static struct fire_note *skip_or_wait(struct core *core, struct schedule *s,
                                      const struct fire_item *item)
{
    if (item->overlap == OVERLAP_SKIP || s->waiting_ms)
        return record_verdict(core, s, item, VERDICT_SKIPPED, REASON_OVERLAP);
    return record_verdict(core, s, item, VERDICT_WAITING, item->reason);
}

/* Ends the earlier runs in favor of this one: cancel_old cancels them, and the other policies park
 * them if they only wait for retries. */
static struct fire_note *replace_runs(struct core *core, struct schedule *s,
                                      const struct fire_item *item, enum fire_verdict *ret_refusal)
{
    bool cancels = item->overlap == OVERLAP_CANCEL_OLD;
    bool is_full = core->store_refuses || s->looked_full;
    *ret_refusal = is_full ? VERDICT_FULL : VERDICT_LATER; /* the scheduler may ask less often */
    if (runs_read_row(core, s, item))
        return NULL;
    if (!cancels && !runs_only_await_retries(core, s, item->runs))
        return skip_or_wait(core, s, item);
    *ret_refusal = VERDICT_FULL;
    if (is_full || !lane_find_or_create(core, s->def.queue, s->def.kind))
        return NULL; /* before anything is ended for it */
    bool must_stop_first = runs_are_at_workers(core, s);
    if (!s->looked_has_row) { /* otherwise a backfill ran it earlier, and the store will say so */
        if (cancels)
            runs_cancel(core, s);
        else
            runs_park(core, s, item->runs);
    }
    *ret_refusal = VERDICT_LATER; /* the newest time is never skipped for an older one that waits */
    if (must_stop_first)
        return s->waiting_ms ? NULL : skip_or_wait(core, s, item);
    struct fire_item replacing = *item;
    replacing.replaces = true;
    return submit_run(core, s, &replacing, ret_refusal);
}

/* The time is due, and a run was requested. */
static struct fire_note *judge_overlap(struct core *core, struct schedule *s,
                                       const struct fire_item *item, enum fire_verdict *ret_refusal)
{
    if (item->overlap == OVERLAP_ALLOW)
        return submit_run(core, s, item, ret_refusal);
    *ret_refusal = VERDICT_LATER;
    if (s->unstored > 0)
        return NULL; /* an earlier run is still being stored, and the store may refuse it */
    if (runs_check_unreported(core, s) || runs_drop_started(core, s, item) ||
        runs_expire(core, s, item))
        return NULL;
    if (s->run_count == 0 && !s->waiting_ms)
        return submit_run(core, s, item, ret_refusal);
    /* The earlier run may have been submitted before any worker was there. */
    warn_if_served_elsewhere(core, lane_find(core, s->def.queue, s->def.kind));
    if (item->overlap == OVERLAP_CANCEL_OLD && s->waiting_ms && runs_are_all_stopping(core, s))
        return NULL; /* as in replace_runs(), but without a read */
    if (item->overlap == OVERLAP_CANCEL_OLD || (item->chained && runs_may_await_retries(s)))
        return replace_runs(core, s, item, ret_refusal);
    return skip_or_wait(core, s, item);
}

static struct fire_note *judge(struct core *core, struct schedule *s, const struct fire_item *item,
                               enum fire_verdict *ret_refusal)
{
    if (item->ask == FIRE_GAP)
        return record_verdict(core, s, item, VERDICT_SKIPPED, REASON_GAP);
    if (item->chained && too_late(core, s, item->nominal_ms))
        return record_verdict(core, s, item, VERDICT_MISSED, REASON_WINDOW);
    if (item->ask == FIRE_MISSED)
        return record_verdict(core, s, item, VERDICT_MISSED, REASON_SUPERSEDED);
    return judge_overlap(core, s, item, ret_refusal);
}

struct fire_note *judge_time(struct core *core, struct schedule *s, const struct fire_item *item,
                             enum fire_verdict *ret_refusal)
{
    *ret_refusal = VERDICT_KNOWN;
    if (item->chained && item->nominal_ms <= s->through_ms)
        return NULL;
    if (item->reason == REASON_BACKFILL && item->nominal_ms == s->known_ms) {
        s->known_ms = 0;
        return NULL;
    }
    *ret_refusal = VERDICT_EARLY;
    uint64_t ahead_ms = item->reason == REASON_TRIGGER ? TRIGGERS_AHEAD_MS : 0;
    if (item->nominal_ms > core->wall_ms + ahead_ms)
        return NULL;
    *ret_refusal = VERDICT_BEHIND;
    if (item->chained && item->previous_ms != s->through_ms)
        return NULL;
    *ret_refusal = VERDICT_LATER;
    if (core->uncommitted > core->options.uncommitted_max * 2)
        return NULL;
    return judge(core, s, item, ret_refusal);
}

/* A backfill never ends an earlier run. */
static bool has_due_run_waiting(const struct schedule *s)
{
    return s->waiting_ms && s->waiting_reason == REASON_DUE && !s->paused;
}

void fire_waiting(struct core *core, struct schedule *s)
{
    struct fire_item item = {.nominal_ms = s->waiting_ms,
                             .overlap = OVERLAP_QUEUE_ONE,
                             .reason = s->waiting_reason,
                             .over = 1u << VERDICT_WAITING,
                             .replaces = s->def.overlap == OVERLAP_CANCEL_OLD};
    enum fire_verdict refusal;
    list_remove(&s->waiting_link);
    if (runs_check_unreported(core, s) || s->paused || s->waiting_sent || !s->waiting_ms)
        return; /* whatever changes that will call this again */
    if (s->run_count > 0) {
        if (has_due_run_waiting(s) && runs_may_await_retries(s))
            runs_read_again(core, s);
        return;
    }
    s->waiting_sent = submit_run(core, s, &item, &refusal) != NULL;
    if (!s->waiting_sent)
        schedule_revisit(core, s);
}

void fire_found(struct core *core, struct op *op)
{
    const struct request *r = op->owner;
    struct schedule *s = idmap_get(&core->schedules.by_number, r->schedule);
    enum fire_verdict refusal;
    if (!s || !s->reading)
        return;
    struct fire_item held = s->held;
    held.runs = op;
    runs_load(core, s, op);
    s->reading = false;
    if (has_due_run_waiting(s) && runs_only_await_retries(core, s, op))
        runs_park(core, s, op);
    if (held.nominal_ms && !(s->paused && held.chained))
        (void)judge_time(core, s, &held, &refusal);
    if (!s->reading)
        s->looked_ms = 0; /* the next one needs a new search */
    for (uint32_t i = 0; i < op->jobs.count; i++) {
        struct job *job = job_find(core, op->jobs.views[i].id);
        if (job)
            job_seen(core, job);
    }
}
