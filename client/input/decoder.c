/* decoder.c: reads a file as UTF-8 text. It decompresses gzip with zlib, and converts other
 * encodings with iconv. */
#include "client/input/decoder.h"

#include <ctype.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>
#include <zlib.h>

#include "client/input/musl_iconv.h"
#include "proto/base/text/encoding_detect.h"

#define READ_BYTES   ((size_t)131072)
#define GZIP_WINDOW  (16 + MAX_WBITS) /* the window bits that make zlib expect the gzip format */
#define UTF8_GROWTH  4                /* the most bytes of UTF-8 that one input byte can become */
#define HELD_LETTERS 4  /* letters that iconv may hold back to see whether an accent follows */
#define SHOWN_BYTES  80 /* how much of a line a message shows */
#define SAMPLE_BYTES (SHOWN_BYTES * UTF8_GROWTH + 1)

#define BYTES(text)                                                                                \
    {                                                                                              \
        (const uint8_t *)(text), sizeof(text) - 1                                                  \
    }

/* Reads a file, and decompresses it if it is gzip. gzread() is not used, because it silently drops
 * what follows the gzip data. */
struct unpacker {
    int fd;
    FILE *copy;
    bool gzip;
    bool inside; /* within a gzip member, of which a file may have several */
    bool eof;
    z_stream z;
    uint8_t bytes[READ_BYTES];
};

/* The first bytes by which a file's encoding or an unsupported format is recognized. Longer marks
 * come first, since a shorter one may be their prefix. */
static const struct {
    struct slice bytes;
    const char *encoding, *workbook;
} signatures[] = {
    {BYTES("MIME-Version:"), NULL, "a web archive (.mht)"},
    {BYTES("\xd0\xcf\x11\xe0"), NULL, "an Excel workbook (.xls)"},
    {BYTES("PK\x03\x04"), NULL, "a workbook (.xlsx, .ods) or another zip archive"},
    {BYTES("\xff\xfe\0\0"), "UTF-32LE", NULL},
    {BYTES("\0\0\xfe\xff"), "UTF-32BE", NULL},
    {BYTES("\x84\x31\x95\x33"), "GB18030", NULL},
    {BYTES("\xef\xbb\xbf"), "UTF-8", NULL},
    {BYTES("\xff\xfe"), "UTF-16LE", NULL},
    {BYTES("\xfe\xff"), "UTF-16BE", NULL},
};

int decoder_fail(struct decoder *d, int error, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(d->why, sizeof d->why, format, args);
    va_end(args);
    return error;
}

static bool open_iconv(const char *encoding, iconv_t *ret)
{
    *ret = iconv_open("UTF-8", encoding);
    return (intptr_t)*ret != -1;
}

/* Converts a short text as far as it goes. Returns whether all of it was valid. */
static bool convert_sample_to_utf8(const char *encoding, struct slice text, char out[SAMPLE_BYTES])
{
    char *from = (char *)(uintptr_t)text.data;
    size_t room = SAMPLE_BYTES - 1;
    iconv_t converter;
    *out = '\0';
    if (!open_iconv(encoding, &converter))
        return false;
    (void)iconv(converter, &from, &text.len, &out, &room);
    (void)iconv_close(converter);
    *out = '\0';
    return text.len == 0;
}

/* Whether this C library's converter invents characters for invalid bytes. musl's Shift JIS does,
 * also for 345 characters of CP932. The test is that such a converter accepts a newline as the
 * second byte of a character. */
static bool iconv_accepts_invalid_bytes(const char *encoding)
{
    char out[SAMPLE_BYTES];
    return convert_sample_to_utf8(encoding, slice_str("\n"), out) && *out == '\n' &&
           convert_sample_to_utf8(encoding, slice_str("\x81\n"), out) && !strchr(out, '\n');
}

/* Whether this C library's converter turns valid characters into others, as three of musl's do.
 * They are recognized by their results, because each has many names. */
static bool iconv_garbles(const char *encoding)
{
    static const struct {
        const char *bytes, *wrong;
    } probes[] = {
        {"\x90\x30\x81\x30", "\xf0\xb4\x81\x8c"}, /* GB18030: U+10000, and most from U+E76C on */
        {"\xa1\xc0", "\\"},                       /* EUC-JP: the full-width backslash */
        {"\x1b$B!@", "\\"},                       /* ISO-2022-JP: the same */
    };
    char out[SAMPLE_BYTES];
    for (size_t i = 0; i < sizeof probes / sizeof probes[0]; i++)
        if (convert_sample_to_utf8(encoding, slice_str(probes[i].bytes), out) &&
            strcmp(out, probes[i].wrong) == 0)
            return true;
    return false;
}

