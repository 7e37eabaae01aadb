/* csv.c: splits CSV text into records and fields. A quote is special only at the beginning of a
 * field, or after spaces there. */
#include "client/input/csv.h"

static bool is_line_end(uint8_t c)
{
    return c == '\n' || c == '\r';
}

struct slice csv_first_line(struct slice text, size_t *ret_bytes)
{
    size_t len = 0;
    while (!is_line_end(text.data[len]))
        len++;
    *ret_bytes = len;
    if (len < text.len) {
        bool crlf = len + 1 < text.len && text.data[len] == '\r' && text.data[len + 1] == '\n';
        *ret_bytes += crlf ? 2 : 1;
    }
    return slice_of(text.data, len);
}

uint64_t csv_count_line_ends(struct slice text)
{
    uint64_t count = 0;
    for (size_t i = 0; i < text.len; i++) {
        if (!is_line_end(text.data[i]))
            continue;
        bool second_of_crlf = text.data[i] == '\n' && i > 0 && text.data[i - 1] == '\r';
        if (!second_of_crlf)
            count++;
    }
    return count;
}

/* Each of the three parsers below returns a pointer to the byte after the field. */

static const uint8_t *parse_unquoted_field(const uint8_t *begin, uint8_t delimiter,
                                           struct csv_field *ret)
{
    const uint8_t *at = begin;
    while (*at != delimiter && (*at > '\r' || !is_line_end(*at)))
        at++;
    *ret = (struct csv_field){slice_of(begin, (size_t)(at - begin)), false};
    return at;
}

static const uint8_t *parse_quoted_field(const uint8_t *begin, const uint8_t *end,
                                         uint8_t delimiter, struct csv_record *r,
                                         struct csv_field *ret)
{
    const uint8_t *at = begin + 1;
    *ret = (struct csv_field){0};
    r->quote_line = r->lines - 1;
    while ((at = memchr(at, '"', (size_t)(end - at))) && at[1] == '"') {
        ret->escaped = true;
        at += 2;
    }
    if (!at) {
        r->fault = CSV_OPEN_QUOTE;
        return end;
    }
    ret->text = slice_of(begin + 1, (size_t)(at - begin) - 1);
    uint64_t inner_line_ends = csv_count_line_ends(ret->text);
    r->lines += inner_line_ends;
    at++;
    while (*at == ' ' && delimiter != ' ')
        at++;
    if (*at == delimiter || is_line_end(*at))
        return at;
    if (delimiter == '\t' && !inner_line_ends) /* Most programs write TSV without any quoting. */
        return parse_unquoted_field(begin, delimiter, ret);
    r->fault = CSV_AFTER_QUOTE;
    return at;
}

/* Leading spaces may belong to the value. A quote after such spaces is special only if it encloses
 * the whole rest of the field, within one line. */
static const uint8_t *parse_field(const uint8_t *begin, const uint8_t *end, struct csv_dialect d,
                                  struct csv_record *r, struct csv_field *ret)
{
    const uint8_t *text = begin;
    while (*text == ' ' && d.delimiter != ' ')
        text++;
    begin = d.padded ? text : begin;
    if (*text == '"' && !d.unquoted) {
        uint64_t lines = r->lines;
        const uint8_t *after = parse_quoted_field(text, end, d.delimiter, r, ret);
        if (text == begin || (!r->fault && r->lines == lines && ret->text.data != text))
            return after;
        r->fault = CSV_GOOD;
        r->lines = lines;
    }
    return parse_unquoted_field(begin, d.delimiter, ret);
}

static bool is_all_blank(struct slice text)
{
    while (text.len && (*text.data == ' ' || *text.data == '\t'))
        slice_skip(&text, 1);
    return !text.len;
}

void csv_split_record(struct slice text, struct csv_dialect dialect, struct csv_record *ret)
{
    const uint8_t *at = text.data, *end = at + text.len;
    ret->count = ret->used = 0;
    ret->lines = 1;
    ret->fault = CSV_GOOD;
    for (;; at++) {
        struct csv_field field;
        at = parse_field(at, end, dialect, ret, &field);
        if (ret->count < CSV_FIELDS_MAX)
            ret->fields[ret->count] = field;
        ret->count++;
        if (field.text.len || ret->fault)
            ret->used = ret->count;
        if (ret->fault || *at != dialect.delimiter)
            break;
    }
    size_t taken = (size_t)(at - text.data), bytes;
    ret->text =
        slice_of(text.data, taken + csv_first_line(slice_of(at, text.len - taken), &bytes).len);
    ret->bytes = taken + bytes;
    if (is_all_blank(ret->text))
        ret->used = 0;
}

struct slice csv_unescape_field(const struct csv_field *field, struct buf *scratch)
{
    if (!field->escaped)
        return field->text;
    buf_reset(scratch);
    uint8_t *to = buf_reserve(scratch, field->text.len);
    for (size_t i = 0; to && i < field->text.len; i += field->text.data[i] == '"' ? 2 : 1)
        to[scratch->len++] = field->text.data[i];
    return buf_slice(scratch);
}
