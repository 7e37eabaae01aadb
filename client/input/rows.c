/* rows.c: finds where each row of a file ends, and converts the row to msgpack. If the end is not
 * in the text read so far, it reads more and parses the row again. */
#include "client/input/rows.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "proto/base/text/utf8.h"
#include "proto/base/text/words.h"
#include "proto/json/json.h"
#include "proto/wire/wire.h"

#define JOINS_SHOWN 10

void rows_remark(const struct rows *r, const char *format, ...)
{
    char text[300];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    r->options.say(r->options.user, text);
}

/* Whether an item of this length reaches the end of the text read so far, and so may be
 * incomplete. */
static bool reaches_end_of_partial_input(const struct rows *r, size_t bytes)
{
    return !r->in.end && bytes >= decoder_unread_text(&r->in).len;
}

static bool is_row_too_long(const struct rows *r)
{
    return decoder_unread_text(&r->in).len > r->options.max_bytes * JSON_GROWTH;
}

static int read_more_of_row(struct rows *r)
{
    if (!is_row_too_long(r))
        return decoder_read_more(&r->in);
    return decoder_fail(&r->in, MUSTER_ETOOBIG,
                        "line %" PRIu64 ": the row is longer than %zu bytes", r->line,
                        r->options.max_bytes * JSON_GROWTH);
}

static void advance_input(struct rows *r, size_t bytes, uint64_t lines)
{
    r->in.at += bytes;
    r->line += lines;
}

/* Consumes the next line. Returns MUSTER_ENOTFOUND at the end of the file. */
static int read_line(struct rows *r, struct row *ret)
{
    for (;;) {
        size_t bytes;
        *ret = (struct row){.line = r->line,
                            .text = csv_first_line(decoder_unread_text(&r->in), &bytes)};
        if (!reaches_end_of_partial_input(r, bytes)) {
            advance_input(r, bytes, 1);
            return bytes ? 0 : MUSTER_ENOTFOUND;
        }
        int error = read_more_of_row(r);
        if (error)
            return error;
    }
}

/* ---- CSV ---- */

/* A wrong quote within one line spoils only that row. Across lines, the error is fatal, because the
 * beginning of the next row is unknown. */
static int report_quote_error(struct rows *r, uint64_t line)
{
    const struct csv_record *c = &r->record;
    const char *hint = " (if quotes are plain text, use --quoting off)";
    if (c->fault == CSV_AFTER_QUOTE && c->quote_line + 1 == c->lines)
        return decoder_fail(&r->in, MUSTER_EINVAL,
                            "unexpected text after the closing quote of field %zu; escape a quote "
                            "inside a quoted field by doubling it%s",
                            c->count, hint);
    return decoder_fail(&r->in, MUSTER_EPROTO,
                        "line %" PRIu64 ": the quote that opens field %zu is not closed%s",
                        line + c->quote_line, c->count, hint);
}

int rows_read_record(struct rows *r, struct row *ret)
{
    struct csv_record *c = &r->record;
    for (;;) {
        csv_split_record(decoder_unread_text(&r->in), r->dialect, c);
        *ret = (struct row){.line = r->line, .text = c->text};
        if (reaches_end_of_partial_input(r, c->bytes) &&
            !(c->fault == CSV_OPEN_QUOTE && is_row_too_long(r))) {
            int error = read_more_of_row(r);
            if (error)
                return error;
            continue;
        }
        advance_input(r, c->bytes, c->lines);
        if (c->fault)
            return report_quote_error(r, ret->line);
        if (c->used)
            return utf8_is_text(c->text) ? 0 : decoder_fail_not_text(&r->in, c->text);
        if (!c->bytes)
            return MUSTER_ENOTFOUND;
    }
}

/* Whether the record's first and last line would each be a row if quotes were plain text. A
 * comma before a space, as in an address, does not count. */
