/* serve.c: runs one job in a process that stays: writes the line, reads the answer, handles time
 * limits, stopping and errors.
 *
 * A process that ends before it has read the first byte of a job has not started it, so the next
 * process gets the job. Programs that cannot start, or that end after a number of jobs, therefore
 * cost no attempts. */
#include "worker/serve/serve.h"

#include <errno.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "proto/base/err.h"
#include "proto/base/os/clock.h"
#include "proto/base/os/thread.h"
#include "proto/base/text/clean.h"
#include "worker/job_io/exec_outcome.h"
#include "worker/job_io/exit_status.h"
#include "worker/job_io/report_lines.h"
#include "worker/job_io/serve_line.h"
#include "worker/job_io/serve_outcome.h"
#include "worker/lib/handler/pool.h"
#include "worker/lib/handler/run.h"
#include "worker/process/pipes.h"
#include "worker/serve/serve_messages.h"

#define HOLD_MS       10000u /* how long a job waits for a running process */
#define CLOSED_MS     1000u  /* from closing its input to its end */
#define LINE_MARGIN   65536u /* read beyond the longest answer, to notice that it is too long */
#define REST_READS    256u   /* chunks read after the end; nobody can write more */
#define UNENDED_MS    3000u  /* after this silence, complain about an incomplete line */
#define EXCERPT_BYTES 80
#define WHY_BYTES     200

enum { ON_CANCEL = SERVE_FDS, ON_IN, ON_COUNT };

/* A job in progress. */
struct serving {
    muster_run_t *run;
    struct serve_child *child;
    int cancel;
    enum job_stop stop;   /* why the process was last told to end */
    size_t written, seen; /* of the job's line; of the output, searched for a newline */
    uint64_t unended_ms;  /* when to complain about an incomplete line; UINT64_MAX: never */
    bool answered;
    struct serve_answer answer;
    struct report_lines reports;
    const char *fault; /* a code, if it broke the protocol */
    char why[WHY_BYTES + EXCERPT_BYTES + 8];
};

/* ---- protocol errors ---- */

/* The process broke the protocol. It is ended, and then the attempt fails. */
static void fault(struct serving *s, const char *code, const char *what, struct slice excerpt)
{
    struct serve_child *c = s->child;
    char text[EXCERPT_BYTES + 1];

    if (s->fault)
        return;
    clean_line(excerpt, text, sizeof text);
    s->fault = code;
    snprintf(s->why, sizeof s->why, "%.*s%s%s", WHY_BYTES, what, *text ? ": " : "", text);
    serve_child_end(c, clock_ms(), c->command->host->grace.timeout_ms);
}

/* ---- the answer ---- */

/* After a valid checkpoint, new code can continue the job. */
static void hand_over_if_outdated(struct serving *s)
{
    struct job *job = run_current();

    if (s->answer.checkpoint.len && serve_child_outdated(s->child) && job->report &&
        job->report->checkpoint_number && job_ask_stop(job, STOP_RESUMABLE))
        (void)thread_wake(s->cancel);
}

/* Returns NULL if the line is the job's answer or a report. Otherwise returns the code of the
 * error, with details in `why`. */
static const char *judge(struct serving *s, struct slice line, char why[WHY_BYTES])
{
    struct serve_child *c = s->child;
    char id[MUSTER_RUN_ID_BYTES];
    int err = serve_line_answer(line, &c->scratch, &s->answer, why, WHY_BYTES);

    if (err == MUSTER_ENOMEM) {
        snprintf(why, WHY_BYTES, "out of memory while reading the answer");
        return "no_memory";
    }
    if (err)
        return "bad_output";
    if (s->answer.progress.len || s->answer.checkpoint.len)
        report_lines_apply_if_same_job(&s->reports, &s->answer, line);
    if (s->answer.verdict == SERVE_NOTHING) {
        hand_over_if_outdated(s);
        return NULL;
    }
    if (!slice_is(s->answer.id, muster_run_id(s->run, id))) {
        snprintf(why, WHY_BYTES, "the answer is for another job");
        return "wrong_id";
    }
    if (s->written < c->input.len) {
        snprintf(why, WHY_BYTES, "the process answered before reading the job");
        return "bad_output";
    }
    exec_tell_near(s->run, c->command, why);
    s->answered = true;
    return NULL;
}

static void take_answer(struct serving *s, struct slice line)
{
    char why[WHY_BYTES];
    const char *code = judge(s, line, why);

    if (code)
        fault(s, code, why, line);
}

/* If the process has ended, nothing can follow, so an answer needs no newline. */
static void take_unended(struct serving *s)
{
    struct slice line = buf_slice(&s->child->output);
    char why[WHY_BYTES];

    if (!s->answered && !s->fault && s->stop != STOP_TIMEOUT && !serve_line_blank(line) &&
        !judge(s, line, why))
        s->child->output.len = 0;
}

