/* error_normalize.c: removes numbers, IDs, quoted words and addresses from messages.
 *
 * If it removes too little, one fault becomes two groups; if it removes too much, one fault hides
 * another. So words that merely contain digits ("sha256sum") are kept, and so are status and
 * error codes. */
#include "proto/base/text/error_normalize.h"

#include <stdbool.h>
#include <strings.h>

#include "proto/base/text/words.h"

#define HEX_ID_MIN    8  /* the fewest hex digits of an ID; fewer may be a word: "added" */
#define ID_MIN        12 /* the fewest letters and digits of any other ID */
#define ID_DIGITS_MIN 3  /* the fewest digits in such an ID */
#define CODE_MAX      40 /* the most bytes of a code such as 'ECONNRESET' */
#define CODE_DIGITS   6  /* the most bytes of a code with digits; longer ones are IDs */
#define GAP_MAX       4  /* the most bytes between a code and the word before it */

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

static bool is_word_character(uint8_t c)
{
    return is_digit(c) || is_letter(c) || c >= 0x80;
}

static size_t count_digits(struct slice s, size_t begin, size_t end)
{
    size_t count = 0;
    for (size_t i = begin; i < end; i++)
        if (is_digit(s.data[i]))
            count++;
    return count;
}

static bool has_text_at(struct slice s, size_t at, const char *text)
{
    size_t len = strlen(text);
    return s.len - at >= len && memcmp(s.data + at, text, len) == 0;
}

/* Returns the length of the quoted word that starts here, with its quotes, or 0. Apostrophes within
 * words do not count, and quoted texts with spaces are kept, since they are sentences with a
 * meaning. */
static size_t quoted_word_length(struct slice s, size_t at)
{
    if (at > 0 && is_word_character(s.data[at - 1]))
        return 0;
    for (size_t i = 0; i < sizeof quotes / sizeof *quotes; i++) {
        if (!has_text_at(s, at, quotes[i].open))
            continue;
        size_t end = at + strlen(quotes[i].open), begin = end;
        while (end < s.len && s.data[end] > ' ' && !has_text_at(s, end, quotes[i].close))
            end++;
        if (end > begin && end < s.len && has_text_at(s, end, quotes[i].close))
            return end + strlen(quotes[i].close) - at;
    }
    return 0;
}

/* Returns the length of the ID, hash or date that starts here, at the start of a word, or 0. */
static size_t id_length(struct slice s, size_t at)
{
    size_t begin = has_text_at(s, at, "0x") ? at + 2 : at, end = begin;
    while (end < s.len && (is_hex(s.data[end]) || s.data[end] == '-'))
        end++;
    size_t digits = count_digits(s, begin, end);
    while (end > begin && s.data[end - 1] == '-')
        end--;
    bool enough = begin > at ? end > begin : digits && end - begin >= HEX_ID_MIN;
    if (enough && (end == s.len || !is_word_character(s.data[end])))
        return end - at;
    end = at;
    while (end < s.len && (is_digit(s.data[end]) || is_letter(s.data[end])))
        end++;
    return end - at >= ID_MIN && count_digits(s, at, end) >= ID_DIGITS_MIN ? end - at : 0;
}

/* Returns the length of the number that starts here, or 0: "7", "1,024.5", "10.0.0.1:5432",
 * "14:06:32". */
static size_t number_length(struct slice s, size_t at)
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

static bool is_one_of(struct slice word, const char *const *words)
{
    for (; *words; words++)
        if (strlen(*words) == word.len && !strncasecmp(*words, (const char *)word.data, word.len))
            return true;
    return false;
}

/* Returns the word before this position, skipping punctuation and the version in "HTTP/1.1". */
static struct slice word_before(struct slice s, size_t at)
{
    size_t end = at;
    while (end > 0 && at - end < GAP_MAX && strchr(" :=-\"'([", s.data[end - 1]))
        end--;
    for (size_t i = end; i > 0 && end - i <= strlen("1.1") && !is_letter(s.data[i - 1]); i--)
        if (s.data[i - 1] == '/' && i >= 5 && has_text_at(s, i - 5, "HTTP"))
            return slice_of(s.data + i - 5, 4);
    size_t begin = end;
    while (begin > 0 && end - begin < CODE_MAX && is_letter(s.data[begin - 1]))
        begin--;
    return slice_of(s.data + begin, end - begin);
}

/* Returns the length of the status or error code that starts here, at the start of a word, or 0.
 * Only its surroundings tell "answered 503" from "user 503". */
static size_t error_code_length(struct slice s, size_t at)
{
    static const char *const names[] = {"code",  "status",   "statuscode", "errorcode",
                                        "errno", "sqlstate", "ora",        NULL};
    static const char *const verbs[] = {"http",     "error", "answered", "returned", "responded",
                                        "response", "got",   "received", "with",     NULL};
    bool quote = s.data[at] == '\'' || s.data[at] == '"';
    size_t begin = quote ? at + 1 : at, end = begin;
    while (end < s.len && end - at <= CODE_MAX &&
           (is_word_character(s.data[end]) || s.data[end] == '_'))
        end++;
    size_t len = end - begin, digits = count_digits(s, begin, end);
    if (!len || len > (digits ? CODE_DIGITS : CODE_MAX - 1) || (!quote && !digits) ||
        (!quote && number_length(s, at) > len))
        return 0;
    struct slice before = word_before(s, at);
    bool failure = len == 3 && digits == 3 && (s.data[at] == '4' || s.data[at] == '5');
    bool phrase = end + 1 < s.len && s.data[end] == ' ' && s.data[end + 1] >= 'A' &&
                  s.data[end + 1] <= 'Z'; /* "503 Service Unavailable" */
    bool error_number =
        digits == len && len >= 3 && is_one_of(before, (const char *[]){"error", NULL});
    bool bracketed = at > 0 && s.data[at - 1] == '(' && has_text_at(s, end, ")");
    if (failure && (at == 0 || phrase || bracketed || is_one_of(before, verbs)))
        return len;
    return error_number || is_one_of(before, names) ? end - at : 0;
}

