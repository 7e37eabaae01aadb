/* serve_outcome.c: sets outcomes from answers. As with commands, the reason for stopping a job
 * matters: after a timeout no answer counts, after a cancel only success, and when the worker
 * stops, success and a snooze. */
#include "worker/job_io/serve_outcome.h"

#include <stdio.h>

#include "worker/job_io/exec_outcome.h"
#include "worker/lib/handler/run.h"

/* The work is done, whatever happens to its result: one that is too large is cut. */
static void complete(muster_run_t *run, const struct command *command, const struct serve_answer *a)
{
    struct slice result = a->result;
    size_t max = muster_run_result_max(run);
    char why[100] = "";
    struct buf text;

    buf_init(&text, max);
    if (result.len > max) {
        snprintf(why, sizeof why, "it is %zu bytes, but the broker accepts at most %zu", result.len,
                 max);
        /* A framework that handles its jobs would take a text without the note for the value. */
        result = capture_cut(result, max, a->handled, &text) ? SLICE_EMPTY : buf_slice(&text);
    }
    if (muster_run_complete(run, result.data, result.len))
        muster_run_complete(run, NULL, 0);
    exec_tell_near(run, command, why);
    buf_fini(&text);
}

void serve_outcome_answer(muster_run_t *run, const struct command *command,
                          const struct serve_answer *a)
{
    enum job_stop stop = run_stop(run);

    if (a->verdict == SERVE_OK && stop != STOP_TIMEOUT)
        complete(run, command, a);
    else if (a->verdict == SERVE_SNOOZE && stop <= STOP_DRAIN && a->failure.len)
        run_fail_and_snooze(run, a->code, a->message, a->delay_ms);
    else if (a->verdict == SERVE_SNOOZE && stop <= STOP_DRAIN)
        muster_run_snooze(run, a->delay_ms);
    else if (a->verdict == SERVE_HOLD && stop <= STOP_DRAIN)
        muster_run_hold(run, a->delay_ms, a->scope);
    else if (exec_outcome_if_stopped(run, stop, "",
                                     *a->message ? a->message : "the process answered too late"))
        return;
    else if (a->verdict == SERVE_ERROR)
        muster_run_fail(run, a->code, a->message, a->delay_ms);
    else if (a->verdict == SERVE_PARK)
        muster_run_park(run, a->code, a->message);
    else if (a->verdict == SERVE_DISCARD && *a->code)
        run_fail_and_discard(run, a->code, a->message);
    else if (a->verdict == SERVE_DISCARD)
        muster_run_discard(run);
    else
        muster_run_release(run);
}
