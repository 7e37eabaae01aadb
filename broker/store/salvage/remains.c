/* remains.c: gathers rows from oldest to newest, so that later ones replace earlier ones: the rows
 * of the data file, strays where those are missing, and then the changes in the log. */
#include "broker/store/salvage/remains.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/store/engine/files.h"
#include "broker/store/engine/write_set.h"
#include "broker/store/flow/flow.h"
#include "broker/store/tables/meta.h"
#include "broker/store/wal/stamp.h"
#include "proto/base/crc32c.h"

#define COMMIT_BYTES (4ull << 20)

/* What people have set, and may have no other record of. */
#define SETTING_TABLES                                                                             \
    (1ull << TABLE_SCHEDULE | 1ull << TABLE_LIMIT | 1ull << TABLE_DEFAULTS | 1ull << TABLE_GROUP)
/* The tables whose strays are used. Finished jobs show which stray jobs must not come back. For
 * keys, counts and the progress of jobs, a reported loss is better than an outdated value. */
#define STRAY_TABLES                                                                               \
    (1ull << TABLE_LANE | 1ull << TABLE_READY | 1ull << TABLE_JOB | 1ull << TABLE_HISTORY |        \
     SETTING_TABLES)

struct gathering {
    struct remains *r;
    uint64_t id_high, history_last; /* of the current rows; UINT64_MAX: strays are never newer */
};

enum origin remains_job_origin(const struct remains *r, enum table table, uint64_t id)
{
    return (enum origin)pointer_to_number(idmap_get(&r->origins[table == TABLE_JOB], id));
}

/* A value has the checksum of its table and key, so it identifies one version of one row. */
static uint64_t fingerprint(struct slice value)
{
    return (uint64_t)value.len << 32 | crc32c(0, value.data, value.len);
}

bool remains_is_stray_setting(const struct remains *r, struct slice value)
{
    return idmap_get(&r->stray_settings, fingerprint(value)) != NULL;
}

bool remains_table_has_gaps(const struct remains *r, enum table table)
{
    size_t count = 0;
    if (r->file)
        (void)lmdb_salvage_gaps(r->file, table, &count);
    return count > 0;
}

/* ---- rows of the data file ---- */

static int add_row(struct remains *r, enum table table, struct slice key, struct slice value)
{
    int error = engine_put(r->rows, table, key, value, PUT_NEW);
    r->pending += key.len + value.len;
    if (error || r->pending < COMMIT_BYTES)
        return error;
    r->pending = 0;
    error = engine_commit(r->rows);
    return error ? error : engine_begin(r->rows);
}

static int record_lane_names(struct remains *r, struct slice key, struct slice value)
{
    struct dec d;
    struct lane_record lane;
    if (key.len != 4 || !frame_open(TABLE_LANE, key, value, &d) || !lane_decode(&d, &lane))
        return 0;
    struct lane_copy *copy = idmap_get(&r->lanes, key_u32_at(key, 0));
    if (copy) {
        copy->disputed |=
            !slice_eq(copy->record.queue, lane.queue) || !slice_eq(copy->record.kind, lane.kind);
        return 0;
    }
    copy = calloc(1, sizeof *copy + lane.queue.len + lane.kind.len);
    if (!copy || idmap_put(&r->lanes, key_u32_at(key, 0), copy) != 0) {
        free(copy);
        return MUSTER_ENOMEM;
    }
    struct enc names = {(uint8_t *)(copy + 1)};
    copy->record.queue = slice_of(names.at, lane.queue.len);
    enc_raw(&names, lane.queue);
    copy->record.kind = slice_of(names.at, lane.kind.len);
    enc_raw(&names, lane.kind);
    return 0;
}

static int add_current_row(void *user, enum table table, struct slice key, struct slice value)
{
    struct gathering *g = user;
    int error = table == TABLE_LANE ? record_lane_names(g->r, key, value) : 0;
    return error ? error : add_row(g->r, table, key, value);
}

