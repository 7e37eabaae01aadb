/* cron_from_interval.c: fields below the interval are fixed by the offset, one field may step, and
 * those above it match everything. */
#include "client/cron/cron_from_interval.h"

#include <stdio.h>

#define FIELD_SIZE 24

enum { SECOND = 1, MINUTE = 60, HOUR = 60 * MINUTE, DAY = 24 * HOUR, WEEK = 7 * DAY };

/* Writes the field that counts `unit` within `span`. Returns false if it cannot step evenly. */
static bool write_field(uint64_t every_s, uint64_t offset_s, unsigned unit, unsigned span,
                        char ret[FIELD_SIZE])
{
    unsigned first = (unsigned)(offset_s % span / unit), step = (unsigned)(every_s / unit);
    if (every_s <= unit)
        (void)snprintf(ret, FIELD_SIZE, "*");
    else if (every_s >= span)
        (void)snprintf(ret, FIELD_SIZE, "%u", first);
    else if (first)
        (void)snprintf(ret, FIELD_SIZE, "%u/%u", first, step);
    else
        (void)snprintf(ret, FIELD_SIZE, "*/%u", step);
    return every_s % span == 0 || span % every_s == 0;
}

bool cron_from_interval(uint64_t every_s, uint64_t offset_s, char ret[CRON_INTERVAL_SIZE])
{
    static const char *const days_from_1970[] = {"thu", "fri", "sat", "sun", "mon", "tue", "wed"};
    char second[FIELD_SIZE], minute[FIELD_SIZE], hour[FIELD_SIZE];
    if ((every_s > DAY && every_s != WEEK) ||
        !write_field(every_s, offset_s, SECOND, MINUTE, second) ||
        !write_field(every_s, offset_s, MINUTE, HOUR, minute) ||
        !write_field(every_s, offset_s, HOUR, DAY, hour))
        return false;
    bool has_seconds = every_s % MINUTE || offset_s % MINUTE;
    (void)snprintf(ret, CRON_INTERVAL_SIZE, "%s%s%s %s * * %s", has_seconds ? second : "",
                   has_seconds ? " " : "", minute, hour,
                   every_s == WEEK ? days_from_1970[offset_s / DAY] : "*");
    return true;
}
