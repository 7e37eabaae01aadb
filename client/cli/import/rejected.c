/* rejected.c: the file of rejected rows: CSV with the columns line, error and row. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/cli/import/import.h"
#include "client/cli/jobs/job_batch_wait.h"
#include "client/lib/reply_fields.h"
#include "proto/base/text/clean.h"
#include "proto/base/text/words.h"

#define HEADER         "\xef\xbb\xbfline%cerror%crow\n"
#define READ_AND_WRITE 0666u /* for the owner, the group and others */

static int report_write_error(struct import *im)
{
    progress_clear(&im->progress);
    return cli_error(im->cli, MUSTER_EIO,
                     "cannot write %s: %s; use --rejected to choose another file",
                     im->rejected_path, strerror(errno));
}

/* Removes the permissions that the input does not grant, since the file may be from an earlier run,
 * or belong to another group. Returns false with errno. */
static bool restrict_to_input(int fd, mode_t allowed, gid_t input_group)
{
    struct stat file;
    if (fstat(fd, &file) || !S_ISREG(file.st_mode))
        return true; /* --rejected may name a device or a pipe */
    bool favours_group = (allowed & S_IRGRP) && !(allowed & S_IROTH);
    if (favours_group && file.st_gid != input_group && fchown(fd, (uid_t)-1, input_group))
        allowed &= ~(mode_t)S_IRWXG;
    return !(file.st_mode & ~(mode_t)S_IFMT & ~allowed) || !fchmod(fd, file.st_mode & allowed);
}

/* Rejected rows are as private as the input, and those from a pipe are for their owner only. The
 * owner may always write the file, because the next run replaces it. Returns NULL with errno. */
static FILE *open_rejected_file(struct import *im)
{
    mode_t shared = S_ISREG(im->input.st_mode) ? im->input.st_mode & READ_AND_WRITE : 0;
    mode_t mode = shared | S_IRUSR | S_IWUSR;
    int fd = open(im->rejected_path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, mode);
    if (fd < 0)
        return NULL;
    if (!restrict_to_input(fd, mode, im->input.st_gid)) {
        progress_clear(&im->progress);
        cli_remark(im->cli,
                   "cannot make %s as private as the input: %s; use --rejected to choose another "
                   "file",
                   im->rejected_path, strerror(errno));
    }
    FILE *file = fdopen(fd, "w");
    if (!file)
        (void)close(fd);
    return file;
}

/* Writes a quoted cell. A spreadsheet would run text that begins with =, +, - or @ as a formula, so
 * such text gets an apostrophe in front. */
static void write_cell(FILE *out, char delimiter, struct slice text)
{
    size_t first = 0;
    while (first < text.len && text.data[first] <= ' ')
        first++;
    bool formula = first < text.len && strchr("=+-@", text.data[first]);
    fprintf(out, "%c\"%s", delimiter, formula ? "'" : "");
    for (size_t i = 0; i < text.len; i++) {
        if (text.data[i] == '"')
            fputc('"', out);
        fputc(text.data[i], out);
    }
    fputc('"', out);
}

/* The file is meant to open in the spreadsheet that made the input. So it has a byte-order mark,
 * and uses semicolons if the input does. */
int import_record_rejected_row(struct import *im, uint64_t line, struct slice reason,
                               struct slice text)
{
    char delimiter = im->reading.delimiter == ';' ? ';' : ',';
    if (im->keeps_rejected) {
        progress_clear(&im->progress);
        cli_remark(im->cli, "%s: line %" PRIu64 ": %.*s", im->name, line, SLICE_FMT(reason));
        im->rejected++;
        return 0;
    }
    if (!im->rejected_file) {
        im->rejected_file = open_rejected_file(im);
        if (!im->rejected_file)
            return report_write_error(im);
        fprintf(im->rejected_file, HEADER, delimiter, delimiter);
    }
    if (line)
        fprintf(im->rejected_file, "%" PRIu64, line);
    write_cell(im->rejected_file, delimiter, reason);
    write_cell(im->rejected_file, delimiter, text);
    /* A full disk must show before the first job, not when the file is closed. */
    if (fputc('\n', im->rejected_file) == EOF || fflush(im->rejected_file))
        return report_write_error(im);
    im->rejected++;
    return 0;
}

/* Only a regular file with our header is deleted, because --rejected may name a device or, by
 * mistake, some other file. */
void import_delete_old_rejected(struct import *im)
{
    struct stat file;
    char delimiter;
    int length = 0;
    bool regular = !lstat(im->rejected_path, &file) && S_ISREG(file.st_mode);
    FILE *old = regular ? fopen(im->rejected_path, "re") : NULL;
    if (!old)
        return;
    (void)!fscanf(old, HEADER "%n", &delimiter, &delimiter, &length);
    (void)fclose(old);
    if (length && unlink(im->rejected_path))
        cli_remark(im->cli, "cannot delete %s, which is from an earlier run: %s", im->rejected_path,
                   strerror(errno));
}

