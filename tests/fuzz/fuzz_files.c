/* fuzz_files.c: files that muster writes and reads again. The first byte says which: the m(anifest)
 * of a backup, the w(rite-ahead log), or muster web's c(alendar) or h(istory of queues). Checksums
 * are made right, so that the readers go on. */
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "broker/store/backup/manifest.h"
#include "broker/store/engine/files.h"
#include "broker/store/wal/wal_file.h"
#include "client/web/history/calendar_file.h"
#include "client/web/history/queues_file.h"
#include "proto/base/compare.h"
#include "proto/base/crc32c.h"
#include "tests/fuzz/fuzz.h"

#define NOW_S 1700000000ull

/* Moves up to `size` bytes from the input into the object. If the input is shorter, the rest of the
 * object is unchanged. */
static void read_bytes(struct slice *input, void *object, size_t size)
{
    size_t len = min_u64(input->len, size);
    if (len)
        memcpy(object, input->data, len);
    slice_skip(input, len);
}

/* Returns the path of a new file, which ends with the checksum as text or as bytes. */
static const char *write_with_checksum(const char *name, struct slice content,
                                       struct slice checksum)
{
    const char *path = fuzz_unlinked_temp_path(name);
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    CHECK(write(fd, content.data, content.len) == (ssize_t)content.len);
    CHECK(write(fd, checksum.data, checksum.len) == (ssize_t)checksum.len);
    close(fd);
    return path;
}

static void fuzz_manifest(struct slice text)
{
    char check[32], why[256] = "", again[MANIFEST_BYTES];
    struct manifest manifest;
    snprintf(check, sizeof check, "check %08x\n", crc32c(0, text.data, text.len));
    write_with_checksum(MANIFEST_FILE, text, slice_str(check));
    int error = manifest_read(&manifest, fuzz_temp_folder(), why, sizeof why);
    if (error)
        CHECK((error == MUSTER_EDAMAGED || error == MUSTER_ENEWER) && *why);
    else
        CHECK(manifest_format(&manifest, again) > text.len && !memcmp(again, text.data, text.len));
}

/* Each line of the input becomes a record of the log. Its first three bytes give the record's
 * block, its round, and how many more blocks it claims than its changes fill. The changes
 * follow. */
