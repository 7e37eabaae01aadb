/* json_mistake.c: writes the message for JSON text that is refused. */
#include "proto/json/json_mistake.h"

#include <stdio.h>

#include "proto/base/limits.h"
#include "proto/base/text/lookalike.h"
#include "proto/base/text/utf8.h"
#include "proto/json/json.h"
#include "proto/json/json_repair.h"

/* A long token may be a secret, so a message shows only its very start. */
#define SHORT_TOKEN_BYTES 20
#define EXCERPT_BYTES     6

_Static_assert(VALUE_DEPTH_MAX == 32, "a message below names the depth");

/* The text that stands before and after an excerpt of the input. */
static const struct {
    const char *before, *after;
} messages[] = {
    [JSON_EXPECTED_VALUE] = {"expected a value, found ", ""},
    [JSON_EXPECTED_KEY] = {"expected a key in double quotes, found ", ""},
    [JSON_EXPECTED_COLON] = {"expected ':' after the key, found ", ""},
    [JSON_EXPECTED_ARRAY_END] = {"expected ',' or ']', found ", ""},
    [JSON_EXPECTED_OBJECT_END] = {"expected ',' or '}', found ", ""},
    [JSON_EXPECTED_STRING_END] = {"expected a closing quote, found ", ""},
    [JSON_EXPECTED_TEXT_END] = {"expected nothing after the value, found ", ""},
    [JSON_BAD_ESCAPE] = {"invalid escape in ", "; write a backslash as \\\\"},
    [JSON_LONE_SURROGATE] = {"", " is only half of a character (an unpaired surrogate)"},
    [JSON_BAD_NUMBER] = {"", " is not a valid number"},
    [JSON_INTEGER_OVERFLOW] = {"", " overflows a 64-bit integer; write it as a string"},
    [JSON_FLOAT_OVERFLOW] = {"", " overflows a 64-bit float; write it as a string"},
    [JSON_NUL_IN_KEY] = {"the key ", " contains \\u0000, which is allowed only in values"},
    [JSON_DUPLICATE_KEY] = {"duplicate key ", ""},
    [JSON_TOO_DEEP] = {"arrays and objects are nested more than 32 levels deep at ", ""},
};

/* Returns the length of the string, word, escape or single character that `rest` starts with. */
static size_t token_length(struct slice rest)
{
    if (*rest.data == '"')
        return json_string_end((const char *)rest.data, rest.len, 0);
    size_t first = utf8_sequence(rest);
    bool starts_word = *rest.data == '\\' || json_word_length(rest) > 0;
    slice_skip(&rest, first);
    return first + (starts_word ? json_word_length(rest) : 0);
}

/* Returns how much of the token can be printed on one line of a message. */
static size_t excerpt_length(struct slice rest, size_t token)
{
    size_t len = 0, bytes, most = token <= SHORT_TOKEN_BYTES ? token : EXCERPT_BYTES;
    while (len < most && (bytes = utf8_sequence(rest)) && *rest.data >= ' ') {
        slice_skip(&rest, bytes);
        len += bytes;
    }
    return len;
}

static void describe_token(enum json_mistake mistake, struct slice rest, char *why, size_t why_size)
{
    size_t token = token_length(rest), shown = excerpt_length(rest, token);
    const char *quote = *rest.data == '\'' ? "\"" : "'";
    if (*rest.data == '"')
        quote = "";
    (void)snprintf(why, why_size, "%s%s%.*s%s%s%s", messages[mistake].before, quote, (int)shown,
                   (const char *)rest.data, shown < token ? "..." : "", quote,
                   messages[mistake].after);
}

/* `rest` is the text from the mistake on. Characters that a user cannot see are named. */
static void describe(enum json_mistake mistake, struct slice rest, char *why, size_t why_size)
{
    struct lookalike lookalike;
    char advice[LOOKALIKE_TEXT_SIZE];
    if (rest.len == 0) {
        (void)snprintf(why, why_size, "%sthe end of the text", messages[mistake].before);
    } else if (utf8_sequence(rest) == 0) {
        (void)snprintf(why, why_size,
                       "byte 0x%02x is not UTF-8; if the text uses a Windows code page, convert it "
                       "with iconv -f CODEPAGE -t UTF-8",
                       *rest.data);
    } else if (*rest.data == '\n') {
        (void)snprintf(why, why_size, "line break in a string; close the string, or write \\n");
    } else if (*rest.data < ' ') {
        (void)snprintf(why, why_size, "unexpected %s; inside a string, write it as \\u%04x",
                       *rest.data ? "control character" : "NUL byte", *rest.data);
    } else if (lookalike_find(slice_of(rest.data, utf8_sequence(rest)), 0, &lookalike)) {
        lookalike_describe(&lookalike, advice);
        (void)snprintf(why, why_size, "%s", advice);
    } else {
        describe_token(mistake, rest, why, why_size);
    }
}

void json_mistake_describe(enum json_mistake mistake, struct slice text, size_t at, char *why,
                           size_t why_size)
{
    size_t line = 1, column = 1;
    for (size_t i = 0; i < at; i++) {
        bool starts_character = (text.data[i] & 0xc0) != 0x80;
        line += text.data[i] == '\n';
        column = text.data[i] == '\n' ? 1 : column + starts_character;
    }
    size_t used = (size_t)snprintf(why, why_size, "line %zu, column %zu: ", line, column);
    slice_skip(&text, at);
    if (used < why_size)
        describe(mistake, text, why + used, why_size - used);
}
