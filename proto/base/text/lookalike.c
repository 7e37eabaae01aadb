/* lookalike.c: the table of characters that look like ASCII, sorted by code point. Their names are
 * as in Unicode, or shorter if that is clear. */
#include "proto/base/text/lookalike.h"

#include <stdio.h>

#include "proto/base/text/utf8.h"

#define NOT_ALLOWED " is not allowed here; "

static const struct row {
    uint32_t first, last;
    char instead[2];
    const char *name;
} rows[] = {
    {0x0a, 0x0a, "", "newline"},
    {0x0d, 0x0d, "", "carriage return"},
    {0x85, 0x85, "", "next line"},
    {0xa0, 0xa0, " ", "no-break space"},
    {0xab, 0xab, "\"", "left guillemet"},
    {0xad, 0xad, "", "soft hyphen"},
    {0xbb, 0xbb, "\"", "right guillemet"},
    {0x2000, 0x200a, " ", "typographic space"},
    {0x200b, 0x200b, "", "zero width space"},
    {0x200c, 0x200d, "", "zero width joiner"},
    {0x200e, 0x200f, "", "direction mark"},
    {0x2010, 0x2010, "-", "hyphen"},
    {0x2011, 0x2011, "-", "non-breaking hyphen"},
    {0x2012, 0x2012, "-", "figure dash"},
    {0x2013, 0x2013, "-", "en dash"},
    {0x2014, 0x2014, "-", "em dash"},
    {0x2015, 0x2015, "-", "horizontal bar"},
    {0x2018, 0x2018, "'", "left single quotation mark"},
    {0x2019, 0x2019, "'", "right single quotation mark"},
    {0x201a, 0x201b, "'", "low single quotation mark"},
    {0x201c, 0x201c, "\"", "left double quotation mark"},
    {0x201d, 0x201d, "\"", "right double quotation mark"},
    {0x201e, 0x201f, "\"", "low double quotation mark"},
    {0x2028, 0x2028, "", "line separator"},
    {0x2029, 0x2029, "", "paragraph separator"},
    {0x202a, 0x202e, "", "direction mark"},
    {0x202f, 0x202f, " ", "narrow no-break space"},
    {0x2044, 0x2044, "/", "fraction slash"},
    {0x205f, 0x205f, " ", "mathematical space"},
    {0x2060, 0x2060, "", "word joiner"},
    {0x2212, 0x2212, "-", "minus sign"},
    {0x2215, 0x2215, "/", "division slash"},
    {0x2217, 0x2217, "*", "asterisk operator"},
    {0x3000, 0x3000, " ", "ideographic space"},
    {0xfeff, 0xfeff, "", "byte-order mark"},
    {0xff01, 0xff5e, "", "fullwidth character"}, /* in the order of ASCII */
};

static const struct row *find_row(uint32_t code)
{
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        if (code >= rows[i].first && code <= rows[i].last)
            return &rows[i];
    return NULL;
}

bool lookalike_find(struct slice text, size_t from, struct lookalike *ret)
{
    for (size_t at = from, len; at < text.len; at += len ? len : 1) {
        len = utf8_sequence(slice_of(text.data + at, text.len - at));
        uint32_t code = len ? utf8_decode(text.data + at, len) : 0;
        const struct row *row = find_row(code);
        if (!row)
            continue;
        *ret = (struct lookalike){at, len, code, row->name, {row->instead[0]}};
        if (code >= 0xff01)
            ret->instead[0] = (char)(code - 0xff01 + '!');
        return true;
    }
    return false;
}

void lookalike_describe(const struct lookalike *l, char ret[LOOKALIKE_TEXT_SIZE])
{
    const char *instead = l->instead;
    if (*instead == ' ')
        instead = "a space";
    else if (*instead == '"' || *instead == '\'')
        instead = "a straight quote";
    (void)snprintf(ret, LOOKALIKE_TEXT_SIZE, "U+%04X (%s)" NOT_ALLOWED "%s%s", l->code, l->name,
                   *instead ? "write " : "delete it", instead);
}

bool message_reports_lookalike(const char *message)
{
    return strstr(message, NOT_ALLOWED) != NULL;
}