static bool looks_like_joined_rows(const struct rows *r)
{
    struct slice text = r->record.text;
    size_t first = 0, last = 0; /* the delimiters in the first and in the last line */
    bool in_first_line = true;
    for (size_t i = 0; i < text.len; i++) {
        bool prose = text.data[i] == ',' && i + 1 < text.len && text.data[i + 1] == ' ';
        if (text.data[i] == '\n' || text.data[i] == '\r') {
            in_first_line = false;
            last = 0;
        } else if (text.data[i] == r->dialect.delimiter && (r->dialect.padded || !prose)) {
            last++;
        }
        if (in_first_line)
            first = last;
    }
    return first == last && first + 1 >= r->columns;
}

/* A stray quote may have joined several rows. That is an error in files with tabs or bars, which
 * are often written without quoting. Other files follow RFC 4180, and only get a remark. */
static int check_joined_rows(struct rows *r, uint64_t line)
{
    if (r->record.lines == 1 || r->options.quoting || r->joins == JOINS_SHOWN ||
        !looks_like_joined_rows(r))
        return 0;
    int error = decoder_fail(&r->in, MUSTER_EPROTO,
                             "line %" PRIu64 ": a quote joins lines %" PRIu64 " to %" PRIu64
                             " into one row. If that is right, add --quoting on; if quotes are "
                             "plain text, add --quoting off",
                             line, line, r->line - 1);
    if (r->options.delimiter == '\t' || r->options.delimiter == '|')
        return error;
    r->joins++;
    rows_remark(r, "%s", r->in.why);
    return 0;
}

static int fail_wrong_field_count(struct rows *r)
{
    size_t count = r->record.count;
    const char *hint = " (if the header is wrong, use --skip, --columns or --delimiter)";
    if (r->all_columns == 1 || r->last_line)
        hint = r->all_columns == 1 ? " (for a single column, use --delimiter none)" : "";
    return decoder_fail(&r->in, MUSTER_EINVAL, "found %zu field%s, expected %zu%s", count,
                        count == 1 ? "" : "s", count < r->columns ? r->columns : r->all_columns,
                        hint);
}

static int read_csv_row(struct rows *r, struct row *ret)
{
    const struct csv_record *c = &r->record;
    int error = rows_read_record(r, ret);
    error = error ? error : check_joined_rows(r, ret->line);
    if (error)
        return error;
    bool spare = c->used > r->columns;
    if (c->count < r->columns || (spare && c->count > r->all_columns))
        return fail_wrong_field_count(r);
    size_t width = spare ? c->used : r->columns;
    if (spare && !r->remarked_on_spare)
        rows_remark(r, "line %" PRIu64 " has a value in unnamed column %zu", ret->line, width);
    r->remarked_on_spare = r->remarked_on_spare || spare;
    wire_map(&r->value, (uint32_t)width);
    for (size_t i = 0, at = 0; i < width; at = r->name_ends[i++]) {
        wire_raw(&r->value, slice_of(r->names.data + at, r->name_ends[i] - at));
        wire_str(&r->value, csv_unescape_field(&c->fields[i], &r->scratch));
    }
    ret->value = buf_slice(&r->value);
    return 0;
}

/* ---- JSON ---- */

static int json_row_to_msgpack(struct rows *r, struct slice text, struct row *ret)
{
    /* Two enclosing arrays make the check of the nesting count the levels that a slice of rows
     * adds. */
    static const uint8_t levels[] = {0x91, 0x91};
    char why[300];
    if (!utf8_is_text(text))
        return decoder_fail_not_text(&r->in, text);
    (void)buf_append(&r->value, levels, sizeof levels);
    if (json_to_msgpack((const char *)text.data, text.len, &r->value, why, sizeof why)) {
        const char *column = strstr(why, ", column "),
                   *reason = column ? strchr(column, ':') : NULL;
        return decoder_fail(&r->in, MUSTER_EINVAL, "not valid JSON: %s%s",
                            reason ? reason + 2 : why,
                            r->last_line ? "" : " (if the file is CSV, use --delimiter)");
    }
    if (wire_value_check(buf_slice(&r->value)))
        return decoder_fail(&r->in, MUSTER_EINVAL, "arrays and objects are nested too deeply");
    ret->value = slice_of(r->value.data + sizeof levels, r->value.len - sizeof levels);
    return 0;
}