static void fuzz_wal(struct slice input)
{
    static uint8_t record[WAL_BYTES];
    const struct wal_round round = {.file = 7, .number = 2};
    int fd = open(fuzz_unlinked_temp_path(WAL_FILE), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    CHECK(ftruncate(fd, WAL_BYTES) == 0);
    while (input.len) {
        struct slice line = fuzz_read_line(&input);
        size_t block = (size_t)(int8_t)fuzz_read_byte(&line); /* negative: from the end */
        off_t at = (off_t)(block * WAL_BLOCK_BYTES % WAL_BYTES);
        column_put_u64(record, 1, round.file);
        column_put_u64(record, 2, fuzz_read_byte(&line));
        size_t claimed = (size_t)fuzz_read_byte(&line) * WAL_BLOCK_BYTES;
        size_t len = min_u64(line.len, WAL_CHANGES_MAX);
        memset(record + WAL_HEAD_BYTES + len, 0, claimed);
        read_bytes(&line, record + WAL_HEAD_BYTES, len);
        column_put_u32(record, 1, (uint32_t)(len + claimed));
        column_put_u32(record, 0, crc32c(0, record + 4, WAL_HEAD_BYTES - 4 + len + claimed));
        CHECK(pwrite(fd, record, WAL_HEAD_BYTES + len, at) > 0);
    }
    close(fd);
    struct buf changes;
    char why[256] = "";
    buf_init(&changes, WAL_BYTES);
    bool torn;
    int error = wal_file_read(fuzz_temp_folder(), round, &changes, &torn, why, sizeof why);
    CHECK(!error || (error == MUSTER_EDAMAGED && *why));
    buf_fini(&changes);
}

static void fuzz_verdict_calendar_file(struct slice content)
{
    struct calendar calendar, again;
    uint32_t check = crc32c(0, content.data, content.len);
    calendar_init(&calendar);
    calendar_init(&again);
    calendar_load(&calendar,
                  write_with_checksum("calendar", content, slice_of(&check, sizeof check)));
    const char *path = fuzz_unlinked_temp_path("calendar");
    calendar_save(&calendar, path);
    calendar_load(&again, path);
    size_t cursor = 0;
    for (struct calendar_entry *e; (e = strmap_next(&calendar.entries, &cursor));) {
        const struct calendar_entry *twin = calendar_find_or_add(&again, slice_str(e->name), false);
        json_t *shown = calendar_schedule_days_json(e, NULL, NOW_S * 1000);
        json_t *twin_shown = twin ? calendar_schedule_days_json(twin, NULL, NOW_S * 1000) : NULL;
        CHECK(shown && (!e->since_ms || json_equal(shown, twin_shown)));
        json_decref(shown);
        json_decref(twin_shown);
        calendar_drop_old_cells(e, NOW_S * 1000);
        calendar_clear_verdicts_from(e, NOW_S * 1000);
    }
    calendar_fini(&calendar);
    calendar_fini(&again);
}

/* The history's memory is reused, since allocating 13 MB for each input would take most of the
 * time. Opening the file resets each row and column. */
static struct queue_history *open_history(struct queue_history_file *file)
{
    static struct queue_history history;
    if (!history.rows)
        CHECK(queue_history_init(&history) == 0);
    strmap_fini(&history.names);
    history = (struct queue_history){.rows = history.rows, .columns = history.columns, .used = 1};
    queue_history_file_init(file, fuzz_temp_folder(), "history");
    CHECK(queue_history_file_load(file, &history) && queue_history_rebuild_index(&history) == 0);
    return &history;
}

/* Lets the real writer store any column and any row. Returns the row. */
static struct queue_history_row *write_fuzzed_row(struct queue_history_file *file,
                                                  struct queue_history *history,
                                                  struct slice *input)
{
    struct queue_history_row *row =
        &history->rows[queue_history_row_index(queue_history_spans, NOW_S)];
    uint32_t at = fuzz_read_byte(input) * 2u % QUEUE_HISTORY_COLUMNS;
    struct queue_history_column *column = &history->columns[at];
    struct slice name = fuzz_read_line(input);
    column->length = (uint32_t)name.len;
    read_bytes(&name, column->name, sizeof column->name);
    read_bytes(input, &column->since_s, sizeof column->since_s);
    memset(row, 0, sizeof *row);
    read_bytes(input, &row->step, sizeof row->step);
    row->used = fuzz_read_byte(input) * 2u % QUEUE_HISTORY_COLUMNS + 1;
    read_bytes(input, row->cells, row->used * sizeof *row->cells);
    history->renamed[at] = true;
    history->now_s = NOW_S;
    queue_history_file_write_changes(file, history);
    return row;
}

/* What is left of the input is an offset, and bytes to be written there. */
static void fuzz_history(struct slice input)
{
    struct queue_history_file file;
    uint32_t offset = 0;
    (void)fuzz_unlinked_temp_path("history");
    struct queue_history_row *row = write_fuzzed_row(&file, open_history(&file), &input);
    const struct queue_history_row written = *row;
    memset(row, 0, sizeof *row);
    read_bytes(&input, &offset, 3);
    CHECK(pwrite(file.fd, input.data, input.len, offset) == (ssize_t)input.len);
    queue_history_file_fini(&file);

    struct queue_history *history = open_history(&file);
    CHECK(input.len || !written.step ||
          slice_eq(slice_of(row, sizeof *row), slice_of(&written, sizeof written)));
    queue_history_begin_sample(history, NOW_S + 10);
    queue_history_add(history, slice_str("mail"), &written.cells[0]);
    queue_history_update_coarse_row(history);
    queue_history_file_fini(&file);
}

void fuzz(struct slice input)
{
    uint8_t which = fuzz_read_byte(&input);
    if (which == 'm')
        fuzz_manifest(input);
    else if (which == 'w')
        fuzz_wal(input);
    else if (which == 'c')
        fuzz_verdict_calendar_file(input);
    else if (which == 'h')
        fuzz_history(input);
}
