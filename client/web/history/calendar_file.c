/* calendar_file.c: the file has a line that identifies it, the schedules with their cells as in
 * memory, and a checksum of everything. */
#include "client/web/history/calendar_file.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "proto/base/buf.h"
#include "proto/base/crc32c.h"
#include "proto/base/os/file.h"
#include "proto/base/os/log_line.h"

#define MAGIC     "muster calendar 2\n"
#define MAGIC_1   "muster calendar 1\n" /* its cells have padding in place of `completed` */
#define MAGIC_LEN (sizeof MAGIC - 1)
#define FILE_MAX  ((size_t)256 << 20)

struct record {
    uint64_t since_ms, read_ms;
    uint32_t count;
    char name[NAME_MAX_BYTES + 1];
};

/* ---- writing ---- */

static void serialize_calendar(const struct calendar *c, struct buf *out)
{
    size_t cursor = 0;
    (void)buf_append(out, MAGIC, MAGIC_LEN);
    for (const struct calendar_entry *e; (e = strmap_next(&c->entries, &cursor));) {
        struct record record = {.since_ms = e->since_ms, .read_ms = e->read_ms, .count = e->count};
        (void)snprintf(record.name, sizeof record.name, "%s", e->name);
        if (!e->since_ms)
            continue;
        (void)buf_append(out, &record, sizeof record);
        if (e->count)
            (void)buf_append(out, e->cells, e->count * sizeof *e->cells);
    }
    uint32_t check = crc32c(0, buf_slice(out).data, buf_slice(out).len);
    (void)buf_append(out, &check, sizeof check);
}

void calendar_save(const struct calendar *c, const char *path)
{
    struct buf out;
    buf_init(&out, FILE_MAX);
    serialize_calendar(c, &out);
    if (!file_replace(path, &out, false))
        log_line("warn", "cannot write %s: %s", path, strerror(errno));
    buf_fini(&out);
}

/* ---- reading ---- */

static bool read_file(const char *path, struct buf *ret)
{
    char part[65536];
    size_t bytes;
    FILE *file = fopen(path, "rbe");
    if (!file)
        return false;
    while ((bytes = fread(part, 1, sizeof part, file)) > 0 && !buf_append(ret, part, bytes))
        ;
    bool valid = feof(file) && !ret->error;
    (void)fclose(file);
    return valid;
}

static bool load_schedule_record(struct calendar *c, struct slice *left, bool first_format)
{
    struct record record;
    if (left->len < sizeof record)
        return false;
    memcpy(&record, left->data, sizeof record);
    size_t bytes = record.count * sizeof(struct calendar_cell);
    *left = slice_of(left->data + sizeof record, left->len - sizeof record);
    record.name[NAME_MAX_BYTES] = '\0';
    if (left->len < bytes)
        return false;
    struct calendar_entry *e = calendar_find_or_add(c, slice_str(record.name), true);
    if (e && calendar_load_cells(e, left->data, record.count) == 0) {
        e->since_ms = record.since_ms;
        e->read_ms = record.read_ms;
        for (uint32_t i = 0; first_format && i < e->count; i++)
            e->cells[i].completed = 0;
    }
    slice_skip(left, bytes);
    return true;
}

void calendar_load(struct calendar *c, const char *path)
{
    struct buf text;
    uint32_t check = 0;
    buf_init(&text, FILE_MAX);
    if (read_file(path, &text)) {
        struct slice all = buf_slice(&text);
        bool valid = all.len >= MAGIC_LEN + sizeof check;
        bool first_format = valid && !memcmp(all.data, MAGIC_1, MAGIC_LEN);
        valid = first_format || (valid && !memcmp(all.data, MAGIC, MAGIC_LEN));
        if (valid)
            memcpy(&check, all.data + all.len - sizeof check, sizeof check);
        if (valid && check == crc32c(0, all.data, all.len - sizeof check)) {
            all = slice_of(all.data + MAGIC_LEN, all.len - MAGIC_LEN - sizeof check);
            while (all.len && load_schedule_record(c, &all, first_format))
                ;
        } else {
            log_line("warn", "%s is corrupt or was written by another version; starting a new file",
                     path);
        }
    } else if (errno != ENOENT) {
        log_line("warn", "cannot read %s: %s", path, strerror(errno));
    }
    buf_fini(&text);
}