static size_t measure_code_unit(const char *encoding)
{
    char out[SAMPLE_BYTES];
    for (size_t bytes = 1; bytes <= 4; bytes *= 2)
        if (convert_sample_to_utf8(encoding, slice_of("\0\0\0", bytes), out))
            return bytes;
    return 1;
}

/* Adds "LE" to the name of an encoding that has no byte order. Otherwise glibc would assume the
 * processor's order, and musl big-endian. */
static const char *default_to_little_endian(const char *encoding)
{
    static const char *const names[][2] = {
        {"UTF16", "UTF-16LE"}, {"UTF32", "UTF-32LE"}, {"UCS2", "UCS-2LE"}};
    char bare[sizeof "UTF16LE"] = ""; /* musl ignores punctuation, as in utf_16 */
    for (size_t i = 0, len = 0; encoding[i] && len < sizeof bare - 1; i++)
        if (isalnum((unsigned char)encoding[i]))
            bare[len++] = encoding[i];
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        if (strcasecmp(bare, names[i][0]) == 0)
            return names[i][1];
    return encoding;
}

static bool open_iconv_if_strict(const char *encoding, iconv_t *ret)
{
    return !iconv_accepts_invalid_bytes(encoding) &&
           open_iconv(default_to_little_endian(encoding), ret);
}

/* The message lists encodings that work. iconv cannot list them, and they depend on the C library,
 * so common ones are tried. */
static int fail_listing_known_encodings(struct decoder *d, const char *encoding)
{
    static const char *const common[] = {
        "UTF-16LE",   "UTF-16BE",   "WINDOWS-1250", "WINDOWS-1251", "WINDOWS-1252",
        "ISO-8859-1", "ISO-8859-2", "ISO-8859-15",  "CP437",        "CP850",
        "CP852",      "MACINTOSH",  "KOI8-R",       "WINDOWS-874",  "CP932",
        "EUC-JP",     "GB18030",    "BIG5",         "EUC-KR",
    };
    char known[DECODER_WHY_BYTES / 2] = "UTF-8";
    for (size_t i = 0; i < sizeof common / sizeof common[0]; i++) {
        iconv_t converter;
        size_t len = strlen(known);
        if (!open_iconv_if_strict(common[i], &converter))
            continue;
        (void)iconv_close(converter);
        (void)snprintf(known + len, sizeof known - len, ", %s", common[i]);
    }
    return decoder_fail(d, MUSTER_EIO,
                        "unknown encoding \"%.60s\"; supported encodings include %s. If yours is "
                        "not supported, convert the file: iconv -f %.60s -t UTF-8",
                        encoding, known, encoding);
}

static void drop_front(struct buf *b, size_t bytes)
{
    memmove(b->data, b->data + bytes, b->len - bytes);
    b->len -= bytes;
}

/* Reads until there are enough bytes to recognize gzip, or the file ends. */
static int refill_raw_input(struct decoder *d)
{
    struct unpacker *u = d->file;
    while (u->z.avail_in < 2 && !u->eof) {
        u->z.next_in = memmove(u->bytes, u->z.next_in, u->z.avail_in);
        ssize_t got = read(u->fd, u->bytes + u->z.avail_in, sizeof u->bytes - u->z.avail_in);
        if (got < 0 && errno != EINTR)
            return decoder_fail(d, MUSTER_EIO, "%s", strerror(errno));
        if (got > 0 && u->copy)
            (void)fwrite(u->bytes + u->z.avail_in, 1, (size_t)got, u->copy);
        u->z.avail_in += got > 0 ? (uInt)got : 0;
        u->eof = got == 0;
    }
    return 0;
}

static bool has_gzip_magic(const z_stream *z)
{
    return z->avail_in >= 2 && z->next_in[0] == 0x1f && z->next_in[1] == 0x8b;
}

/* Decompresses or copies some of what refill_raw_input() has read. Zeros after gzip data are
 * skipped, since tapes and some tools pad with them. */
