/* slices.c: makes the args of jobs from the rows of the input. */
#include <errno.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/cli/import/import.h"
#include "proto/base/map.h"
#include "proto/base/os/clock.h"
#include "proto/base/text/utf8.h"
#include "proto/wire/wire.h"

#define ROWS_DEFAULT       1000
#define SLICE_BYTES        32 /* what {"rows": [], "line": N} adds to the rows, at most */
#define ROWS_PER_REDRAW    4096
#define FORMER_MAX_PAYLOAD (256u << 10)

struct slicer {
    struct import *im;
    struct rows reader;
    struct buf rows, args; /* of the current slice */
};

/* Brokers store these hashes, so the function must never change. */
static uint64_t hash_combine(uint64_t hash, uint64_t more)
{
    uint8_t both[2 * sizeof hash];
    column_put_u64(both, 0, hash);
    column_put_u64(both, 1, more);
    return hash_bytes(slice_of(both, sizeof both));
}

static size_t max_row_bytes(const struct slicing *slicing)
{
    return slicing->max_payload > SLICE_BYTES ? slicing->max_payload - SLICE_BYTES : 1;
}

static bool is_slice_full(const struct import *im, const struct slicing *slicing,
                          const struct row *next)
{
    const struct option_number *asked = &im->values->rows;
    return slicing->open.rows == (asked->given ? asked->value : ROWS_DEFAULT) ||
           SLICE_BYTES + slicing->open.bytes + next->value.len > slicing->max_payload / 2;
}

static void close_slice(struct slicing *slicing)
{
    if (slicing->open.rows)
        slicing->source =
            hash_combine(hash_combine(slicing->source, slicing->open.line), slicing->open.rows);
    slicing->open.rows = 0;
    slicing->open.bytes = 0;
}

static void count_row(const struct import *im, struct slicing *slicing, const struct row *row,
                      uint64_t row_hash)
{
    if (row->value.len > max_row_bytes(slicing))
        return;
    slicing->content = hash_combine(slicing->content, row_hash);
    if (im->values->each)
        return;
    if (is_slice_full(im, slicing, row))
        close_slice(slicing);
    if (!slicing->open.rows)
        slicing->open.line = row->line;
    slicing->open.rows++;
    slicing->open.bytes += row->value.len;
}

static void finish_source_hash(const struct import *im, struct slicing *slicing)
{
    struct slice queue = job_option_text(&im->job.options, JOB_OPTION_queue);
    close_slice(slicing);
    uint64_t hash = hash_combine(slicing->source, slicing->content);
    hash = hash_combine(hash, hash_bytes(slice_str(im->job.kind)));
    slicing->source = hash_combine(hash, hash_bytes(queue.len ? queue : slice_str("default"))) | 1;
}

int import_report_spool_error(const struct import *im)
{
    return cli_error(
        im->cli, MUSTER_EIO,
        "cannot write the jobs to a temporary file in %s: %s; set TMPDIR to another directory",
        spool_folder(), strerror(errno));
}

static bool spool_slice_as_job(struct slicer *s)
{
    const struct slicing *slicing = &s->im->slicing;
    if (!slicing->open.rows)
        return true;
    buf_reset(&s->args);
    wire_map(&s->args, 2);
    wire_cstr(&s->args, "rows");
    wire_array(&s->args, slicing->open.rows);
    wire_raw(&s->args, buf_slice(&s->rows));
    wire_cstr(&s->args, "line");
    wire_uint(&s->args, slicing->open.line);
    s->rows.len = 0;
    return !s->args.error && !s->rows.error &&
           spool_append(&s->im->args, s->im->jobs++, buf_slice(&s->args));
}

/* Spools the latest row's text and real line number. The key is the slice's first line plus the
 * row's index, because that is all that a handler can count. */
static bool spool_row_text(struct slicer *s, const struct row *row)
{
    const struct slicing *slicing = &s->im->slicing;
    buf_reset(&s->args);
    (void)buf_u64(&s->args, row->line);
    return !buf_append(&s->args, row->text.data, row->text.len) &&
           spool_append(&s->im->texts, slicing->open.line + slicing->open.rows - 1,
                        buf_slice(&s->args));
}

