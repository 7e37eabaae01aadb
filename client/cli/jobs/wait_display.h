/* wait_display.h: what a terminal shows while a command waits for jobs: for one job, a line for
 * each change; for several, one line of counts, which is redrawn. If standard error is not a
 * terminal, nothing is printed or, with --json, a line of JSON for each progress report. */
#ifndef CLIENT_CLI_JOBS_WAIT_DISPLAY_H
#define CLIENT_CLI_JOBS_WAIT_DISPLAY_H

#include "client/cli/cli.h"
#include "client/cli/term/progress.h"

#define WAIT_DISPLAY_LOOK_MS 1000 /* between two looks; jobs that end earlier need no output */

struct wait_display {
    const struct cli *cli;
    size_t total, ended;  /* jobs waited for, and how many ended before the current ones */
    uint64_t pause_ms;    /* until the next look */
    struct progress line; /* of counts */
    /* for a single job */
    char said[160];    /* its last reported state */
    char newest[40];   /* time of the last report: an attempt's start, or progress with --json */
    bool since_submit; /* all attempts are new; otherwise only the last at the first look */
};

void wait_display_begin(struct wait_display *w, const struct cli *cli, size_t total);
/* Whether somebody sees it on a terminal. */
bool wait_display_shown(const struct wait_display *w);
/* Whether to look at the jobs every pause_ms. */
bool wait_display_looks(const struct wait_display *w);
/* Reports what is new in a reply of GET or WAIT; NULL: no broker has answered. */
void wait_display_look(struct wait_display *w, const muster_reply_t *reply);
/* Removes redrawn lines from the screen. */
void wait_display_end(struct wait_display *w);
/* Writes what keeps a job from running, in a few words; "" if it runs, or waits for its turn. */
void wait_display_put_obstacle(struct slice job, char *text, size_t size);
/* Like muster_wait(), but reports meanwhile. */
int wait_display_for(struct wait_display *w, const uint64_t *ids, size_t count, uint64_t timeout_ms,
                     muster_reply_t **ret_reply);

#endif