static bool decode_job_unchecked(struct slice value, struct record *ret)
{
    if (value.len < FRAME_OVERHEAD)
        return false;
    slice_skip(&value, FRAME_OVERHEAD);
    struct dec d = dec_of(value);
    return job_decode(&d, ret);
}

/* Records the ID of a damaged job that is only in READY, because no index names such a job. Its ID
 * and lane are in both the key and the value, and are trusted if the two agree. */
static int record_damaged_job_id(void *user, enum table table, struct slice key, struct slice value)
{
    struct gathering *g = user;
    struct record job;
    bool known = table == TABLE_READY && key.len == KEY_READY_BYTES &&
                 decode_job_unchecked(value, &job) && job.head.id == key_u64_at(key, 5) &&
                 job.head.lane && job.head.lane == key_u32_at(key, 0);
    return known ? idmap_put(&g->r->unreadable, job.head.id, number_to_pointer(job.head.lane)) : 0;
}

/* A debounce replaces the args of a unique job, so an outdated copy may have the wrong ones. */
static int add_stray_job(struct gathering *g, enum table table, struct slice key,
                         struct slice value)
{
    struct remains *r = g->r;
    struct record job;
    if (!decode_job_unchecked(value, &job))
        return 0;
    bool newer = job.head.id > g->id_high;
    if (!newer && (job.spec.unique_key.len || !lmdb_salvage_is_in_gap(r->file, table, key)))
        return 0;
    enum origin origin = newer && !job.spec.unique_key.len ? ORIGIN_NEWER : ORIGIN_UNSURE;
    int error = add_row(r, table, key, value);
    return error
               ? error
               : idmap_put(&r->origins[table == TABLE_JOB], job.head.id, number_to_pointer(origin));
}

static bool group_has_own_limit(struct slice key, struct slice value)
{
    struct dec d;
    struct group_record group;
    return frame_open(TABLE_GROUP, key, value, &d) && group_decode(&d, &group) &&
           limit_is_set(&group.state.own);
}

/* Outside of a gap, a stray is either deleted or from a lost commit. */
static int add_stray_setting(struct remains *r, enum table table, struct slice key,
                             struct slice value)
{
    bool may_be_missing =
        lmdb_salvage_is_in_gap(r->file, table, key) || lmdb_salvage_may_lack_commits(r->file);
    if (!may_be_missing || (table == TABLE_GROUP && !group_has_own_limit(key, value)))
        return 0;
    int error = add_row(r, table, key, value);
    return error ? error : idmap_put(&r->stray_settings, fingerprint(value), r);
}

static int add_stray_row(void *user, enum table table, struct slice key, struct slice value)
{
    struct gathering *g = user;
    if (table == TABLE_LANE)
        return record_lane_names(g->r, key, value);
    if (SETTING_TABLES >> table & 1)
        return add_stray_setting(g->r, table, key, value);
    if (table != TABLE_HISTORY)
        return add_stray_job(g, table, key, value);
    bool newer = key.len == 8 && key_u64_at(key, 0) > g->history_last;
    bool wanted = newer || lmdb_salvage_is_in_gap(g->r->file, table, key);
    return wanted ? add_row(g->r, table, key, value) : 0;
}

static uint64_t read_last_history_number(struct engine *rows)
{
    struct key k;
    struct cursor c;
    bool found = cursor_open(&c, rows, TABLE_HISTORY) == 0 &&
                 cursor_before(&c, key_u64(&k, UINT64_MAX)) == 0 && c.key.len == 8;
    uint64_t last = found ? key_u64_at(c.key, 0) : 0;
    cursor_close(&c);
    return last;
}

/* If no commit is lost, strays that are newer than the current rows are from a commit that was
 * never finished or acknowledged, and are ignored. */
static int gather_strays(struct gathering *g)
{
    struct remains *r = g->r;
    uint64_t id_high = meta_peek_number(r->rows, META_ID_HIGH);
    bool knows_high = id_high || !remains_table_has_gaps(r, TABLE_META);
    g->id_high = r->commits_lost && knows_high ? id_high : UINT64_MAX;
    g->history_last = r->commits_lost ? read_last_history_number(r->rows) : UINT64_MAX;
    return lmdb_salvage_read_stray_rows(r->file, STRAY_TABLES, add_stray_row, g);
}

