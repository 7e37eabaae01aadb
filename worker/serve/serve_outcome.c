/* serve_outcome.c: sets outcomes from answers and ends. As with commands, the reason for stopping a
 * job matters: after a timeout no answer counts, after a cancel only success, and when the worker
 * stops, success and a snooze. */
#include "worker/serve/serve_outcome.h"

#include <stdio.h>
#include <sys/wait.h>

#include "proto/base/text/text.h"
#include "worker/exec/exec_outcome.h"
#include "worker/exec/exit_status.h"
#include "worker/lib/handler/run.h"
#include "worker/serve/serve_messages.h"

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

void serve_outcome_fault(muster_run_t *run, const char *code, const char *message)
{
    if (exec_outcome_if_stopped(run, run_stop(run), "", message))
        return;
    if (strcmp(code, "line_too_long") == 0) /* another attempt would write just as much */
        muster_run_park(run, code, message);
    else
        muster_run_fail(run, code, message, 0);
}

/* "signal_SIGKILL", "exit_3" and similar codes. */
static const char *end_code(const struct serve_child *c, char text[EXIT_TEXT_BYTES])
{
    if (c->end_unknown)
        return "supervision_lost";
    if (c->end.error)
        return "cannot_start";
    if (WIFEXITED(c->end.status) && !serve_line_blank(buf_slice(&c->output)))
        return "half_line";
    return exit_status_format_error_code(c->end.status, text);
}

static void note_exit(muster_run_t *run, const struct serve_child *c)
{
    if (!c->end_unknown && !c->end.error)
        exit_status_store_in_run(run, c->end.status);
}

/* `words` describes an incomplete answer, or is the reason in the log. */
static void fail_ended(muster_run_t *run, const struct serve_child *c, bool half, const char *words)
{
    char code[EXIT_TEXT_BYTES], how[100], message[MESSAGE_MAX_BYTES + 1];

    serve_describe_exit(c, how, sizeof how);
    if (half)
        snprintf(message, sizeof message, "%s (%s)", words, how);
    else if (*words)
        snprintf(message, sizeof message, "%s", words);
    else
        snprintf(message, sizeof message, "%s before an answer was received", how);
    muster_run_fail(run, end_code(c, code), message, 0);
}

void serve_outcome_end(muster_run_t *run, const struct serve_child *c)
{
    char message[MESSAGE_MAX_BYTES - 120]; /* leaves room for how it ended */
    bool half = !serve_line_blank(buf_slice(&c->output));
    const char *label = half ? "" : "last line: ";

    if (!c->end_unknown)
        exec_stop_if_host_shuts_down(run, c->command, &c->end);
    enum job_stop stop = run_stop(run);
    note_exit(run, c);
    if (half)
        serve_line_unended(buf_slice(&c->output), message, sizeof message);
    else if (stop == STOP_TIMEOUT)
        capture_last_line(&c->log, message, sizeof message);
    else
        capture_reason(&c->log, message, sizeof message);
    if (stop == STOP_TIMEOUT && !*message) {
        label = "";
        snprintf(
            message, sizeof message,
            "no answer was received; make sure that standard output is flushed after each answer");
    }
    if (!exec_outcome_if_stopped(run, stop, label, message))
        fail_ended(run, c, half, message);
}

void serve_outcome_unbegun(muster_run_t *run, const struct serve_child *c)
{
    struct slice log = capture_kept_output(&c->opening);
    char why[MESSAGE_MAX_BYTES + 1];
    bool failed = !c->up && c->in_vain;

    serve_describe_start_failure(c, why, sizeof why);
    if (exec_outcome_if_stopped(run, run_stop(run), "",
                                failed ? why : "the worker could not start its command"))
        return;
    if (!failed) {
        muster_run_release(run);
        return;
    }
    if (exec_is_shortage(c->end.error)) {
        exec_outcome_unstarted(run, c->command, c->end.error);
        return;
    }
    note_exit(run, c);
    if (log.len)
        muster_run_set_log(run, log.data, log.len);
    muster_run_fail(run,
                    !c->end.error && exec_not_executable(c->end.status) ? "not_executable"
                                                                        : "cannot_start",
                    why, 0);
}
