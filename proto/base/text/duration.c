/* duration.c: "1h30m" to milliseconds and back. */
#include "proto/base/text/duration.h"

#include <stdio.h>
#include <stdlib.h>

#include "proto/base/err.h"
#include "proto/base/slice.h"

static const struct unit {
    const char *name;
    uint64_t ms;
} units[] = {{"d", 86400000}, {"h", 3600000}, {"m", 60000}, {"s", 1000}, {"ms", 1}};

#define UNIT_COUNT (sizeof(units) / sizeof(units[0]))
#define SHOWN_MAX  40 /* how many bytes of the text a message quotes */

/* Reads digits. Returns NULL if there are none, or if the number is too large. */
static const char *digits(const char *text, uint64_t *ret)
{
    uint64_t value = 0;
    const char *p = text;
    for (; *p >= '0' && *p <= '9'; p++) {
        if (__builtin_mul_overflow(value, 10u, &value) ||
            __builtin_add_overflow(value, (uint64_t)(*p - '0'), &value))
            return NULL;
    }
    *ret = value;
    return p == text ? NULL : p;
}

int duration_parse(const char *text, uint64_t *ret_ms)
{
    uint64_t total = 0;
    size_t next = 0; /* units before this one have been used */
    const char *p = text;
    do {
        uint64_t value;
        p = digits(p, &value);
        if (!p)
            return MUSTER_EINVAL;
        size_t letters = strspn(p, "dhms");
        size_t unit = next;
        while (unit < UNIT_COUNT && !slice_is(slice_of(p, letters), units[unit].name))
            unit++;
        if (unit == UNIT_COUNT || __builtin_mul_overflow(value, units[unit].ms, &value) ||
            __builtin_add_overflow(total, value, &total))
            return MUSTER_EINVAL;
        next = unit + 1;
        p += letters;
    } while (*p);
    *ret_ms = total;
    return 0;
}

/* Writes the shortest form that duration_parse reads as the same value. */
void duration_format(uint64_t ms, char out[DURATION_TEXT_BYTES])
{
    size_t used = 0;
    snprintf(out, DURATION_TEXT_BYTES, "0ms");
    for (size_t i = 0; i < UNIT_COUNT; i++) {
        uint64_t value = ms / units[i].ms;
        ms %= units[i].ms;
        if (value) {
            int n = snprintf(out + used, DURATION_TEXT_BYTES - used, "%llu%s",
                             (unsigned long long)value, units[i].name);
            used += (size_t)n;
        }
    }
}

bool duration_guess(const char *text, uint64_t *ret_ms)
{
    static const struct unit words[] = {
        {"weeks", 604800000}, {"days", 86400000}, {"hours", 3600000},
        {"hrs", 3600000},     {"minutes", 60000}, {"mins", 60000},
        {"seconds", 1000},    {"secs", 1000},     {"ms", 1}};
    const size_t count = sizeof words / sizeof words[0];
    double total = 0;
    while (*text >= '0' && *text <= '9') {
        char *end;
        size_t i = 0;
        double value = strtod(text, &end);
        end += strspn(end, " ");
        size_t letters = strspn(end, "abcdefghijklmnopqrstuvwxyz");
        while (i < count && (!letters || strncmp(words[i].name, end, letters) != 0))
            i++;
        if (i == count)
            return false;
        total += value * (double)words[i].ms;
        text = end + letters + strspn(end + letters, " ");
    }
    *ret_ms = total < 1e15 ? (uint64_t)(total + 0.5) : 0;
    return !*text && *ret_ms;
}

/* Explains why it cannot be read. A number without a unit is seconds to some, and milliseconds to
 * others. */
static void tell_unread(const char *text, char why[DURATION_WHY_SIZE])
{
    char instead[DURATION_TEXT_BYTES];
    uint64_t ms;
    size_t len = strlen(text);
    bool brief = len && len < SHOWN_MAX / 2; /* others may have too many digits */
    if (brief && strspn(text, "0123456789") == len)
        (void)snprintf(
            why, DURATION_WHY_SIZE,
            "\"%s\" is not a duration: it has no unit; write %ss for seconds, or %sms for "
            "milliseconds",
            text, text, text);
    else if (brief && strspn(text, "0123456789dhms") == len)
        (void)snprintf(why, DURATION_WHY_SIZE,
                       "\"%s\" is not a duration: put a number before each unit, and use d, h, "
                       "m, s and ms in this order, as in 1h30m",
                       text);
    else if (len < SHOWN_MAX && duration_guess(text, &ms)) {
        duration_format(ms, instead);
        (void)snprintf(why, DURATION_WHY_SIZE, "\"%s\" is not a duration: write %s", text, instead);
    } else
        (void)snprintf(why, DURATION_WHY_SIZE,
                       "\"%.*s\" is not a duration such as 250ms, 10s, 1h30m or 2d", SHOWN_MAX,
                       text);
}

/* Days, and hours if necessary: nobody needs the limit to the millisecond. */
static void format_limit(uint64_t ms, char out[DURATION_TEXT_BYTES])
{
    uint64_t unit = ms >= units[0].ms ? units[1].ms : 1;
    duration_format(ms / unit * unit, out);
}

int duration_read(const char *text, uint64_t most, uint64_t *ret_ms, char why[DURATION_WHY_SIZE])
{
    char limit[DURATION_TEXT_BYTES];
    uint64_t ms;
    if (duration_parse(text, &ms)) {
        tell_unread(text, why);
        return MUSTER_EINVAL;
    }
    if (ms > most) {
        format_limit(most, limit);
        (void)snprintf(why, DURATION_WHY_SIZE, "\"%.*s\" is too long; the maximum is %s", SHOWN_MAX,
                       text, limit);
        return MUSTER_EINVAL;
    }
    *ret_ms = ms;
    return 0;
}
