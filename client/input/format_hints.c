/* format_hints.c: looks at the first lines. */
#include "client/input/format_hints.h"

#include "proto/json/json.h"

static struct slice pass_blanks(struct slice s)
{
    while (s.len && memchr(" \t\r\n", *s.data, 4))
        slice_skip(&s, 1);
    return s;
}

/* Returns the next line that is not empty, without spaces around it; empty at the end. */
static struct slice take_line(struct slice *text)
{
    *text = pass_blanks(*text);
    const uint8_t *end = text->len ? memchr(text->data, '\n', text->len) : NULL;
    struct slice line = slice_of(text->data, end ? (size_t)(end - text->data) : text->len);
    *text = pass_blanks(slice_of(line.data + line.len, text->len - line.len));
    while (line.len && memchr(" \t\r", line.data[line.len - 1], 3))
        line.len--;
    return line;
}

/* An array of numbers is just a wrong line. */
static bool is_array(struct slice s)
{
    struct slice inner = s.len && *s.data == '[' ? pass_blanks(slice_of(s.data + 1, s.len - 1)) : s;
    return inner.len < s.len && (!inner.len || memchr("{]", *inner.data, 2));
}

/* Indented JSON has the first brace on a line of its own. */
static bool is_indented(struct slice s)
{
    struct slice left = s;
    return slice_is(take_line(&left), "{") && memchr(s.data, '\n', s.len);
}

/* Whether all visible lines end with a comma, except the last, which may have none or be cut. */
static bool has_commas(struct slice s)
{
    bool any = false;
    while (s.len) {
        struct slice line = take_line(&s);
        bool comma = *line.data == '{' && line.data[line.len - 1] == ',' && !json_is_open(line);
        if (!comma && s.len)
            return false;
        any = any || comma;
    }
    return any;
}

/* Whether no visible line is JSON. A single one may just be wrong. */
static bool is_text(struct slice s)
{
    size_t lines = 0;
    for (; s.len; lines++) {
        struct slice line = take_line(&s);
        if (*line.data < ' ' || *line.data == '{' || *line.data == '[')
            return false;
    }
    return lines > 1;
}

const char *format_hint(struct slice begin)
{
    struct slice text = pass_blanks(begin);
    return is_array(text)      ? "is a JSON array"
           : is_indented(text) ? "has JSON objects that span several lines"
           : has_commas(text)  ? "has a comma after each object"
           : is_text(text)     ? "is CSV or plain text"
                               : NULL;
}
