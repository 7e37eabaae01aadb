/* wait_display.h: what a terminal shows while a command waits for jobs: for one job, a line for
 * each change; for several, one line of counts, which is redrawn. If standard error is not a
 * terminal, nothing is printed or, with --json, a line of JSON for each progress report. */
#ifndef CLIENT_CLI_JOBS_WAIT_DISPLAY_H
#define CLIENT_CLI_JOBS_WAIT_DISPLAY_H

#include "client/cli/cli.h"
#include "client/cli/term/progress.h"

/* the time between two polls; jobs that end earlier need no output */
#define WAIT_DISPLAY_POLL_MS 1000

struct wait_display {
    const struct cli *cli;
    size_t total, ended;  /* all jobs to wait for; those that ended before the current request */
    uint64_t pause_ms;    /* the time until the next poll */
    uint64_t grace_ms;    /* how much longer a poll waits for the broker's answer */
    uint32_t preview;     /* for wait_display_await_jobs(); 0, the default, gives whole values */
    struct progress line; /* the line of counts, or the progress bar */
    /* for a single job */
    char last_state[160]; /* what was last printed about the job's state */
    char newest[40];      /* time of the last report: an attempt's start, or progress with --json */
    /* the number of the attempt that started at `newest` */
    int64_t newest_attempt;
    bool since_submit; /* all attempts are news; if not set, the first poll prints only the last */
    bool warns_of_no_worker; /* even without a terminal */
};

void wait_display_begin(struct wait_display *w, const struct cli *cli, size_t total);
/* Whether the display is shown on a terminal. */
bool wait_display_is_shown(const struct wait_display *w);
/* Whether the caller should poll the jobs every pause_ms, and pass the reply to
 * wait_display_show_polled_jobs(). */
bool wait_display_needs_polling(const struct wait_display *w);
/* Prints what is new in a reply to GET or WAIT. NULL means that no broker has answered. */
void wait_display_show_polled_jobs(struct wait_display *w, const muster_reply_t *reply);
/* Removes redrawn lines from the screen. */
void wait_display_end(struct wait_display *w);
/* Writes what keeps a job from running, in a few words; "" if it runs, or waits for its turn. */
void wait_display_format_stall_reason(struct slice job, char *text, size_t size);
/* Like muster_wait(), but updates the display meanwhile. */
int wait_display_await_jobs(struct wait_display *w, const uint64_t *ids, size_t count,
                            uint64_t timeout_ms, muster_reply_t **ret_reply);

#endif
