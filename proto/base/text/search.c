/* search.c: searches for words with Horspool's algorithm. It has a small msgpack reader of its own,
 * which relies on the values having been checked before. */
#include "proto/base/text/search.h"

#include <inttypes.h>
#include <stdio.h>

#include "proto/base/limits.h"

static const char number_signs[] = "0123456789+-.e";

static uint8_t to_lower(uint8_t c)
{
    return c >= 'A' && c <= 'Z' ? (uint8_t)(c | 0x20) : c;
}

static bool is_blank(uint8_t c)
{
    return c == ' ' || (c >= '\t' && c <= '\r');
}

/* NAME:PREFIX* keeps its star for matches_field(), and so does a word that has nothing else. */
static struct slice take_stars(struct text_search_word *w, struct slice word)
{
    w->starts_inside = word.len > 1 && word.data[0] == '*';
    if (w->starts_inside)
        slice_skip(&word, 1);
    bool is_field = !w->starts_inside && memchr(word.data, ':', word.len);
    w->ends_inside = word.len > 1 && word.data[word.len - 1] == '*' && !is_field;
    if (w->ends_inside)
        word.len--;
    return word;
}

static void add_word(struct text_search *s, struct slice word)
{
    struct text_search_word *w = &s->words[s->count];
    bool number = true;
    word = take_stars(w, word);
    w->word = word;
    memset(w->steps, (int)word.len, sizeof w->steps);
    for (size_t i = 0; i + 1 < word.len; i++)
        w->steps[word.data[i]] = (uint8_t)(word.len - 1 - i);
    for (size_t i = 0; i < word.len; i++)
        number = number && word.data[i] && strchr(number_signs, word.data[i]);
    if (memchr(word.data, ':', word.len))
        s->fields |= 1u << s->count;
    if (number)
        s->numbers |= 1u << s->count;
    s->count++;
}