static bool add_row_to_slice(struct slicer *s, const struct row *row)
{
    struct import *im = s->im;
    uint64_t row_hash = hash_bytes(row->value);
    if (is_slice_full(im, &im->slicing, row) && !spool_slice_as_job(s))
        return false;
    im->rows++;
    count_row(im, &im->slicing, row, row_hash);
    count_row(im, &im->former, row, row_hash);
    if (im->values->each)
        return spool_append(&im->args, im->jobs++, row->value);
    if (im->texts.file && !spool_row_text(s, row))
        return false;
    return !buf_append(&s->rows, row->value.data, row->value.len);
}

static int report_input_error(struct slicer *s, const char *before, const char *after)
{
    progress_clear(&s->im->progress);
    return cli_error_code(s->im->cli, EXIT_JOBS, err_code(MUSTER_EINVAL), "%s: %s%s%s", s->im->name,
                          before, s->reader.in.why, after);
}

static int write_rejected_row_or_fail(struct slicer *s, const struct row *row)
{
    char line[32], rest[160];
    uint64_t allowed = s->im->values->max_rejected.value;
    if (s->im->rejected < allowed)
        return import_record_rejected_row(s->im, row->line, slice_str(s->reader.in.why), row->text);
    (void)snprintf(line, sizeof line, "line %" PRIu64 ": ", row->line);
    /* After a wrong encoding, the rows that were not set aside would be imported twice. */
    if (!allowed && !utf8_is_text(row->text))
        return report_input_error(s, line, ". Nothing was submitted");
    (void)snprintf(rest, sizeof rest,
                   allowed ? ". Nothing was submitted, because the number of bad rows exceeds "
                             "--max-rejected %" PRIu64
                           : ". Nothing was submitted; use --max-rejected N to set bad rows aside",
                   allowed);
    return report_input_error(s, line, rest);
}

static int spool_all_rows(struct slicer *s, int fd)
{
    struct import *im = s->im;
    for (uint64_t count = 1;; count++) {
        struct row row;
        int status = 0, error = rows_next(&s->reader, &row);
        if (error == MUSTER_ENOTFOUND)
            return spool_slice_as_job(s) ? 0 : import_report_spool_error(im);
        if (error)
            status = error == MUSTER_EINVAL ? write_rejected_row_or_fail(s, &row)
                                            : report_input_error(s, "", "");
        else if (!add_row_to_slice(s, &row))
            status = import_report_spool_error(im);
        if (status)
            return status;
        if (count % ROWS_PER_REDRAW == 0)
            progress_show(&im->progress, (uint64_t)lseek(fd, 0, SEEK_CUR), count, "rows checked",
                          clock_ms());
    }
}

static void print_reader_remark(void *user, const char *text)
{
    const struct import *im = user;
    if (!im->rereading)
        cli_remark(im->cli, "%s: %s", im->name, text);
}

static bool start_with_empty_spools(struct import *im, uint32_t max_payload)
{
    im->rows = im->jobs = im->rejected = 0;
    im->slicing = (struct slicing){.max_payload = max_payload};
    im->former = (struct slicing){.max_payload = FORMER_MAX_PAYLOAD};
    spool_close(&im->args);
    spool_close(&im->texts);
    bool needs_texts = im->values->submit.wait && !im->values->each;
    return spool_open(&im->args) && (!needs_texts || spool_open(&im->texts));
}

int import_read_into_spool(struct import *im, int fd, uint32_t max_payload)
{
    struct stat about;
    struct slicer s = {.im = im};
    if (!start_with_empty_spools(im, max_payload))
        return import_report_spool_error(im);
    im->reading.max_bytes = max_row_bytes(&im->slicing);
    im->reading.say = print_reader_remark;
    im->reading.user = im;
    buf_init(&s.rows, SIZE_MAX);
    buf_init(&s.args, SIZE_MAX);
    bool sized = fstat(fd, &about) == 0 && S_ISREG(about.st_mode);
    progress_begin(&im->progress, true, sized ? (uint64_t)about.st_size : 0, clock_ms());
    int error = rows_open(&s.reader, fd, &im->reading);
    im->reading.delimiter = s.reader.options.delimiter;
    int status = error ? report_input_error(&s, "", "") : spool_all_rows(&s, fd);
    progress_clear(&im->progress);
    rows_close(&s.reader);
    buf_fini(&s.rows);
    buf_fini(&s.args);
    finish_source_hash(im, &im->slicing);
    finish_source_hash(im, &im->former);
    return status ? status : spool_rewind(&im->args) ? 0 : import_report_spool_error(im);
}
