/* exec.c: runs one command from start to end: its pipes, its time limit, and signals. */
#include "worker/exec/exec.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "proto/base/os/clock.h"
#include "proto/base/os/thread.h"
#include "proto/base/wire_read.h"
#include "proto/json/json.h"
#include "worker/job_io/capture.h"
#include "worker/job_io/command_files.h"
#include "worker/job_io/exec_outcome.h"
#include "worker/job_io/report_lines.h"
#include "worker/lib/handler/pool.h"
#include "worker/lib/handler/run.h"
#include "worker/process/pipes.h"

#define DRAIN_MOST 64u /* chunks read after the end; no process is left that could write more */

enum { ON_CONTROL, ON_CANCEL, ON_IN, ON_OUT, ON_ERR, ON_SAID, ON_COUNT };

/* A running command. Descriptors are -1 if closed. */
struct exec {
    muster_run_t *run;
    struct command *command;
    struct reaper_ends reaper;
    int cancel, in, out, err;
    struct buf input, checkpoint; /* as JSON */
    struct slice arg;             /* the value of MUSTER_ARG; empty if it is unset */
    bool uses_arg;                /* the command's text mentions MUSTER_ARG */
    size_t written;
    struct exec_output output;
    struct report_lines reports;
    enum job_stop stop; /* why it was last asked to stop */
    uint64_t kill_ms;   /* when to send SIGKILL; UINT64_MAX: never, or already sent */
    bool killed;
    bool told;        /* it was sent a signal */
    bool ended;       /* `end` is valid */
    bool end_unknown; /* its reaper died without an answer */
    bool untaken;     /* its reaper died before it read the request */
    bool no_file;     /* the file for its checkpoint could not be created */
    struct reaper_answer end;
};

static void close_all(struct exec *x)
{
    reaper_close_fds(&x->reaper);
    close_fd(&x->in);
    close_fd(&x->out);
    close_fd(&x->err);
}

static void exec_fini(struct exec *x)
{
    close_all(x);
    pool_close_cancel_fd(run_current());
    run_hide_log(&x->output.log);
    buf_fini(&x->input);
    buf_fini(&x->checkpoint);
    report_lines_fini(&x->reports);
    capture_fini(&x->output.head);
    capture_fini(&x->output.tail);
    capture_fini(&x->output.log);
}

/* ---- start ---- */

static int prepare(struct exec *x)
{
    size_t len;
    const void *args = muster_run_args(x->run, &len), *last;
    int err;

    capture_init(&x->output.head, muster_run_result_max(x->run), false);
    capture_init(&x->output.tail, LOG_LAST_BYTES, true);
    capture_init(&x->output.log, LOG_LAST_BYTES, true);
    run_show_log(&x->output.log);
    err = msgpack_to_json(slice_of(args, len), &x->input);
    last = muster_run_last_checkpoint(x->run, &len);
    if (!err && len)
        err = msgpack_to_json(slice_of(last, len), &x->checkpoint);
    return err ? err : buf_append(&x->input, "\n", 1); /* so that `read` in sh succeeds */
}

/* Returns the value of MUSTER_ARG. It is empty if the args are not one plain value that fits into a
 * variable. */
static struct slice plain_arg(const struct exec *x)
{
    struct wire_reader args;
    struct wire_token value;

    args.left.data = muster_run_args(x->run, &args.left.len);
    if (wire_read(&args, &value))
        return SLICE_EMPTY;
    if (value.kind == WIRE_UINT || value.kind == WIRE_INT || value.kind == WIRE_FLOAT)
        return slice_of(x->input.data, x->input.len - 1); /* the JSON, without its newline */
    if (value.kind != WIRE_STR && value.kind != WIRE_BIN)
        return SLICE_EMPTY;
    bool fits =
        value.bytes.len <= JOB_ENV_VALUE_MAX && !memchr(value.bytes.data, 0, value.bytes.len);
    return fits ? value.bytes : SLICE_EMPTY;
}

static void copy_name(char out[NAME_MAX_BYTES + 1], struct slice name)
{
    snprintf(out, NAME_MAX_BYTES + 1, "%.*s", SLICE_FMT(name));
}

/* Variables cannot contain NUL; in that case there is none. */
static void copy_meta(const muster_run_t *run, char out[META_MAX_BYTES + 1])
{
    size_t len;
    const void *meta = muster_run_meta(run, &len);

    if (len && len <= META_MAX_BYTES && !memchr(meta, 0, len))
        memcpy(out, meta, len);
}

