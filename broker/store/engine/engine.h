/* engine.h: the ordered key-value store that the store is built on: tables of byte strings, and one
 * transaction at a time, which also does all reading. Implemented by store_lmdb.c, store_mem.c, and
 * wal/wal.c and pg/engine.c, which wrap the LMDB one.
 *
 * Functions return 0 or MUSTER_*: ENOTFOUND, EINVAL (a new key already exists), ENOSPACE, EIO,
 * EDAMAGED, ENOMEM. After any error except the first two, the transaction can only be aborted. */
#ifndef BROKER_STORE_ENGINE_ENGINE_H
#define BROKER_STORE_ENGINE_ENGINE_H

#include "proto/base/err.h"
#include "proto/base/slice.h"

enum table {
#define TABLE(symbol, name, prefix, about) TABLE_##symbol,
#include "broker/store/engine/tables.def"
    TABLE_COUNT
};

#define KEY_BYTES_MAX 511 /* in any table; LMDB's limit */

enum put_mode {
    PUT_SET, /* insert or replace */
    PUT_NEW, /* MUSTER_EINVAL if the key exists */
};

/* For tests: makes the `after`-th call of a kind (1: the next one) fail with `error`. */
enum fault_point { FAULT_PUT, FAULT_COMMIT, FAULT_ROOM, FAULT_POINT_COUNT };

struct fault {
    uint32_t after; /* 0: not set */
    uint32_t times; /* how many calls fail from then on */
    int error;      /* MUSTER_* */
};

/* Space for writing. */
struct room {
    uint64_t used; /* size of the data in bytes, including free pages within the file */
    /* bytes that can still be written: free pages, preallocated space and free disk space */
    uint64_t free;
    uint64_t disk;      /* size of the filesystem in bytes; 0: none */
    uint64_t disk_free; /* of the filesystem; on a copy-on-write one, nothing else is certain */
};

/* A position in a table. Writing to the table invalidates it, until the next seek. The only
 * exceptions are engine_pick() and engine_drop() with the cursor's current key. */
struct cursor {
    struct engine *engine;
    enum table table;
    void *handle;
    struct slice key, value; /* at the current position; valid until the next write or move */
};

struct engine;

struct engine_type {
    int (*begin)(struct engine *);
    int (*commit)(struct engine *);
    void (*abort)(struct engine *);
    int (*get)(struct engine *, enum table, struct slice key, struct slice *ret_value);
    int (*put)(struct engine *, enum table, struct slice key, struct slice value, enum put_mode);
    int (*pick)(struct engine *, enum table, struct slice key, struct slice *ret_value);
    int (*drop)(struct engine *, enum table);
    int (*open)(struct cursor *);
    int (*seek)(struct cursor *, struct slice key);
    int (*next)(struct cursor *);
    int (*before)(struct cursor *, struct slice key);
    void (*close)(struct cursor *);
    uint64_t (*spread)(struct engine *, uint64_t places);
    int (*room)(struct engine *, uint64_t need, struct room *ret);
    bool (*release)(struct engine *);            /* NULL: it preallocates nothing */
    int (*taken)(struct engine *, uint64_t row); /* NULL: it has no inbox */
    void (*destroy)(struct engine *);
};

struct engine {
    const struct engine_type *type;
    struct fault faults[FAULT_POINT_COUNT];
    struct engine *copy; /* if it reads from another engine */
    char error[256];     /* describes the last error */
};

const char *table_name(enum table table);
/* False for the tables that get rows merely because brokers start and peers connect. */
bool table_shows_use(enum table table);
/* Sets a fault point. */
void engine_fault(struct engine *e, enum fault_point point, uint32_t after, uint32_t times,
                  int error);
/* Returns the error if this call has to fail, otherwise 0. */
int engine_fault_hit(struct engine *e, enum fault_point point);

static inline int engine_begin(struct engine *e)
{
    return e->type->begin(e);
}

/* Returns 0 if the transaction is durable; otherwise none of it has happened. */
static inline int engine_commit(struct engine *e)
{
    int error = e->faults[FAULT_COMMIT].after ? engine_fault_hit(e, FAULT_COMMIT) : 0;
    if (error) {
        e->type->abort(e);
        return error;
    }
    return e->type->commit(e);
}

static inline void engine_abort(struct engine *e)
{
    e->type->abort(e);
}

/* The value is valid until the next write. */
static inline int engine_get(struct engine *e, enum table table, struct slice key,
                             struct slice *ret_value)
{
    return e->type->get(e, table, key, ret_value);
}

static inline int engine_put(struct engine *e, enum table table, struct slice key,
                             struct slice value, enum put_mode mode)
{
    int error = e->faults[FAULT_PUT].after ? engine_fault_hit(e, FAULT_PUT) : 0;
    return error ? error : e->type->put(e, table, key, value, mode);
}

/* Like engine_get(), but remembers the position for an engine_drop() right after it. */
static inline int engine_pick(struct engine *e, enum table table, struct slice key,
                              struct slice *ret_value)
{
    return e->type->pick(e, table, key, ret_value);
}

static inline int engine_drop(struct engine *e, enum table table)
{
    return e->type->drop(e, table);
}

static inline int engine_del(struct engine *e, enum table table, struct slice key)
{
    struct slice value;
    int error = engine_pick(e, table, key, &value);
    return error ? error : engine_drop(e, table);
}

/* Open and close a cursor within one transaction. */
static inline int cursor_open(struct cursor *c, struct engine *e, enum table table)
{
    *c = (struct cursor){.engine = e, .table = table};
    return e->type->open(c);
}

/* Moves to the first key >= `key`; an empty key: to the first one. */
static inline int cursor_seek(struct cursor *c, struct slice key)
{
    return c->engine->type->seek(c, key);
}

static inline int cursor_next(struct cursor *c)
{
    return c->engine->type->next(c);
}

/* Moves to the last key < `key`. */
static inline int cursor_before(struct cursor *c, struct slice key)
{
    return c->engine->type->before(c, key);
}

static inline void cursor_close(struct cursor *c)
{
    if (c->handle)
        c->engine->type->close(c);
    c->handle = NULL;
}

/* The maximum number of bytes that a transaction needs, in addition to its rows, for changes at
 * this many separate places. Call outside of a transaction. */
static inline uint64_t engine_spread(struct engine *e, uint64_t places)
{
    return e->type->spread(e, places);
}

/* Prepares for `need` more bytes and reports the available space. Call outside of a transaction. */
static inline int engine_room(struct engine *e, uint64_t need, struct room *ret)
{
    int error = e->faults[FAULT_ROOM].after ? engine_fault_hit(e, FAULT_ROOM) : 0;
    return error ? error : e->type->room(e, need, ret);
}

/* After MUSTER_ENOSPACE: returns some preallocated space to the filesystem; false if none is left.
 * Call outside of a transaction. */
static inline bool engine_release(struct engine *e)
{
    return e->type->release && e->type->release(e);
}

/* A job of this transaction comes from this row of the inbox (pg/inbox.h), which is deleted in the
 * same transaction. */
static inline int engine_taken(struct engine *e, uint64_t row)
{
    return e->type->taken ? e->type->taken(e, row) : MUSTER_EINVAL;
}

static inline void engine_destroy(struct engine *e)
{
    if (e)
        e->type->destroy(e);
}

#endif
