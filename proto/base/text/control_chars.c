/* control_chars.c: characters that a terminal obeys instead of showing them. */
#include "proto/base/text/text.h"

size_t control_char_length(struct slice text)
{
    const uint8_t *p = text.data;
    if (text.len && (p[0] < 0x20 || p[0] == 0x7f))
        return 1;
    if (text.len > 1 && p[0] == 0xc2 && p[1] >= 0x80 && p[1] < 0xa0) /* U+0080 to U+009F */
        return 2;
    if (text.len < 3 || p[0] != 0xe2 || (p[1] != 0x80 && p[1] != 0x81))
        return 0;
    /* U+202A to U+202E and U+2066 to U+2069 change the direction of the following text */
    bool changes_direction =
        p[1] == 0x80 ? p[2] >= 0xaa && p[2] <= 0xae : p[2] >= 0xa6 && p[2] <= 0xa9;
    return changes_direction ? 3 : 0;
}

size_t control_chars_mask(char *text, const char *kept)
{
    char *to = text;
    for (struct slice rest = slice_str(text); rest.len;) {
        size_t control = control_char_length(rest);
        char c = (char)*rest.data;
        *to++ = control && !strchr(kept, c) ? '?' : c;
        slice_skip(&rest, control ? control : 1);
    }
    *to = '\0';
    return (size_t)(to - text);
}
