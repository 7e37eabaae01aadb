/* queues_file.c: the file has a header, the columns, and sections with some figures of every row.
 * Files of another version or machine have a different header, and are renamed. */
#include "client/web/history/queues_file.h"

#include <errno.h>
#include <fcntl.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/base/crc32c.h"
#include "proto/base/os/file.h"
#include "proto/base/os/log_line.h"

#define VERSION 1
#define MAGIC   "muster history\n"

struct header {
    char magic[sizeof MAGIC];
    uint32_t version, figures, columns;
    uint32_t spans[QUEUE_HISTORY_SPANS][2];
    uint32_t check;
};

#define COLUMNS_AT sizeof(struct header)
#define ROWS_AT    (COLUMNS_AT + sizeof(struct queue_history_column) * QUEUE_HISTORY_COLUMNS)
#define ROW_HEAD   offsetof(struct stored_row, figures)

/* The header describes only the first section. Releases that do not know the second one cut it off,
 * and keep the rest. */
#define SECTIONS 2
static const struct section {
    size_t first, count; /* figures */
} sections[SECTIONS] = {{0, QUEUE_HISTORY_blocked},
                        {QUEUE_HISTORY_blocked, QUEUE_HISTORY_FIGURES - QUEUE_HISTORY_blocked}};

struct stored_row {
    uint64_t step;
    uint32_t used, check;
    float figures[QUEUE_HISTORY_COLUMNS * QUEUE_HISTORY_FIGURES]; /* the section's, by column */
};

static size_t section_bytes_per_cell(const struct section *s)
{
    return s->count * sizeof(float);
}

static size_t row_offset(const struct section *section, size_t row)
{
    size_t at = ROWS_AT, align = _Alignof(struct stored_row);
    for (const struct section *s = sections; s <= section; s++) {
        size_t bytes =
            (ROW_HEAD + QUEUE_HISTORY_COLUMNS * section_bytes_per_cell(s) + align - 1) & -align;
        at += bytes * (s < section ? QUEUE_HISTORY_STEPS : row);
    }
    return at;
}

static struct header make_header(void)
{
    struct header header = {MAGIC, VERSION, QUEUE_HISTORY_blocked, QUEUE_HISTORY_COLUMNS, {{0}}, 0};
    for (int i = 0; i < QUEUE_HISTORY_SPANS; i++) {
        header.spans[i][0] = queue_history_spans[i].step_s;
        header.spans[i][1] = queue_history_spans[i].steps;
    }
    header.check = crc32c(0, &header, offsetof(struct header, check));
    return header;
}

static uint32_t column_checksum(const struct queue_history_column *column)
{
    uint32_t crc = crc32c(0, column, offsetof(struct queue_history_column, check));
    return crc32c(crc, column->name, sizeof column->name);
}

static uint32_t row_checksum(const struct stored_row *row, const struct section *s)
{
    uint32_t crc = crc32c(0, row, offsetof(struct stored_row, check));
    return crc32c(crc, row->figures, row->used * section_bytes_per_cell(s));
}

/* ---- the file ---- */

void queue_history_file_fini(struct queue_history_file *f)
{
    if (f->fd >= 0)
        (void)close(f->fd);
    free(f->path);
    *f = (struct queue_history_file){.fd = -1};
}

/* Logs why the file cannot be used, and closes it. From then on, the history is only in memory. */
static void continue_without_file(struct queue_history_file *f, const char *why)
{
    log_line("warn", "cannot use %s: %s; its history will be lost when this process exits", f->path,
             why);
    queue_history_file_fini(f);
}

void queue_history_file_init(struct queue_history_file *f, const char *dir, const char *name)
{
    *f = (struct queue_history_file){.fd = -1};
    if (!dir || asprintf(&f->path, "%s/%s", dir, name) < 0)
        f->path = NULL;
    else if (file_make_data_directory(dir) && errno != EEXIST)
        continue_without_file(f, strerror(errno));
}

static bool write_at(struct queue_history_file *f, const void *data, size_t bytes, size_t at)
{
    ssize_t written = pwrite(f->fd, data, bytes, (off_t)at);
    if (written == (ssize_t)bytes) {
        f->failing = false;
        return true;
    }
    if (!f->failing)
        log_line("warn", "cannot write %s: %s", f->path,
                 written < 0 ? strerror(errno) : "the disk is full");
    f->failing = true;
    return false;
}

static bool read_at(const struct queue_history_file *f, void *data, size_t bytes, size_t at)
{
    return pread(f->fd, data, bytes, (off_t)at) == (ssize_t)bytes;
}

/* ---- reading ---- */

static bool has_valid_name(const struct queue_history_column *column)
{
    struct slice queue = queue_history_queue_of(column);
    return name_valid(queue) &&
           (queue.len == column->length || name_valid(queue_history_kind_of(column)));
}

/* Reads a column, and clears it unless it is valid. Returns false if it is damaged; a part of the
 * file that was never written is not damage. */
static bool read_column(const struct queue_history_file *f, struct queue_history_column *column,
                        size_t at)
{
    bool there = read_at(f, column, sizeof *column, at);
    bool valid = there && column->check == column_checksum(column) &&
                 column->length <= sizeof column->name && has_valid_name(column);
    bool hole = !there || (!column->length && !column->check);
    if (!valid)
        *column = (struct queue_history_column){0};
    return valid || hole;
}

/* Reads one section of a row, and returns false if it is damaged. The first section determines the
 * row's step; figures that a later section lacks for that step become NAN. */
