/* drain_status.c: logs what a draining worker waits for, and asks systemd for more time to stop. */
#include "worker/drain_status.h"

#include <stdio.h>

#include "proto/base/buf.h"
#include "proto/base/os/clock.h"
#include "proto/base/os/notify.h"
#include "proto/base/text/text.h"
#include "worker/job_io/log_out.h"

#define LOG_MS  60000u
#define LAST_MS 1000u /* nothing is logged this close to the end of the drain */
/* The extension lasts beyond the next call, and also covers the exit after the last one. */
#define EXTEND_MS (6 * DRAIN_TELL_MS)

static uint64_t logged_ms; /* when the last line was logged; 0: there was nothing to wait for */

/* Appends a text such as "2 running jobs to finish (mail.send, resize) and for a broker to
 * acknowledge 1 result". */
static void describe_pending_work(struct buf *text, const struct worker_wait *wait)
{
    if (wait->jobs)
        (void)buf_printf(text, "%u running job%s to finish (", wait->jobs,
                         wait->jobs == 1 ? "" : "s");
    for (size_t i = 0; i < wait->kind_count; i++)
        (void)buf_printf(text, "%s%.*s", i ? ", " : "", SLICE_FMT(wait->kinds[i]));
    if (wait->jobs)
        (void)buf_printf(text, "%s)", wait->kind_count == WAIT_KINDS ? " ..." : "");
    if (wait->results)
        (void)buf_printf(text, "%sa broker to acknowledge %u result%s",
                         wait->jobs ? " and for " : "", wait->results,
                         wait->results == 1 ? "" : "s");
}

/* After Ctrl-C, explains why the program is still running. */
static void log_drain_wait_status(const struct worker_wait *wait, const char *signal,
                                  const char *until)
{
    char most[DURATION_TEXT_BYTES];
    struct buf text;

    buf_init(&text, 2048);
    duration_format(wait->left_ms, most);
    if (!wait->left_ms)
        (void)buf_printf(&text, "drain timeout expired; no longer waiting for ");
    else if (logged_ms)
        (void)buf_printf(&text, "still waiting (until %s) for ", until);
    else
        (void)buf_printf(&text, "waiting up to %s (until %s) for ", most, until);
    describe_pending_work(&text, wait);
    if (!wait->left_ms)
        (void)buf_printf(&text, "; unfinished jobs will run again later");
    else if (!logged_ms)
        (void)buf_printf(&text, "; to stop immediately, %s; unfinished jobs will run again later",
                         signal);
    (void)buf_append(&text, "", 1);
    log_out_line("info", (const char *)text.data);
    buf_fini(&text);
}

static void extend_systemd_timeout(const struct worker_wait *wait, const char *until)
{
    char state[200];

    (void)snprintf(state, sizeof state,
                   "EXTEND_TIMEOUT_USEC=%u\nSTATUS=draining until %s, running jobs: %u",
                   EXTEND_MS * 1000, until, wait->jobs);
    notify_state(state);
}

void drain_status_report(const struct worker_wait *wait, const char *signal)
{
    uint64_t now = clock_ms();
    char until[TIME_TEXT_BYTES];

    time_format(clock_wall_ms() + wait->left_ms, until);
    extend_systemd_timeout(wait, until);
    if (!wait->jobs && !wait->results)
        return;
    if (wait->left_ms && (wait->left_ms < LAST_MS || (logged_ms && now < logged_ms + LOG_MS)))
        return;
    log_drain_wait_status(wait, signal, until);
    logged_ms = now;
}

void drain_status_extend_for_stop_hooks(uint64_t stop_ms)
{
    char state[64];

    (void)snprintf(state, sizeof state, "EXTEND_TIMEOUT_USEC=%llu",
                   (unsigned long long)(stop_ms + EXTEND_MS) * 1000);
    notify_state(state);
}

void drain_status_log_end(void)
{
    if (logged_ms)
        log_out_line("info", "no jobs are left running, and all results have been acknowledged");
}
