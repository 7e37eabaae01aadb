/* exec_outcome.c: the table of exit statuses, and messages for people. */
#include "worker/job_io/exec_outcome.h"

#include <ctype.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <sysexits.h>

#include "proto/base/os/clock.h"
#include "proto/base/text/text.h"
#include "worker/job_io/command_files.h"
#include "worker/job_io/exit_status.h"
#include "worker/job_io/script_hints.h"
#include "worker/lib/handler/pool.h"

#define SHUTDOWN_WAIT_MS 1000u /* how long the worker's signal may follow a command's SIGTERM */
#define SHUTDOWN_POLL_MS 10u

#define STATUS_NOT_EXECUTABLE 126 /* from sh */
#define STATUS_NOT_FOUND      127

/* What the end of a command means for its job. */
struct ending {
    enum outcome outcome;
    const char *code;    /* NULL: exit_N */
    const char *message; /* NULL: the command's last words */
};

/* Exit statuses with a special meaning. */
static const struct {
    int status;
    struct ending ending;
} exit_table[] = {
    {0, {.outcome = OUTCOME_COMPLETED}},
    {EX_DATAERR, {.outcome = OUTCOME_PARKED}},
    {EX_TEMPFAIL, {.outcome = OUTCOME_SNOOZED}},
    {EX_CONFIG, {.outcome = OUTCOME_PARKED}},
};

static const struct ending failed = {.outcome = OUTCOME_FAILED};
/* The broker gives the job to another worker. */
static const struct ending not_started = {.outcome = OUTCOME_FAILED, .code = "not_executable"};
static const struct ending work_killed = {
    OUTCOME_PARKED, "background_killed",
    KILLED_LEFTOVERS "; `wait` for them before the command exits, or stop them"};

bool exec_not_executable(int status)
{
    return WIFEXITED(status) && (WEXITSTATUS(status) == STATUS_NOT_EXECUTABLE ||
                                 WEXITSTATUS(status) == STATUS_NOT_FOUND);
}

static const struct ending *ending_of(const struct command *command,
                                      const struct reaper_answer *end)
{
    if (end->killed_work)
        return &work_killed;
    if (exec_not_executable(end->status) &&
        command_first_program_is_missing(command->text, run_current()->lane->kind))
        return &not_started;
    for (size_t i = 0; i < sizeof exit_table / sizeof *exit_table; i++)
        if (WIFEXITED(end->status) && exit_table[i].status == WEXITSTATUS(end->status))
            return &exit_table[i].ending;
    return &failed;
}

/* For people: the command's last line, or how it ended. */
static void describe(int status, const struct capture *log, char *out, size_t out_size)
{
    char words[EXIT_TEXT_BYTES], name[SIGNAL_NAME_BYTES];
    int code = WIFEXITED(status) ? WEXITSTATUS(status) : 0;

    capture_reason(log, out, out_size);
    if (*out)
        return;
    exit_status_describe(status, words);
    if (signal_has_name(code - SHELL_SIGNAL_BASE))
        snprintf(out, out_size, "%s: one of its processes was probably killed by %s", words,
                 signal_name(code - SHELL_SIGNAL_BASE, name));
    else
        snprintf(out, out_size, "%s", words);
}

void exec_tell_near(const muster_run_t *run, const struct command *command, const char *why)
{
    char id[MUSTER_RUN_ID_BYTES];

    if (*why)
        command_log(command, true, ", job %s: the result could not be stored exactly: %s",
                    muster_run_id(run, id), why);
}

static void complete(muster_run_t *run, const struct command *command, const struct capture *output)
{
    struct buf result;
    size_t max = muster_run_result_max(run);
    char why[256];

    buf_init(&result, SIZE_MAX / 2); /* a value may be longer than its JSON */
    if (capture_result(output, max, &result, why, sizeof why) ||
        muster_run_complete(run, result.data, result.len))
        muster_run_complete(run, NULL, 0); /* the work is done, whatever happens to its output */
    exec_tell_near(run, command, why);
    buf_fini(&result);
}

static void fail_or_park(muster_run_t *run, const struct ending *ending, int status,
                         const char *last_words)
{
    const char *message = ending->message ? ending->message : last_words;
    char status_code[EXIT_TEXT_BYTES];

    exit_status_format_error_code(status, status_code);
    const char *code = ending->code ? ending->code : status_code;
    if (ending->outcome == OUTCOME_PARKED)
        muster_run_park(run, code, message);
    else
        muster_run_fail(run, code, message, 0);
}

/* "1h30m" as people say it: "1 h 30 min". */
static void spoken_duration(uint64_t ms, char out[DURATION_TEXT_BYTES * 2])
{
    char text[DURATION_TEXT_BYTES];
    size_t len = 0;

    duration_format(ms, text);
    for (size_t i = 0; text[i]; i++) {
        if (i && !isdigit((unsigned char)text[i]) != !isdigit((unsigned char)text[i - 1]))
            out[len++] = ' ';
        out[len++] = text[i];
        if (text[i] == 'm' && text[i + 1] != 's')
            len += (size_t)snprintf(out + len, 3, "in");
    }
    out[len] = 0;
}

