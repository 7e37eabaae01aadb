/* recorder.c: forwards an engine's calls, and records its writes. Recording stops once the changes
 * exceed their buffer. */
#include "broker/store/engine/recorder.h"

#define CHANGES_KEPT (16u << 20) /* a larger buffer is freed between transactions */

static struct recorder *recorder_of(struct engine *e)
{
    return (struct recorder *)(void *)e;
}

void recorder_reset(struct recorder *r)
{
    buf_clear(&r->changes, CHANGES_KEPT);
    r->wrote = false;
}

/* A missing or existing key is not a failure. */
int recorder_forward_error(struct engine *e, int error)
{
    if (error && error != MUSTER_ENOTFOUND && error != MUSTER_EINVAL)
        memcpy(e->error, e->copy->error, sizeof e->error);
    return error;
}

int recorder_get(struct engine *e, enum table table, struct slice key, struct slice *ret_value)
{
    return recorder_forward_error(e, engine_get(e->copy, table, key, ret_value));
}

int recorder_put(struct engine *e, enum table table, struct slice key, struct slice value,
                 enum put_mode mode)
{
    struct recorder *r = recorder_of(e);
    r->wrote = true;
    int error = engine_put(e->copy, table, key, value, mode);
    if (!error && !r->changes.error)
        (void)write_set_put(&r->changes, table, key, value);
    return recorder_forward_error(e, error);
}

int recorder_get_for_delete(struct engine *e, enum table table, struct slice key,
                            struct slice *ret_value)
{
    struct recorder *r = recorder_of(e);
    int error = engine_pick(e->copy, table, key, ret_value);
    if (!error && !r->changes.error) {
        r->picked[table].len = key.len;
        memcpy(r->picked[table].key, key.data, key.len);
    }
    return recorder_forward_error(e, error);
}

int recorder_delete_last_fetched(struct engine *e, enum table table)
{
    struct recorder *r = recorder_of(e);
    const struct picked *picked = &r->picked[table];
    r->wrote = true;
    int error = engine_drop(e->copy, table);
    if (!error && !r->changes.error)
        (void)write_set_delete(&r->changes, table, slice_of(picked->key, picked->len));
    return recorder_forward_error(e, error);
}

/* The cursor is opened on the inner engine, so its moves bypass the recorder. */
int recorder_open_cursor(struct cursor *c)
{
    return cursor_open(c, c->engine->copy, c->table);
}

uint64_t recorder_estimate_write_bytes(struct engine *e, uint64_t places)
{
    return engine_spread(e->copy, places);
}
