/* search.c: searches for words with Horspool's algorithm, and reads just enough of msgpack: each
 * value's bytes follow its head, and the contents of containers are read as they come. */
#include "proto/base/text/search.h"

#include <inttypes.h>
#include <stdio.h>

static const char number_signs[] = "0123456789+-.e";

static uint8_t lower(uint8_t c)
{
    return c >= 'A' && c <= 'Z' ? (uint8_t)(c | 0x20) : c;
}

static bool is_blank(uint8_t c)
{
    return c == ' ' || (c >= '\t' && c <= '\r');
}

static void add_word(struct text_search *s, struct slice word)
{
    struct text_search_word *w = &s->words[s->count];
    bool number = true;
    w->word = word;
    memset(w->steps, (int)word.len, sizeof w->steps);
    for (size_t i = 0; i + 1 < word.len; i++)
        w->steps[word.data[i]] = (uint8_t)(word.len - 1 - i);
    for (size_t i = 0; i < word.len; i++)
        number = number && word.data[i] && strchr(number_signs, word.data[i]);
    s->numbers |= (uint32_t)number << s->count++;
}

bool text_search_begin(struct text_search *s, struct slice text)
{
    s->count = s->found = s->numbers = 0;
    if (text.len >= TEXT_SEARCH_BYTES) /* `steps` are bytes */
        return false;
    for (size_t i = 0; i < text.len; i++)
        s->text[i] = lower(text.data[i]);
    for (size_t at = 0, end; at < text.len; at = end + 1) {
        for (end = at; end < text.len && !is_blank(s->text[end]);)
            end++;
        if (end > at && s->count == TEXT_SEARCH_WORDS)
            return false;
        if (end > at)
            add_word(s, slice_of(s->text + at, end - at));
    }
    return true;
}

void text_search_reset(struct text_search *s)
{
    s->found = 0;
}

static bool has(struct slice text, const struct text_search_word *w)
{
    size_t last = w->word.len - 1;
    for (size_t at = last; at < text.len;) {
        uint8_t c = lower(text.data[at]);
        size_t same = 0;
        while (same <= last && lower(text.data[at - same]) == w->word.data[last - same])
            same++;
        if (same > last)
            return true;
        at += w->steps[c];
    }
    return false;
}

static bool all_found(const struct text_search *s)
{
    return s->found == (1u << s->count) - 1;
}

bool text_search_in_text(struct text_search *s, struct slice text)
{
    for (uint32_t i = 0; i < s->count; i++)
        if (!(s->found >> i & 1) && has(text, &s->words[i]))
            s->found |= 1u << i;
    return all_found(s);
}

/* ---- msgpack ---- */

struct head { /* of a value */
    enum { HEAD_TEXT, HEAD_UINT, HEAD_INT, HEAD_FLOAT, HEAD_OTHER } kind;
    uint8_t size;  /* width of its number or length in bytes */
    uint8_t small; /* the number or length itself, if `size` is 0 */
};

static struct head head_of(uint8_t b)
{
    if (b < 0x80)
        return (struct head){HEAD_UINT, 0, b};
    if (b >= 0xe0)
        return (struct head){HEAD_INT, 0, b};
    if (b >= 0xa0 && b < 0xc0)
        return (struct head){HEAD_TEXT, 0, b & 31};
    if (b >= 0xc4 && b <= 0xc6)
        return (struct head){HEAD_TEXT, (uint8_t)(1 << (b - 0xc4)), 0};
    if (b >= 0xd9 && b <= 0xdb)
        return (struct head){HEAD_TEXT, (uint8_t)(1 << (b - 0xd9)), 0};
    if (b == 0xca || b == 0xcb)
        return (struct head){HEAD_FLOAT, b == 0xca ? 4 : 8, 0};
    if (b >= 0xcc && b <= 0xcf)
        return (struct head){HEAD_UINT, (uint8_t)(1 << (b - 0xcc)), 0};
    if (b >= 0xd0 && b <= 0xd3)
        return (struct head){HEAD_INT, (uint8_t)(1 << (b - 0xd0)), 0};
    if (b >= 0xdc && b <= 0xdf) /* the contents of arrays and maps follow as values of their own */
        return (struct head){HEAD_OTHER, b & 1 ? 4 : 2, 0};
    return (struct head){HEAD_OTHER, 0, 0};
}

/* Applies sign and width. */
static int64_t extended(uint64_t number, const struct head *h)
{
    unsigned unused = 64 - 8 * (h->size ? h->size : 1u);
    return (int64_t)(number << unused) >> unused;
}

static double real_of(uint64_t bits, unsigned size)
{
    double real;
    float half;
    uint32_t narrow = (uint32_t)bits;
    memcpy(&half, &narrow, sizeof half);
    memcpy(&real, &bits, sizeof real);
    return size == 4 ? half : real;
}

static void in_number(struct text_search *s, const struct head *h, uint64_t number)
{
    char text[40];
    int len;
    if (!(s->numbers & ~s->found))
        return;
    if (h->kind == HEAD_UINT)
        len = snprintf(text, sizeof text, "%" PRIu64, number);
    else if (h->kind == HEAD_INT)
        len = snprintf(text, sizeof text, "%" PRId64, extended(number, h));
    else
        len = snprintf(text, sizeof text, "%.15g", real_of(number, h->size));
    (void)text_search_in_text(s, slice_of(text, (size_t)len));
}

bool text_search_in_value(struct text_search *s, struct slice value)
{
    while (value.len && !all_found(s)) {
        struct head h = head_of(value.data[0]);
        uint64_t number = h.small;
        size_t from = 1 + (size_t)h.size;
        if (from > value.len)
            break; /* not a value; the store only contains checked ones */
        for (size_t i = 1; i < from; i++)
            number = number << 8 | value.data[i];
        slice_skip(&value, from);
        if (h.kind == HEAD_TEXT) {
            size_t len = number < value.len ? (size_t)number : value.len;
            (void)text_search_in_text(s, slice_of(value.data, len));
            slice_skip(&value, len);
        } else if (h.kind != HEAD_OTHER) {
            in_number(s, &h, number);
        }
    }
    return all_found(s);
}
