/* rejected.c: the file of rejected rows: CSV with the columns line, error and row. */
#include <errno.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/cli/import/import.h"
#include "client/cli/jobs/batch_wait.h"
#include "client/lib/reply_fields.h"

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

static int reject_result(void *user, struct slice member)
{
    struct collector *c = user;
    struct slice result = field_value(member, "result"), entry;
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

int import_reject_results(struct import *im)
{
    return batch_read_results(im->cli, im->batch, reject_result, &(struct collector){.im = im});
}
