/* json_scan.c: finds keys and values in JSON text, in linear time and without recursion. */
#include "proto/json/json_scan.h"

#include <ctype.h>

/* The characters of numbers, true, false, null, NaN and Infinity. */
#define SCALAR_CHARACTERS "0123456789+-.EINaefilnrstuy"

/* Returns the index of the first unescaped quote at or after `from`, or the length of the text. */
static size_t find_quote(struct slice text, size_t from)
{
    for (size_t i = from; i < text.len; i++) {
        if (text.data[i] == '"')
            return i;
        if (text.data[i] == '\\')
            i++;
    }
    return text.len;
}

static size_t skip_spaces(struct slice text, size_t from)
{
    while (from < text.len && isspace(text.data[from]))
        from++;
    return from;
}

/* Every quote is tried as the start of a key, since text before the JSON may have a stray one. */
bool json_scan_key(struct slice *text, struct slice *ret_key)
{
    size_t start = find_quote(*text, 0);
    while (start < text->len) {
        size_t end = find_quote(*text, start + 1);
        size_t colon = skip_spaces(*text, end + 1);
        if (colon < text->len && text->data[colon] == ':') {
            *ret_key = slice_of(text->data + start, end + 1 - start);
            slice_skip(text, skip_spaces(*text, colon + 1));
            return true;
        }
        start = end;
    }
    return false;
}

static size_t value_length(struct slice text)
{
    size_t depth = 0;
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i];
        bool closes = c == '}' || c == ']';
        if (!depth && (closes || c == ',' || c == '\n'))
            return i;
        if (c == '"')
            i = find_quote(text, i + 1);
        else if (c == '{' || c == '[')
            depth++;
        else if (closes)
            depth--;
    }
    return text.len;
}

struct slice json_scan_value(struct slice *text)
{
    struct slice value = slice_of(text->data, value_length(*text));
    slice_skip(text, value.len);
    return value;
}

static bool is_one_of(struct slice text, size_t at, const char *set)
{
    return at < text.len && text.data[at] && strchr(set, text.data[at]);
}

static size_t skip_all_of(struct slice text, size_t from, const char *set)
{
    while (is_one_of(text, from, set))
        from++;
    return from;
}

/* Whether the text from `first` on reads like the elements of an array, of which the first is a
 * number or a literal. */
static bool is_list_of_values(struct slice text, size_t first)
{
    if (!is_one_of(text, skip_all_of(text, first, SCALAR_CHARACTERS), ","))
        return false;
    size_t end = skip_all_of(text, first, SCALAR_CHARACTERS ", \t\r\n");
    if (is_one_of(text, end, "]"))
        return end + 1 == text.len || is_one_of(text, end + 1, "\r\n");
    return end == text.len || is_one_of(text, end, "{[\"");
}

bool json_scan_starts_container(struct slice text)
{
    size_t start = skip_all_of(text, 0, " \t");
    if (!is_one_of(text, start, "{["))
        return false;
    size_t first = skip_spaces(text, start + 1);
    if (text.data[start] == '{')
        return is_one_of(text, first, "\"");
    return is_one_of(text, first, "{[\"") || is_list_of_values(text, first);
}