static int read_ndjson_row(struct rows *r, struct row *ret)
{
    struct slice text = SLICE_EMPTY;
    while (!text.len) {
        int error = read_line(r, ret);
        if (error)
            return error;
        text = blanks_trim(ret->text);
    }
    if (text.data[text.len - 1] == ',') /* The line was copied out of an array. */
        text.len--;
    return json_row_to_msgpack(r, text, ret);
}

/* Skips all bytes that are in `skipped`. Returns MUSTER_ENOTFOUND at the end of the file. */
static int skip_bytes_in_set(struct rows *r, const char *skipped)
{
    for (;;) {
        struct slice ahead = decoder_unread_text(&r->in);
        size_t len = 0;
        while (len < ahead.len && ahead.data[len] && strchr(skipped, ahead.data[len]))
            len++;
        if (!reaches_end_of_partial_input(r, len)) {
            advance_input(r, len, csv_count_line_ends(slice_of(ahead.data, len)));
            return len < ahead.len ? 0 : MUSTER_ENOTFOUND;
        }
        int error = read_more_of_row(r);
        if (error)
            return error;
    }
}

/* Returns the length of the first JSON value, judged only by brackets and quotes, or that of the
 * whole text if the value does not end. */
static size_t json_value_length(struct slice text)
{
    size_t depth = 0;
    bool quoted = false;
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i];
        if (c == '"') {
            quoted = !quoted;
        } else if (quoted) {
            if (c == '\\')
                i++;
        } else if (c == '{' || c == '[') {
            depth++;
        } else if (!depth && i && (c == ',' || c == ']')) {
            return i;
        } else if (depth && (c == '}' || c == ']')) {
            depth--;
            if (depth == 0)
                return i + 1;
        }
    }
    return text.len;
}

static int read_json_row(struct rows *r, struct row *ret)
{
    int error = skip_bytes_in_set(r, ", \t\r\n");
    if (!error && r->format == ROWS_ARRAY && !r->closed &&
        *decoder_unread_text(&r->in).data == ']') {
        r->closed = true;
        advance_input(r, 1, 0);
        error = skip_bytes_in_set(r, " \t\r\n");
        if (!error)
            return decoder_fail(
                &r->in, MUSTER_EPROTO,
                "line %" PRIu64
                ": unexpected text after the JSON array (if the file is CSV, use --delimiter)",
                r->line);
    }
    if (error == MUSTER_ENOTFOUND && r->format == ROWS_ARRAY && !r->closed)
        return decoder_fail(&r->in, MUSTER_EPROTO,
                            "line %" PRIu64 ": unexpected end of file in the JSON array", r->line);
    size_t bytes = 0;
    while (!error) {
        bytes = json_value_length(decoder_unread_text(&r->in));
        if (!reaches_end_of_partial_input(r, bytes))
            break;
        error = read_more_of_row(r);
    }
    if (error)
        return error;
    ret->line = r->line > r->last_line ? r->line : r->last_line + 1;
    ret->text = slice_of(decoder_unread_text(&r->in).data, bytes);
    advance_input(r, bytes, csv_count_line_ends(ret->text));
    return json_row_to_msgpack(r, ret->text, ret);
}

/* Returns the last key before the first array of objects or arrays; `data` is NULL if there is no
 * such array. */
static struct slice guess_key_of_row_array(struct slice text)
{
    struct slice key = SLICE_EMPTY;
    uint8_t before = 0;
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i];
        if (before == '[' && (c == '{' || c == '['))
            return key;
        if (c == '"') {
            size_t begin = ++i;
            while (i < text.len && text.data[i] != '"')
                i += text.data[i] == '\\' ? 2 : 1;
            key = slice_of(text.data + begin, i - begin);
        }
        before = c > ' ' ? c : before;
    }
    return SLICE_EMPTY;
}

