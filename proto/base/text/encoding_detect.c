/* encoding_detect.c: recognizes other encodings and compressed files by their first bytes. */
#include "proto/base/text/encoding_detect.h"

#include <stdbool.h>

#define UTF8_MARK "\xef\xbb\xbf"

static const char utf16[] = "UTF-16; save it as UTF-8, or convert it with iconv -f UTF-16 -t UTF-8";
static const char utf32[] = "UTF-32; save it as UTF-8, or convert it with iconv -f UTF-32 -t UTF-8";

#define BYTES(text) (text), sizeof(text) - 1

/* The magic bytes of other formats. Longer ones come first, because one may begin with another.
 * `at` is their offset in the file. */
static const struct {
    const char *bytes;
    size_t len;
    const char *what;
    size_t at;
} signatures[] = {
    {BYTES("\xfd\x37zXZ\0"), "compressed with xz; decompress it first with xz -dc", 0},
    {BYTES("1AY&SY"), "compressed with bzip2; decompress it first with bzip2 -dc", 4},
    {BYTES("\xff\xfe\0\0"), utf32, 0},
    {BYTES("\0\0\xfe\xff"), utf32, 0},
    {BYTES("PK\x03\x04"), "a zip archive or a spreadsheet: export it as text", 0},
    {BYTES("\x28\xb5\x2f\xfd"), "compressed with zstd; decompress it first with zstd -dc", 0},
    {BYTES("\xff\xfe"), utf16, 0},
    {BYTES("\xfe\xff"), utf16, 0},
    {BYTES("\x1f\x8b"), "compressed with gzip; decompress it first with gunzip -c", 0},
};

static bool has_bytes_at(struct slice text, size_t at, const char *bytes, size_t len)
{
    return text.len >= at + len && memcmp(text.data + at, bytes, len) == 0;
}

/* Recognizes UTF-16 without a byte-order mark: in ASCII text, every second byte is 0. */
static bool is_utf16_without_bom(struct slice text)
{
    if (text.len < 4)
        return false;
    const uint8_t *b = text.data;
    bool little_endian = b[0] && !b[1] && b[2] && !b[3];
    bool big_endian = !b[0] && b[1] && !b[2] && b[3];
    return little_endian || big_endian;
}

const char *encoding_check_and_skip_bom(struct slice *text)
{
    for (size_t i = 0; i < sizeof signatures / sizeof signatures[0]; i++)
        if (has_bytes_at(*text, signatures[i].at, signatures[i].bytes, signatures[i].len))
            return signatures[i].what;
    if (is_utf16_without_bom(*text))
        return utf16;
    if (has_bytes_at(*text, 0, BYTES(UTF8_MARK)))
        slice_skip(text, strlen(UTF8_MARK));
    return NULL;
}
