/* recorder.h: the part of an engine that passes reads and writes on to another one, its `copy`, and
 * records the writes as a write set. */
#ifndef BROKER_STORE_ENGINE_RECORDER_H
#define BROKER_STORE_ENGINE_RECORDER_H

#include "broker/store/engine/write_set.h"

struct recorder {
    struct engine base;
    struct buf changes; /* of the current transaction; incomplete once it has an error */
    bool wrote;         /* it has tried to write, even if that failed */
    struct picked {
        size_t len;
        uint8_t key[KEY_BYTES_MAX];
    } picked[TABLE_COUNT]; /* what a drop will delete */
};

/* Call when a transaction begins. */
void recorder_reset(struct recorder *r);
/* Returns the copy's result, and takes over its description. */
int recorder_passed(struct engine *e, int error);

/* ---- for struct engine_type ---- */

int recorder_get(struct engine *e, enum table table, struct slice key, struct slice *ret_value);
int recorder_put(struct engine *e, enum table table, struct slice key, struct slice value,
                 enum put_mode mode);
int recorder_pick(struct engine *e, enum table table, struct slice key, struct slice *ret_value);
int recorder_drop(struct engine *e, enum table table);
int recorder_open(struct cursor *c);
uint64_t recorder_spread(struct engine *e, uint64_t places);

#endif
