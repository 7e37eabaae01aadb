/* timestamp.c: RFC 3339 times, in the proleptic Gregorian calendar, independent of the C library's
 * time zones. */
#include "proto/base/text/timestamp.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "proto/base/err.h"
#include "proto/base/text/civil.h"

#define DAY_MS    86400000ull
#define LAST_TIME 253402300799999ull /* 9999-12-31T23:59:59.999Z */
#define SHOWN_MAX 40                 /* how many bytes of the text a message quotes */

/* Times after the year 9999 are written as its last millisecond. */
void time_format(uint64_t unix_ms, char out[TIME_TEXT_BYTES])
{
    if (unix_ms > LAST_TIME)
        unix_ms = LAST_TIME;
    struct civil_date date = civil_date_of((int64_t)(unix_ms / DAY_MS));
    unsigned ms = (unsigned)(unix_ms % DAY_MS);
    char text[96]; /* enough for any int, as the compiler checks that */
    snprintf(text, sizeof(text), "%04d-%02d-%02dT%02u:%02u:%02u.%03uZ", (int)date.year, date.month,
             date.day, ms / 3600000, ms / 60000 % 60, ms / 1000 % 60, ms % 1000);
    memcpy(out, text, TIME_TEXT_BYTES - 4);
    out[TIME_TEXT_BYTES - 4] = '\0';
}

/* Reads exactly `count` digits, and moves *p past them. */
static bool number(const char **p, int count, int *ret)
{
    int value = 0;
    for (int i = 0; i < count; i++) {
        char c = (*p)[i];
        if (c < '0' || c > '9')
            return false;
        value = value * 10 + (c - '0');
    }
    *p += count;
    *ret = value;
    return true;
}

static bool literal(const char **p, const char *set)
{
    if (**p == '\0' || !strchr(set, **p))
        return false;
    (*p)++;
    return true;
}

/* ".123456" or nothing; digits after the milliseconds are ignored. */
static bool fraction(const char **p, int *ret_ms)
{
    *ret_ms = 0;
    if (!literal(p, "."))
        return true;
    int scale = 100, digit;
    bool any = false;
    while (number(p, 1, &digit)) {
        *ret_ms += digit * scale;
        scale /= 10;
        any = true;
    }
    return any;
}

/* ":05", ":05.123" or nothing. */
static bool seconds_of(const char **p, int *ret_seconds, int *ret_ms)
{
    *ret_seconds = *ret_ms = 0;
    return !literal(p, ":") || (number(p, 2, ret_seconds) && fraction(p, ret_ms));
}

/* "Z", "+02:00", "-03:30", or "+0200" as printed by `date +%z`. */
static bool offset(const char **p, int *ret_minutes)
{
    *ret_minutes = 0;
    if (literal(p, "Zz"))
        return true;
    int sign = **p == '-' ? -1 : 1, hours, minutes;
    if (!literal(p, "+-") || !number(p, 2, &hours))
        return false;
    (void)literal(p, ":");
    if (!number(p, 2, &minutes))
        return false;
    *ret_minutes = sign * (hours * 60 + minutes);
    return hours <= 23 && minutes <= 59;
}

/* A leap second counts as the following second. Times before 1970 are refused. */
int time_parse(const char *text, uint64_t *ret_unix_ms)
{
    const char *p = text;
    int year, month, day, hour, minute, second, ms, shift;
    if (!number(&p, 4, &year) || !literal(&p, "-") || !number(&p, 2, &month) || !literal(&p, "-") ||
        !number(&p, 2, &day) || !literal(&p, "Tt ") || !number(&p, 2, &hour) || !literal(&p, ":") ||
        !number(&p, 2, &minute) || !seconds_of(&p, &second, &ms) || !offset(&p, &shift) || *p)
        return MUSTER_EINVAL;
    if (month < 1 || month > 12 || day < 1 || day > civil_month_days(year, month) || hour > 23 ||
        minute > 59 || second > 60)
        return MUSTER_EINVAL;
    int64_t seconds = civil_days((struct civil_date){year, month, day}) * CIVIL_DAY_SECONDS +
                      hour * 3600 + minute * 60 + second - shift * 60;
    if (seconds < 0)
        return MUSTER_EINVAL;
    *ret_unix_ms = (uint64_t)seconds * 1000 + (uint64_t)ms;
    return 0;
}

/* What to append if people leave out the rest. */
static const struct {
    const char *end, *missing;
} endings[] = {
    {"Z", "time zone"},
    {"T09:00:00Z", "time of day"},
};

int time_read(const char *text, uint64_t *ret_unix_ms, char why[TIME_WHY_SIZE])
{
    char whole[SHOWN_MAX + 16];
    if (!time_parse(text, ret_unix_ms))
        return 0;
    (void)snprintf(why, TIME_WHY_SIZE, "\"%.*s\" is not a time such as 2030-01-31T09:00:00Z",
                   SHOWN_MAX, text);
    for (size_t i = 0; strlen(text) <= SHOWN_MAX && i < sizeof endings / sizeof endings[0]; i++) {
        uint64_t ignored;
        (void)snprintf(whole, sizeof whole, "%s%s", text, endings[i].end);
        if (!time_parse(whole, &ignored))
            (void)snprintf(why, TIME_WHY_SIZE,
                           "\"%s\" is not a time: it has no %s; write it like %s", text,
                           endings[i].missing, whole);
    }
    return MUSTER_EINVAL;
}