int import_close_rejected(struct import *im)
{
    FILE *file = im->rejected_file;
    im->rejected_file = NULL;
    return file && fclose(file) ? report_write_error(im) : 0;
}

/* ---- what handlers reject ---- */

struct rejection {
    uint64_t line;
    struct slice error;
};

struct collector {
    struct import *im;
    uint64_t at; /* the key of the record that was last read from the spool of texts */
    uint64_t results, unreadable;
    uint64_t counted; /* rejected rows that results only count, without listing them */
    char first[200];  /* the first unreadable result's job, and why */
};

static int compare_line_numbers(const void *a, const void *b)
{
    const struct rejection *x = a, *y = b;
    return (x->line > y->line) - (x->line < y->line);
}

/* Finds the text of a row that a handler has rejected, and adds the row to the file. Line numbers
 * normally rise, so the spool is rewound only if a handler miscounts. */
static int find_and_write_rejected_row(struct import *im, const struct rejection *one, uint64_t *at)
{
    if (im->texts.file && (!*at || one->line < *at)) {
        if (!spool_rewind(&im->texts))
            return import_report_spool_error(im);
        *at = 0;
    }
    while (im->texts.file && *at < one->line && spool_read_next(&im->texts, at))
        ;
    struct slice text = buf_slice(&im->texts.bytes);
    if (!one->line || *at != one->line || !text.len)
        return import_record_rejected_row(im, one->line, one->error, SLICE_EMPTY);
    uint64_t line = slice_u64_at(text, 0);
    slice_skip(&text, sizeof line);
    return import_record_rejected_row(im, line, one->error, text);
}

/* Returns why the rejected rows of a member's result cannot be read, or NULL if they can. Workers
 * store a result as text if it is too large or not JSON. */
static const char *why_result_unreadable(struct slice member)
{
    struct slice text = field_text(member, "result");
    struct wire_token rejected = field_wire_token(field_value(member, "result"), "rejected");
    if (cut_note_length(text))
        return "the result was truncated; return less data, or use a lower --rows";
    if (text_contains(text, "[not stored: "))
        return "the result was not stored; see the job's log";
    if (text_contains(text, "rejected\":") || text_contains(text, "rejected':"))
        return "the result is not valid JSON; return exactly one JSON object";
    if ((rejected.kind == WIRE_MAP && rejected.count) ||
        (rejected.kind == WIRE_STR && rejected.bytes.len))
        return "\"rejected\" in the result is not an array";
    return NULL;
}

static int write_member_rejected_rows(void *user, struct slice member)
{
    struct collector *c = user;
    struct slice result = field_value(member, "result"), entry;
    const char *why = why_result_unreadable(member);
    if (why && c->unreadable == 0)
        (void)snprintf(c->first, sizeof c->first, "job %.*s: %s",
                       SLICE_FMT(field_text(member, "id")), why);
    if (why)
        c->unreadable++;
    c->results++;
    c->counted += field_bool(result, "rejected", false) ? 1 : field_number(result, "rejected");
    struct field_list list = field_entries_of(field_value(result, "rejected"));
    struct rejection *all = calloc((size_t)list.count + 1, sizeof *all);
    size_t count = 0;
    if (!all)
        return cli_error(c->im->cli, MUSTER_ENOMEM, "out of memory");
    while (field_list_next(&list, &entry))
        all[count++] = (struct rejection){field_number(entry, "line"), field_text(entry, "error")};
    qsort(all, count, sizeof *all, compare_line_numbers);
    int status = 0;
    for (size_t i = 0; i < count && !status; i++)
        status = find_and_write_rejected_row(c->im, &all[i], &c->at);
    free(all);
    return status;
}

int import_collect_rejected_rows(struct import *im, bool all_completed)
{
    struct collector c = {.im = im};
    int status = job_batch_fetch_results(im->cli, im->batch, write_member_rejected_rows, &c);
    if (!status && all_completed && c.results < im->jobs)
        cli_remark(im->cli,
                   "%" PRIu64 " result%s not kept, so rejected rows may be missing; --each keeps "
                   "results only with --wait, --then or --keep-result",
                   im->jobs - c.results, im->jobs - c.results == 1 ? " was" : "s were");
    if (c.counted)
        cli_remark(im->cli, "the results report %" PRIu64 " rejected row%s, but give no details",
                   c.counted, c.counted == 1 ? "" : "s");
    if (status || !c.unreadable)
        return status;
    return cli_error_code(im->cli, EXIT_JOBS, "invalid_result",
                          "cannot read %" PRIu64 " result%s, so rejected rows may be missing; %s",
                          c.unreadable, c.unreadable == 1 ? "" : "s", c.first);
}
