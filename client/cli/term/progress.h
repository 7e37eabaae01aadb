/* progress.h: a line on standard error that is redrawn, such as a progress bar; only on a
 * terminal that takes escape codes. */
#ifndef CLIENT_CLI_TERM_PROGRESS_H
#define CLIENT_CLI_TERM_PROGRESS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define PROGRESS_DURATION_BYTES 32

struct progress {
    bool shown;     /* someone is watching a terminal, and may be told things in plain lines */
    bool redraws;   /* the line itself is drawn */
    uint64_t total; /* 0: unknown */
    uint64_t begun_ms, drawn_ms;
};

void progress_begin(struct progress *p, bool wanted, uint64_t total, uint64_t now_ms);
/* Draws it, at most ten times per second: done of total, the time left, and a count with its
 * rate. */
void progress_show(struct progress *p, uint64_t done, uint64_t count, const char *what,
                   uint64_t now_ms);
/* Draws any text, cut to the width of the terminal. */
void progress_line(struct progress *p, const char *text, uint64_t now_ms);
/* Removes it from the screen. */
void progress_clear(struct progress *p);

/* Parts of such a line. Fills all of `bar` with "###....", and a NUL; `part` is from 0 to 1. */
void progress_put_bar(char *bar, size_t size, double part);
/* At least whole seconds; nobody knows it better. */
void progress_put_duration(uint64_t ms, char text[PROGRESS_DURATION_BYTES]);

#endif