static int inflate_or_copy_input(struct decoder *d)
{
    struct unpacker *u = d->file;
    z_stream *z = &u->z;
    uInt consumed = 0;
    if (!u->gzip) {
        consumed = z->avail_in < z->avail_out ? z->avail_in : z->avail_out;
        z->next_out = mempcpy(z->next_out, z->next_in, consumed);
        z->avail_out -= consumed;
    } else if (u->inside || has_gzip_magic(z)) {
        int code = inflate(z, Z_NO_FLUSH);
        u->inside = code != Z_STREAM_END;
        if ((u->inside ? code : inflateReset(z)) != Z_OK)
            return decoder_fail(d, MUSTER_EIO, "the gzip data is truncated or corrupt");
    } else if (*z->next_in == 0) {
        consumed = 1;
    } else {
        return decoder_fail(d, MUSTER_EIO,
                            "unexpected data after the gzip stream; remove it, or compress it too");
    }
    z->next_in += consumed;
    z->avail_in -= consumed;
    return 0;
}

/* Appends the next chunk of the file to `out`. Chunks grow with the unread text, because a long row
 * is scanned again after each one. */
static int append_decompressed_chunk(struct decoder *d, struct buf *out)
{
    size_t wanted = READ_BYTES + d->text.len;
    uint8_t *to = buf_reserve(out, wanted);
    if (!to)
        return decoder_fail(d, MUSTER_ENOMEM, "out of memory");
    struct unpacker *u = d->file;
    u->z.next_out = to;
    u->z.avail_out = (uInt)wanted;
    int error = 0;
    while (!error && u->z.avail_out && !d->end) {
        error = refill_raw_input(d);
        d->end = !u->z.avail_in && !u->inside;
        if (!error && !d->end)
            error = inflate_or_copy_input(d);
    }
    out->len += wanted - u->z.avail_out;
    return error;
}

/* Converts the complete characters in `raw` to UTF-8, and puts a newline after the end of
 * `text`. */
static int convert_to_utf8(struct decoder *d)
{
    size_t left = d->raw.len, room = (left + HELD_LETTERS) * UTF8_GROWTH;
    char *from = (char *)d->raw.data, *to = (char *)buf_reserve(&d->text, room + 1);
    if (!to)
        return decoder_fail(d, MUSTER_ENOMEM, "out of memory");
    while (left && d->convert(d->converter, &from, &left, &to, &room) == (size_t)-1) {
        if (errno == EINVAL && !d->end)
            break;
        if (errno == E2BIG || !room)
            return decoder_fail(d, MUSTER_EIO, "cannot convert from %s", d->encoding);
        size_t skipped = left < d->unit ? left : d->unit;
        from += skipped;
        left -= skipped;
        *to++ = '\xff';
        room--;
    }
    if (d->encoding && d->end && iconv(d->converter, NULL, NULL, &to, &room) == (size_t)-1)
        return decoder_fail(d, MUSTER_EIO, "cannot convert from %s", d->encoding);
    *to = '\n';
    d->text.len = (size_t)(to - (char *)d->text.data);
    drop_front(&d->raw, d->raw.len - left);
    return 0;
}

/* Sets `has_utf8_letter` if the first `bytes` of the text have a Western letter in UTF-8, which
 * another encoding would spoil. */
static void scan_for_utf8_letter(struct decoder *d, size_t bytes)
{
    const uint8_t *next = d->text.data, *end = next + bytes;
    while (!d->has_utf8_letter && (next = memchr(next, 0xc3, (size_t)(end - next)))) {
        next++;
        d->has_utf8_letter = next < end && (*next & 0xc0) == 0x80;
    }
}

int decoder_read_more(struct decoder *d)
{
    scan_for_utf8_letter(d, d->at);
    drop_front(&d->text, d->at);
    d->at = 0;
    int error = append_decompressed_chunk(d, d->encoding ? &d->raw : &d->text);
    return error ? error : convert_to_utf8(d);
}

/* Removes the byte-order mark from `raw`, and sets the encoding by it. */
static int detect_and_strip_bom(struct decoder *d, const char **encoding)
{
    struct slice begin = buf_slice(&d->raw);
    for (size_t i = 0; i < sizeof signatures / sizeof signatures[0]; i++) {
        struct slice mark = signatures[i].bytes;
        if (begin.len < mark.len || memcmp(begin.data, mark.data, mark.len) != 0)
            continue;
        if (signatures[i].workbook)
            return decoder_fail(d, MUSTER_EIO, "the input is %s; save the sheet as CSV",
                                signatures[i].workbook);
        *encoding = signatures[i].encoding;
        drop_front(&d->raw, mark.len);
        return 0;
    }
    const char *other = *encoding ? NULL : encoding_check_and_skip_bom(&begin);
    if (other && strncmp(other, "UTF-16", strlen("UTF-16")) == 0)
        return decoder_fail(d, MUSTER_EIO,
                            "line 1 looks like UTF-16 without a byte-order mark; if it is, add "
                            "--encoding UTF-16%s",
                            *begin.data ? "LE" : "BE");
    return other ? decoder_fail(d, MUSTER_EIO, "the input is %s", other) : 0;
}