/* Creates a file without a name, which disappears when the run is over, however it ends. */
static int make_file(struct slice text)
{
    int fd = memfd_create("muster-checkpoint", MFD_CLOEXEC);

    while (fd >= 0 && text.len) {
        ssize_t n = write(fd, text.data, text.len);
        if (n <= 0) {
            close_fd(&fd);
            break;
        }
        slice_skip(&text, (size_t)n);
    }
    return fd;
}

/* Passes the checkpoint as a variable, or as a file if it is too long. False: errno. */
static bool give_checkpoint(struct exec *x, struct job_env *job, int *ret_file)
{
    struct slice text = buf_slice(&x->checkpoint);

    if (text.len <= JOB_ENV_VALUE_MAX) {
        memcpy(job->checkpoint, text.len ? text.data : (const uint8_t *)"", text.len);
        job->checkpoint[text.len] = 0;
        return true;
    }
    *ret_file = make_file(text);
    *job->checkpoint_file = '?'; /* the reaper knows its path */
    x->no_file = *ret_file < 0;
    return !x->no_file;
}

static int spawn(struct exec *x, int theirs[LAUNCH_FDS])
{
    struct job_env job;
    struct slice name;

    memset(&job, 0, JOB_ENV_MIN_BYTES);
    muster_run_id(x->run, job.job_id);
    muster_run_token(x->run, job.token);
    name.data = (const uint8_t *)muster_run_kind(x->run, &name.len);
    copy_name(job.kind, name);
    name.data = (const uint8_t *)muster_run_queue(x->run, &name.len);
    copy_name(job.queue, name);
    name.data = (const uint8_t *)muster_run_group(x->run, &name.len);
    snprintf(job.group, sizeof job.group, "%.*s", SLICE_FMT(name));
    name.data = (const uint8_t *)muster_run_batch(x->run, &name.len);
    copy_name(job.batch, name);
    name.data = (const uint8_t *)muster_run_after(x->run, &name.len);
    snprintf(job.after, sizeof job.after, "%.*s", SLICE_FMT(name));
    name.data = (const uint8_t *)muster_run_schedule(x->run, &name.len);
    copy_name(job.schedule, name);
    run_nominal_time(x->run, job.nominal_time);
    snprintf(job.attempt, sizeof job.attempt, "%u", muster_run_attempt(x->run));
    snprintf(job.max_attempts, sizeof job.max_attempts, "%u", muster_run_max_attempts(x->run));
    snprintf(job.run_timeout_ms, sizeof job.run_timeout_ms, "%llu",
             (unsigned long long)muster_run_timeout_ms(x->run));
    snprintf(job.arg, sizeof job.arg, "%.*s", SLICE_FMT(x->arg));
    copy_meta(x->run, job.meta);
    name.data = (const uint8_t *)muster_run_traceparent(x->run, &name.len);
    snprintf(job.traceparent, sizeof job.traceparent, "%.*s", SLICE_FMT(name));
    if (!give_checkpoint(x, &job, &theirs[LAUNCH_CHECKPOINT]))
        return MUSTER_EIO;
    return supervisor_spawn(x->command->host->supervisor, x->command->number, &job, theirs,
                            &x->reaper);
}

static void write_input(struct exec *x)
{
    ssize_t n = write(x->in, x->input.data + x->written, x->input.len - x->written);

    if (n > 0)
        x->written += (size_t)n;
    if ((n < 0 && errno != EAGAIN && errno != EINTR) || x->written == x->input.len)
        close_fd(&x->in); /* everything is written, or nobody reads; both are fine */
}

/* A command that takes its args from MUSTER_ARG would read them again only by accident, as ffmpeg
 * does, which takes them for key presses. */
static bool wants_input(const struct exec *x)
{
    if (!x->command->no_stdin || !x->arg.len)
        return true;
    return !x->uses_arg &&
           !command_script_mentions_arg(x->command->text, run_current()->lane->kind);
}

/* Creates the pipes and has the command started. Returns 0, MUSTER_ECLOSED, or MUSTER_EIO with
 * errno. */
static int start(struct exec *x)
{
    int theirs[LAUNCH_FDS] = {-1, -1, -1, -1}, result = MUSTER_EIO, saved;

    x->cancel = muster_run_cancel_fd(x->run);
    if (x->cancel >= 0 && make_child_pipe(&x->in, &theirs[0], true) &&
        make_child_pipe(&x->out, &theirs[1], false) &&
        make_child_pipe(&x->err, &theirs[2], false)) {
        if (wants_input(x))
            write_input(x); /* usually this writes everything */
        else
            close_fd(&x->in);
        result = spawn(x, theirs);
    }
    saved = errno;
    for (int i = 0; i < LAUNCH_FDS; i++)
        close_fd(&theirs[i]);
    errno = saved;
    return result;
}

/* ---- while it runs ---- */