bool text_search_begin(struct text_search *s, struct slice text)
{
    s->count = s->found = s->numbers = s->fields = 0;
    s->whole_words = false;
    if (text.len >= TEXT_SEARCH_BYTES) /* a word's length must fit into the bytes of `steps` */
        return false;
    for (size_t i = 0; i < text.len; i++)
        s->text[i] = to_lower(text.data[i]);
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

/* An index before the start of the text has wrapped around, and so is out of range too. */
static bool is_letter_or_digit(struct slice text, size_t at)
{
    uint8_t c = at < text.len ? to_lower(text.data[at]) : 0;
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || c >= 0x80;
}

/* Whether a word continues past a match. `edge` is the match's first or last byte, `next` is the
 * byte beside it, and `beyond` is the one after that. A dash, colon or dot joins two parts into one
 * word, as in a time or a UUID. So do _ and +, as in an email address, unless the edge is a digit:
 * 471 should find user_471. */
static bool continues_word(struct slice text, size_t edge, size_t next, size_t beyond)
{
    bool is_digit = text.data[edge] >= '0' && text.data[edge] <= '9';
    struct slice joiners = slice_str(is_digit ? "-:." : "-:._+");
    bool joins = next < text.len && memchr(joiners.data, text.data[next], joiners.len);
    return is_letter_or_digit(text, joins ? beyond : next);
}

static bool is_whole_word(struct slice text, const struct text_search_word *w, size_t last)
{
    size_t first = last + 1 - w->word.len;
    return (w->starts_inside || !continues_word(text, first, first - 1, first - 2)) &&
           (w->ends_inside || !continues_word(text, last, last + 1, last + 2));
}

static bool contains_word(struct slice text, const struct text_search_word *w, bool whole)
{
    size_t last = w->word.len - 1;
    for (size_t at = last; at < text.len;) {
        uint8_t c = to_lower(text.data[at]);
        size_t same = 0;
        while (same <= last && to_lower(text.data[at - same]) == w->word.data[last - same])
            same++;
        if (same > last && (!whole || is_whole_word(text, w, at)))
            return true;
        at += w->steps[c];
    }
    return false;
}

static bool are_all_words_found(const struct text_search *s)
{
    return s->found == (1u << s->count) - 1;
}

bool text_search_in_text(struct text_search *s, struct slice text)
{
    for (uint32_t i = 0; i < s->count; i++)
        if (!(s->found >> i & 1) && contains_word(text, &s->words[i], s->whole_words))
            s->found |= 1u << i;
    return are_all_words_found(s);
}

/* Removes `text` from the beginning of `word`, ignoring case. Returns false if it is not there. */
static bool skip_prefix(struct slice *word, struct slice text)
{
    if (text.len > word->len)
        return false;
    for (size_t i = 0; i < text.len; i++)
        if (to_lower(text.data[i]) != word->data[i])
            return false;
    slice_skip(word, text.len);
    return true;
}

static bool matches_field(struct slice word, struct slice name, struct slice value)
{
    if (!skip_prefix(&word, name) || !skip_prefix(&word, slice_str(":")) || !word.len)
        return false;
    if (word.data[word.len - 1] == '*' && value.len >= word.len - 1)
        value.len = --word.len;
    return value.len == word.len && skip_prefix(&word, value);
}

static void match_field_terms(struct text_search *s, struct slice name, struct slice value)
{
    uint32_t open = name.len && value.len ? s->fields & ~s->found : 0;
    for (uint32_t i = 0; open >> i; i++)
        if (open >> i & 1 && matches_field(s->words[i].word, name, value))
            s->found |= 1u << i;
}

static bool matches_id(struct slice word, struct slice name, struct slice id)
{
    bool has_name = word.len > id.len;
    if (has_name && !(skip_prefix(&word, name) && skip_prefix(&word, slice_str(":"))))
        return false;
    return word.len == id.len && skip_prefix(&word, id);
}

void text_search_in_id(struct text_search *s, struct slice name, struct slice id)
{
    for (uint32_t i = 0; i < s->count; i++)
        if (matches_id(s->words[i].word, name, id))
            s->found |= 1u << i;
}

/* ---- msgpack ---- */

/* What the first byte of a msgpack value says. */
struct head {
    enum { HEAD_TEXT, HEAD_UINT, HEAD_INT, HEAD_FLOAT, HEAD_ARRAY, HEAD_MAP, HEAD_OTHER } kind;
    uint8_t size;  /* width of its number or length in bytes */
    uint8_t small; /* the number or length itself, if `size` is 0 */
};

static struct head decode_head(uint8_t b)
{
    if (b < 0x80)
        return (struct head){HEAD_UINT, 0, b};
    if (b >= 0xe0)
        return (struct head){HEAD_INT, 0, b};
    if (b < 0xa0)
        return (struct head){b < 0x90 ? HEAD_MAP : HEAD_ARRAY, 0, b & 15};
    if (b < 0xc0)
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
    if (b >= 0xdc && b <= 0xdf)
        return (struct head){b < 0xde ? HEAD_ARRAY : HEAD_MAP, b & 1 ? 4 : 2, 0};
    return (struct head){HEAD_OTHER, 0, b};
}

static int64_t sign_extend(uint64_t number, const struct head *h)
{
    unsigned unused = 64 - 8 * (h->size ? h->size : 1u);
    return (int64_t)(number << unused) >> unused;
}

static double bits_to_double(uint64_t bits, unsigned size)
{
    double real;
    float half;
    uint32_t narrow = (uint32_t)bits;
    memcpy(&half, &narrow, sizeof half);
    memcpy(&real, &bits, sizeof real);
    return size == 4 ? half : real;
}

static void search_number(struct text_search *s, struct slice key, const struct head *h,
                          uint64_t number)
{
    char text[40];
    int len;
    if (!((s->numbers | s->fields) & ~s->found))
        return;
    if (h->kind == HEAD_UINT)
        len = snprintf(text, sizeof text, "%" PRIu64, number);
    else if (h->kind == HEAD_INT)
        len = snprintf(text, sizeof text, "%" PRId64, sign_extend(number, h));
    else
        len = snprintf(text, sizeof text, "%.15g", bits_to_double(number, h->size));
    (void)text_search_in_text(s, slice_of(text, (size_t)len));
    match_field_terms(s, key, slice_of(text, (size_t)len));
}

/* The array or map that is being read. */
struct level {
    uint64_t left; /* values; in a map, keys count too */
    bool map;
    struct slice key; /* the key that the next value belongs to */
};

/* Searches in a value that is no array or map. If it is a text, returns it, and removes its bytes
 * from `rest`. */
static struct slice search_scalar(struct text_search *s, struct slice key, const struct head *h,
                                  uint64_t number, struct slice *rest)
{
    struct slice text = SLICE_EMPTY;
    if (h->kind == HEAD_TEXT) {
        text = slice_of(rest->data, number < rest->len ? (size_t)number : rest->len);
        slice_skip(rest, text.len);
        (void)text_search_in_text(s, text);
        match_field_terms(s, key, text);
    } else if (h->kind == HEAD_OTHER) {
        match_field_terms(s, key,
                          slice_str(number == 0xc3   ? "true"
                                    : number == 0xc2 ? "false"
                                                     : "null"));
    } else {
        search_number(s, key, h, number);
    }
    return text;
}

bool text_search_in_value(struct text_search *s, struct slice value)
{
    struct level levels[VALUE_DEPTH_MAX + 1], *in = levels;
    *in = (struct level){.left = UINT64_MAX};
    while (value.len && !are_all_words_found(s)) {
        struct head h = decode_head(value.data[0]);
        uint64_t number = h.small;
        size_t from = 1 + (size_t)h.size;
        if (from > value.len)
            break; /* not a value; the store only contains checked ones */
        for (size_t i = 1; i < from; i++)
            number = number << 8 | value.data[i];
        slice_skip(&value, from);
        while (!in->left)
            in--;
        bool is_key = in->map && in->left % 2 == 0;
        in->left--;
        if (is_key)
            in->key = SLICE_EMPTY;
        if (h.kind != HEAD_ARRAY && h.kind != HEAD_MAP) {
            struct slice text = search_scalar(s, in->key, &h, number, &value);
            in->key = is_key ? text : in->key;
        } else if (in < levels + VALUE_DEPTH_MAX) {
            bool map = h.kind == HEAD_MAP;
            in[1] = (struct level){.left = map ? 2 * number : number, .map = map, .key = in->key};
            in++;
        }
    }
    return are_all_words_found(s);
}

bool text_search_in_job(struct text_search *s, const struct text_search_job *job)
{
    match_field_terms(s, slice_str("worker"), job->worker);
    match_field_terms(s, slice_str("schedule"), job->schedule);
    match_field_terms(s, slice_str("group"), job->group);
    match_field_terms(s, slice_str("batch"), job->batch);
    return text_search_in_text(s, job->kind) || text_search_in_text(s, job->code) ||
           text_search_in_text(s, job->message) || text_search_in_text(s, job->meta) ||
           text_search_in_value(s, job->args) || text_search_in_value(s, job->result);
}
