/* capture.c: keeps the beginning or the end of a stream, and converts it to a result. */
#include "worker/job_io/capture.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "proto/base/compare.h"
#include "proto/base/err.h"
#include "proto/base/text/clean.h"
#include "proto/base/text/encoding_detect.h"
#include "proto/json/json.h"
#include "proto/wire/wire.h"
#include "worker/job_io/stack_trace.h"
#include "worker/job_io/terminal_line.h"
#include "worker/lib/handler/live_log.h"
#include "worker/lib/handler/secrets.h"

#define TEXT_HEADER 5u  /* of the longest msgpack string header */
#define MARK_BYTES  64u /* for the note that the output was cut */
#define FAULT_BYTES 160

void capture_init(struct capture *c, size_t limit, bool keep_end)
{
    *c = (struct capture){.limit = limit, .keep_end = keep_end};
    buf_init(&c->bytes, keep_end ? limit * 2 : limit);
}

void capture_fini(struct capture *c)
{
    buf_fini(&c->bytes);
}

void capture_reset(struct capture *c)
{
    buf_reset(&c->bytes);
    c->total = 0;
    memset(c->remarks, 0, sizeof c->remarks);
}

/* Masks in the buffer, where a secret that was split over two reads is whole again. */
static int append_masked(struct capture *c, const uint8_t *data, size_t len)
{
    size_t from = c->bytes.len - (size_t)min_u64(c->bytes.len, SECRETS_OVERLAP_BYTES);
    int err = buf_append(&c->bytes, data, len);

    if (!err && len)
        secrets_mask(c->bytes.data + from, c->bytes.len - from);
    return err;
}

/* Even what is dropped at once goes through the buffer, since a secret may begin in it. */
static void add_to_end(struct capture *c, const uint8_t *data, size_t len)
{
    for (size_t part; (part = (size_t)min_u64(len, c->limit)); data += part, len -= part) {
        if (c->bytes.len + part > c->bytes.max) {
            memmove(c->bytes.data, c->bytes.data + (c->bytes.len - c->limit), c->limit);
            c->bytes.len = c->limit;
        }
        if (append_masked(c, data, part))
            buf_reset(&c->bytes); /* the older bytes are no longer the end */
    }
}

void capture_add(struct capture *c, const void *data, size_t len)
{
    if (c->live)
        live_log_lock(c->live);
    c->total += len;
    if (c->keep_end)
        add_to_end(c, data, len);
    else
        (void)append_masked(c, data, (size_t)min_u64(len, c->limit - c->bytes.len));
    if (c->live)
        live_log_unlock_and_notify(c->live);
}

bool capture_is_cut(const struct capture *c)
{
    return c->total > capture_kept_output(c).len;
}

/* Converts a position in the kept bytes to one in everything that was added. */
static uint64_t place_of(const struct capture *c, const uint8_t *at)
{
    struct slice kept = capture_kept_output(c);

    return c->total - (uint64_t)(kept.data + kept.len - at);
}

void capture_remark(struct capture *c, size_t at, struct slice line)
{
    struct slice kept = capture_kept_output(c);

    if (c->remarks[at] && c->remarks[at] > place_of(c, kept.data))
        return;
    if (kept.len && kept.data[kept.len - 1] != '\n')
        capture_add(c, "\n", 1);
    c->remarks[at] = c->total + 1;
    capture_add(c, line.data, line.len);
}

static bool is_remark(const struct capture *c, const uint8_t *line)
{
    uint64_t place = place_of(c, line);

    for (size_t i = 0; i < CAPTURE_REMARKS; i++)
        if (c->remarks[i] == place + 1)
            return true;
    return false;
}

/* ---- converting to a result ---- */

static bool is_space(uint8_t c)
{
    return c == ' ' || c == '\t' || c == '\n' || c == '\r';
}

static bool is_line_end(uint8_t c)
{
    return c == '\n' || c == '\r';
}

static struct slice trim(struct slice s)
{
    while (s.len && is_space(s.data[s.len - 1]))
        s.len--;
    while (s.len && is_space(*s.data)) {
        s.data++;
        s.len--;
    }
    return s;
}

/* Stores it as text; `max` limits the msgpack string. */
static int text_result(struct slice text, uint64_t total, bool cut, size_t max, struct buf *out)
{
    size_t room = max > TEXT_HEADER + MARK_BYTES ? max - TEXT_HEADER : MARK_BYTES, size, len;
    char *copy;

    while (!cut && text.len && is_line_end(text.data[text.len - 1]))
        text.len--;
    size = clean_text_size(text);
    cut = cut || size > room;
    if (room > size + MARK_BYTES)
        room = size + MARK_BYTES;
    copy = malloc(room + 1);
    if (!copy)
        return MUSTER_ENOMEM;
    len = clean_text(text, copy, cut ? room + 1 - MARK_BYTES : room + 1);
    if (cut)
        len += (size_t)snprintf(copy + len, MARK_BYTES, CUT_NOTE_START "%llu" CUT_NOTE_END,
                                (unsigned long long)total);
    wire_str(out, slice_of(copy, len));
    free(copy);
    return out->error;
}

