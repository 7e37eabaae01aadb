/* width.c: asks wcwidth() for the width of each code point. */
#include "client/cli/term/width.h"

#include <locale.h>
#include <pthread.h>
#include <wchar.h>

#include "proto/base/text/text.h"
#include "proto/base/text/utf8.h"

#define ZERO_WIDTH_JOINER  0x200d
#define IS_SKIN_TONE(c)    ((c) >= 0x1f3fb && (c) <= 0x1f3ff)
#define IS_HALF_OF_FLAG(c) ((c) >= 0x1f1e6 && (c) <= 0x1f1ff)

static locale_t utf8_locale;

static void load_utf8_locale(void)
{
    utf8_locale = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0);
}

/* glibc's wcwidth() needs a UTF-8 locale. It applies only to this call, so that the rest of the
 * program stays in the C locale. A code point that the C library does not know takes one column. */
static int code_point_width(uint32_t code)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    if (code < 0x80)
        return 1;
    (void)pthread_once(&once, load_utf8_locale);
    locale_t before = uselocale(utf8_locale);
    int width = wcwidth((wchar_t)code);
    (void)uselocale(before);
    return width < 0 ? 1 : width;
}

/* A control character or an invalid byte is shown as one sign, and so counts as "?". */
static uint32_t take_code_point(struct slice *text)
{
    size_t bytes = utf8_sequence(*text);
    uint32_t code = bytes && !control_char_length(*text) ? utf8_decode(text->data, bytes) : '?';
    slice_skip(text, bytes ? bytes : 1);
    return code;
}

/* Consumes what a reader sees as one character, and returns its width. */
static int take_character(struct slice *text)
{
    uint32_t last = take_code_point(text);
    int width = code_point_width(last);
    for (struct slice rest = *text; rest.len; *text = rest) {
        uint32_t code = take_code_point(&rest);
        int more = code_point_width(code);
        bool ends_flag = width == 1 && IS_HALF_OF_FLAG(last) && IS_HALF_OF_FLAG(code);
        if (more && last != ZERO_WIDTH_JOINER && !IS_SKIN_TONE(code) && !ends_flag)
            break;
        width += more;
        last = code;
    }
    return width;
}

int width_of(const char *text)
{
    int width = 0;
    for (struct slice rest = slice_str(text); rest.len;)
        width += code_point_width(take_code_point(&rest));
    return width;
}

struct slice width_head(const char *text, int columns)
{
    struct slice all = slice_str(text), rest = all;
    size_t bytes = 0;
    while (rest.len && (columns -= take_character(&rest)) >= 0)
        bytes = all.len - rest.len;
    return slice_of(text, bytes);
}

struct slice width_tail(const char *text, int columns)
{
    struct slice rest = slice_str(text);
    for (int width = width_of(text); rest.len && width > columns;)
        width -= take_character(&rest);
    return rest;
}