/* A file that is a single object may be one row, or the answer of an API with the rows inside. */
static int refuse_if_object_wraps_rows(struct rows *r)
{
    struct slice text;
    for (int error = 0;; error = decoder_read_more(&r->in)) {
        if (error)
            return error;
        size_t bytes;
        text = blanks_trim(decoder_unread_text(&r->in));
        if ((r->format == ROWS_NDJSON ? csv_first_line(text, &bytes).len
                                      : json_value_length(text)) < text.len)
            return 0;
        if (r->in.end || is_row_too_long(r))
            break;
    }
    struct slice key = guess_key_of_row_array(text);
    if (key.data)
        return decoder_fail(
            &r->in, MUSTER_EPROTO,
            "the input is a single JSON object; if that is the only row, add --skip 0. Otherwise, "
            "extract the rows with jq; they may be in the array under \"%.*s\"",
            SLICE_FMT(key));
    rows_remark(r, "the input is a single JSON object; treating it as one row");
    return 0;
}

/* ---- any format ---- */

/* Whether the text looks like HTML or XML. End tags are required, since the names of columns can be
 * in angle brackets, too. */
static bool looks_like_html_or_xml(struct slice text)
{
    return text.len && *text.data == '<' &&
           (text_contains(text, "</") || text_contains(text, "/>"));
}

static enum rows_format detect_format(const struct rows *r)
{
    size_t bytes;
    struct slice text = blanks_trim(decoder_unread_text(&r->in));
    if (r->options.delimiter || r->options.columns || !text.len)
        return ROWS_CSV;
    struct slice line = blanks_trim(csv_first_line(text, &bytes));
    if (*text.data == '{')
        return line.len == 1 || line.data[line.len - 1] == '[' ? ROWS_OBJECTS : ROWS_NDJSON;
    return *text.data == '[' ? ROWS_ARRAY : ROWS_CSV;
}

int rows_open(struct rows *r, int fd, const struct rows_options *options)
{
    struct row skipped;
    *r = (struct rows){.options = *options, .line = 1};
    buf_init(&r->value, SIZE_MAX);
    buf_init(&r->scratch, SIZE_MAX);
    buf_init(&r->names, SIZE_MAX);
    int error = decoder_open(&r->in, fd, options->copy, options->encoding);
    while (!error && r->line <= options->skip)
        error = read_line(r, &skipped);
    if (!error && options->skip && !r->in.end)
        error = decoder_read_more(&r->in);
    if (error)
        return error == MUSTER_ENOTFOUND ? 0 : error;
    if (!options->skips && looks_like_html_or_xml(blanks_trim(decoder_unread_text(&r->in))))
        return decoder_fail(&r->in, MUSTER_EPROTO,
                            "the input looks like HTML or XML; convert it to CSV (if it is already "
                            "CSV, use --skip 0)");
    if (!options->skips && slice_is(blanks_trim(decoder_unread_text(&r->in)), "null"))
        return decoder_fail(&r->in, MUSTER_EPROTO,
                            "the input contains only null; if it came from jq, check the key name");
    r->format = detect_format(r);
    if (r->format == ROWS_CSV)
        return rows_read_header(r);
    if (r->format == ROWS_ARRAY && !skip_bytes_in_set(r, " \t\r\n"))
        advance_input(r, 1, 0);
    return r->format == ROWS_ARRAY || options->skips ? 0 : refuse_if_object_wraps_rows(r);
}

void rows_close(struct rows *r)
{
    decoder_close(&r->in);
    buf_fini(&r->value);
    buf_fini(&r->scratch);
    buf_fini(&r->names);
}

int rows_next(struct rows *r, struct row *ret)
{
    buf_reset(&r->value);
    int error = r->format == ROWS_CSV      ? read_csv_row(r, ret)
                : r->format == ROWS_NDJSON ? read_ndjson_row(r, ret)
                                           : read_json_row(r, ret);
    if (!error || error == MUSTER_EINVAL)
        r->last_line = ret->line;
    if (r->value.error || r->scratch.error)
        return decoder_fail(&r->in, MUSTER_ENOMEM, "out of memory");
    if (!error && ret->value.len > r->options.max_bytes)
        return decoder_fail(
            &r->in, MUSTER_EINVAL,
            "the row is too large for a job: %zu bytes (see the broker's max-payload)",
            ret->value.len);
    return error;
}