static bool read_row_section(const struct queue_history_file *f, struct queue_history_row *row,
                             const struct section *s, size_t at)
{
    struct stored_row stored;
    bool hole = !read_at(f, &stored, ROW_HEAD, at) || (!stored.step && !stored.check);
    bool valid =
        !hole && stored.used <= QUEUE_HISTORY_COLUMNS &&
        read_at(f, stored.figures, stored.used * section_bytes_per_cell(s), at + ROW_HEAD) &&
        stored.check == row_checksum(&stored, s);
    if (s == sections) {
        row->step = valid ? stored.step : 0;
        row->used = valid ? stored.used : 0;
    }
    size_t known = valid && stored.step == row->step ? stored.used * s->count : 0;
    for (size_t i = 0; i < row->used * s->count; i++)
        row->cells[i / s->count].figures[s->first + i % s->count] =
            i < known ? stored.figures[i] : NAN;
    return valid || hole;
}

static void read_columns_and_rows(const struct queue_history_file *f, struct queue_history *h)
{
    size_t damaged = 0;
    for (size_t i = 0; i < QUEUE_HISTORY_COLUMNS; i++)
        if (!read_column(f, &h->columns[i], COLUMNS_AT + i * sizeof h->columns[0]))
            damaged++;
    for (size_t i = 0; i < QUEUE_HISTORY_STEPS; i++)
        for (const struct section *s = sections; s < sections + SECTIONS; s++)
            if (!read_row_section(f, &h->rows[i], s, row_offset(s, i)))
                damaged++;
    if (damaged)
        log_line("warn", "%s: skipped %zu corrupt section(s)", f->path, damaged);
}

/* ---- opening ---- */

/* Keeps the old file next to the new one, in case someone needs it. */
static bool move_file_aside(struct queue_history_file *f, const char *why)
{
    char *aside;
    if (asprintf(&aside, "%s.old", f->path) < 0)
        return false;
    bool moved = rename(f->path, aside) == 0;
    if (moved)
        log_line("warn", "%s %s and was renamed to %s; starting a new file", f->path, why, aside);
    free(aside);
    (void)close(f->fd);
    f->fd = -1;
    return moved;
}

/* Returns why the file's content cannot be used; NULL: it is valid or empty. */
static const char *describe_header_fault(const struct queue_history_file *f,
                                         const struct stat *info)
{
    struct header header = {0}, ours = make_header();
    if (info->st_size == 0)
        return NULL;
    if (!read_at(f, &header, sizeof header, 0) || memcmp(header.magic, MAGIC, sizeof MAGIC) != 0)
        return "is not a muster web history file";
    if (header.check != crc32c(0, &header, offsetof(struct header, check)))
        return "is corrupt";
    return memcmp(&header, &ours, sizeof ours) == 0 ? NULL : "is from another version";
}

/* Returns 0, EWOULDBLOCK (another process uses it), or an errno. */
static int open_and_lock(struct queue_history_file *f, struct stat *ret)
{
    /* O_NONBLOCK, because opening a pipe would wait for a reader */
    f->fd = open(f->path, O_RDWR | O_CREAT | O_CLOEXEC | O_NONBLOCK, 0600);
    if (f->fd < 0 || flock(f->fd, LOCK_EX | LOCK_NB) || fstat(f->fd, ret))
        return errno;
    return S_ISREG(ret->st_mode) ? 0 : EINVAL;
}

bool queue_history_file_load(struct queue_history_file *f, struct queue_history *h)
{
    struct header header = make_header();
    struct stat info = {0};
    const char *fault = NULL;
    if (!f->path || f->fd >= 0)
        return true;
    int error = open_and_lock(f, &info);
    if (error == EWOULDBLOCK) {
        if (!f->warned_locked)
            log_line(
                "warn",
                "%s is in use by another muster web process; history is unavailable until it exits",
                f->path);
        f->warned_locked = true;
        (void)close(f->fd);
        f->fd = -1;
        return false;
    }
    if (!error)
        fault = describe_header_fault(f, &info);
    if (fault)
        error = move_file_aside(f, fault) ? open_and_lock(f, &info) : errno;
    if (error) {
        continue_without_file(f, error == EINVAL ? "not a regular file" : strerror(error));
        return true;
    }
    read_columns_and_rows(f, h);
    off_t end = (off_t)row_offset(&sections[SECTIONS - 1], QUEUE_HISTORY_STEPS);
    if (info.st_size > end)
        (void)!ftruncate(f->fd, end);
    (void)write_at(f, &header, sizeof header, 0);
    return true;
}

/* ---- writing ---- */

static void write_row(struct queue_history_file *f, struct queue_history *h, uint32_t at)
{
    const struct queue_history_row *row = &h->rows[at];
    struct stored_row stored = {.step = row->step, .used = row->used};
    for (const struct section *s = sections; s < sections + SECTIONS; s++) {
        for (size_t c = 0; c < row->used; c++)
            memcpy(&stored.figures[c * s->count], &row->cells[c].figures[s->first],
                   section_bytes_per_cell(s));
        stored.check = row_checksum(&stored, s);
        (void)write_at(f, &stored, ROW_HEAD + row->used * section_bytes_per_cell(s),
                       row_offset(s, at));
    }
}

/* Columns are written before rows. After a crash in between, a row may have unknown cells, but none
 * that seem to belong to another queue. */
void queue_history_file_write_changes(struct queue_history_file *f, struct queue_history *h)
{
    if (f->fd < 0)
        return;
    for (size_t i = 0; i < QUEUE_HISTORY_COLUMNS; i++) {
        struct queue_history_column *column = &h->columns[i];
        if (!h->renamed[i])
            continue;
        column->check = column_checksum(column);
        h->renamed[i] = !write_at(f, column, sizeof *column, COLUMNS_AT + i * sizeof *column);
    }
    for (int i = 0; i < QUEUE_HISTORY_SPANS; i++)
        write_row(f, h, queue_history_row_index(&queue_history_spans[i], h->now_s));
}