/* ---- addresses: paths, URLs and mail addresses ---- */

/* Returns the position of the first occurrence at or after `at`, or s.len. */
static size_t find_text(struct slice s, size_t at, const char *text)
{
    while (at < s.len && !has_text_at(s, at, text))
        at++;
    return at;
}

/* An address ends at a space or a quote, so that compact JSON is not read as one address. */
static bool ends_address(struct slice s, size_t at)
{
    uint8_t c = s.data[at];
    bool apostrophe = c == '\'' && at > 0 && at + 1 < s.len && is_word_character(s.data[at - 1]) &&
                      is_word_character(s.data[at + 1]);
    return c <= ' ' || c == '"' || (c == '\'' && !apostrophe);
}

/* Returns the length of the word that starts here if it contains / or @, and otherwise 0. */
static size_t address_length(struct slice s, size_t at)
{
    if (at > 0 && !ends_address(s, at - 1))
        return 0;
    size_t end = at;
    while (end < s.len && !ends_address(s, end))
        end++;
    struct slice word = slice_of(s.data + at, end - at);
    return text_contains(word, "/") || text_contains(word, "@") ? word.len : 0;
}

/* Returns the host of the URL in this word, or an empty slice. */
static struct slice url_host(struct slice word)
{
    size_t begin = find_text(word, 0, "://") + strlen("://");
    if (begin > word.len)
        return SLICE_EMPTY;
    for (size_t i = begin; i < word.len && !strchr("/?#", word.data[i]); i++)
        if (word.data[i] == '@')
            begin = i + 1;
    size_t end = begin;
    while (end < word.len && (is_word_character(word.data[end]) || strchr(".-_", word.data[end])))
        end++;
    return slice_of(word.data + begin, end - begin);
}

static bool has_error_code(struct slice s)
{
    for (size_t at = 0; at < s.len; at++)
        if ((at == 0 || s.data[at - 1] == ' ') && error_code_length(s, at) &&
            !address_length(s, at))
            return true;
    return false;
}

/* Returns PATH if the message has the form "program: PATH: reason", or else an empty slice. Only
 * this form shows where a path with spaces ends. */
static struct slice path_after_program(struct slice s)
{
    size_t space = find_text(s, 0, " ");
    if (space == 0 || space == s.len || s.data[space - 1] != ':')
        return SLICE_EMPTY;
    size_t begin = space + 1, end = find_text(s, begin, ": ");
    struct slice name = slice_of(s.data + begin, end - begin);
    if (end == s.len || !text_contains(name, "/") || text_contains(name, "\n"))
        return SLICE_EMPTY;
    /* A failed request keeps its host and status: "sync: GET /users returned 503: try later". */
    return text_contains(name, "://") || has_error_code(name) ? SLICE_EMPTY : name;
}

/* ---- the normalized text ---- */

struct output {
    char *text;
    bool is_json;
    struct normalized_error result;
};

static void put_char(struct output *out, uint8_t c)
{
    out->text[out->result.len++] = (char)c;
}

static bool begins_word(struct slice s, size_t at)
{
    return at == 0 || !is_word_character(s.data[at - 1]);
}

/* Writes # if an ID or a number starts here, and otherwise the byte. Returns the bytes consumed. */
static size_t put_number_or_byte(struct output *out, struct slice s, size_t at)
{
    size_t len = begins_word(s, at) ? id_length(s, at) : 0;
    if (!len)
        len = number_length(s, at);
    put_char(out, len ? '#' : s.data[at]);
    return len ? len : 1;
}

/* Writes # for the word, followed by its host if it is a URL. Returns the bytes consumed. */
static size_t put_placeholder(struct output *out, struct slice word)
{
    struct slice host = url_host(word);
    put_char(out, '#');
    for (size_t at = 0; at < host.len;)
        at += put_number_or_byte(out, host, at);
    return word.len;
}

static bool is_json(struct slice s)
{
    return has_text_at(s, 0, "{") || (has_text_at(s, 0, "[") && !has_text_at(s, 0, "[Errno "));
}

/* Normalizes whatever starts here. Returns the bytes consumed. */
static size_t put_next(struct output *out, struct slice s, size_t at)
{
    size_t code = begins_word(s, at) ? error_code_length(s, at) : 0;
    /* In JSON, all words are quoted, so quoted words are kept there. */
    size_t quoted = code || out->is_json ? 0 : quoted_word_length(s, at);
    if (quoted) {
        out->result.lost_quoted_word = true;
        return put_placeholder(out, slice_of(s.data + at, quoted));
    }
    size_t address = address_length(s, at);
    if (address)
        return put_placeholder(out, slice_of(s.data + at, address));
    for (size_t i = 0; i < code; i++)
        put_char(out, s.data[at + i]);
    return code ? code : put_number_or_byte(out, s, at);
}

struct normalized_error error_normalize(struct slice message, char *out)
{
    struct output output = {.text = out, .is_json = is_json(message)};
    struct slice path = output.is_json ? SLICE_EMPTY : path_after_program(message);
    for (size_t at = 0; at < message.len;) {
        if (path.len && path.data == message.data + at)
            at += put_placeholder(&output, path);
        else
            at += put_next(&output, message, at);
    }
    return output.result;
}