/* ---- the log ---- */

struct log {
    struct buf changes;
    size_t gapless; /* no commit is missing before this byte */
};

/* If the row with the stamp is lost, nothing says whether the data file needs a log, so commits may
 * be lost. So they are if the data file is an older copy, whose stamp does not lead to this log. */
static int read_or_salvage_log(struct remains *r, const char *directory, struct log *ret)
{
    char why[256];
    bool torn, newer = false;
    struct wal_round round;
    struct slice key = slice_str(META_FORMAT), value, plain;
    bool has_format = engine_get(r->rows, TABLE_META, key, &value) == 0;
    bool stamped = has_format && wal_stamp_decode(value, &round, &plain);
    r->commits_lost = !has_format || lmdb_salvage_may_lack_commits(r->file);
    if (!remains_table_has_gaps(r, TABLE_META) && wal_is_newer(r->rows, directory, &newer) != 0)
        return MUSTER_ENOMEM;
    if (!stamped) {
        r->commits_lost |= newer;
        return r->commits_lost ? wal_file_salvage(directory, NULL, &ret->changes, &ret->gapless)
                               : 0;
    }
    int error = wal_read_pending(r->rows, directory, &ret->changes, &torn, why, sizeof why);
    ret->gapless = ret->changes.len;
    if (!error || error == MUSTER_ENOMEM)
        return error;
    r->commits_lost = true;
    buf_reset(&ret->changes);
    (void)write_set_put(&ret->changes, TABLE_META, key, plain);
    size_t without_records = ret->changes.len;
    error = wal_file_salvage(directory, &round, &ret->changes, &ret->gapless);
    if (!error && newer && ret->changes.len == without_records)
        error = wal_file_salvage(directory, NULL, &ret->changes, &ret->gapless);
    return error;
}

static int apply_log(struct remains *r, const struct log *log)
{
    struct slice rest = buf_slice(&log->changes);
    int error = write_set_apply(slice_of(rest.data, log->gapless), r->rows);
    r->sure_id = meta_peek_number(r->rows, META_ID_HIGH);
    if (error || rest.len == log->gapless)
        return error;
    slice_skip(&rest, log->gapless);
    return write_set_apply(rest, r->rows);
}

static int gather_rows(struct remains *r, const char *directory)
{
    struct gathering g = {.r = r};
    struct log log = {0};
    buf_init(&log.changes, WAL_BYTES);
    int error = lmdb_salvage_read_current_rows(r->file, add_current_row, record_damaged_job_id, &g);
    if (!error)
        error = read_or_salvage_log(r, directory, &log);
    if (!error)
        error = gather_strays(&g);
    if (!error)
        error = apply_log(r, &log);
    buf_fini(&log.changes);
    return error;
}

int remains_gather(struct remains *r, const char *directory, char *why, size_t why_size)
{
    char path[FILE_PATH_BYTES];
    int error = file_path(path, directory, DATA_FILE, why, why_size);
    if (!error)
        error = lmdb_salvage_open(&r->file, path, why, why_size);
    if (error)
        return error;
    error = gather_rows(r, directory);
    bool of_engine = error == MUSTER_ENOSPACE || error == MUSTER_EIO;
    if (error)
        snprintf(why, why_size, "%s", of_engine ? r->rows->error : err_text(error));
    return error;
}

void remains_fini(struct remains *r)
{
    size_t at = 0;
    for (void *copy; (copy = idmap_next(&r->lanes, &at, NULL)) != NULL;)
        free(copy);
    idmap_fini(&r->lanes);
    idmap_fini(&r->origins[0]);
    idmap_fini(&r->origins[1]);
    idmap_fini(&r->unreadable);
    idmap_fini(&r->stray_settings);
    lmdb_salvage_close(&r->file);
}
