/* origin.c: writes and compares the row META_ORIGIN. */
#include "broker/store/pg/origin.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/store/tables/codec.h"
#include "broker/store/tables/meta.h"

#define IDENTITY_BYTES 112 /* two of them fit into an error message */

struct origin {
    uint64_t epoch; /* 0 if no broker has stored its origin */
    char identity[IDENTITY_BYTES];
};

/* The OIDs of the database and the schema are left out, because pg_upgrade may change them. */
static int read_identity(struct db *db, char ret[IDENTITY_BYTES])
{
    PGresult *row;
    int error = db_query_rows(db, &row, NULL,
                              "SELECT concat(current_database(), ' (table OIDs ',"
                              " 'muster.shard'::regclass::oid, ' and ',"
                              " 'muster.log'::regclass::oid, ')')");
    if (error)
        return error;
    snprintf(ret, IDENTITY_BYTES, "%s", PQgetvalue(row, 0, 0));
    PQclear(row);
    return 0;
}

int origin_write(struct engine *e, struct commit_log *l)
{
    char identity[IDENTITY_BYTES];
    struct slice key = slice_str(META_ORIGIN);
    struct buf row;
    struct enc to;
    if (read_identity(&l->db, identity))
        return MUSTER_ECLOSED;
    buf_init(&row, 2 * sizeof identity);
    int error = frame_begin(&row, sizeof l->epoch + sizeof identity, &to);
    if (!error) {
        enc_u64(&to, l->epoch);
        enc_raw(&to, slice_str(identity));
        frame_end(&row, &to, TABLE_META, key);
        error = engine_put(e, TABLE_META, key, buf_slice(&row), PUT_SET);
    }
    buf_fini(&row);
    return error;
}

static int read_record(struct engine *e, void *origin)
{
    struct origin *ret = origin;
    struct dec d;
    int error = meta_open_row(e, META_ORIGIN, &d);
    if (error)
        return error == MUSTER_ENOTFOUND ? 0 : error;
    ret->epoch = dec_u64(&d);
    struct slice identity = dec_rest(&d);
    snprintf(ret->identity, sizeof ret->identity, "%.*s", SLICE_FMT(identity));
    return 0;
}

int origin_check(struct local_copy *c, struct db *db, uint32_t shard)
{
    struct origin origin = {0};
    char identity[IDENTITY_BYTES];
    uint64_t epoch;
    int error = local_copy_read(c, read_record, &origin);
    if (error)
        snprintf(db->error, sizeof db->error, "%s", c->why[0] ? c->why : err_text(error));
    if (error || !origin.epoch)
        return error;
    error = read_identity(db, identity);
    if (error || strcmp(identity, origin.identity) == 0)
        return error;
    error = db_query_numbers(db, &epoch, 1, "SELECT max(epoch) FROM muster.shard WHERE shard = %u",
                             shard);
    if (error || epoch != origin.epoch)
        return error;
    /* If the database is emptied next, the local copy must not claim to have its lost jobs. */
    local_copy_discard(c);
    snprintf(db->error, sizeof db->error, "%s was copied from %s", identity, origin.identity);
    return MUSTER_ESTATE;
}

void origin_release(struct commit_log *l)
{
    (void)!db_run(&l->db,
                  "UPDATE muster.shard SET epoch = epoch + 1 WHERE shard = %u AND epoch = %" PRIu64,
                  l->shard, l->epoch);
}
