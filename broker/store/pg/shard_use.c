/* shard_use.c: reads only the beginning of the log. A shard with a snapshot, a long log or a large
 * commit counts as used. */
#include "broker/store/pg/shard_use.h"

#include "broker/store/engine/write_set.h"
#include "broker/store/tables/codec.h"
#include "broker/store/tables/meta.h"

#define COMMITS_MAX      1000
#define COMMIT_BYTES_MAX 16384

static int note_use(void *user, uint64_t epoch, uint64_t number, struct slice changes)
{
    bool *used = user;
    (void)epoch;
    (void)number;
    *used = *used || write_set_shows_use(changes);
    return 0;
}

int shard_is_used(struct db *db, uint32_t shard, bool *ret)
{
    uint64_t large = 0;
    int error = db_query_numbers(
        db, &large, 1,
        "SELECT (EXISTS (SELECT FROM muster.snap WHERE shard = %u) OR EXISTS (SELECT FROM"
        " muster.log WHERE shard = %u AND (number > %d OR octet_length(body) > %d)))::int",
        shard, shard, COMMITS_MAX, COMMIT_BYTES_MAX);
    *ret = large != 0;
    if (error || large)
        return error;
    return db_for_each_row(db, note_use, ret,
                           "SELECT epoch, number, body FROM muster.log WHERE shard = %u", shard);
}

struct id_search {
    struct slice store_id;
    bool found;
};

static int compare_store_id(void *user, uint64_t epoch, uint64_t number, struct slice changes)
{
    struct id_search *search = user;
    struct slice key = slice_str(META_ID);
    struct dec d;
    (void)epoch;
    (void)number;
    search->found =
        frame_open(TABLE_META, key, write_set_last_value(changes, TABLE_META, key), &d) &&
        slice_eq(dec_raw(&d, search->store_id.len), search->store_id);
    return 0;
}

int shard_has_store_id(struct db *db, uint32_t shard, struct slice store_id, bool *ret)
{
    struct id_search search = {.store_id = store_id};
    int error = db_for_each_row(
        db, compare_store_id, &search,
        "SELECT epoch, number, body FROM muster.log WHERE shard = %u AND number = 1", shard);
    *ret = search.found;
    return error;
}
