/* error_normalize.c: removes numbers, IDs and quoted words from messages.
 *
 * If it removes too little, one fault becomes two groups; if it removes too much, one fault hides
 * another. So words that merely contain digits ("sha256sum") are kept. */
#include "proto/base/text/error_normalize.h"

#include <stdbool.h>

#define HEX_LEAST  8  /* shorter ones may be words: "added" */
#define ID_LEAST   12 /* minimum letters and digits */
#define ID_NUMBERS 3  /* minimum digits in it */

static const struct quote {
    const char *open, *close;
} quotes[] = {
    {"'", "'"}, {"\"", "\""}, {"`", "`"}, {"`", "'"}, {"“", "”"}, {"‘", "’"}, {"«", "»"},
};

static bool is_digit(uint8_t c)
{
    return c >= '0' && c <= '9';
}

static bool is_letter(uint8_t c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

static bool is_hex(uint8_t c)
{
    return is_digit(c) || (c >= 'a' && c <= 'f') || (c >= 'A' && c <= 'F');
}

static bool is_word(uint8_t c)
{
    return is_digit(c) || is_letter(c) || c >= 0x80;
}

static bool begins(struct slice s, size_t at, const char *text)
{
    size_t len = strlen(text);
    return s.len - at >= len && memcmp(s.data + at, text, len) == 0;
}

/* Returns the length of the quoted word that starts here, with its quotes, or 0. Apostrophes within
 * words do not count, and quoted texts with spaces are kept, since they are sentences with a
 * meaning. */
static size_t quoted(struct slice s, size_t at)
{
    if (at > 0 && is_word(s.data[at - 1]))
        return 0;
    for (size_t i = 0; i < sizeof quotes / sizeof *quotes; i++) {
        if (!begins(s, at, quotes[i].open))
            continue;
        size_t end = at + strlen(quotes[i].open), begin = end;
        while (end < s.len && s.data[end] > ' ' && !begins(s, end, quotes[i].close))
            end++;
        if (end > begin && end < s.len && begins(s, end, quotes[i].close))
            return end + strlen(quotes[i].close) - at;
    }
    return 0;
}

/* Returns the length of the ID, hash or date that starts here, at the start of a word, or 0. */
static size_t id(struct slice s, size_t at)
{
    size_t begin = begins(s, at, "0x") ? at + 2 : at, end = begin, digits = 0;
    while (end < s.len && (is_hex(s.data[end]) || s.data[end] == '-'))
        digits += is_digit(s.data[end++]);
    while (end > begin && s.data[end - 1] == '-')
        end--;
    bool enough = begin > at ? end > begin : digits && end - begin >= HEX_LEAST;
    if (enough && (end == s.len || !is_word(s.data[end])))
        return end - at;
    for (end = at, digits = 0; end < s.len && (is_digit(s.data[end]) || is_letter(s.data[end]));)
        digits += is_digit(s.data[end++]);
    return end - at >= ID_LEAST && digits >= ID_NUMBERS ? end - at : 0;
}

/* Returns the length of the number that starts here, or 0: "7", "1,024.5", "10.0.0.1:5432",
 * "14:06:32". */
static size_t number(struct slice s, size_t at)
{
    size_t end = at;
    while (end < s.len && is_digit(s.data[end])) {
        while (end < s.len && is_digit(s.data[end]))
            end++;
        if (end + 1 < s.len && strchr(".,:", s.data[end]) && is_digit(s.data[end + 1]))
            end++;
    }
    return end - at;
}

size_t error_normalize(struct slice message, char *out)
{
    /* in JSON, all words are quoted */
    bool json = message.len && (message.data[0] == '{' || message.data[0] == '[');
    size_t used = 0;
    for (size_t at = 0; at < message.len;) {
        bool begin = at == 0 || !is_word(message.data[at - 1]);
        size_t len = json ? 0 : quoted(message, at);
        if (!len && begin)
            len = id(message, at);
        if (!len)
            len = number(message, at);
        out[used++] = len ? '#' : (char)message.data[at];
        at += len ? len : 1;
    }
    return used;
}
