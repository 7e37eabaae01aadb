/* rejected.c: the file of rejected rows: CSV with the columns line, error and row. */
#include <errno.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/cli/import/import.h"
#include "client/cli/jobs/job_batch_wait.h"
#include "client/lib/reply_fields.h"
#include "proto/base/text/words.h"

#define HEADER "\xef\xbb\xbfline%cerror%crow\n"

static int refuse_file(struct import *im)
{
    progress_clear(&im->progress);
    return cli_error(im->cli, MUSTER_EIO, "cannot write %s: %s; --rejected names another file",
                     im->rejected_path, strerror(errno));
}

/* Spreadsheets take a cell for a formula by its first character, but not after an apostrophe. */
static void put_cell(FILE *out, char delimiter, struct slice text)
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

/* It has a byte-order mark, and semicolons if the input has, for the spreadsheet that made that. */
int import_reject(struct import *im, uint64_t line, struct slice reason, struct slice text)
{
    char delimiter = im->reading.delimiter == ';' ? ';' : ',';
    if (im->keeps_rejected) {
        progress_clear(&im->progress);
        cli_remark(im->cli, "%s: line %" PRIu64 ": %.*s", im->name, line, SLICE_FMT(reason));
        im->rejected++;
        return 0;
    }
    if (!im->rejected_file) {
        im->rejected_file = fopen(im->rejected_path, "we");
        if (!im->rejected_file)
            return refuse_file(im);
        fprintf(im->rejected_file, HEADER, delimiter, delimiter);
    }
    if (line)
        fprintf(im->rejected_file, "%" PRIu64, line);
    put_cell(im->rejected_file, delimiter, reason);
    put_cell(im->rejected_file, delimiter, text);
    /* A full disk must show before the first job, not when the file is closed. */
    if (fputc('\n', im->rejected_file) == EOF || fflush(im->rejected_file))
        return refuse_file(im);
    im->rejected++;
    return 0;
}

/* --rejected may also name a device, or by mistake a file that is not ours. */
void import_rejected_none(struct import *im)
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

int import_rejected_end(struct import *im)
{
    return im->rejected_file && fclose(im->rejected_file) ? refuse_file(im) : 0;
}

/* ---- what handlers reject ---- */

struct rejection {
    uint64_t line;
    struct slice error;
};

struct collector {
    struct import *im;
    uint64_t at; /* the key of the text that was read last */
    uint64_t results, unreadable;
    uint64_t counted; /* rows that results give only as a number */
    char first[200];  /* the first unreadable result's job, and why */
};

static int by_line(const void *a, const void *b)
{
    const struct rejection *x = a, *y = b;
    return (x->line > y->line) - (x->line < y->line);
}

/* Lines rise, unless a handler miscounts. */
static int reject_one(struct import *im, const struct rejection *one, uint64_t *at)
{
    if (im->texts.file && (!*at || one->line < *at)) {
        if (!spool_rewind(&im->texts))
            return import_spool_error(im);
        *at = 0;
    }
    while (im->texts.file && *at < one->line && spool_get(&im->texts, at))
        ;
    struct slice text = buf_slice(&im->texts.bytes);
    if (!one->line || *at != one->line || !text.len)
        return import_reject(im, one->line, one->error, SLICE_EMPTY);
    uint64_t line = slice_u64_at(text, 0);
    slice_skip(&text, sizeof line);
    return import_reject(im, line, one->error, text);
}

/* Says why a result may have rejected rows that cannot be read, or returns NULL. Workers store what
 * is too large or not JSON as text. */
static const char *why_unreadable(struct slice member)
{
    struct slice text = field_text(member, "result");
    struct wire_token rejected = field_token(field_value(member, "result"), "rejected");
    if (text_contains(text, "[cut: the output had "))
        return "it was cut; return less, or import fewer --rows in a job";
    if (text_contains(text, "[not stored: "))
        return "it was not stored; see the job's log";
    if (text_contains(text, "rejected\":") || text_contains(text, "rejected':"))
        return "it is not JSON; return nothing but one JSON object";
    if ((rejected.kind == WIRE_MAP && rejected.count) ||
        (rejected.kind == WIRE_STR && rejected.bytes.len))
        return "its \"rejected\" is not an array";
    return NULL;
}

static int reject_result(void *user, struct slice member)
{
    struct collector *c = user;
    struct slice result = field_value(member, "result"), entry;
    const char *why = why_unreadable(member);
    if (why && !c->unreadable++)
        (void)snprintf(c->first, sizeof c->first, "job %.*s: %s",
                       SLICE_FMT(field_text(member, "id")), why);
    c->results++;
    c->counted += field_number(result, "rejected") + field_bool(result, "rejected", false);
    struct field_list list = field_entries_of(field_value(result, "rejected"));
    struct rejection *all = calloc((size_t)list.count + 1, sizeof *all);
    size_t count = 0;
    if (!all)
        return cli_error(c->im->cli, MUSTER_ENOMEM, "out of memory");
    while (field_list_next(&list, &entry))
        all[count++] = (struct rejection){field_number(entry, "line"), field_text(entry, "error")};
    qsort(all, count, sizeof *all, by_line);
    int status = 0;
    for (size_t i = 0; i < count && !status; i++)
        status = reject_one(c->im, &all[i], &c->at);
    free(all);
    return status;
}

int import_reject_results(struct import *im, bool all_completed)
{
    struct collector c = {.im = im};
    int status = job_batch_fetch_results(im->cli, im->batch, reject_result, &c);
    if (!status && all_completed && c.results < im->jobs)
        cli_remark(im->cli,
                   "%" PRIu64 " results were not kept, so the rows that they reject are "
                   "unknown; --each keeps them only with --wait, --then or --keep-result",
                   im->jobs - c.results);
    if (c.counted)
        cli_remark(im->cli, "the results count %" PRIu64 " rejected rows, but do not list them",
                   c.counted);
    if (status || !c.unreadable)
        return status;
    return cli_error_code(im->cli, EXIT_JOBS, "invalid_result",
                          "cannot read %" PRIu64 " result%s, so rejected rows may be missing; %s",
                          c.unreadable, c.unreadable == 1 ? "" : "s", c.first);
}
