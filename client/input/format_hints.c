/* format_hints.c: recognizes JSON arrays, indented JSON and CSV by a file's first lines. */
#include "client/input/format_hints.h"

#include "proto/json/json.h"

static struct slice skip_blanks(struct slice s)
{
    while (s.len && memchr(" \t\r\n", *s.data, 4))
        slice_skip(&s, 1);
    return s;
}

/* Returns the next line that is not empty, without spaces around it; empty at the end. */
static struct slice next_nonblank_line(struct slice *text)
{
    *text = skip_blanks(*text);
    const uint8_t *end = text->len ? memchr(text->data, '\n', text->len) : NULL;
    struct slice line = slice_of(text->data, end ? (size_t)(end - text->data) : text->len);
    *text = skip_blanks(slice_of(line.data + line.len, text->len - line.len));
    while (line.len && memchr(" \t\r", line.data[line.len - 1], 3))
        line.len--;
    return line;
}

/* Whether the text begins like a JSON array of objects. An array of other values counts as a wrong
 * line, not as another format. */
static bool is_json_array(struct slice s)
{
    struct slice inner = s.len && *s.data == '[' ? skip_blanks(slice_of(s.data + 1, s.len - 1)) : s;
    return inner.len < s.len && (!inner.len || memchr("{]", *inner.data, 2));
}

/* Indented JSON has the first brace on a line of its own. */
static bool is_indented_json(struct slice s)
{
    struct slice left = s;
    return slice_is(next_nonblank_line(&left), "{") && memchr(s.data, '\n', s.len);
}

/* Whether each line is an object followed by a comma. The last line may lack the comma, or be
 * incomplete. */
static bool has_trailing_commas(struct slice s)
{
    bool any = false;
    while (s.len) {
        struct slice line = next_nonblank_line(&s);
        bool comma =
            *line.data == '{' && line.data[line.len - 1] == ',' && !json_is_unterminated(line);
        if (!comma && s.len)
            return false;
        any = any || comma;
    }
    return any;
}

bool format_hint_is_plain_text(struct slice begin)
{
    struct slice s = skip_blanks(begin);
    size_t lines = 0;
    for (; s.len; lines++) {
        struct slice line = next_nonblank_line(&s);
        if (*line.data < ' ' || *line.data == '{' || *line.data == '[')
            return false;
    }
    return lines > 1;
}

const char *format_hint_detect(struct slice begin)
{
    struct slice text = skip_blanks(begin);
    return is_json_array(text)               ? "is a JSON array"
           : is_indented_json(text)          ? "has JSON objects that span several lines"
           : has_trailing_commas(text)       ? "has a comma after each object"
           : format_hint_is_plain_text(text) ? "is CSV or plain text"
                                             : NULL;
}
