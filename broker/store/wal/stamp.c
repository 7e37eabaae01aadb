/* stamp.c: writes and reads the stamp that ties a data file to its write-ahead log. */
#include "broker/store/wal/stamp.h"

#include <stdio.h>

#include "broker/store/engine/files.h"
#include "broker/store/engine/write_set.h"
#include "broker/store/tables/meta.h"

int wal_stamp_write(struct engine *e, struct wal_round round, struct buf *ret_undo)
{
    struct slice key = slice_str(META_FORMAT), plain;
    int error = engine_get(e, TABLE_META, key, &plain);
    if (error)
        return error;
    struct buf row;
    struct enc to;
    buf_init(&row, WAL_BYTES);
    error = frame_begin(&row, 3 * sizeof(uint64_t) + plain.len, &to);
    if (!error) {
        enc_u64(&to, STORE_FORMAT_WAL);
        enc_u64(&to, round.file);
        enc_u64(&to, round.number);
        enc_raw(&to, plain);
        frame_end(&row, &to, TABLE_META, key);
        error = write_set_put(ret_undo, TABLE_META, key, plain);
    }
    if (!error)
        error = engine_put(e, TABLE_META, key, buf_slice(&row), PUT_SET);
    buf_fini(&row);
    return error;
}

bool wal_stamp_decode(struct slice value, struct wal_round *ret_round, struct slice *ret_plain)
{
    struct dec d;
    if (!frame_open(TABLE_META, slice_str(META_FORMAT), value, &d) ||
        dec_u64(&d) != STORE_FORMAT_WAL)
        return false;
    ret_round->file = dec_u64(&d);
    ret_round->number = dec_u64(&d);
    *ret_plain = dec_raw(&d, (size_t)(d.end - d.at));
    return !d.bad;
}

struct slice wal_value_without_stamp(enum table table, struct slice key, struct slice value)
{
    struct wal_round round;
    struct slice plain;
    bool is_format = table == TABLE_META && slice_is(key, META_FORMAT);
    return is_format && wal_stamp_decode(value, &round, &plain) ? plain : value;
}

int wal_count_round(struct engine *e)
{
    struct slice key = slice_str(META_WAL_ROUNDS);
    struct buf row;
    struct enc to;
    buf_init(&row, WAL_BYTES);
    int error = frame_begin(&row, sizeof(uint64_t), &to);
    if (!error) {
        enc_u64(&to, meta_peek_number(e, META_WAL_ROUNDS) + 1);
        frame_end(&row, &to, TABLE_META, key);
        error = engine_put(e, TABLE_META, key, buf_slice(&row), PUT_SET);
    }
    buf_fini(&row);
    return error;
}

/* These counters never fall. Releases before 0.3.0 do not log the first. */
int wal_is_newer(struct engine *e, const char *directory, bool *ret)
{
    static const char *const counters[] = {META_WAL_ROUNDS, META_ID_HIGH, META_SCHEDULE_HIGH};
    struct buf changes;
    size_t gapless;
    buf_init(&changes, WAL_BYTES);
    int error = wal_file_salvage(directory, NULL, &changes, &gapless);
    *ret = false;
    for (size_t i = 0; i < sizeof counters / sizeof *counters && !error; i++) {
        struct slice key = slice_str(counters[i]);
        struct slice logged = write_set_last_value(buf_slice(&changes), TABLE_META, key);
        *ret |= meta_decode_number(counters[i], logged) > meta_peek_number(e, counters[i]);
    }
    buf_fini(&changes);
    return error;
}

/* A crash can leave a log beside a data file that no longer needs it. But the data file may also be
 * an older copy, and then the log is all that is left of the last commits. */
static int refuse_newer_log(struct engine *e, const char *directory, char *why, size_t why_size)
{
    bool newer;
    int error = wal_is_newer(e, directory, &newer);
    if (error || !newer)
        return error;
    snprintf(why, why_size,
             "%.130s/" WAL_FILE " is newer than " DATA_FILE ": put back the " DATA_FILE
             " that goes with it",
             directory);
    return MUSTER_EDAMAGED;
}

/* A log is created only after the data file has a store, so a log without a store means damage. */
static int refuse_log_without_store(const char *directory, char *why, size_t why_size)
{
    int error = file_find(directory, WAL_FILE, why, why_size);
    if (error)
        return error == MUSTER_ENOTFOUND ? 0 : error;
    snprintf(why, why_size,
             "%.150s has " WAL_FILE ", but its " DATA_FILE " does not contain a store", directory);
    return MUSTER_EDAMAGED;
}

int wal_read_pending(struct engine *e, const char *directory, struct buf *ret, bool *ret_torn,
                     char *why, size_t why_size)
{
    struct wal_round round;
    struct slice key = slice_str(META_FORMAT), value, plain;
    buf_init(ret, WAL_BYTES);
    *ret_torn = false;
    int error = engine_get(e, TABLE_META, key, &value);
    if (error == MUSTER_ENOTFOUND)
        return refuse_log_without_store(directory, why, why_size);
    if (error) {
        snprintf(why, why_size, "%s", e->error);
        return error;
    }
    if (!wal_stamp_decode(value, &round, &plain))
        return refuse_newer_log(e, directory, why, why_size);
    (void)write_set_put(ret, TABLE_META, key, plain);
    return wal_file_read(directory, round, ret, ret_torn, why, why_size);
}