static void tell_unended(struct serving *s)
{
    char text[WHY_BYTES + EXCERPT_BYTES];

    s->unended_ms = UINT64_MAX;
    serve_line_unended(buf_slice(&s->child->output), text, sizeof text);
    serve_log_child_problem(s->child, text);
}

/* Looks for complete lines in the output. The first one that is not blank is the answer; what
 * follows stays. */
static void look_for_line(struct serving *s)
{
    struct buf *out = &s->child->output;
    size_t from = 0;
    uint8_t *end;

    while (!s->answered && !s->fault && s->seen < out->len &&
           (end = memchr(out->data + s->seen, '\n', out->len - s->seen))) {
        struct slice line = slice_of(out->data + from, (size_t)(end - out->data) - from);
        s->seen = from = (size_t)(end - out->data) + 1;
        if (!serve_line_blank(line))
            take_answer(s, line);
    }
    if (from)
        memmove(out->data, out->data + from, out->len - from);
    out->len -= from;
    s->seen = out->len;
    if (s->answered || s->fault || serve_line_blank(buf_slice(out)))
        s->unended_ms = UINT64_MAX;
    else
        s->unended_ms = clock_ms() + UNENDED_MS;
    if (!s->answered && out->len > serve_line_max(muster_run_result_max(s->run)))
        fault(s, "line_too_long", "the answer exceeds the maximum line length", SLICE_EMPTY);
}

static void read_output(struct serving *s)
{
    struct serve_child *c = s->child;

    if (s->fault)
        c->output.len = 0;
    if (serve_child_read_output(c, clock_ms()) && !s->fault)
        look_for_line(s);
    else if (c->output.error)
        fault(s, "no_memory", "out of memory while reading the answer", SLICE_EMPTY);
}

/* ---- the job's line ---- */

static void write_input(struct serving *s)
{
    struct serve_child *c = s->child;
    ssize_t n = write(c->in, c->input.data + s->written, c->input.len - s->written);

    if (n > 0)
        s->written += (size_t)n;
    else if (n < 0 && errno != EAGAIN && errno != EINTR && c->closed_ms == UINT64_MAX)
        c->closed_ms = clock_ms() + CLOSED_MS; /* it has ended, or closed its input */
}

/* Whether the process has read part of the job. Call this before its pipe is closed. */
static bool has_begun(const struct serving *s)
{
    int unread = 0;

    if (!s->written)
        return false;
    return ioctl(s->child->in, FIONREAD, &unread) || (size_t)unread < s->written;
}

/* ---- stopping ---- */

static void look_at_stop(struct serving *s)
{
    struct serve_child *c = s->child;
    enum job_stop stop = run_stop(s->run);

    if (stop <= s->stop)
        return;
    s->stop = stop;
    serve_child_end(c, clock_ms(), command_stop_grace_ms(c->command, stop));
}

/* ---- the outcome if the process has not answered ---- */

/* It broke the protocol: a failure with this code. */
static void serve_outcome_fault(muster_run_t *run, const char *code, const char *message)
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

/* It ended in the middle of the job. */
static void serve_outcome_end(muster_run_t *run, const struct serve_child *c)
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

/* No process has started the job: it was told to stop, its command cannot be started, or others
 * took too long. */
static void serve_outcome_unbegun(muster_run_t *run, const struct serve_child *c)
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

/* ---- one attempt with a running process ---- */

/* Closed pipes are errors only if the process continues. */
static void look_at_closed(struct serving *s)
{
    struct serve_child *c = s->child;

    if (clock_ms() < c->closed_ms || c->ending)
        return;
    c->closed_ms = UINT64_MAX;
    if (c->fds[SERVE_OUT] < 0)
        fault(s, "closed_stdout", "the process closed its standard output but is still running",
              SLICE_EMPTY);
    else
        fault(s, "closed_stdin", "the process closed its standard input but is still running",
              SLICE_EMPTY);
}

/* Waits for something to happen and handles it; returns true when the process has ended. */
static bool step(struct serving *s)
{
    struct serve_child *c = s->child;
    bool writing = s->written < c->input.len && c->closed_ms == UINT64_MAX;
    uint64_t due = serve_child_due(c);
    struct pollfd p[ON_COUNT];

    serve_child_items(c, p);
    p[ON_CANCEL] = (struct pollfd){s->cancel, POLLIN, 0};
    p[ON_IN] = (struct pollfd){writing ? c->in : -1, POLLOUT, 0};
    due = due < s->unended_ms ? due : s->unended_ms;
    if (poll(p, ON_COUNT, poll_timeout_ms(due, clock_ms())) < 0 && errno != EINTR)
        return false;
    if (p[ON_CANCEL].revents)
        (void)thread_clear_wakeup(s->cancel); /* until there is a stronger reason to stop */
    look_at_stop(s);
    if (p[ON_IN].revents)
        write_input(s);
    /* poll() checks this after the output, so earlier output is not missed */
    if (p[SERVE_ERR].revents & POLLIN)
        report_mark_alive(run_current());
    if (p[SERVE_ERR].revents)
        serve_child_read_log(c);
    if (p[SERVE_OUT].revents)
        read_output(s);
    if (s->answered)
        return false;
    look_at_closed(s);
    if (clock_ms() >= s->unended_ms)
        tell_unended(s);
    serve_child_tick(c, clock_ms());
    return p[SERVE_CONTROL].revents && serve_child_ended(c);
}