static void timed_out(muster_run_t *run, const char *label, const char *words)
{
    char message[MESSAGE_MAX_BYTES + 200]; /* cut between characters when it is set */
    char limit[DURATION_TEXT_BYTES * 2];
    uint32_t stalled_ms = run_stalled_ms(run);

    spoken_duration(stalled_ms ? stalled_ms : muster_run_timeout_ms(run), limit);
    snprintf(message, sizeof message, "stopped after %s%s; %s%s", limit,
             stalled_ms ? " with no progress, checkpoint or log output" : "",
             *words ? label : "the job logged nothing", words);
    run_stopped(run, OUTCOME_TIMEOUT, stalled_ms ? "stalled" : "timeout", message);
}

bool exec_outcome_if_stopped(muster_run_t *run, enum job_stop stop, const char *label,
                             const char *words)
{
    if (stop == STOP_TIMEOUT)
        timed_out(run, label, words);
    else if (stop == STOP_CANCEL)
        run_stopped(run, OUTCOME_CANCELLED, "cancelled", words);
    else if (stop != STOP_NONE)
        run_stopped(run, OUTCOME_RELEASED, "worker_stopped", "the worker was stopped");
    return stop != STOP_NONE;
}

void exec_stop_if_host_shuts_down(muster_run_t *run, const struct command *command,
                                  const struct reaper_answer *end)
{
    const struct command_host *host = command->host;

    /* A program that handles SIGTERM may exit with any status, such as 255 for ffmpeg. */
    if (!end->got_sigterm && !exit_status_is_from_signal(end->status, SIGTERM))
        return;
    uint64_t until_ms = clock_ms() + SHUTDOWN_WAIT_MS;
    while (run_stop(run) == STOP_NONE && clock_ms() < until_ms) {
        if (host->is_stopping(host->user))
            (void)job_ask_stop(run_current(), STOP_DRAIN);
        else
            clock_sleep_ms(SHUTDOWN_POLL_MS);
    }
}

bool exec_is_shortage(int system_error)
{
    return system_error == EAGAIN || system_error == EMFILE || system_error == ENFILE;
}

bool exec_outcome_if_put_off(muster_run_t *run, struct command *command, int system_error)
{
    if (system_error == EAGAIN) /* idle reapers are processes, too */
        idle_reapers_close_all(command->host->supervisor->reapers);
    if (!exec_is_shortage(system_error) || !pool_no_room(run_current()))
        return false;
    muster_run_release(run);
    command_log_out_of_resources(command, strerror(system_error));
    return true;
}

void exec_outcome_unstarted(muster_run_t *run, struct command *command, int system_error)
{
    char text[160];

    if (exec_outcome_if_put_off(run, command, system_error))
        return;
    command_count_start_failure(command, true, strerror(system_error));
    snprintf(text, sizeof text, "the command could not be started: %s", strerror(system_error));
    muster_run_fail(run, "cannot_start", text, 0);
}

void exec_outcome_failed(muster_run_t *run, const struct exec_output *output, const char *code,
                         const char *message)
{
    struct capture text;

    capture_init(&text, LOG_LAST_BYTES, true);
    exec_output_collect_text(output, &text);
    exec_output_store_log(run, &text, &output->log);
    capture_fini(&text);
    muster_run_fail(run, code, message, 0);
}

static bool is_failure(enum outcome outcome, enum job_stop stop)
{
    if (stop != STOP_NONE)
        return stop == STOP_TIMEOUT;
    return outcome == OUTCOME_FAILED || outcome == OUTCOME_PARKED;
}

void exec_outcome(muster_run_t *run, struct command *command, const struct reaper_answer *end,
                  struct snooze snooze, const struct exec_output *output)
{
    const struct ending *ending = ending_of(command, end);
    int status = end->status;
    enum job_stop stop = run_stop(run);
    enum outcome outcome = ending->outcome;
    bool counts = (outcome == OUTCOME_COMPLETED && stop != STOP_TIMEOUT) ||
                  (outcome == OUTCOME_SNOOZED && stop <= STOP_DRAIN);
    char message[MESSAGE_MAX_BYTES + 1];
    struct capture text;

    capture_init(&text, LOG_LAST_BYTES, true);
    if (is_failure(outcome, stop))
        exec_output_collect_text(output, &text);
    exec_output_store_log(run, &text, &output->log);
    exit_status_store_in_run(run, status);

    /* Standard output explains a failure only if standard error has nothing to say. */
    capture_last_line(&output->log, message, sizeof message);
    const struct capture *log = *message ? &output->log : &text;
    describe(status, log, message, sizeof message);
    if (WIFEXITED(status) && outcome == OUTCOME_FAILED)
        script_hint_append(command->text, exec_not_executable(status), message, sizeof message);
    if (ending == &not_started)
        command_count_start_failure(command, true, message);
    else
        command_on_started(command);

    if (stop == STOP_TIMEOUT)
        capture_last_line(log, message, sizeof message);
    if (counts && outcome == OUTCOME_COMPLETED)
        complete(run, command, &output->head);
    else if (counts)
        run_snooze(run, snooze);
    else if (!exec_outcome_if_stopped(run, stop, "last line: ", message))
        fail_or_park(run, ending, status, message);
    capture_fini(&text);
}