static void send_order(struct exec *x, int32_t sig)
{
    x->told = true;
    (void)!send(x->reaper.control, &sig, sizeof sig, MSG_NOSIGNAL);
}

/* Sends SIGTERM or SIGKILL if it is due. */
static void look_at_stop(struct exec *x, uint64_t now)
{
    enum job_stop stop = run_stop(x->run);
    uint64_t grace = command_stop_grace_ms(x->command, stop);

    if (x->killed)
        return;
    if (stop > x->stop) {
        if (x->stop == STOP_NONE && grace)
            send_order(x, stop == STOP_RESUMABLE ? REAPER_FINISH : SIGTERM);
        if (now + grace < x->kill_ms)
            x->kill_ms = now + grace;
        x->stop = stop;
    }
    if (now >= x->kill_ms) {
        send_order(x, SIGKILL);
        x->kill_ms = UINT64_MAX;
        x->killed = true;
    }
}

/* Reads one chunk from x->out or x->err; returns false if there is nothing for now. */
static bool read_output(struct exec *x, int *fd)
{
    uint8_t chunk[PIPE_CHUNK];
    ssize_t n = read(*fd, chunk, sizeof chunk);

    if (n > 0) {
        if (fd == &x->out) {
            capture_add(&x->output.head, chunk, (size_t)n);
            capture_add(&x->output.tail, chunk, (size_t)n);
        } else {
            capture_add(&x->output.log, chunk, (size_t)n);
        }
        report_mark_alive(run_current());
        return true;
    }
    if (n == 0 || (errno != EAGAIN && errno != EINTR))
        close_fd(fd);
    return false;
}

/* Reads one chunk of descriptor 3; returns false if there is nothing for now. */
static bool read_said_chunk(struct exec *x)
{
    uint8_t chunk[PIPE_CHUNK];
    ssize_t n = read(x->reaper.reports, chunk, sizeof chunk);

    if (n > 0)
        report_lines_feed(&x->reports, slice_of(chunk, (size_t)n));
    return n > 0;
}

/* Reads everything that the command has left there. */
static void read_said(struct exec *x)
{
    while (x->reaper.reports >= 0 && read_said_chunk(x))
        continue;
    report_lines_flush_last(&x->reports);
}

static void read_answer(struct exec *x)
{
    ssize_t n = recv(x->reaper.control, &x->end, sizeof x->end, MSG_DONTWAIT);

    if (n < 0 && (errno == EAGAIN || errno == EINTR))
        return;
    x->ended = true;
    /* Something was not read. If no signal was sent, that can only be the request. */
    x->untaken = n < 0 && errno == ECONNRESET && !x->told;
    x->end_unknown = n != (ssize_t)sizeof x->end;
    if (!x->end_unknown && x->end.again) {
        read_said(x); /* the next command uses the same pipe */
        supervisor_return(x->command->host->supervisor, x->reaper);
        x->reaper = (struct reaper_ends){-1, -1};
    }
}

static void handle_events(struct exec *x)
{
    struct pollfd p[ON_COUNT] = {
        [ON_CONTROL] = {x->reaper.control, POLLIN, 0},
        [ON_CANCEL] = {x->cancel, POLLIN, 0},
        [ON_IN] = {-1, POLLOUT, 0},
        [ON_OUT] = {-1, POLLIN, 0},
        [ON_ERR] = {-1, POLLIN, 0},
        [ON_SAID] = {x->reaper.reports, POLLIN, 0},
    };

    while (!x->ended) {
        p[ON_IN].fd = x->in;
        p[ON_OUT].fd = x->out;
        p[ON_ERR].fd = x->err;
        if (poll(p, ON_COUNT, poll_timeout_ms(x->kill_ms, clock_ms())) < 0 && errno != EINTR)
            break;
        if (p[ON_CANCEL].revents)
            (void)thread_clear_wakeup(x->cancel); /* until there is a stronger reason to stop */
        look_at_stop(x, clock_ms());
        if (x->in >= 0 && p[ON_IN].revents)
            write_input(x);
        if (x->out >= 0 && p[ON_OUT].revents)
            read_output(x, &x->out);
        if (x->err >= 0 && p[ON_ERR].revents)
            read_output(x, &x->err);
        if (p[ON_SAID].revents)
            read_said_chunk(x);
        if (p[ON_CONTROL].revents)
            read_answer(x);
    }
}

/* Reads what the command left in the pipes. */
static void read_rest(struct exec *x)
{
    for (unsigned i = 0; i < DRAIN_MOST && x->out >= 0 && read_output(x, &x->out); i++)
        continue;
    for (unsigned i = 0; i < DRAIN_MOST && x->err >= 0 && read_output(x, &x->err); i++)
        continue;
    for (unsigned i = 0; i < DRAIN_MOST && x->reaper.reports >= 0 && read_said_chunk(x); i++)
        continue;
    report_lines_flush_last(&x->reports);
}

