/* decoder.c: zlib unpacks, and passes other files through; iconv converts. */
#include "client/input/decoder.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>
#include <zlib.h>

#include "proto/base/text/encoding_detect.h"

#define READ_BYTES   ((size_t)131072)
#define GZIP_WINDOW  (16 + MAX_WBITS) /* how zlib is told the format */
#define UTF8_GROWTH  4                /* bytes of UTF-8 for a byte of any encoding */
#define HELD_LETTERS 4  /* that a converter keeps until it sees whether an accent follows */
#define SHOWN_BYTES  80 /* of a line in a message */
#define SAMPLE_BYTES (SHOWN_BYTES * UTF8_GROWTH + 1)

#define BYTES(text)                                                                                \
    {                                                                                              \
        (const uint8_t *)(text), sizeof(text) - 1                                                  \
    }

/* gzread() would do, if it did not silently drop what follows the gzip data. */
struct unpacker {
    int fd;
    bool gzip;
    bool inside; /* of a gzip member, of which there may be several */
    bool eof;
    z_stream z;
    uint8_t bytes[READ_BYTES];
};

/* Longer ones first. */
static const struct {
    struct slice bytes;
    const char *encoding, *workbook;
} marks[] = {
    {BYTES("MIME-Version:"), NULL, "a web archive (.mht)"},
    {BYTES("\xd0\xcf\x11\xe0"), NULL, "an Excel workbook (.xls)"},
    {BYTES("PK\x03\x04"), NULL, "a workbook (.xlsx, .ods) or another zip archive"},
    {BYTES("\xff\xfe\0\0"), "UTF-32LE", NULL},
    {BYTES("\0\0\xfe\xff"), "UTF-32BE", NULL},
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
static bool convert_sample(const char *encoding, struct slice text, char out[SAMPLE_BYTES])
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

/* musl's Shift JIS returns wrong characters for bytes that it does not know, among them 345 of
 * CP932. Such a converter also accepts a newline as the second byte of a character. */
static bool makes_up_characters(const char *encoding)
{
    char out[SAMPLE_BYTES];
    return convert_sample(encoding, slice_str("\n"), out) && *out == '\n' &&
           convert_sample(encoding, slice_str("\x81\n"), out) && !strchr(out, '\n');
}

/* For a name without a byte order, glibc assumes the processor's, and musl big-endian. */
static const char *with_byte_order(const char *encoding)
{
    static const char *const names[][2] = {
        {"UTF-16", "UTF-16LE"}, {"UTF16", "UTF-16LE"}, {"UTF-32", "UTF-32LE"},
        {"UTF32", "UTF-32LE"},  {"UCS-2", "UCS-2LE"},  {"UCS2", "UCS-2LE"},
    };
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        if (strcasecmp(encoding, names[i][0]) == 0)
            return names[i][1];
    return encoding;
}

static bool open_converter(const char *encoding, iconv_t *ret)
{
    return !makes_up_characters(encoding) && open_iconv(with_byte_order(encoding), ret);
}

/* iconv cannot list its encodings, and they depend on the C library, so common ones are tried. */
static int refuse_encoding(struct decoder *d, const char *encoding)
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
        if (!open_converter(common[i], &converter))
            continue;
        (void)iconv_close(converter);
        (void)snprintf(known + len, sizeof known - len, ", %s", common[i]);
    }
    return decoder_fail(d, MUSTER_EIO,
                        "unknown encoding \"%.60s\"; this program reads %s and some others. If "
                        "yours is missing, convert the file: iconv -f %.60s -t UTF-8",
                        encoding, known, encoding);
}

static void drop(struct buf *b, size_t bytes)
{
    memmove(b->data, b->data + bytes, b->len - bytes);
    b->len -= bytes;
}

/* Reads until there are enough bytes to recognize gzip, or the file ends. */
static int fill(struct decoder *d)
{
    struct unpacker *u = d->file;
    while (u->z.avail_in < 2 && !u->eof) {
        u->z.next_in = memmove(u->bytes, u->z.next_in, u->z.avail_in);
        ssize_t got = read(u->fd, u->bytes + u->z.avail_in, sizeof u->bytes - u->z.avail_in);
        if (got < 0 && errno != EINTR)
            return decoder_fail(d, MUSTER_EIO, "%s", strerror(errno));
        u->z.avail_in += got > 0 ? (uInt)got : 0;
        u->eof = got == 0;
    }
    return 0;
}

static bool at_gzip(const z_stream *z)
{
    return z->avail_in >= 2 && z->next_in[0] == 0x1f && z->next_in[1] == 0x8b;
}

/* Takes some of what fill() has read. Tapes and some tools pad gzip data with zeros. */
static int unpack(struct decoder *d)
{
    struct unpacker *u = d->file;
    z_stream *z = &u->z;
    uInt taken = 0;
    if (!u->gzip) {
        taken = z->avail_in < z->avail_out ? z->avail_in : z->avail_out;
        z->next_out = mempcpy(z->next_out, z->next_in, taken);
        z->avail_out -= taken;
    } else if (u->inside || at_gzip(z)) {
        int code = inflate(z, Z_NO_FLUSH);
        u->inside = code != Z_STREAM_END;
        if ((u->inside ? code : inflateReset(z)) != Z_OK)
            return decoder_fail(d, MUSTER_EIO, "its gzip data is cut or damaged");
    } else if (*z->next_in == 0) {
        taken = 1;
    } else {
        return decoder_fail(d, MUSTER_EIO,
                            "other data follows its gzip data; remove that, or compress it, too");
    }
    z->next_in += taken;
    z->avail_in -= taken;
    return 0;
}

