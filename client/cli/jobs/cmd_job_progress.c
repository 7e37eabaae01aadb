/* cmd_job_progress.c: the commands `job progress`, `checkpoint`, `again` and `hold`, with which a
 * handler reports on its own job. Each writes a line to a pipe from the worker. Only the worker
 * checks the line (worker/job_io/report_lines.c), and it complains in the job's log, so a wrong
 * line does not make the handler fail. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/cli/commands.h"
#include "proto/base/buf.h"

#define LINE_MAX_BYTES (1u << 20)
#define CONTROL        "MUSTER_CONTROL"

/* Joins the words into one line. Line breaks in them become spaces, which does not change the
 * meaning of JSON. */
static int join_control_line(const char *what, char **words, int count, struct buf *line)
{
    int error = buf_append(line, what, strlen(what));
    for (int i = 0; i < count && !error; i++)
        error = buf_printf(line, " %s", words[i]);
    for (size_t i = 0; i < line->len; i++)
        if (line->data[i] == '\n' || line->data[i] == '\r')
            line->data[i] = ' ';
    return error ? error : buf_append(line, "\n", 1);
}

static int write_all(int fd, struct slice bytes)
{
    while (bytes.len) {
        ssize_t n = write(fd, bytes.data, bytes.len);
        if (n < 0 && errno != EINTR)
            return -1;
        if (n > 0)
            bytes = slice_of(bytes.data + n, bytes.len - (size_t)n);
    }
    return 0;
}

/* Returns 0, or -1 with errno. The pipe is locked, because other processes may write at the same
 * time, and only 4,096 bytes are written atomically. */
static int write_to_control_pipe(const char *path, struct slice line)
{
    struct stat s;
    (void)signal(SIGPIPE, SIG_IGN);
    int fd = open(path, O_WRONLY | O_CLOEXEC), error;
    if (fd < 0)
        return -1;
    error = fstat(fd, &s);
    /* The job is over, and another process now has the PID in the path. */
    if (!error && !S_ISFIFO(s.st_mode)) {
        errno = ENOENT;
        error = -1;
    }
    error = error || flock(fd, LOCK_EX) || write_all(fd, line) ? -1 : 0;
    int why = errno;
    (void)close(fd);
    errno = why;
    return error;
}

/* Sends a command such as "job progress" to the worker, as a line without the word "job". */
static int send_control_line_to_worker(struct cli *cli, const char *command, char **words,
                                       int count)
{
    const char *path = getenv(CONTROL);
    struct buf line;
    int status = EXIT_DONE;
    if (!path || !*path)
        return cli_error(cli, MUSTER_EINVAL,
                         "`muster %s` can only be used in a handler run by `muster-worker --exec`; "
                         "there is no current job (" CONTROL " is not set)",
                         command);
    buf_init(&line, LINE_MAX_BYTES);
    if (join_control_line(command + strlen("job "), words, count, &line))
        status = cli_error(cli, MUSTER_ETOOBIG, "%s: the arguments are too long", command);
    else if (write_to_control_pipe(path, buf_slice(&line)))
        status = cli_error(cli, MUSTER_EIO, "cannot reach the worker: %s (" CONTROL "=%s)",
                           strerror(errno), path);
    buf_fini(&line);
    return status;
}

static int run_report_progress(struct cli *cli, const void *values, char **args, int count)
{
    (void)values;
    return send_control_line_to_worker(cli, "job progress", args, count);
}

static int run_save_checkpoint(struct cli *cli, const void *values, char **args, int count)
{
    (void)values;
    return send_control_line_to_worker(cli, "job checkpoint", args, count);
}

static int run_set_snooze_delay(struct cli *cli, const void *values, char **args, int count)
{
    (void)values;
    return send_control_line_to_worker(cli, "job again", args, count);
}

static int run_hold_related_jobs(struct cli *cli, const void *values, char **args, int count)
{
    (void)values;
    return send_control_line_to_worker(cli, "job hold", args, count);
}

#define COMMON_HELP                                                                                \
    "Use this in a handler run by muster-worker --exec. No broker or key is needed. Errors go\n"   \
    "to the job's log and do not affect the job."

const struct cli_command cmd_job_progress = {
    .min_args = 1,
    .max_args = -1,
    .run = run_report_progress,
    .details = COMMON_HELP " Examples:\n"
                           "  muster job progress 420/1000 reading march.csv\n"
                           "  muster job progress 4235 rows so far\n"
                           "  muster job progress 42%",
};

const struct cli_command cmd_job_checkpoint = {
    .min_args = 1,
    .max_args = 1,
    .surplus = "quote the JSON so that it is a single argument",
    .run = run_save_checkpoint,
    .details = "Save a checkpoint after the work that it covers. The next attempt finds it in\n"
               "MUSTER_CHECKPOINT or, if it is larger than 32 KiB, in the file named by\n"
               "MUSTER_CHECKPOINT_FILE.\n" COMMON_HELP " Example:\n"
               "  muster job checkpoint '{\"page\": 7}'",
};

const struct cli_command cmd_job_again = {
    .min_args = 1,
    .max_args = 1,
    .run = run_set_snooze_delay,
    .details =
        "Call this before exiting with status 75. The job runs again after this delay instead\n"
        "of its backoff delay.\n" COMMON_HELP " Example:\n"
        "  muster job again 0s; exit 75",
};

const struct cli_command cmd_job_hold = {
    .min_args = 1,
    .max_args = 2,
    .run = run_hold_related_jobs,
    .details =
        "Call this before exiting with status 75. Jobs in SCOPE (group, kind or queue) are held\n"
        "for this long. The default scope is the job's group, or its kind if it has no "
        "group.\n" COMMON_HELP " Example:\n"
        "  muster job hold 30s kind; exit 75",
};
