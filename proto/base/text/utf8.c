/* utf8.c: checks UTF-8, with eight bytes of ASCII at a time. */
#include "proto/base/text/utf8.h"

#define TAILS_MAX 3 /* bytes of a character after its first */

static bool is_tail(uint8_t byte)
{
    return (byte & 0xc0) == 0x80;
}

size_t utf8_sequence(struct slice text)
{
    const uint8_t *p = text.data;
    if (text.len == 0)
        return 0;
    if (p[0] < 0x80)
        return 1;
    if (p[0] < 0xc2 || p[0] > 0xf4)
        return 0;
    size_t need = p[0] < 0xe0 ? 2 : p[0] < 0xf0 ? 3 : 4;
    if (text.len < need)
        return 0;
    /* The range of the second byte excludes overlong forms, surrogates, and values above
     * U+10FFFF. */
    uint8_t low = p[0] == 0xe0 ? 0xa0 : p[0] == 0xf0 ? 0x90 : 0x80;
    uint8_t high = p[0] == 0xed ? 0x9f : p[0] == 0xf4 ? 0x8f : 0xbf;
    if (p[1] < low || p[1] > high)
        return 0;
    for (size_t i = 2; i < need; i++) {
        if (!is_tail(p[i]))
            return 0;
    }
    return need;
}

/* Whether all eight bytes are ASCII and none is NUL. */
static bool plain(uint64_t word)
{
    uint64_t high_bits = 0x8080808080808080u;
    return ((word | (word - 0x0101010101010101u)) & high_bits) == 0;
}

uint32_t utf8_decode(const uint8_t *sequence, size_t len)
{
    static const uint8_t lead[] = {0, 0x7f, 0x1f, 0x0f, 0x07};
    uint32_t code = sequence[0] & lead[len];
    for (size_t i = 1; i < len; i++)
        code = code << 6 | (sequence[i] & 0x3f);
    return code;
}

bool utf8_is_text(struct slice text)
{
    size_t at = 0;
    while (at < text.len) {
        if (text.len - at >= 8 && plain(slice_u64_at(slice_of(text.data + at, 8), 0))) {
            at += 8;
            continue;
        }
        size_t length = utf8_sequence(slice_of(text.data + at, text.len - at));
        if (length == 0 || text.data[at] == '\0')
            return false;
        at += length;
    }
    return true;
}

size_t utf8_cut_at_start(struct slice part)
{
    size_t count = 0;
    while (count < TAILS_MAX && count < part.len && is_tail(part.data[count]))
        count++;
    return count;
}

size_t utf8_cut_at_end(struct slice part)
{
    for (size_t count = 1; count <= TAILS_MAX && count <= part.len; count++) {
        uint8_t byte = part.data[part.len - count];
        size_t need = byte >= 0xf0 ? 4 : byte >= 0xe0 ? 3 : byte >= 0xc0 ? 2 : 1;
        if (!is_tail(byte))
            return need > count ? count : 0;
    }
    return 0;
}

struct slice utf8_head(struct slice text, size_t max_bytes)
{
    struct slice head = slice_of(text.data, text.len < max_bytes ? text.len : max_bytes);
    return slice_of(head.data, head.len - utf8_cut_at_end(head));
}

int utf8_mend(struct slice text, struct buf *out)
{
    static const uint8_t replacement[] = {0xEF, 0xBF, 0xBD};
    while (text.len) {
        size_t size = text.data[0] ? utf8_sequence(text) : 0;
        (void)buf_append(out, size ? text.data : replacement, size ? size : 3);
        size += size == 0;
        slice_skip(&text, size);
    }
    return out->error;
}

int utf8_append(struct buf *out, uint32_t character)
{
    static const uint8_t first_bits[TAILS_MAX + 1] = {0x00, 0xc0, 0xe0, 0xf0};
    uint8_t bytes[TAILS_MAX + 1];
    size_t tails = character < 0x80 ? 0 : character < 0x800 ? 1 : character < 0x10000 ? 2 : 3;
    for (size_t i = tails; i > 0; i--, character >>= 6)
        bytes[i] = (uint8_t)(0x80 | (character & 0x3f));
    bytes[0] = (uint8_t)(first_bits[tails] | character);
    return buf_append(out, bytes, tails + 1);
}