/* The steps grow with a long row, since that is scanned again after each. */
static int read_into(struct decoder *d, struct buf *out)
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
        error = fill(d);
        d->end = !u->z.avail_in && !u->inside;
        if (!error && !d->end)
            error = unpack(d);
    }
    out->len += wanted - u->z.avail_out;
    return error;
}

/* Converts what is complete, and puts the newline behind the text. */
static int convert(struct decoder *d)
{
    size_t left = d->raw.len, room = (left + HELD_LETTERS) * UTF8_GROWTH;
    char *from = (char *)d->raw.data, *to = (char *)buf_reserve(&d->text, room + 1);
    if (!to)
        return decoder_fail(d, MUSTER_ENOMEM, "out of memory");
    while (left && iconv(d->converter, &from, &left, &to, &room) == (size_t)-1) {
        if (errno == EINVAL && !d->end)
            break;
        if (errno == E2BIG || !room)
            return decoder_fail(d, MUSTER_EIO, "%s cannot be converted", d->encoding);
        size_t skipped = left < d->unit ? left : d->unit;
        from += skipped;
        left -= skipped;
        *to++ = '\xff';
        room--;
    }
    if (d->encoding && d->end && iconv(d->converter, NULL, NULL, &to, &room) == (size_t)-1)
        return decoder_fail(d, MUSTER_EIO, "%s cannot be converted", d->encoding);
    *to = '\n';
    d->text.len = (size_t)(to - (char *)d->text.data);
    drop(&d->raw, d->raw.len - left);
    return 0;
}

int decoder_read_more(struct decoder *d)
{
    drop(&d->text, d->at);
    d->at = 0;
    int error = read_into(d, d->encoding ? &d->raw : &d->text);
    return error ? error : convert(d);
}

/* Removes the byte-order mark from `raw`, and sets the encoding by it. */
static int read_mark(struct decoder *d, const char **encoding)
{
    struct slice begin = buf_slice(&d->raw);
    for (size_t i = 0; i < sizeof marks / sizeof marks[0]; i++) {
        struct slice mark = marks[i].bytes;
        if (begin.len < mark.len || memcmp(begin.data, mark.data, mark.len) != 0)
            continue;
        if (marks[i].workbook)
            return decoder_fail(d, MUSTER_EIO, "it is %s; save the sheet as CSV",
                                marks[i].workbook);
        *encoding = marks[i].encoding;
        drop(&d->raw, mark.len);
        return 0;
    }
    const char *other = *encoding ? NULL : encoding_check_start(&begin);
    if (other && strncmp(other, "UTF-16", strlen("UTF-16")) == 0)
        return decoder_fail(d, MUSTER_EIO,
                            "line 1 looks like UTF-16 without a byte-order mark; if it is, add "
                            "--encoding UTF-16%s",
                            *begin.data ? "LE" : "BE");
    return other ? decoder_fail(d, MUSTER_EIO, "it is %s", other) : 0;
}

int decoder_open(struct decoder *d, int fd, const char *encoding)
{
    *d = (struct decoder){.file = calloc(1, sizeof *d->file)};
    buf_init(&d->raw, INT32_MAX);
    buf_init(&d->text, INT32_MAX);
    if (!d->file || inflateInit2(&d->file->z, GZIP_WINDOW) != Z_OK)
        return decoder_fail(d, MUSTER_ENOMEM, "out of memory");
    d->file->fd = fd;
    d->file->z.next_in = d->file->bytes;
    int error = fill(d);
    d->file->gzip = at_gzip(&d->file->z);
    error = error ? error : read_into(d, &d->raw);
    error = error ? error : read_mark(d, &encoding);
    if (error)
        return error;
    if (!encoding || strcasecmp(encoding, "UTF-8") == 0) {
        (void)buf_append(&d->text, d->raw.data, d->raw.len);
        d->raw.len = 0;
    } else if (open_converter(encoding, &d->converter)) {
        d->encoding = encoding;
        d->unit = strstr(encoding, "-16") ? 2 : strstr(encoding, "-32") ? 4 : 1;
    } else {
        return refuse_encoding(d, encoding);
    }
    return convert(d);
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

/* Western letters stand between ASCII ones, Cyrillic ones fill whole words with bytes from 0xc0 on,
 * and Japanese ones begin below 0xa0. This is only ever shown, never used. */
static const char *likely_encoding(struct slice text)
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

/* Whether the text has a Western letter in UTF-8, which another encoding would spoil. */
static bool has_utf8_letter(struct slice text)
{
    for (size_t i = 0; i + 1 < text.len; i++)
        if (text.data[i] == 0xc3 && (text.data[i + 1] & 0xc0) == 0x80)
            return true;
    return false;
}

int decoder_refuse_non_text(struct decoder *d, struct slice line)
{
    char shown[SAMPLE_BYTES];
    if (memchr(line.data, 0, line.len))
        return decoder_fail(d, MUSTER_EINVAL, "a NUL byte, which text does not have");
    if (d->encoding)
        return decoder_fail(d, MUSTER_EINVAL, "bytes that are not %s; check --encoding",
                            d->encoding);
    size_t first = 0;
    while (first < line.len && line.data[first] < 0x80)
        first++;
    slice_skip(&line, first > SHOWN_BYTES / 2 ? first - SHOWN_BYTES / 2 : 0);
    const char *likely = likely_encoding(line);
    if (strcmp(likely, "WINDOWS-1252") == 0 && has_utf8_letter(buf_slice(&d->text)))
        return decoder_fail(d, MUSTER_EINVAL, "not UTF-8, though other lines are; correct it");
    (void)convert_sample(
        likely, slice_of(line.data, line.len < SHOWN_BYTES ? line.len : SHOWN_BYTES), shown);
    return decoder_fail(d, MUSTER_EINVAL,
                        "not UTF-8; in %s it reads \"%s\". If that is right, add --encoding %s",
                        likely, shown, likely);
}
