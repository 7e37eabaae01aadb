/* fuzz_store.c: what the broker finds in its store. The first byte says what follows:
 *
 * r  a sort of record (one byte) and its content, which is decoded and encoded again
 * e  edits to the rows of a small store, whose checksums are then made right
 * w  a write set from the log in PostgreSQL, which is applied to that store
 *
 * A changed store is verified, opened, booted, read and written. These steps may call it damaged
 * only if --verify does. The store that --salvage rebuilds from it must pass them all. */
#include <stdio.h>

#include "broker/run/boot_schedules.h"
#include "broker/store/backup/verify.h"
#include "broker/store/engine/write_set.h"
#include "broker/store/salvage/rebuild.h"
#include "proto/base/compare.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/small_store.h"
#include "tests/fuzz/store_exercise.h"
#include "tests/lib/store_mem.h"

#define MAX_BYTES (1 << 20)
#define EDITS_MAX 8

/* ---- single records ---- */

/* Each recode function returns false if the record is damaged, and otherwise encodes it again in
 * exactly the room that its writer reserves. */
#define RECODE(name, type, bound)                                                                  \
    static bool recode_##name(struct dec d, struct slice *ret)                                     \
    {                                                                                              \
        struct type r = {0};                                                                       \
        if (!name##_decode(&d, &r))                                                                \
            return false;                                                                          \
        struct enc e = {malloc(bound)};                                                            \
        ret->data = e.at;                                                                          \
        name##_encode(&e, &r);                                                                     \
        ret->len = (size_t)(e.at - ret->data);                                                     \
        return true;                                                                               \
    }
#define RECORDS(X)                                                                                 \
    X(attempt, attempt, attempt_bound(&r))                                                         \
    X(lane, lane_record, lane_bound(&r))                                                           \
    X(queue, queue_record, QUEUE_BOUND)                                                            \
    X(client, client_record, CLIENT_BOUND)                                                         \
    X(key, key_record, KEY_BOUND)                                                                  \
    X(parked, parked_record, PARKED_BOUND)                                                         \
    X(done, done_row, done_bound(&r))                                                              \
    X(worker, boot_worker, worker_bound(r.name))                                                   \
    X(schedule, schedule_record, schedule_bound(&r))                                               \
    X(schedule_state, schedule_state, schedule_state_bound(&r))                                    \
    X(group, group_record, GROUP_BOUND)                                                            \
    X(flow_index, flow_index_record, FLOW_INDEX_BOUND)                                             \
    X(stopping, stopping_record, STOPPING_BOUND)
RECORDS(RECODE)

static bool recode_job(struct dec d, struct slice *ret)
{
    struct record r;
    if (!job_decode(&d, &r))
        return false;
    struct enc e = {malloc(job_bound(&r.spec))};
    ret->data = e.at;
    job_encode(&e, &r.head, &r.spec);
    ret->len = (size_t)(e.at - ret->data);
    return true;
}

static void check_record_round_trip(struct slice input)
{
#define ENTRY(name, type, bound) recode_##name,
    static bool (*const sorts[])(struct dec, struct slice *) = {recode_job, RECORDS(ENTRY)};
    size_t sort = fuzz_read_byte(&input) % (sizeof sorts / sizeof *sorts);
    struct slice once, twice;
    if (!sorts[sort](dec_of(input), &once))
        return;
    CHECK(sorts[sort](dec_of(once), &twice) && slice_eq(once, twice));
    free((void *)(uintptr_t)once.data);
    free((void *)(uintptr_t)twice.data);
}

/* ---- changing a store ---- */

/* Appends all rows as a write set. Call within a transaction, like the next two. */
static void dump_rows(struct engine *engine, struct buf *out)
{
    buf_init(out, MAX_BYTES);
    for (enum table table = 0; table < TABLE_COUNT; table++) {
        struct cursor c;
        CHECK(cursor_open(&c, engine, table) == 0);
        for (int end = cursor_seek(&c, SLICE_EMPTY); !end; end = cursor_next(&c))
            CHECK(write_set_put(out, table, c.key, c.value) == 0);
        cursor_close(&c);
    }
}

/* Appends the bytes, with `removed` of them at `at` replaced by others. */
static void append_spliced_bytes(struct buf *out, struct slice bytes, size_t at, size_t removed,
                                 struct slice inserted)
{
    at = min_u64(at, bytes.len);
    (void)buf_append(out, bytes.data, at);
    (void)buf_append(out, inserted.data, inserted.len);
    slice_skip(&bytes, min_u64(at + removed, bytes.len));
    CHECK(buf_append(out, bytes.data, bytes.len) == 0);
}

enum { EDIT_DELETES = 1, EDIT_KEY = 2 }; /* both: moves the row; EDIT_KEY alone: copies it */

/* An edit has a byte each for table, row, flags, offset, and how many bytes to remove and to insert
 * there; then those to insert. */
static void apply_fuzzed_row_edit(struct engine *engine, struct slice *input)
{
    enum table table = fuzz_read_byte(input) % TABLE_COUNT;
    unsigned row = fuzz_read_byte(input) % 32, flags = fuzz_read_byte(input) % 4;
    size_t at = fuzz_read_byte(input), removed = fuzz_read_byte(input);
    size_t len = fuzz_read_byte(input);
    struct slice inserted = slice_of(input->data, min_u64(len, input->len));
    slice_skip(input, inserted.len);

    struct cursor c;
    CHECK(cursor_open(&c, engine, table) == 0);
    int missing = cursor_seek(&c, SLICE_EMPTY);
    while (!missing && row--)
        missing = cursor_next(&c);
    struct buf key, value;
    buf_init(&key, MAX_BYTES);
    buf_init(&value, MAX_BYTES);
    struct slice old_key = missing ? slice_of("", 0) : c.key;
    struct slice old = missing ? slice_of("\1\0\0\0\0", FRAME_OVERHEAD) : c.value;
    bool of_key = flags & EDIT_KEY;
    append_spliced_bytes(&key, old_key, at, of_key ? removed : 0, of_key ? inserted : SLICE_EMPTY);
    append_spliced_bytes(&value, old, FRAME_OVERHEAD + at, of_key ? 0 : removed,
                         of_key ? SLICE_EMPTY : inserted);
    frame_end(&value, &(struct enc){value.data + value.len}, table, buf_slice(&key));
    if (!missing && flags & EDIT_DELETES)
        CHECK(engine_del(engine, table, old_key) == 0);
    cursor_close(&c);
    if (flags != EDIT_DELETES && key.len && key.len < KEY_BYTES_MAX)
        CHECK(engine_put(engine, table, buf_slice(&key), buf_slice(&value), PUT_SET) == 0);
    buf_fini(&key);
    buf_fini(&value);
}

static void ignore_note(void *user, enum note note, const char *line)
{
    (void)user, (void)note, (void)line;
}

/* Checks that salvage rebuilds a sound store from `rows`, which must have an open transaction. */
static void check_salvage(struct engine *rows, const struct store_options *options)
{
    char why[STORE_WHY_BYTES] = "";
    struct engine *engine;
    struct store *to;
    struct remains remains = {.rows = rows};
    struct verify verify = {.schedule_valid = boot_schedule_valid};
    const struct salvage settings = {
        .now_ms = options->now_ms, .on_note = ignore_note, .damaged.verify = verify};
    CHECK(engine_mem(&engine, 0) == 0);
    CHECK(store_open_engine(&to, engine, options, why, sizeof why) == 0);
    int error = rebuild_store(&remains, to, &settings, why, sizeof why);
    verify.engine = store_detach(&to);
    if (error == MUSTER_ENEWER) {
        engine_destroy(engine);
        return;
    }
    CHECK(!error && engine_begin(engine) == 0 && verify_records(&verify) == 0);
    if (verify.problems)
        fprintf(stderr, "after salvage: %s\n", verify.first);
    CHECK(!verify.problems);
    engine_abort(engine);
    CHECK(store_exercise(engine, options));
}

static void alter_and_check_store(struct slice input, bool edits)
{
    static struct fixture *small;
    static struct buf rows;
    if (!small) {
        small = small_store_new();
        CHECK(engine_begin(small->engine) == 0);
        dump_rows(small->engine, &rows);
    }
    struct verify verify = {.schedule_valid = boot_schedule_valid};
    CHECK(engine_mem(&verify.engine, 0) == 0 && engine_begin(verify.engine) == 0);
    CHECK(write_set_apply(buf_slice(&rows), verify.engine) == 0);
    bool changed = input.len > 0;
    for (unsigned i = 0; edits && input.len && i < EDITS_MAX; i++)
        apply_fuzzed_row_edit(verify.engine, &input);
    int error = edits ? 0 : write_set_apply(input, verify.engine);
    CHECK(!error || error == MUSTER_EDAMAGED || error == MUSTER_ENEWER);
    error = verify_records(&verify);
    CHECK(!error || error == MUSTER_EDAMAGED);
    check_salvage(verify.engine, &small->options);
    CHECK(engine_commit(verify.engine) == 0);
    bool worked = store_exercise(verify.engine, &small->options);
    CHECK(worked || verify.problems || verify.format > STORE_FORMAT);
    CHECK(changed || !verify.problems);
}

void fuzz(struct slice input)
{
    uint8_t what = fuzz_read_byte(&input);
    if (what == 'r')
        check_record_round_trip(input);
    else if (what == 'e' || what == 'w')
        alter_and_check_store(input, what == 'e');
}