/* Reads what it wrote before it ended. */
static void read_rest(struct serving *s)
{
    struct serve_child *c = s->child;

    for (unsigned i = 0; i < REST_READS && !s->answered && c->fds[SERVE_OUT] >= 0; i++)
        read_output(s);
    take_unended(s);
    serve_child_read_log(c);
}

/* The process has ended. Returns true if the job ends with it. */
static bool conclude_ended(struct serving *s)
{
    struct serve_child *c = s->child;
    bool begun = has_begun(s), over = true;

    read_rest(s);
    if (s->answered)
        serve_outcome_answer(s->run, c->command, &s->answer);
    else if (s->fault)
        serve_outcome_fault(s->run, s->fault, s->why);
    else if (begun || s->stop != STOP_NONE)
        serve_outcome_end(s->run, c);
    else
        over = false;
    if (s->answered)
        serve_child_did_job(c);
    report_lines_repeat_warnings(&s->reports);
    serve_child_job_ends(c, over ? s->run : NULL);
    serve_child_down(c, clock_ms(), begun);
    return over;
}

/* It has answered and is still running. Even if it was told to end meanwhile, it is kept. */
static void conclude_answered(struct serving *s)
{
    struct serve_child *c = s->child;

    serve_outcome_answer(s->run, c->command, &s->answer);
    serve_child_did_job(c);
    report_lines_repeat_warnings(&s->reports);
    serve_child_job_ends(c, s->run);
    if (c->ending)
        (void)serve_child_settled(c);
    serve_child_stray(c, clock_ms());
}

/* Passes the job to the process and waits for the answer. Returns true when the job has an outcome;
 * false if the process ended without starting it. */
static bool exchange(struct serving *s)
{
    struct serve_child *c = s->child;
    bool ended = false;

    s->written = s->seen = 0;
    s->unended_ms = UINT64_MAX;
    report_mark_alive(run_current()); /* starting it does not count as the job's silence */
    serve_child_job_begins(c, serve_line_max(muster_run_result_max(s->run)) + LINE_MARGIN);
    write_input(s);
    while (!s->answered && !ended)
        ended = step(s);
    if (ended)
        return conclude_ended(s);
    conclude_answered(s);
    return true;
}

/* ---- the job ---- */

/* Waits until the process is running and quiet. Returns false if the job should stop, has waited
 * for too long, or waits in vain. */
static bool await_up(struct serving *s, uint64_t until)
{
    struct serve_child *c = s->child;
    struct pollfd p[SERVE_FDS + 1];
    bool quiet = false;

    while (!quiet) {
        uint64_t now = clock_ms(), due;

        if (run_stop(s->run) != STOP_NONE || now >= until)
            return false;
        due = serve_child_start(c, now) && !c->ending ? now : serve_child_due(c);
        if (serve_child_hopeless(c))
            return false;
        serve_child_items(c, p);
        p[ON_CANCEL] = (struct pollfd){s->cancel, POLLIN, 0};
        if (poll(p, SERVE_FDS + 1, poll_timeout_ms(due < until ? due : until, now)) < 0 &&
            errno != EINTR)
            return false;
        quiet = c->up && !p[SERVE_OUT].revents && !p[SERVE_CONTROL].revents;
        serve_child_tend(c, p, clock_ms());
        quiet = quiet && !c->ending;
    }
    return true;
}

static void do_job(struct serving *s)
{
    uint64_t now = clock_ms(), until = now + HOLD_MS;

    serve_child_wanted(s->child, now);
    do {
        if (!await_up(s, until)) {
            serve_outcome_unbegun(s->run, s->child);
            return;
        }
    } while (job_may_begin(run_current(), clock_boot_us()) && !exchange(s));
}

void serve_run(muster_run_t *run, void *user)
{
    struct serving s = {.run = run, .child = serve_pool_take(user)};
    int err, system_error;

    s.cancel = muster_run_cancel_fd(run);
    system_error = errno;
    buf_reset(&s.child->input);
    report_lines_init(&s.reports, run, &s.child->log);
    err = serve_line_job(run, &s.child->input);
    if (s.cancel < 0)
        exec_outcome_unstarted(run, s.child->command, system_error);
    else if (err)
        muster_run_fail(run, err == MUSTER_EPROTO ? "invalid_args" : "no_memory",
                        "the args could not be encoded as JSON", 0);
    else
        do_job(&s);
    command_log_if_attempt_failed(s.child->command, run_current());
    pool_close_cancel_fd(run_current());
    report_lines_fini(&s.reports);
    serve_child_rest(s.child);
    serve_pool_give(s.child);
}
