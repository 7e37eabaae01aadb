/* stack_trace.c: finds the error message in the report of an uncaught error, with a table of what
 * known runtimes print. For any other log, the last line is the message. */
#include "worker/job_io/stack_trace.h"

#include <fnmatch.h>
#include <stdbool.h>
#include <stdio.h>

#define LINE_BYTES 256 /* only this much of a line is matched against patterns */

/* Where the error message is, seen from the line that matches `near`: that line itself, the next
 * line with text, or the nearest line above the trace. */
enum place { ITSELF, BELOW, ABOVE };

#define CARET_LINE "^" /* as a `near` pattern, this matches what is_caret_line() accepts */

/* If the last line of a log matches `last`, the search goes up to the nearest line that matches
 * `near`, and `place` says where the message is from there. The first row that finds a message
 * wins. */
static const struct trace {
    const char *last, *near;
    enum place place;
} traces[] = {
    {"Node.js v*", CARET_LINE, BELOW}, /* Node prints the source, a ^ below it, and the error */
    {"Node.js v*", "*", ABOVE},
    {"Bun v*", CARET_LINE, BELOW},
    {"Bun v*", "*", ABOVE},
    {"}", "    at *", ABOVE}, /* console.error() of an error with a code */
    {"    at *", "*", ABOVE}, /* console.error() of an error without a code; Deno */
    {"   at *", "*", ABOVE},  /* .NET */
    {"\tat *", "*", ABOVE},   /* Java: the last cause */
    {"\t... * more", "*", ABOVE},
    {"\tfrom *", "*", ABOVE},               /* Ruby */
    {" *^", "*", ABOVE},                    /* Ruby, without callers; compilers */
    {"Did you mean\\?*", "*", ABOVE},       /* Ruby, too */
    {"\t* called at * line *", "*", ABOVE}, /* Perl */
    {"BEGIN failed--*", "*", ABOVE},
    {"  thrown in * on line *", "*Uncaught *", ITSELF}, /* PHP */
    {"\t* +0x*", "panic: *", ITSELF},                   /* Go */
    {"\t* +0x*", "fatal error: *", ITSELF},
    {"note: *`RUST_BACKTRACE=*", "*panicked at *:", BELOW}, /* Rust */
    {"note: *`RUST_BACKTRACE=*", "*panicked at *", ITSELF}, /* Rust before 1.73 */
};

static bool matches_pattern(struct slice line, const char *pattern)
{
    char text[LINE_BYTES];

    snprintf(text, sizeof text, "%.*s", SLICE_FMT(line));
    return fnmatch(pattern, text, 0) == 0;
}

static bool is_blank_line(struct slice line)
{
    for (size_t i = 0; i < line.len; i++)
        if (line.data[i] != ' ' && line.data[i] != '\t')
            return false;
    return true;
}

/* Whether the line only points with ^ at something in the line above. */
static bool is_caret_line(struct slice line)
{
    bool points = false;

    for (size_t i = 0; i < line.len; i++) {
        if (!strchr(" \t^~", line.data[i]))
            return false;
        points = points || line.data[i] == '^';
    }
    return points;
}

static struct slice strip_carriage_return(struct slice line)
{
    if (line.len && line.data[line.len - 1] == '\r')
        line.len--;
    return line;
}

/* Removes the last line from the log, and stores it in *ret. Returns false if the log is empty. */
static bool pop_last_line(struct slice *log, struct slice *ret)
{
    const uint8_t *end = log->len ? memrchr(log->data, '\n', log->len) : NULL;
    size_t from = end ? (size_t)(end - log->data) + 1 : 0;

    if (!log->len)
        return false;
    *ret = strip_carriage_return(slice_of(log->data + from, log->len - from));
    log->len = end ? from - 1 : 0;
    return true;
}

static bool matches_caret_or_pattern(struct slice line, const char *near)
{
    return strcmp(near, CARET_LINE) == 0 ? is_caret_line(line) : matches_pattern(line, near);
}

/* Whether the line can be a part of a stack trace: it is blank, indented or the end of a block. */
static bool is_trace_line(struct slice line)
{
    return is_blank_line(line) || strchr(" \t}", *line.data);
}

/* Whether the line is a remark between an error and its trace (Ruby), or within a trace (.NET). */
static bool is_trace_remark(struct slice line)
{
    return matches_pattern(line, "Did you mean\\?*") || matches_pattern(line, "--- End of *");
}

/* Returns the last line of the log that is neither a part of a trace nor source code with a ^ below
 * it. */
static struct slice find_line_above_trace(struct slice log)
{
    struct slice line;

    while (pop_last_line(&log, &line)) {
        if (is_caret_line(line))
            (void)pop_last_line(&log, &line);
        else if (!is_trace_line(line) && !is_trace_remark(line))
            return line;
    }
    return SLICE_EMPTY;
}

/* Returns the first line with text after `line`, or an empty slice. */
static struct slice find_next_nonblank_line(struct slice log, struct slice line)
{
    const uint8_t *end = log.data + log.len, *at = line.data + line.len;

    while (at < end) {
        const uint8_t *next = memchr(at, '\n', (size_t)(end - at));
        line = strip_carriage_return(slice_of(at, (size_t)((next ? next : end) - at)));
        if (!is_blank_line(line))
            return line;
        at = next ? next + 1 : end;
    }
    return SLICE_EMPTY;
}

static struct slice find_error_line(struct slice log, const struct trace *trace)
{
    struct slice above = log, line;

    while (pop_last_line(&above, &line)) {
        if (!matches_caret_or_pattern(line, trace->near)) {
            if (trace->place == ABOVE && !is_trace_line(line))
                break; /* lines further up do not belong to this trace */
            continue;
        }
        if (trace->place == ITSELF)
            return line;
        if (trace->place == BELOW)
            return find_next_nonblank_line(log, line);
        return find_line_above_trace(is_caret_line(line) ? log : above);
    }
    return SLICE_EMPTY;
}

struct slice stack_trace_find_error_line(struct slice log)
{
    struct slice rest = log, last = log, reason;

    (void)pop_last_line(&rest, &last);
    for (size_t i = 0; i < sizeof traces / sizeof *traces; i++) {
        if (!matches_pattern(last, traces[i].last))
            continue;
        reason = find_error_line(log, &traces[i]);
        if (reason.len)
            return reason;
    }
    return last;
}