int capture_cut(struct slice value, size_t max, bool always_note, struct buf *out)
{
    struct wire_reader r = {value};
    struct wire_token token;
    struct buf json;
    int err = wire_read(&r, &token);

    buf_init(&json, value.len * JSON_GROWTH + 64);
    if (!err && token.kind != WIRE_STR)
        err = msgpack_to_json(value, &json);
    if (!err) {
        struct slice text = token.kind == WIRE_STR ? token.bytes : buf_slice(&json);
        err = text_result(text, text.len, always_note, max, out);
    }
    buf_fini(&json);
    return err;
}

/* Text may also begin with a bracket, as log lines often do. JSON either ends with one or is
 * incomplete. */
static bool is_meant_as_json(struct slice value)
{
    uint8_t last = value.len ? value.data[value.len - 1] : 0;

    return value.len && (*value.data == '{' || *value.data == '[') &&
           (last == '}' || last == ']' || json_is_unterminated(value));
}

/* Whether the output has become a number that is printed differently, as with the version 3.10. */
static bool is_altered_number(struct slice output, struct slice value)
{
    struct buf printed;

    if (!output.len || (!isdigit(*output.data) && *output.data != '-'))
        return false;
    buf_init(&printed, output.len);
    bool is_altered = msgpack_to_json(value, &printed) || !slice_eq(buf_slice(&printed), output);
    buf_fini(&printed);
    return is_altered;
}

/* Tries to read it as JSON. Returns true if `out` has the value. Otherwise, if JSON was meant,
 * `why` says what is wrong. */
static bool json_result(struct slice value, uint64_t total, bool cut, size_t max, struct buf *out,
                        char *why, size_t why_size)
{
    char fault[FAULT_BYTES] = "";
    bool valid = !cut && json_to_msgpack_near((const char *)value.data, value.len, out, fault,
                                              sizeof fault) == 0;

    if (valid && is_altered_number(value, buf_slice(out)))
        return false;
    if (valid && out->len <= max) {
        snprintf(why, why_size, "%s", fault);
        return true;
    }
    if (is_meant_as_json(value) && (cut || valid))
        snprintf(why, why_size,
                 "stored as text because the output (%llu bytes) exceeds the maximum result size",
                 (unsigned long long)total);
    else if (is_meant_as_json(value))
        snprintf(why, why_size, "stored as text because it is not valid JSON: %s", fault);
    return false;
}

int capture_result(const struct capture *c, size_t max, struct buf *out, char *why, size_t why_size)
{
    struct slice all = capture_kept_output(c), value;
    const char *other = encoding_check_and_skip_bom(&all);
    bool cut = capture_is_cut(c);

    *why = 0;
    value = trim(all);
    if (!value.len && !cut)
        return 0;
    if (other)
        snprintf(why, why_size, "stored as text because the output is %s", other);
    else if (json_result(value, c->total, cut, max, out, why, why_size))
        return 0;
    if (!*why && !cut && clean_text_size(all) != all.len)
        snprintf(why, why_size,
                 "stored as text, with invalid UTF-8 bytes replaced by U+FFFD; to convert text "
                 "from a Windows code page, use iconv -f CODEPAGE -t UTF-8");
    /* A value can be too large even though its text fits. That text also gets the truncation note,
     * without which `hide` would take it for an ordinary string. */
    cut = cut || out->len > max;
    buf_reset(out);
    return text_result(all, c->total, cut, max, out);
}

/* Returns the log as far as the line that it has copied. */
static struct slice last_line(const struct capture *c, char *out, size_t out_size)
{
    struct slice left = capture_kept_output(c);

    (void)encoding_check_and_skip_bom(&left);
    *out = 0;
    while (left.len) {
        const uint8_t *end = memrchr(left.data, '\n', left.len);
        size_t from = end ? (size_t)(end - left.data) + 1 : 0;
        if (!is_remark(c, left.data + from))
            terminal_line_render(slice_of(left.data + from, left.len - from), out, out_size);
        if (*out)
            break;
        left.len = end ? from - 1 : 0;
    }
    return left;
}

void capture_last_line(const struct capture *c, char *out, size_t out_size)
{
    (void)last_line(c, out, out_size);
}

void capture_reason(const struct capture *c, char *out, size_t out_size)
{
    struct slice left = last_line(c, out, out_size);

    terminal_line_render(stack_trace_find_error_line(left), out, out_size);
    if (!*out) /* a terminal shows nothing of the line above the trace */
        capture_last_line(c, out, out_size);
}
