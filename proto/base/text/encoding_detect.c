/* encoding_detect.c: recognizes other encodings and compressed files by their first bytes. */
#include "proto/base/text/encoding_detect.h"

#include <stdbool.h>

#define UTF8_MARK "\xef\xbb\xbf"

static const char utf16[] = "UTF-16: save it as UTF-8, or convert it: iconv -f UTF-16 -t UTF-8";
static const char utf32[] = "UTF-32: save it as UTF-8, or convert it: iconv -f UTF-32 -t UTF-8";

#define BYTES(text) (text), sizeof(text) - 1

/* Longer ones first. Some are at an offset, after bytes that vary. */
static const struct {
    const char *bytes;
    size_t len;
    const char *what;
    size_t at;
} others[] = {
    {BYTES("\xfd\x37zXZ\0"), "compressed by xz: unpack it first: xz -dc", 0},
    {BYTES("1AY&SY"), "compressed by bzip2: unpack it first: bzip2 -dc", 4},
    {BYTES("\xff\xfe\0\0"), utf32, 0},
    {BYTES("\0\0\xfe\xff"), utf32, 0},
    {BYTES("PK\x03\x04"), "a zip archive or a spreadsheet: export it as text", 0},
    {BYTES("\x28\xb5\x2f\xfd"), "compressed by zstd: unpack it first: zstd -dc", 0},
    {BYTES("\xff\xfe"), utf16, 0},
    {BYTES("\xfe\xff"), utf16, 0},
    {BYTES("\x1f\x8b"), "compressed by gzip: unpack it first: gunzip -c", 0},
};

static bool has(struct slice text, size_t at, const char *bytes, size_t len)
{
    return text.len >= at + len && memcmp(text.data + at, bytes, len) == 0;
}

/* Without a byte-order mark: in ASCII text, every second byte is 0. */
static bool is_bare_utf16(struct slice text)
{
    return text.len >= 4 && !text.data[0] != !text.data[1] && !text.data[0] == !text.data[2] &&
           !text.data[1] == !text.data[3];
}

const char *encoding_check_start(struct slice *text)
{
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++)
        if (has(*text, others[i].at, others[i].bytes, others[i].len))
            return others[i].what;
    if (is_bare_utf16(*text))
        return utf16;
    if (has(*text, 0, BYTES(UTF8_MARK)))
        slice_skip(text, strlen(UTF8_MARK));
    return NULL;
}
