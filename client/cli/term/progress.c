/* progress.c: a line that is redrawn. */
#include "client/cli/term/progress.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "client/cli/cli.h"
#include "client/cli/term/table.h"
#include "client/cli/term/width.h"
#include "proto/base/os/terminal.h"
#include "proto/base/text/utf8.h"

#define BAR_WIDTH  30
#define REDRAW_MS  100
#define LINE_BYTES 512
#define LEFT_BYTES 48
#define CLEAR_LINE "\r\033[K"

void progress_begin(struct progress *p, bool wanted, uint64_t total, uint64_t now_ms)
{
    *p = (struct progress){.shown = wanted && isatty(STDERR_FILENO),
                           .redraws = wanted && terminal_takes_escape_codes(STDERR_FILENO),
                           .total = total,
                           .begun_ms = now_ms};
}

/* A line that reaches the last column may wrap. */
static int room(void)
{
    struct winsize size;
    bool known = ioctl(STDERR_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 1;
    return known ? size.ws_col - 1 : INT_MAX;
}

void progress_line(struct progress *p, const char *text, uint64_t now_ms)
{
    char line[LINE_BYTES];
    if (!p->redraws)
        return;
    p->drawn_ms = now_ms;
    struct slice head = utf8_head(width_head(text, room()), sizeof line - 1);
    (void)snprintf(line, sizeof line, "%.*s", SLICE_FMT(head));
    fputs(CLEAR_LINE, stderr);
    cli_put(stderr, line, "");
    (void)fflush(stderr);
}

void progress_put_bar(char *bar, size_t size, double part)
{
    size_t width = size - 1;
    memset(bar, '.', width);
    memset(bar, '#', part <= 0 ? 0 : part < 1 ? (size_t)(part * (double)width) : width);
    bar[width] = '\0';
}

void progress_put_duration(uint64_t ms, char text[PROGRESS_DURATION_BYTES])
{
    uint64_t seconds = ms < 1500 ? 1 : (ms + 500) / 1000;
    if (seconds < 60)
        (void)snprintf(text, PROGRESS_DURATION_BYTES, "%" PRIu64 "s", seconds);
    else
        table_duration(text, PROGRESS_DURATION_BYTES, (double)ms);
}

/* The first second says too little about the speed. */
static void put_left(double seconds, double part, char text[LEFT_BYTES])
{
    char duration[PROGRESS_DURATION_BYTES];
    *text = '\0';
    if (seconds < 1 || part <= 0 || part >= 1)
        return;
    progress_put_duration((uint64_t)(seconds * 1000 * (1 - part) / part), duration);
    (void)snprintf(text, LEFT_BYTES, ", about %s left", duration);
}

void progress_show(struct progress *p, uint64_t done, uint64_t count, const char *what,
                   uint64_t now_ms)
{
    char text[160], bar[BAR_WIDTH + 1], left[LEFT_BYTES];
    if (!p->redraws || now_ms - p->drawn_ms < REDRAW_MS)
        return;
    double seconds = (double)(now_ms - p->begun_ms) / 1000;
    double rate = seconds > 0 ? (double)count / seconds : 0;
    if (p->total == 0) {
        (void)snprintf(text, sizeof text, "%" PRIu64 " %s, %.0f/s", count, what, rate);
    } else {
        double part = done < p->total ? (double)done / (double)p->total : 1;
        progress_put_bar(bar, sizeof bar, part);
        put_left(seconds, part, left);
        (void)snprintf(text, sizeof text, "[%s] %3.0f %%  %" PRIu64 " %s%s, %.0f/s", bar,
                       part * 100, count, what, left, rate);
    }
    progress_line(p, text, now_ms);
}

void progress_clear(struct progress *p)
{
    if (p->drawn_ms)
        fputs(CLEAR_LINE, stderr);
}
