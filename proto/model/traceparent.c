/* traceparent.c: checks a traceparent. */
#include "proto/model/traceparent.h"

#include <stdbool.h>

#include "proto/base/limits.h"

/* x is a lowercase hex digit */
static const char form[] = "xx-xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx-xxxxxxxxxxxxxxxx-xx";
_Static_assert(sizeof form == TRACEPARENT_BYTES + 1, "as long as its limit");

enum { TRACE_AT = 3, TRACE_DIGITS = 32, PARENT_AT = 36, PARENT_DIGITS = 16 };

static bool matches_traceparent_format(struct slice text)
{
    bool good = text.len == TRACEPARENT_BYTES;
    for (size_t i = 0; i < TRACEPARENT_BYTES && good; i++) {
        uint8_t c = text.data[i];
        good = form[i] == 'x' ? (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f') : c == '-';
    }
    return good;
}

static bool are_all_digits_equal_to(struct slice text, size_t at, size_t digits, char digit)
{
    while (digits && text.data[at + digits - 1] == digit)
        digits--;
    return !digits;
}

const char *traceparent_check(struct slice text)
{
    if (!matches_traceparent_format(text))
        return "must be version-traceid-parentid-flags with 2, 32, 16 and 2 lowercase hexadecimal "
               "digits, such as 00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
    if (are_all_digits_equal_to(text, 0, 2, 'f'))
        return "version ff is not allowed";
    if (are_all_digits_equal_to(text, TRACE_AT, TRACE_DIGITS, '0'))
        return "the trace id must not be all zeros";
    if (are_all_digits_equal_to(text, PARENT_AT, PARENT_DIGITS, '0'))
        return "the parent id must not be all zeros";
    return NULL;
}
