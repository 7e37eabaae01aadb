/* stack_trace.c: one table of what runtimes print. Whatever is not in it is a program's own last
 * line. */
#include "worker/exec/stack_trace.h"

#include <fnmatch.h>
#include <stdbool.h>
#include <stdio.h>

#define LINE_BYTES 256 /* of a line are compared */

enum place { ITSELF, BELOW, ABOVE }; /* BELOW: the next line with text; ABOVE: see above_trace() */

#define POINTER "^" /* as `near`: a line for which is_pointer() is true */

/* If a log ends with a line like `last`, the reason is at the nearest line like `near`. The first
 * row counts for which there is one. */
static const struct trace {
    const char *last, *near;
    enum place place;
} traces[] = {
    {"Node.js v*", POINTER, BELOW}, /* Node prints the source, a ^ below it, and the error */
    {"Node.js v*", "*", ABOVE},
    {"Bun v*", POINTER, BELOW},
    {"Bun v*", "*", ABOVE},
    {"}", "    at *", ABOVE}, /* console.error() of an error with a code */
    {"    at *", "*", ABOVE}, /* the same without one; Deno */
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
    {"note: *`RUST_BACKTRACE=*", "*panicked at *", ITSELF}, /* before 1.73 */
};

static bool is_like(struct slice line, const char *pattern)
{
    char text[LINE_BYTES];

    snprintf(text, sizeof text, "%.*s", SLICE_FMT(line));
    return fnmatch(pattern, text, 0) == 0;
}

static bool is_blank(struct slice line)
{
    for (size_t i = 0; i < line.len; i++)
        if (line.data[i] != ' ' && line.data[i] != '\t')
            return false;
    return true;
}

/* Whether it only points at something in the line above. */
static bool is_pointer(struct slice line)
{
    bool points = false;

    for (size_t i = 0; i < line.len; i++) {
        if (!strchr(" \t^~", line.data[i]))
            return false;
        points = points || line.data[i] == '^';
    }
    return points;
}

static struct slice without_return(struct slice line)
{
    line.len -= line.len && line.data[line.len - 1] == '\r';
    return line;
}

/* Takes the last line off the log. Returns false if there is none. */
static bool take_last(struct slice *log, struct slice *ret)
{
    const uint8_t *end = log->len ? memrchr(log->data, '\n', log->len) : NULL;
    size_t from = end ? (size_t)(end - log->data) + 1 : 0;

    if (!log->len)
        return false;
    *ret = without_return(slice_of(log->data + from, log->len - from));
    log->len = end ? from - 1 : 0;
    return true;
}

static bool is_near(struct slice line, const char *near)
{
    return strcmp(near, POINTER) == 0 ? is_pointer(line) : is_like(line, near);
}

/* Whether it can be a part of a stack trace: it is blank, indented or the end of a block. */
static bool is_inner(struct slice line)
{
    return is_blank(line) || strchr(" \t}", *line.data);
}

/* Whether it stands between an error and its trace (Ruby), or in the middle of one (.NET). */
static bool is_aside(struct slice line)
{
    return is_like(line, "Did you mean\\?*") || is_like(line, "--- End of *");
}

/* The nearest line that is not a part of a trace, nor source with a ^ below. */
static struct slice above_trace(struct slice log)
{
    struct slice line;

    while (take_last(&log, &line)) {
        if (is_pointer(line))
            (void)take_last(&log, &line);
        else if (!is_inner(line) && !is_aside(line))
            return line;
    }
    return SLICE_EMPTY;
}

/* The first line with text after `line`. */
static struct slice below(struct slice log, struct slice line)
{
    const uint8_t *end = log.data + log.len, *at = line.data + line.len;

    while (at < end) {
        const uint8_t *next = memchr(at, '\n', (size_t)(end - at));
        line = without_return(slice_of(at, (size_t)((next ? next : end) - at)));
        if (!is_blank(line))
            return line;
        at = next ? next + 1 : end;
    }
    return SLICE_EMPTY;
}

static struct slice find(struct slice log, const struct trace *trace)
{
    struct slice above = log, line;

    while (take_last(&above, &line)) {
        if (!is_near(line, trace->near)) {
            if (trace->place == ABOVE && !is_inner(line))
                break; /* what stands above it is older than the end of the log */
            continue;
        }
        if (trace->place == ITSELF)
            return line;
        if (trace->place == BELOW)
            return below(log, line);
        return above_trace(is_pointer(line) ? log : above);
    }
    return SLICE_EMPTY;
}

struct slice stack_trace_reason(struct slice log)
{
    struct slice rest = log, last = log, reason;

    (void)take_last(&rest, &last);
    for (size_t i = 0; i < sizeof traces / sizeof *traces; i++) {
        if (!is_like(last, traces[i].last))
            continue;
        reason = find(log, &traces[i]);
        if (reason.len)
            return reason;
    }
    return last;
}
