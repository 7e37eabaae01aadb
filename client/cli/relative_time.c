/* relative_time.c: parses the times of --since and --until, such as "yesterday" or "90m". */
#include "client/cli/relative_time.h"

#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "client/cron/zone/zones.h"
#include "muster/error.h"
#include "proto/base/text/duration.h"
#include "proto/base/text/utf8.h"

#define SHOWN_BYTES 40 /* of an invalid time, in a message */

/* Parses the whole text with a strptime() format. *at changes only if that succeeds. */
static bool parse_with_format(const char *text, const char *format, struct tm *at)
{
    struct tm read = *at;
    const char *end = strptime(text, format, &read);
    if (!end || *end)
        return false;
    *at = read;
    return true;
}

static bool parse_date(const char *text, struct tm *at)
{
    return parse_with_format(text, "%Y-%m-%d", at) ||
           parse_with_format(text, "%Y-%m-%dT%H:%M", at) ||
           parse_with_format(text, "%Y-%m-%dT%H:%M:%S", at) ||
           parse_with_format(text, "%Y-%m-%d %H:%M", at) ||
           parse_with_format(text, "%Y-%m-%d %H:%M:%S", at);
}

static int parse_absolute_time(const char *text, uint64_t *ret_unix_ms, char why[TIME_WHY_SIZE])
{
    int error = time_read(text, ret_unix_ms, why);
    if (error && strstr(why, " is not a time such as "))
        (void)snprintf(why, TIME_WHY_SIZE,
                       "\"%.*s\" is not a valid time; use a value such as 13:00, yesterday, 90m "
                       "or 2030-01-31T09:00:00Z",
                       SLICE_FMT(utf8_head(slice_str(text), SHOWN_BYTES)));
    return error;
}

/* Sets TZ to the absolute path of a zone's file, because libc does not know the zones that come
 * with muster, and musl ignores TZDIR. */
static int set_tz_to_zone_file(struct zones *zones, const char *name)
{
    char file[PATH_MAX], absolute[PATH_MAX], path[PATH_MAX + 1];
    zones_path(zones, name, file, sizeof file);
    (void)snprintf(path, sizeof path, ":%s", realpath(file, absolute) ? absolute : file);
    if (setenv("TZ", path, 1))
        return MUSTER_ENOMEM;
    tzset();
    return 0;
}

/* libc silently uses UTC if it does not find the zone that TZ names, which would select the wrong
 * jobs. So the zone is looked up here, and TZ becomes the path of its file. Rules such as CET-1CEST
 * need no file. */
static int rewrite_tz_as_zone_path(char why[TIME_WHY_SIZE])
{
    const char *name = getenv("TZ");
    const struct zone *zone;
    struct zones *zones;
    if (name && *name == ':')
        name++;
    if (!name || !*name || *name == '/' || strpbrk(name, "0123456789<"))
        return 0;
    int error = zones_new(&zones, NULL);
    if (error)
        return error;
    error = zones_find(zones, slice_str(name), &zone);
    if (error)
        (void)snprintf(why, TIME_WHY_SIZE, "TZ: %s", zones_error(zones));
    else
        error = set_tz_to_zone_file(zones, name);
    zones_free(zones);
    return error;
}

int relative_time_parse(const char *text, uint64_t now_ms, uint64_t *ret_unix_ms,
                        char why[TIME_WHY_SIZE])
{
    char ignored[DURATION_WHY_SIZE];
    uint64_t ago_ms;
    time_t now = (time_t)(now_ms / 1000);
    struct tm at;
    if (!duration_read(text, now_ms, &ago_ms, ignored)) {
        *ret_unix_ms = now_ms - ago_ms;
        return 0;
    }
    /* An error here matters only if the text is a local time. */
    int zone_error = rewrite_tz_as_zone_path(why);
    (void)localtime_r(&now, &at);
    at.tm_hour = at.tm_min = at.tm_sec = 0;
    bool clock = parse_with_format(text, "%H:%M", &at) || parse_with_format(text, "%H:%M:%S", &at);
    bool date = !clock && parse_date(text, &at);
    if (strcmp(text, "yesterday") == 0)
        at.tm_mday--;
    else if (!clock && !date && strcmp(text, "today") != 0)
        return parse_absolute_time(text, ret_unix_ms, why);
    if (zone_error)
        return zone_error;
    at.tm_isdst = -1;
    struct tm asked = at;
    time_t found = mktime(&at);
    if (date && at.tm_mday != asked.tm_mday) {
        (void)snprintf(why, TIME_WHY_SIZE,
                       "\"%.60s\" is not a valid date: the day is out of range for the month",
                       text);
        return MUSTER_EINVAL;
    }
    if (clock && found > now) { /* "23:00", typed in the morning, means yesterday. */
        asked.tm_mday--;
        found = mktime(&asked);
    }
    if (found >= 0) {
        *ret_unix_ms = (uint64_t)found * 1000;
        return 0;
    }
    (void)snprintf(why, TIME_WHY_SIZE, "\"%.60s\" is before 1970", text);
    return MUSTER_EINVAL;
}
