/* json.c: converts JSON text to msgpack, and tries again if the text can be repaired. */
#include "proto/json/json.h"

#include <stdio.h>

#include "proto/base/text/encoding_detect.h"
#include "proto/json/json_parse.h"
#include "proto/json/json_repair.h"

#define ESCAPED_MAX 6 /* one character may become \uXXXX */
/* Of each of a number's three runs of digits; together they count for less than nine bytes. */
#define COUNTED_DIGITS 16

size_t json_string_end(const char *text, size_t len, size_t at)
{
    for (at++; at < len && text[at] != '"'; at++) {
        if (text[at] == '\\')
            at++;
    }
    return at + 1;
}

/* Whitespace between values, which is all below '!', produces no output. Nor do further digits of a
 * long number, which has nine bytes at most. */
size_t json_least(struct slice text)
{
    const char *chars = (const char *)text.data;
    size_t count = 0, digits = 0;
    for (size_t at = 0; at < text.len;) {
        size_t end = chars[at] == '"' ? json_string_end(chars, text.len, at) : at + 1;
        digits = chars[at] >= '0' && chars[at] <= '9' ? digits + 1 : 0;
        count += text.data[at] > ' ' && digits <= COUNTED_DIGITS ? end - at : 0;
        at = end;
    }
    return count / JSON_GROWTH;
}

/* The encoding matters only if the text cannot be read: a byte-order mark is skipped, and another
 * encoding is named in the error. */
static int parse(struct slice text, enum json_repeated_keys repeated_keys, struct buf *out,
                 char *why, size_t why_size)
{
    struct slice rest = text;
    int error = json_parse(text, repeated_keys, out, why, why_size);
    const char *other = error == MUSTER_EINVAL ? encoding_check_and_skip_bom(&rest) : NULL;
    if (other)
        snprintf(why, why_size, "it is %s", other);
    else if (rest.len < text.len)
        error = json_parse(rest, repeated_keys, out, why, why_size);
    if (error == MUSTER_ENOMEM)
        snprintf(why, why_size, "%s", err_text(error));
    if (error != MUSTER_EFULL)
        return error;
    snprintf(why, why_size, "larger than %zu bytes when encoded as msgpack", out->max);
    return MUSTER_ETOOBIG;
}

int json_to_msgpack(const char *text, size_t len, struct buf *out, char *why, size_t why_size)
{
    return parse(slice_of(text, len), JSON_REFUSE_REPEATED_KEYS, out, why, why_size);
}

int json_to_msgpack_near(const char *text, size_t len, struct buf *out, char *why, size_t why_size)
{
    char still[160];
    struct buf mended;
    int error = json_to_msgpack(text, len, out, why, why_size);
    if (!error && why_size)
        *why = '\0';
    if (error != MUSTER_EINVAL || json_is_unterminated(slice_of(text, len))) /* beyond repair */
        return error;
    buf_init(&mended, len * ESCAPED_MAX + 2);
    error = json_repair(slice_of(text, len), &mended);
    if (!error)
        error = parse(buf_slice(&mended), JSON_MERGE_REPEATED_KEYS, out, still, sizeof still);
    buf_fini(&mended);
    return error;
}

int json_to_msgpack_wide(const char *text, size_t len, struct buf *out, char *why, size_t why_size)
{
    struct buf widened;
    int error = json_to_msgpack(text, len, out, why, why_size);
    if (error != MUSTER_EINVAL)
        return error;
    buf_init(&widened, 2 * len + 2);
    error = json_big_ints_to_floats(slice_of(text, len), &widened);
    if (!error)
        error = json_to_msgpack((const char *)widened.data, widened.len, out, why, why_size);
    buf_fini(&widened);
    return error;
}