/* ---- the job ---- */

/* This is not the command's fault: other jobs can be started. */
static void no_file(const struct exec *x, int system_error)
{
    char text[160];

    snprintf(text, sizeof text,
             "could not write the job's checkpoint (%zu bytes of JSON) to a file: %s",
             x->checkpoint.len, strerror(system_error));
    muster_run_fail(x->run, "cannot_start", text, 0);
}

static void park_without_arg(muster_run_t *run)
{
    char text[200];

    snprintf(text, sizeof text,
             "the command uses $MUSTER_ARG, so the args must be a number or a string of 1 to %d "
             "bytes with no NUL characters; resubmit the job with valid args",
             JOB_ENV_VALUE_MAX);
    muster_run_park(run, "invalid_args", text);
}

static void could_not_start(struct exec *x, int err, int system_error)
{
    const struct command_host *host = x->command->host;

    if (err == MUSTER_ECLOSED) {
        muster_run_release(x->run);
        host->on_orphaned(host->user);
    } else if (!x->no_file) {
        exec_outcome_unstarted(x->run, x->command, system_error);
    } else if (!exec_outcome_if_put_off(x->run, x->command, system_error)) {
        no_file(x, system_error);
    }
}

/* The worker's log names the kind instead of the command, which may contain a password. */
static void log_killed_daemons(struct exec *x)
{
    const struct command_host *host = x->command->host;
    char id[MUSTER_RUN_ID_BYTES], line[MESSAGE_MAX_BYTES];

    capture_remark(&x->output.log, CAPTURE_REMARK_KILLED,
                   slice_str("muster: " KILLED_LEFTOVERS
                             "; run them in the foreground, or end the command with `wait`\n"));
    snprintf(line, sizeof line, "job %s (%s): " KILLED_LEFTOVERS, muster_run_id(x->run, id),
             x->command->kind);
    host->on_log(host->user, true, line);
}

static void conclude(struct exec *x)
{
    report_lines_repeat_warnings(&x->reports);
    if (x->end.killed_leftovers && !x->end.killed_work)
        log_killed_daemons(x);
    if (x->end.status)
        exec_stop_if_host_shuts_down(x->run, x->command, &x->end);
    if (!x->ended || x->end_unknown)
        exec_outcome_failed(x->run, &x->output, "supervision_lost",
                            "the process supervising the command was killed");
    else if (x->end.error)
        could_not_start(x, MUSTER_EIO, x->end.error);
    else
        exec_outcome(x->run, x->command, &x->end, x->reports.snooze, &x->output);
}

/* Starts the command; nothing is left of an earlier try. */
static int try_start(struct exec *x)
{
    close_all(x);
    x->written = 0;
    x->ended = x->untaken = x->no_file = false;
    return start(x);
}

/* Runs the command to its end, and starts it again if no reaper had begun with it. */
static int run_command(struct exec *x)
{
    int err;

    do {
        err = try_start(x);
        if (err == MUSTER_EIO && (errno == EMFILE || errno == ENFILE)) {
            idle_reapers_close_all(
                x->command->host->supervisor->reapers); /* they have descriptors */
            err = try_start(x);
        }
        if (!err)
            handle_events(x);
    } while (!err && x->untaken);
    return err;
}

void exec_run(muster_run_t *run, void *user)
{
    struct exec x = {
        .run = run,
        .command = user,
        .reaper = {-1, -1},
        .cancel = -1,
        .in = -1,
        .out = -1,
        .err = -1,
        .kill_ms = UINT64_MAX,
    };
    int err;

    buf_init(&x.input, INPUT_MAX);
    buf_init(&x.checkpoint, CHECKPOINT_MAX_BYTES * JSON_GROWTH);
    report_lines_init(&x.reports, run, &x.output.log);
    x.uses_arg = command_text_mentions_arg(x.command->text);
    err = prepare(&x);
    x.arg = err ? SLICE_EMPTY : plain_arg(&x);
    if (err) {
        muster_run_fail(run, err == MUSTER_EPROTO ? "invalid_args" : "no_memory",
                        "the args could not be encoded as JSON", 0);
    } else if (!x.arg.len && x.uses_arg) {
        park_without_arg(run);
    } else if ((err = run_command(&x))) {
        could_not_start(&x, err, errno);
    } else {
        read_rest(&x);
        conclude(&x);
    }
    command_log_if_attempt_failed(user, run_current());
    exec_fini(&x);
}
