/* job_steps.c: what the operations on jobs do with the steps of these jobs. */
#include "broker/store/ops/job_steps.h"

#include <stdio.h>

#include "broker/store/tables/steps.h"

/* With a delay of 0, the job is due after a restart whatever the clock says then. */
void steps_wake_job(const struct store *s, struct job_head *head)
{
    head->flags &= ~(uint32_t)JOB_ASLEEP;
    head->due_ms = s->smooth_ms;
    head->delay_ms = 0;
}

/* ---- the end of a run ---- */

static int sleep_unless_signalled(struct store *s, struct op *op, struct job_head *head,
                                  struct page *page)
{
    const struct step *awaited;
    int error = step_read_awaited(s, head, page, &awaited);
    bool for_step = !error && awaited && awaited->last_run == op->update.attempt->run;
    if (for_step && awaited->state == STEP_OPEN) {
        head->flags |= JOB_ASLEEP;
    } else if (for_step && awaited->signal_hash) {
        steps_wake_job(s, head);
        op->update.stored = *head;
    }
    return error;
}

/* Whether the run has hung or crashed. A worker reports that only once the handler or its process
 * has ended. A run that was lost, or that the broker has timed out, may still be working, so its
 * tries do not count. */
static bool has_hung_or_crashed(const struct attempt *a)
{
    if (a->outcome == ATTEMPT_TIMEOUT)
        return !slice_is(a->code, "total_timeout") && !slice_is(a->message, RUN_UNREPORTED_TEXT);
    return a->outcome == ATTEMPT_FAILED && slice_is(a->code, "process_died");
}

/* Gives the run's error to the tries that it had begun, since the run itself no longer can. */
static int fail_begun_tries(struct store *s, const struct attempt *a, const struct job_head *head,
                            struct page *page)
{
    struct step_list list;
    int error = steps_read(s, head, 0, page, &list);
    for (uint32_t i = 0; i < list.count && !error; i++) {
        struct step *step = &list.steps[i];
        if (!step_is_trying(step) || step->last_run != a->run)
            continue;
        if (slice_is(step->code, STEP_CODE_LAST_TRY)) {
            step->state = STEP_FAILED;
            step->ended_ms = s->now_ms;
        }
        step->code = a->code;
        step->message = a->message;
        error = step_put(s, head->id, step);
    }
    return error;
}

/* ---- a retry from the start ---- */

/* Stores STEP_KEYS_NAME as the job's only step. Its value is the first run with these keys. */
static int put_keys_step(struct store *s, struct job_head *head, uint32_t run)
{
    const uint8_t msgpack[] = {0xce, (uint8_t)(run >> 24), (uint8_t)(run >> 16),
                               (uint8_t)(run >> 8), (uint8_t)run};
    const struct step keys = {.name = slice_str(STEP_KEYS_NAME),
                              .state = STEP_DONE,
                              .number = 1,
                              .first_run = run,
                              .started_ms = s->now_ms,
                              .ended_ms = s->now_ms,
                              .value_bytes = sizeof msgpack,
                              .value = slice_of(msgpack, sizeof msgpack)};
    const struct step_totals totals = {.count = 1, .value_bytes = sizeof msgpack};
    head->flags |= JOB_STEPS;
    int error = step_totals_put(s, head->id, &totals);
    return error ? error : step_put(s, head->id, &keys);
}

static int start_over(struct store *s, bool new_keys, struct job_head *head, struct page *page)
{
    struct step keys = {0};
    int error =
        head->flags & JOB_STEPS ? step_get(s, head->id, slice_str(STEP_KEYS_NAME), page, &keys) : 0;
    if (!error || error == MUSTER_ENOTFOUND)
        error = steps_drop(s, head);
    head->flags &= ~(uint32_t)JOB_STEPS;
    uint32_t run = new_keys ? head->run : keys.first_run;
    return error || run == 0 ? error : put_keys_step(s, head, run);
}

int steps_apply_update(struct store *s, struct op *op, const struct job_head *old,
                       struct job_head *head)
{
    const struct attempt *attempt = op->update.attempt;
    head->flags &= ~(uint32_t)(JOB_STEPS | JOB_ASLEEP);
    head->flags |= old->flags & JOB_STEPS;
    if (!op->update.from_start && !(attempt && head->flags & JOB_STEPS))
        return 0;
    struct page *page = page_new();
    if (!page)
        return store_nomem(s);
    int error = 0;
    if (op->update.from_start)
        error = start_over(s, op->update.new_keys, head, page);
    else if (attempt->outcome == ATTEMPT_SNOOZED)
        error = sleep_unless_signalled(s, op, head, page);
    else if (has_hung_or_crashed(attempt))
        error = fail_begun_tries(s, attempt, head, page);
    page_free(page);
    return error;
}

/* ---- the jobs of a call ---- */

/* Splits the name of a call's batch, which is ID/ORIGIN. */
static bool parse_call_batch(struct slice name, uint64_t *ret_id, struct slice *ret_origin)
{
    char id[JOB_ID_TEXT_BYTES];
    if (name.len <= sizeof id || name.data[sizeof id - 1] != '/')
        return false;
    (void)snprintf(id, sizeof id, "%.*s", SLICE_FMT(name));
    *ret_origin = slice_of(name.data + sizeof id, name.len - sizeof id);
    return job_id_parse(id, ret_id) == 0;
}

int steps_is_open_call(struct store *s, const struct lane *lane, const struct job_spec *spec,
                       bool *ret)
{
    uint64_t id;
    struct slice origin;
    struct record caller;
    const struct step *call = NULL;
    *ret = false;
    if (!parse_call_batch(spec->batch.len ? spec->batch : spec->after, &id, &origin))
        return 0;
    int error = job_get(s, id, &caller);
    if (error)
        return error == MUSTER_ENOTFOUND ? 0 : error;
    const struct lane *callers_lane = lane_row_find(s, caller.head.lane);
    if (!callers_lane || callers_lane->queue != lane->queue)
        return 0;
    struct page *page = page_new();
    error = page ? step_read_awaited(s, &caller.head, page, &call) : store_nomem(s);
    *ret = !error && call && call->type == STEP_CALL && call->state == STEP_OPEN &&
           call->last_run == caller.head.run && step_has_origin(call, origin);
    page_free(page);
    return error;
}
