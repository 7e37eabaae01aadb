/* rate.c: reads and writes rates, and explains mistakes. */
#include "proto/model/rate.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/err.h"

#define SHOWN_MAX 40 /* how many bytes of the text a message quotes */

static int fail_with_reason(const char *text, const char *what, char *why)
{
    (void)snprintf(why, RATE_WHY_SIZE, "\"%.*s\" %s", SHOWN_MAX, text, what);
    return MUSTER_EINVAL;
}

/* Parses the period of a rate. A unit alone counts as one of it, so "s" is "1s". */
static int parse_period(const char *text, uint64_t *ret_ms)
{
    char one[DURATION_TEXT_BYTES];
    (void)snprintf(one, sizeof one, "1%s", text);
    return duration_parse(strlen(text) <= 2 && text[0] > '9' ? one : text, ret_ms);
}

int rate_parse(const char *text, uint64_t *ret_count, uint64_t *ret_period_ms,
               char why[RATE_WHY_SIZE])
{
    char longest[DURATION_TEXT_BYTES], what[100];
    size_t digits = strspn(text, "0123456789");
    uint64_t count = strtoull(text, NULL, 10), period_ms;
    if (digits && digits < 10 && !text[digits] && count) {
        (void)snprintf(what, sizeof what, "has no period; write %.9s/s, %.9s/1m or %.9s/1h", text,
                       text, text);
        return fail_with_reason(text, what, why);
    }
    if (!digits || text[digits] != '/' || parse_period(text + digits + 1, &period_ms))
        return fail_with_reason(text, "is not a rate such as 5/s, 600/1m or 1/10s", why);
    if (!count)
        return fail_with_reason(
            text, "would never start a job; to stop jobs from starting, set the concurrency to 0",
            why);
    if (!period_ms)
        return fail_with_reason(text, "has a period of 0; write a rate such as 5/s or 600/1m", why);
    if (count > RATE_COUNT_MAX || period_ms > RATE_PERIOD_MAX_MS) {
        duration_format(RATE_PERIOD_MAX_MS, longest);
        (void)snprintf(what, sizeof what,
                       "is out of range: the maximum is %d starts and a period of %s",
                       RATE_COUNT_MAX, longest);
        return fail_with_reason(text, what, why);
    }
    *ret_count = count;
    *ret_period_ms = period_ms;
    return 0;
}

void rate_format(uint64_t count, uint64_t period_ms, char out[RATE_TEXT_BYTES])
{
    char period[DURATION_TEXT_BYTES];
    duration_format(period_ms, period);
    (void)snprintf(out, RATE_TEXT_BYTES, "%" PRIu64 "/%s", count, period);
}