int decoder_open(struct decoder *d, int fd, FILE *copy, const char *encoding)
{
    *d = (struct decoder){.file = calloc(1, sizeof *d->file)};
    buf_init(&d->raw, INT32_MAX);
    buf_init(&d->text, INT32_MAX);
    if (!d->file || inflateInit2(&d->file->z, GZIP_WINDOW) != Z_OK)
        return decoder_fail(d, MUSTER_ENOMEM, "out of memory");
    d->file->fd = fd;
    d->file->copy = copy;
    d->file->z.next_in = d->file->bytes;
    int error = refill_raw_input(d);
    d->file->gzip = has_gzip_magic(&d->file->z);
    error = error ? error : append_decompressed_chunk(d, &d->raw);
    error = error ? error : detect_and_strip_bom(d, &encoding);
    if (error)
        return error;
    if (!encoding || strcasecmp(encoding, "UTF-8") == 0) {
        (void)buf_append(&d->text, d->raw.data, d->raw.len);
        d->raw.len = 0;
    } else if (open_iconv_if_strict(encoding, &d->converter)) {
        d->encoding = encoding;
        d->convert = iconv_garbles(encoding) ? musl_iconv_corrected : iconv;
        d->unit = measure_code_unit(default_to_little_endian(encoding));
    } else {
        return fail_listing_known_encodings(d, encoding);
    }
    error = convert_to_utf8(d);
    if (!error)
        scan_for_utf8_letter(d, d->text.len);
    return error;
}

void decoder_close(struct decoder *d)
{
    if (d->file)
        (void)inflateEnd(&d->file->z);
    free(d->file);
    if (d->encoding)
        (void)iconv_close(d->converter);
    buf_fini(&d->raw);
    buf_fini(&d->text);
}

/* ---- bytes that are not UTF-8 ---- */

/* Guesses an encoding for an error message; the guess is never used to read the file. Western
 * accented letters stand between ASCII ones, Cyrillic ones fill whole words with bytes from 0xc0
 * on, and Japanese ones begin below 0xa0. */
static const char *guess_encoding(struct slice text)
{
    size_t run = 0, longest = 0;
    uint8_t least = 0xff;
    for (size_t i = 0; i < text.len; i++) {
        run = text.data[i] >= 0x80 ? run + 1 : 0;
        longest = run > longest ? run : longest;
        least = run && text.data[i] < least ? text.data[i] : least;
    }
    return longest < 4     ? "WINDOWS-1252"
           : least >= 0xc0 ? "WINDOWS-1251"
           : least >= 0xa0 ? "GB18030"
                           : "CP932";
}

int decoder_fail_with_encoding_hint(struct decoder *d, struct slice line)
{
    char shown[SAMPLE_BYTES];
    if (memchr(line.data, 0, line.len))
        return decoder_fail(d, MUSTER_EINVAL, "unexpected NUL byte in text");
    if (d->encoding)
        return decoder_fail(d, MUSTER_EINVAL, "invalid byte sequence for %s; check --encoding",
                            d->encoding);
    size_t first = 0;
    while (first < line.len && line.data[first] < 0x80)
        first++;
    slice_skip(&line, first > SHOWN_BYTES / 2 ? first - SHOWN_BYTES / 2 : 0);
    const char *likely = guess_encoding(line);
    scan_for_utf8_letter(d, d->at);
    if (strcmp(likely, "WINDOWS-1252") == 0 && d->has_utf8_letter)
        return decoder_fail(d, MUSTER_EINVAL,
                            "not valid UTF-8, unlike other lines in the file; fix this line");
    (void)convert_sample_to_utf8(
        likely, slice_of(line.data, line.len < SHOWN_BYTES ? line.len : SHOWN_BYTES), shown);
    return decoder_fail(
        d, MUSTER_EINVAL,
        "not valid UTF-8; decoded as %s, it reads \"%s\". If that is right, add --encoding %s",
        likely, shown, likely);
}
