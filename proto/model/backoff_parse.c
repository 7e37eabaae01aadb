/* backoff_parse.c: reads "exponential:2s:1h" as people write it, and explains errors. */
#include <stdarg.h>
#include <stdio.h>

#include "proto/base/err.h"
#include "proto/base/limits.h"
#include "proto/base/text/text.h"
#include "proto/model/backoff.h"

#define SHOWN_MAX 40 /* how many bytes of the text a message quotes */

struct part {
    const char *text;
    size_t len;
};
#define PART(p) (int)((p).len < SHOWN_MAX ? (p).len : SHOWN_MAX), (p).text

__attribute__((format(printf, 2, 3))) static int refuse(char *why, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(why, BACKOFF_WHY_SIZE, format, args);
    va_end(args);
    return MUSTER_EINVAL;
}

/* Takes the part up to the next colon, and skips the colon. */
static struct part cut(const char **text)
{
    struct part part = {*text, strcspn(*text, ":")};
    *text += part.len + (part.text[part.len] == ':');
    return part;
}

static int take_duration(struct part part, uint64_t *ret_ms, char *why)
{
    char text[DURATION_TEXT_BYTES];
    if (part.len == 0)
        return refuse(why,
                      "a delay is missing; use a value such as fixed:30s or exponential:2s:1h");
    if (part.len >= sizeof text)
        return refuse(why, "\"%.*s\" is not a duration such as 30s, 5m or 1h30m", PART(part));
    memcpy(text, part.text, part.len);
    text[part.len] = '\0';
    return duration_read(text, DELAY_MAX_MS, ret_ms, why);
}

static int take_kind(struct part part, uint8_t *ret, char *why)
{
    for (*ret = 0; *ret < BACKOFF_KIND_COUNT; ++*ret)
        if (slice_is(slice_of(part.text, part.len), backoff_kind_name(*ret)))
            return 0;
    return refuse(why,
                  "unknown backoff type \"%.*s\"; use exponential, linear or fixed followed by a "
                  "delay, as in fixed:30s",
                  PART(part));
}

int backoff_read(const char *text, struct backoff *ret, char why[BACKOFF_WHY_SIZE])
{
    struct backoff b = BACKOFF_DEFAULT;
    const char *rest = text;
    if (*text == '{')
        return refuse(why, "expected a string, not an object: use \"fixed:30s\", or "
                           "\"exponential:2s:1h\" for an initial and a maximum delay");
    int error = take_kind(cut(&rest), &b.kind, why);
    struct part base = cut(&rest);
    bool capped = base.text[base.len] == ':';
    struct part cap = cut(&rest);
    if (!error)
        error = take_duration(base, &b.base_ms, why);
    if (!error && capped)
        error = take_duration(cap, &b.cap_ms, why);
    if (error)
        return error;
    if (cap.text[cap.len] == ':')
        return refuse(why, "too many delays; give only the initial delay and the maximum, as in "
                           "exponential:2s:1h");
    if (b.cap_ms < b.base_ms && capped)
        return refuse(why,
                      "the maximum delay (%.*s) is shorter than the initial delay (%.*s); put the "
                      "initial delay first, as in exponential:2s:1h",
                      PART(cap), PART(base));
    if (b.cap_ms < b.base_ms)
        b.cap_ms = b.base_ms;
    *ret = b;
    return 0;
}

int backoff_parse(const char *text, struct backoff *ret)
{
    char why[BACKOFF_WHY_SIZE];
    return backoff_read(text, ret, why);
}
