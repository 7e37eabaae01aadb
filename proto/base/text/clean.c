/* clean.c: removes NUL, control characters and invalid UTF-8. */
#include "proto/base/text/clean.h"

#include <ctype.h>

#include "proto/base/text/text.h"
#include "proto/base/text/utf8.h"

#define BELL   0x07
#define ESCAPE 0x1b

struct slice clean_character(struct slice *text)
{
    size_t n = *text->data ? utf8_sequence(*text) : 0;
    struct slice one = n ? slice_of(text->data, n) : slice_str("\xEF\xBF\xBD");

    slice_skip(text, n ? n : 1);
    return one;
}

/* Appends the character if it fits completely, with room for the NUL. */
static bool put(char *out, size_t out_size, size_t *at, struct slice character)
{
    if (*at + character.len + 1 > out_size)
        return false;
    memcpy(out + *at, character.data, character.len);
    *at += character.len;
    return true;
}

size_t clean_text(struct slice in, char *out, size_t out_size)
{
    size_t at = 0;

    while (in.len && put(out, out_size, &at, clean_character(&in)))
        continue;
    out[at] = 0;
    return at;
}

size_t clean_text_size(struct slice in)
{
    size_t size = 0;

    while (in.len)
        size += clean_character(&in).len;
    return size;
}

/* As defined by ECMA-48: ESC [ parameters letter; ESC ] and others, a text, then BEL or ESC \; or
 * ESC and a few characters. */
size_t clean_escape(struct slice in)
{
    size_t at = 1;

    if (!in.len || *in.data != ESCAPE)
        return 0;
    if (in.len > 1 && in.data[1] && strchr("]PX^_", in.data[1])) {
        while (at < in.len && in.data[at] != BELL && in.data[at] != ESCAPE)
            at++;
        at += at < in.len && in.data[at] == ESCAPE;
    } else {
        uint8_t last =
            in.len > 1 && in.data[1] == '[' ? '@' : '0'; /* this or any higher one ends it */
        at += last == '@';
        while (at < in.len && in.data[at] >= ' ' && in.data[at] < last)
            at++;
        if (at < in.len && in.data[at] < ' ')
            return at; /* incomplete */
    }
    return at < in.len ? at + 1 : in.len;
}

size_t clean_line(struct slice in, char *out, size_t out_size)
{
    size_t at = 0, skipped;
    bool room = true;

    while (in.len && room) {
        if ((skipped = clean_escape(in)))
            slice_skip(&in, skipped);
        else if (!(skipped = *in.data == ' ' ? 1 : control_char_length(in)))
            room = put(out, out_size, &at, clean_character(&in));
        else if (slice_skip(&in, skipped), at)
            room = put(out, out_size, &at, slice_str(" "));
    }
    while (at && out[at - 1] == ' ')
        at--;
    out[at] = 0;
    return at;
}

static bool take_suffix(struct slice *text, const char *suffix)
{
    size_t len = strlen(suffix);
    if (len > text->len || !slice_is(slice_of(text->data + text->len - len, len), suffix))
        return false;
    text->len -= len;
    return true;
}

size_t cut_note_length(struct slice text)
{
    struct slice rest = text;
    if (!take_suffix(&rest, CUT_NOTE_END))
        return 0;
    while (rest.len && isdigit(rest.data[rest.len - 1]))
        rest.len--;
    return take_suffix(&rest, CUT_NOTE_START) ? text.len - rest.len : 0;
}
