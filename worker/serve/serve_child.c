/* serve_child.c: starts, signals, reads and ends a process that stays. */
#include "worker/serve/serve_child.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "proto/base/err.h"
#include "proto/base/os/clock.h"
#include "proto/base/text/clean.h"
#include "proto/base/text/encoding_detect.h"
#include "worker/job_io/exec_outcome.h"
#include "worker/job_io/log_out.h"
#include "worker/job_io/serve_line.h"
#include "worker/lib/handler/run.h"
#include "worker/process/pipes.h"
#include "worker/serve/serve_messages.h"

#define SCRATCH_MAX    (64u << 20)
#define KEEP_BYTES     262144u /* larger buffers are freed between jobs */
#define LOG_READS      64u     /* maximum number of chunks of the log to read at once */
#define RESTART_MS     100u    /* the first delay, which is doubled up to: */
#define RESTART_MAX_MS 30000u
#define STEADY_MS      10000u /* a process that lived this long can be started */
#define CLOSED_MS      1000u  /* from closing its output to its end */
#define SETTLE_MS      1000
#define EXCERPT_BYTES  80
#define OPENING_BYTES  8192u /* room for a stack trace */

static void close_all(struct serve_child *c)
{
    close_fd(&c->in);
    for (size_t i = 0; i < SERVE_FDS; i++)
        close_fd(&c->fds[i]);
}

void serve_child_init(struct serve_child *c, struct command *command, uint32_t number,
                      const atomic_uint *reloads)
{
    memset(c, 0, sizeof *c);
    c->command = command;
    c->number = number;
    c->reloads = reloads;
    c->in = c->fds[SERVE_CONTROL] = c->fds[SERVE_OUT] = c->fds[SERVE_ERR] = -1;
    c->kill_ms = c->closed_ms = UINT64_MAX;
    buf_init(&c->input, INPUT_MAX);
    buf_init(&c->output, PIPE_CHUNK);
    buf_init(&c->scratch, SCRATCH_MAX);
    list_init(&c->link);
    capture_init(&c->opening, OPENING_BYTES, true);
    capture_init(&c->log, LOG_LAST_BYTES, true);
}

void serve_child_fini(struct serve_child *c)
{
    close_all(c);
    buf_fini(&c->input);
    buf_fini(&c->output);
    buf_fini(&c->scratch);
    capture_fini(&c->opening);
    capture_fini(&c->log);
}

/* ---- start ---- */

static void start_later(struct serve_child *c, uint64_t now)
{
    uint32_t shift = c->failures < 10 ? c->failures : 10;
    uint64_t delay = (uint64_t)RESTART_MS << shift;

    c->failures++;
    c->start_ms = now + (delay < RESTART_MAX_MS ? delay : RESTART_MAX_MS);
}

/* A start has failed. */
static void count_failure(struct serve_child *c)
{
    char why[MESSAGE_MAX_BYTES + 1];

    c->in_vain = !c->leaving;
    if (c->leaving)
        return;
    if (exec_is_shortage(c->end.error)) {
        c->start_ms = WHEN_WANTED; /* the worker needs what is left */
        command_log_out_of_resources(c->command, strerror(c->end.error));
        return;
    }
    serve_describe_start_failure(c, why, sizeof why);
    command_count_start_failure(c->command, !c->end.error && exec_not_executable(c->end.status),
                                why);
}

bool serve_child_hopeless(const struct serve_child *c)
{
    return !c->up && c->in_vain &&
           (exec_is_shortage(c->end.error) || atomic_load(&c->command->is_broken));
}

void serve_child_wanted(struct serve_child *c, uint64_t now)
{
    c->failures = 0;
    c->in_vain = false;
    if (!c->up)
        c->start_ms = now;
}

bool serve_child_outdated(const struct serve_child *c)
{
    return c->generation != atomic_load(c->reloads);
}

/* Whether new code is a reason to end it, or to start it without the delay of the old code. */
static bool is_to_be_replaced(const struct serve_child *c)
{
    return serve_child_outdated(c) && !c->leaving &&
           (c->up ? !c->in_job && !c->ending : c->start_ms != WHEN_WANTED);
}

/* Creates the pipes and has it started. Returns 0, MUSTER_ECLOSED, or MUSTER_EIO with errno. */
static int spawn(struct serve_child *c)
{
    static const struct job_env no_job = {.serve = SERVE_LINES};
    int theirs[LAUNCH_STREAMS] = {-1, -1, -1}, result = MUSTER_EIO, saved;
    struct reaper_ends reaper = {-1, -1};

    if (make_child_pipe(&c->in, &theirs[0], true) &&
        make_child_pipe(&c->fds[SERVE_OUT], &theirs[1], false) &&
        make_child_pipe(&c->fds[SERVE_ERR], &theirs[2], false))
        result = supervisor_spawn(c->command->host->supervisor, c->command->number, &no_job, theirs,
                                  &reaper);
    c->fds[SERVE_CONTROL] = reaper.control;
    saved = errno;
    close_fd(&reaper.reports); /* it reports progress between its answers instead */
    for (int i = 0; i < LAUNCH_STREAMS; i++)
        close_fd(&theirs[i]);
    if (result)
        close_all(c);
    errno = saved;
    return result;
}

