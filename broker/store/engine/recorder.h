/* recorder.h: the common part of engines that wrap another one, which is their `copy`. It forwards
 * reads and writes to that inner engine, and records the writes as a write set. */
#ifndef BROKER_STORE_ENGINE_RECORDER_H
#define BROKER_STORE_ENGINE_RECORDER_H

#include "broker/store/engine/write_set.h"

struct recorder {
    struct engine base;
    struct buf changes; /* the transaction's writes; incomplete if the buffer has an error */
    bool wrote;         /* the transaction has tried to write, even if that failed */
    struct picked {
        size_t len;
        uint8_t key[KEY_BYTES_MAX];
    } picked[TABLE_COUNT]; /* the key that a drop will delete in each table */
};

/* Call when a transaction begins. */
void recorder_reset(struct recorder *r);
/* Returns `error`, a result of the inner engine. For a failure, also copies that engine's error
 * text. */
int recorder_forward_error(struct engine *e, int error);

/* ---- for struct engine_type ---- */

int recorder_get(struct engine *e, enum table table, struct slice key, struct slice *ret_value);
int recorder_put(struct engine *e, enum table table, struct slice key, struct slice value,
                 enum put_mode mode);
int recorder_get_for_delete(struct engine *e, enum table table, struct slice key,
                            struct slice *ret_value);
int recorder_delete_last_fetched(struct engine *e, enum table table);
int recorder_open_cursor(struct cursor *c);
uint64_t recorder_estimate_write_bytes(struct engine *e, uint64_t places);

#endif
