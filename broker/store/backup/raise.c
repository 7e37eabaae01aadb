/* raise.c: raises the epoch and the IDs of a copy above any that the original broker can have used.
 * The elapsed time limits those: a start takes more than a millisecond, and fewer than 2^14 values
 * of the ID counter are used per millisecond. */
#include "broker/store/backup/raise.h"

#include "broker/store/tables/meta.h"
#include "proto/base/compare.h"

#define COUNTER_BITS 14 /* bits of the id counter below its milliseconds */

static uint64_t ms_since_backup(const struct raise *r)
{
    return r->now_ms > r->taken_ms ? r->now_ms - r->taken_ms : 0;
}

uint64_t compute_raised_epoch(const struct raise *r)
{
    return r->epoch + ms_since_backup(r) + RESTORE_EPOCH_GAP;
}

static uint64_t compute_raised_id(const struct raise *r)
{
    uint64_t counter = r->id_high >> SHARD_BITS, clock = r->taken_ms << COUNTER_BITS;
    uint64_t since = (ms_since_backup(r) + RESTORE_SKEW_MS) << COUNTER_BITS;
    counter = min_u64((counter > clock ? counter : clock) + since, ID_MAX >> SHARD_BITS);
    return counter << SHARD_BITS | (r->id_high & ((1u << SHARD_BITS) - 1));
}

/* The job ends that a client session is told about are numbered consecutively, and only the session
 * knows its current number. A very high number makes op_client() ask for it. */
static int raise_client_done_counter(struct store *s, const struct cursor *c, struct key *session)
{
    struct dec d;
    struct enc e;
    struct client_record r;
    session->len = 0;
    key_add_bytes(session, c->key);
    if (!frame_open(TABLE_CLIENT, c->key, c->value, &d) || !client_decode(&d, &r))
        return store_damaged(s, TABLE_CLIENT, c->key);
    if (r.done_last >= DONE_LOOSE)
        return 0;
    r.done_last += DONE_LOOSE;
    int error = row_begin(s, CLIENT_BOUND, &e);
    if (error)
        return error;
    client_encode(&e, &r);
    return row_put(s, &e, TABLE_CLIENT, key_slice(session), PUT_SET);
}

static int raise_client_done_counters(struct store *s)
{
    struct cursor c;
    struct key at = {0};
    int error = cursor_open(&c, s->engine, TABLE_CLIENT);
    if (!error)
        error = cursor_seek(&c, SLICE_EMPTY);
    while (!error) {
        error = raise_client_done_counter(s, &c, &at);
        key_add_u8(&at, 0); /* the next possible key */
        if (!error)
            error = cursor_seek(&c, key_slice(&at));
    }
    cursor_close(&c);
    return error == MUSTER_ENOTFOUND ? 0 : error;
}

/* Adds a placeholder for a lapsed worker. Jobs that were in doubt in the copy may have run since,
 * on workers that the copy does not know. */
static int add_placeholder_worker(struct store *s)
{
    static const uint8_t zeros[SESSION_ID_BYTES];
    const struct boot_worker row = {.lapsed = true};
    struct enc e;
    struct key k;
    int error = row_begin(s, worker_bound(row.name), &e);
    if (error)
        return error;
    worker_encode(&e, &row);
    return row_put(s, &e, TABLE_WORKER, key_session(&k, zeros), PUT_SET);
}

int raise_epoch_and_ids(struct store *s, const struct raise *r)
{
    int error = meta_put_number(s, META_EPOCH, compute_raised_epoch(r));
    if (!error)
        error = meta_put_number(s, META_ID_HIGH, compute_raised_id(r));
    if (!error)
        error = raise_client_done_counters(s);
    return error ? error : add_placeholder_worker(s);
}
