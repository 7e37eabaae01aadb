/* dev_log.c: filters and shortens the parts' log lines, which it recognizes by their form. Other
 * lines are the application's, and pass unchanged. */
#include "client/cli/up/dev_log.h"

#include <fnmatch.h>
#include <stdarg.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "client/cron/zone/zones.h"
#include "proto/base/map.h"
#include "proto/base/os/log_line.h"
#include "proto/base/os/writable.h"
#include "proto/base/text/utf8.h"
#include "proto/base/text/words.h"

#define TIME_PATTERN "????[-]??[-]??T??:??:??.???Z "
#define LEVEL_AT     (sizeof "2000-01-01T00:00:00.000Z")
#define TEXT_AT      (LEVEL_AT + sizeof "error")
#define START_FAILED " cannot be started: "
#define TEXT_MAX     (PIPE_BUF - 100)

/* The first pattern that matches decides. */
static const struct {
    const char *pattern;
    bool shown;
} rules[] = {
    {"info  *: * schedule*, 0 new or changed, 0 deleted\n", false},
    {"info  *: * schedule*, * new or changed, * deleted\n", true},
    {"info  *", false},
    {"warn  job * (*) *, attempt *", false}, /* the job gets a line of its own */
    {"????? schedule.error *", false},       /* the broker repeats the scheduler's error */
    {"warn  *", true},
    {"error *", true},
};

/* Rewords the worker's message about an application that failed to start, since developers know
 * neither the worker's --app nor the channel. An application that exits with status 1 has already
 * printed its error. */
static const char *reword_if_start_failure(const char *text)
{
    if (fnmatch("--app * cannot be started: it ended (exit status 1) before it * hello*", text, 0))
        return text;
    return strstr(text, "; the old code keeps running")
               ? "your new code failed to start; the previous version will keep running until you "
                 "save a fix"
               : "your code failed to start; jobs will wait until you save a fix";
}

/* libc knows neither the zones that come with muster nor the links in tzdata.zi. */
static void to_local_time(time_t time, struct tm *ret)
{
    static struct zones *zones;
    const char *name = getenv("TZ");
    const struct zone *zone;
    struct zone_period period;
    if (!name || (!zones && zones_new(&zones, NULL)) || zones_find(zones, slice_str(name), &zone)) {
        (void)localtime_r(&time, ret);
        return;
    }
    zone_period_at(zone, time, &period);
    time += period.offset;
    (void)gmtime_r(&time, ret);
}

void dev_log_format_clock(const struct cli *cli, char ret[DEV_CLOCK_BYTES])
{
    struct tm local = {0};
    to_local_time(time(NULL), &local);
    (void)snprintf(ret, DEV_CLOCK_BYTES, "%s%02d:%02d:%02d%s", cli_colour(cli, "dim"),
                   local.tm_hour, local.tm_min, local.tm_sec, cli_colour(cli, "reset"));
}

static struct slice format_line(const struct cli *cli, const char *level, const char *text,
                                char room[PIPE_BUF])
{
    char clock[DEV_CLOCK_BYTES];
    struct slice line = utf8_head(slice_of(text, strcspn(text, "\n")), TEXT_MAX);
    const char *colour = *level == 'e' ? "red" : *level == 'w' ? "yellow" : "cyan";
    dev_log_format_clock(cli, clock);
    (void)snprintf(room, PIPE_BUF, "%s %s%.*s%s\n", clock, cli_colour(cli, colour), SLICE_FMT(line),
                   cli_colour(cli, "reset"));
    return slice_str(room);
}

void dev_log(const struct up *up, const char *level, const char *format, ...)
{
    char text[TEXT_MAX], room[PIPE_BUF];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    (void)control_chars_mask(text, "");
    if (!up->dev) {
        log_line(level, "%s", text);
    } else if (fd_is_writable(STDERR_FILENO, 0)) {
        struct slice line = format_line(up->cli, level, text, room);
        (void)!write(STDERR_FILENO, line.data, line.len);
    }
}

struct slice dev_log_reformat_or_drop(const struct cli *cli, struct slice line, char room[PIPE_BUF])
{
    char text[PIPE_BUF + 1];
    (void)snprintf(text, sizeof text, "%.*s", SLICE_FMT(line));
    if (strlen(text) <= TEXT_AT || text[LEVEL_AT - 2] != 'Z' || fnmatch(TIME_PATTERN "*", text, 0))
        return line;
    for (size_t i = 0; i < sizeof rules / sizeof rules[0]; i++)
        if (fnmatch(rules[i].pattern, text + LEVEL_AT, 0) == 0)
            return rules[i].shown ? format_line(cli, text + LEVEL_AT,
                                                reword_if_start_failure(text + TEXT_AT), room)
                                  : SLICE_EMPTY;
    return line;
}

void dev_log_update_code_broken(struct up *up, struct slice line)
{
    if (text_contains(line, START_FAILED))
        *up->code_broken = true;
    else if (text_contains(line, " can be started again"))
        *up->code_broken = false;
}

bool dev_log_dedupe_startup_line(struct failed_start *first, struct slice line)
{
    uint64_t hash = hash_bytes(line);
    for (size_t i = 0; first->over && i < first->count; i++)
        if (first->hashes[i] == hash)
            return true;
    if (text_contains(line, START_FAILED))
        first->over = true;
    else if (!first->over && first->count < FAILED_START_LINES)
        first->hashes[first->count++] = hash;
    return false;
}
