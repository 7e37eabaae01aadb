/* fuzz_rows.c: files of `muster import` and `muster submit --file`. The first byte picks the
 * options, the second the size of pieces. A file gives the same rows whole and in pieces. */
#include <fcntl.h>
#include <unistd.h>
#include <zlib.h>

#include "client/input/format_hints.h"
#include "client/input/lines.h"
#include "client/input/ndjson.h"
#include "client/input/rows.h"
#include "proto/wire/wire.h"
#include "tests/fuzz/fuzz.h"

#define MAX_BYTES  65536
#define ROWS_MAX   100
#define GZIP_SMALL (16 + 9) /* zlib's name for gzip with the smallest window */

static const struct rows_options choices[8] = {
    [1] = {.delimiter = ';'},         [2] = {.columns = "a,b"},
    [3] = {.skips = true, .skip = 1}, [4] = {.encoding = "WINDOWS-1252"},
    [5] = {.encoding = "UTF-16LE"},   [6] = {.encoding = "CP932", .quoting = QUOTING_OFF},
};
#define JOBS 7 /* this choice reads a job from each line */

static size_t piece;          /* bytes that arrive at once; 0: all */
static struct slice withheld; /* decoded text that the reader of rows has not seen yet */

ssize_t __real_read(int fd, void *to, size_t bytes);
ssize_t __wrap_read(int fd, void *to, size_t bytes)
{
    return __real_read(fd, to, piece && piece < bytes ? piece : bytes);
}

/* The decoder reads in steps that are larger than any input, so this cuts its decoded text into
 * pieces once more. */
int __real_decoder_read_more(struct decoder *d);
int __wrap_decoder_read_more(struct decoder *d)
{
    if (!withheld.len)
        return __real_decoder_read_more(d);
    size_t bytes =
        piece + decoder_unread_text(d).len / 8; /* a long row is scanned again each time */
    bytes = bytes < withheld.len ? bytes : withheld.len;
    memcpy(d->text.data + d->text.len, withheld.data, bytes);
    d->text.len += bytes;
    d->text.data[d->text.len] = '\n';
    slice_skip(&withheld, bytes);
    d->end = !withheld.len;
    return 0;
}

/* Returns the memory of the withheld text, which the caller frees. */
static char *move_decoder_text_aside(struct decoder *d)
{
    char *copy = slice_dup(decoder_unread_text(d));
    withheld = slice_of(copy, decoder_unread_text(d).len);
    d->text.len = d->at;
    d->text.data[d->at] = '\n';
    d->end = !withheld.len;
    return copy;
}

static void append_log_line(void *log, const char *text)
{
    (void)buf_printf(log, "%s\n", text);
}

static void parse_and_log_rows(int fd, struct rows_options options, struct buf *log)
{
    static struct rows rows;
    options.max_bytes = MAX_BYTES;
    options.say = append_log_line;
    options.user = log;
    int error = rows_open(&rows, fd, &options);
    char *text = !error && piece && rows.in.end ? move_decoder_text_aside(&rows.in) : NULL;
    for (int i = 0; i < ROWS_MAX && !error; i++) {
        struct row row;
        error = rows_next(&rows, &row);
        if (error && error != MUSTER_EINVAL)
            break;
        struct slice outcome = error ? slice_str(rows.in.why) : row.value;
        CHECK(error ? outcome.len > 0 : wire_value_check(outcome) == 0);
        (void)buf_u64(log, row.line);
        (void)buf_append(log, outcome.data, outcome.len);
        error = 0;
    }
    append_log_line(log, rows.in.why);
    rows_close(&rows);
    free(text);
    withheld = SLICE_EMPTY;
}

/* Logs nothing if the file is not taken for text. That can depend on the size of the pieces, since
 * a stream's format is guessed from the bytes that arrive with its first line. */
static void parse_and_log_jobs(int fd, struct buf *log)
{
    struct lines lines;
    struct ndjson_line job;
    struct slice line;
    lines_init(&lines, fd, 1024);
    ndjson_init(&job, MAX_BYTES);
    if (lines_ahead(&lines, &line) == 0)
        (void)format_hint_detect(line);
    for (int error; (error = lines_next(&lines, &line)) == 0 || error == MUSTER_ETOOBIG;) {
        char why[512] = "";
        (void)buf_u64(log, lines.offset);
        if (error || ndjson_is_blank(line))
            continue;
        if (ndjson_parse(&job, (const char *)line.data, line.len, &(struct new_job){0}, why,
                         sizeof why))
            CHECK(why[0] != '\0');
        else
            CHECK(!job.job.args.data || wire_value_check(job.job.args) == 0);
        append_log_line(log, why);
    }
    if (!lines.other)
        append_log_line(log, "end");
    ndjson_fini(&job);
    lines_fini(&lines);
}

/* Returns a log of all rows and messages, in a buffer that the caller frees. */
static struct buf parse_file_to_log(struct slice content, size_t choice, size_t piece_bytes)
{
    struct buf log;
    buf_init(&log, SIZE_MAX);
    int fd = open(fuzz_write_memfd(content), O_RDONLY | O_CLOEXEC);
    CHECK(fd >= 0);
    piece = piece_bytes;
    if (choice == JOBS)
        parse_and_log_jobs(fd, &log);
    else
        parse_and_log_rows(fd, choices[choice], &log);
    piece = 0;
    close(fd);
    return log;
}

/* The result is valid until the next call. */
static struct slice gzip(struct slice text)
{
    static uint8_t packed[MAX_BYTES];
    z_stream z = {.next_in = (uint8_t *)(uintptr_t)text.data,
                  .avail_in = (uInt)text.len,
                  .next_out = packed,
                  .avail_out = sizeof packed};
    CHECK(deflateInit2(&z, Z_BEST_SPEED, Z_DEFLATED, GZIP_SMALL, 1, Z_FIXED) == Z_OK);
    CHECK(deflate(&z, Z_FINISH) == Z_STREAM_END && deflateEnd(&z) == Z_OK);
    return slice_of(packed, z.total_out);
}

void fuzz(struct slice input)
{
    if (input.len < 3)
        return;
    size_t choice = input.data[0] % 8, step = input.data[1] % 8;
    slice_skip(&input, 2);
    /* 0x1f: the input may be gzip already */
    bool compress = step == 0 && choice != JOBS && input.data[0] != 0x1f;
    struct buf whole = parse_file_to_log(input, choice, 0);
    struct buf cut =
        parse_file_to_log(compress ? gzip(input) : input, choice, 1 + step + input.len / 64);
    CHECK(!whole.len || !cut.len || slice_eq(buf_slice(&whole), buf_slice(&cut)));
    buf_fini(&whole);
    buf_fini(&cut);
}
