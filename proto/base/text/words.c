/* words.c: splits text into lines and words. */
#include "proto/base/text/words.h"

bool segment_take(struct slice *text, char separator, struct slice *ret_segment)
{
    if (text->len == 0)
        return false;
    const uint8_t *end = memchr(text->data, separator, text->len);
    *ret_segment = slice_of(text->data, end ? (size_t)(end - text->data) : text->len);
    slice_skip(text, ret_segment->len + (end != NULL));
    return true;
}

bool line_take(struct slice *text, struct slice *ret_line)
{
    return segment_take(text, '\n', ret_line);
}

struct slice word_take(struct slice *line)
{
    size_t len = 0;
    while (line->len && is_blank(line->data[0]))
        slice_skip(line, 1);
    if (line->len == 0 || line->data[0] == '#')
        return SLICE_EMPTY;
    while (len < line->len && !is_blank(line->data[len]))
        len++;
    struct slice word = slice_of(line->data, len);
    slice_skip(line, len);
    return word;
}

struct slice blanks_trim(struct slice text)
{
    while (text.len && (is_blank(text.data[0]) || text.data[0] == '\n'))
        slice_skip(&text, 1);
    while (text.len && (is_blank(text.data[text.len - 1]) || text.data[text.len - 1] == '\n'))
        text.len--;
    return text;
}

bool text_contains(struct slice text, const char *part)
{
    return text.len && memmem(text.data, text.len, part, strlen(part));
}

bool item_take(const char **list, struct slice *ret_item)
{
    const char *text = *list;
    if (!text)
        return false;
    size_t len = strcspn(text, ",");
    *list = text[len] ? text + len + 1 : NULL;
    *ret_item = blanks_trim(slice_of(text, len));
    return true;
}

bool items_include(const char *list, struct slice item)
{
    for (struct slice one; item_take(&list, &one);)
        if (slice_eq(one, item))
            return true;
    return false;
}

bool switch_read(struct slice text, bool *ret)
{
    *ret = slice_is(text, "true") || slice_is(text, "True") || slice_is(text, "TRUE");
    return *ret || slice_is(text, "false") || slice_is(text, "False") || slice_is(text, "FALSE");
}