bool serve_child_start(struct serve_child *c, uint64_t now)
{
    int err;

    if (c->up)
        return true;
    if (is_to_be_replaced(c))
        serve_child_wanted(c, now);
    if (c->leaving || now < c->start_ms)
        return false;
    c->generation = atomic_load(c->reloads);
    capture_reset(&c->opening);
    err = spawn(c);
    if (err == MUSTER_ECLOSED) {
        start_later(c, now);
        c->command->host->on_orphaned(c->command->host->user);
    } else if (err) {
        c->end = (struct reaper_answer){.error = errno};
        c->end_unknown = false;
        start_later(c, now);
        count_failure(c);
    } else {
        c->up = true;
        c->ending = c->in_vain = false;
        c->end_unknown = false;
        c->kill_ms = c->closed_ms = UINT64_MAX;
        c->start_ms = now;
        c->jobs = 0;
        buf_reset(&c->output);
    }
    return c->up;
}

/* ---- signals ---- */

static void send_signal(struct serve_child *c, int32_t sig)
{
    (void)!send(c->fds[SERVE_CONTROL], &sig, sizeof sig, MSG_NOSIGNAL);
}

void serve_child_end(struct serve_child *c, uint64_t now, uint64_t grace_ms)
{
    bool killed = c->ending && c->kill_ms == UINT64_MAX;

    if (!c->up || killed)
        return;
    if (!c->ending && grace_ms)
        send_signal(c, SIGTERM);
    c->ending = true;
    if (now + grace_ms < c->kill_ms)
        c->kill_ms = now + grace_ms;
    serve_child_tick(c, now);
}

void serve_child_leave(struct serve_child *c)
{
    close_fd(&c->in);
    c->leaving = true;
}

/* It learns that there are no more jobs, as when the worker stops. */
static void retire(struct serve_child *c, uint64_t now)
{
    close_fd(&c->in);
    c->ending = true;
    c->kill_ms = now + c->command->host->grace.drain_ms;
}

bool serve_child_settled(struct serve_child *c)
{
    struct pollfd p = {c->fds[SERVE_CONTROL], POLLIN, 0};
    struct reaper_answer answer;

    if (c->kill_ms == UINT64_MAX)
        return false; /* SIGKILL has been sent */
    send_signal(c, 0);
    if (poll(&p, 1, SETTLE_MS) <= 0 ||
        recv(p.fd, &answer, sizeof answer, MSG_DONTWAIT | MSG_PEEK) != (ssize_t)sizeof answer ||
        answer.error != REAPER_HEARD)
        return false;
    (void)!recv(p.fd, &answer, sizeof answer, MSG_DONTWAIT);
    c->ending = false;
    c->kill_ms = UINT64_MAX;
    return true;
}

uint64_t serve_child_due(const struct serve_child *c)
{
    if (is_to_be_replaced(c))
        return 0;
    if (!c->up)
        return c->start_ms;
    return c->kill_ms < c->closed_ms ? c->kill_ms : c->closed_ms;
}

void serve_child_tick(struct serve_child *c, uint64_t now)
{
    if (now >= c->closed_ms) {
        c->closed_ms = UINT64_MAX;
        if (!c->ending) {
            serve_log_child_problem(c, "closed its standard output without exiting; stopping it");
            serve_child_end(c, now, c->command->host->grace.timeout_ms);
        }
    }
    if (now >= c->kill_ms) {
        c->kill_ms = UINT64_MAX;
        send_signal(c, SIGKILL);
    }
}

/* ---- streams ---- */

void serve_child_items(const struct serve_child *c, struct pollfd items[SERVE_FDS])
{
    for (size_t i = 0; i < SERVE_FDS; i++)
        items[i] = (struct pollfd){c->fds[i], POLLIN, 0};
}

/* Once it was logged that the command cannot be started, the output of further attempts would only
 * repeat that. */
static void pass_on(const struct serve_child *c, const void *log, size_t len)
{
    if (!atomic_load(&c->command->is_broken))
        log_out(log, len);
}

/* Reads one chunk; returns true if there was something. */
static bool read_log_chunk(struct serve_child *c)
{
    uint8_t chunk[PIPE_CHUNK];
    ssize_t n = c->fds[SERVE_ERR] < 0 ? -1 : read(c->fds[SERVE_ERR], chunk, sizeof chunk);

    if (n > 0 && !c->jobs)
        capture_add(&c->opening, chunk, (size_t)n);
    if (n > 0 && c->in_job)
        capture_add(&c->log, chunk, (size_t)n);
    else if (n > 0)
        pass_on(c, chunk, (size_t)n);
    else if (n == 0 || (errno != EAGAIN && errno != EINTR))
        close_fd(&c->fds[SERVE_ERR]);
    return n > 0;
}

void serve_child_read_log(struct serve_child *c)
{
    for (unsigned i = 0; i < LOG_READS && read_log_chunk(c); i++)
        continue;
}

bool serve_child_read_output(struct serve_child *c, uint64_t now)
{
    uint8_t *room;
    ssize_t n;

    if (c->fds[SERVE_OUT] < 0)
        return false;
    room = buf_reserve(&c->output, PIPE_CHUNK);
    if (!room)
        return false;
    n = read(c->fds[SERVE_OUT], room, PIPE_CHUNK);
    if (n > 0) {
        c->output.len += (size_t)n;
        return true;
    }
    if (n == 0 || (errno != EAGAIN && errno != EINTR)) {
        close_fd(&c->fds[SERVE_OUT]);
        c->closed_ms = now + CLOSED_MS;
    }
    return false;
}

/* ---- end ---- */

bool serve_child_ended(struct serve_child *c)
{
    ssize_t n = recv(c->fds[SERVE_CONTROL], &c->end, sizeof c->end, MSG_DONTWAIT);

    if (n < 0 && (errno == EAGAIN || errno == EINTR))
        return false;
    if (n == (ssize_t)sizeof c->end && c->end.error == REAPER_HEARD)
        return false; /* an answer that came too late */
    c->end_unknown = n != (ssize_t)sizeof c->end;
    return true;
}

void serve_child_down(struct serve_child *c, uint64_t now, bool begun)
{
    uint64_t lived = now - c->start_ms;
    bool idled = c->end.status == 0 && lived >= STEADY_MS; /* it was idle for a long time */

    serve_child_read_log(c);
    close_all(c);
    c->up = false;
    c->kill_ms = c->closed_ms = UINT64_MAX;
    if (c->jobs || lived >= STEADY_MS)
        c->failures = 0;
    if (c->jobs)
        c->start_ms = now;
    else
        start_later(c, now);
    if (c->jobs || begun || c->ending || c->end_unknown || idled)
        serve_log_exit(c, now);
    else
        count_failure(c);
    c->ending = false;
    buf_clear(&c->output, KEEP_BYTES);
}

/* ---- with a job, and without ---- */

void serve_child_did_job(struct serve_child *c)
{
    c->jobs++;
    command_on_started(c->command);
}

void serve_child_job_begins(struct serve_child *c, size_t line_max)
{
    c->in_job = true;
    capture_reset(&c->log);
    run_show_log(&c->log);
    buf_reset(&c->output);
    c->output.max = line_max;
}

void serve_child_job_ends(struct serve_child *c, muster_run_t *run)
{
    struct slice log = capture_kept_output(&c->log);

    if (log.len && run)
        muster_run_set_log(run, log.data, log.len);
    else if (log.len)
        pass_on(c, log.data, log.len);
    run_hide_log(&c->log);
    c->in_job = false;
}

void serve_child_rest(struct serve_child *c)
{
    buf_clear(&c->input, KEEP_BYTES);
    buf_clear(&c->scratch, KEEP_BYTES);
}

void serve_child_stray(struct serve_child *c, uint64_t now)
{
    char excerpt[EXCERPT_BYTES + 1];
    struct slice output = buf_slice(&c->output);

    /* Some runtimes write a byte-order mark at their start. */
    (void)encoding_check_and_skip_bom(&output);
    clean_line(output, excerpt, sizeof excerpt);
    buf_clear(&c->output, KEEP_BYTES);
    if (!*excerpt || c->ending)
        return;
    serve_log_stray_output(c, excerpt);
    serve_child_end(c, now, c->command->host->grace.timeout_ms);
}

void serve_child_tend(struct serve_child *c, const struct pollfd items[SERVE_FDS], uint64_t now)
{
    if (c->up && is_to_be_replaced(c))
        retire(c, now);
    if (c->up && items[SERVE_ERR].revents)
        read_log_chunk(c);
    if (c->up && items[SERVE_OUT].revents && serve_child_read_output(c, now))
        serve_child_stray(c, now);
    if (c->up)
        serve_child_tick(c, now);
    if (c->up && items[SERVE_CONTROL].revents && serve_child_ended(c))
        serve_child_down(c, now, false);
    if (!c->up)
        serve_child_start(c, now);
}
