/* write_set.h: the puts and deletes of a transaction, encoded in order, for a commit in a log or a
 * part of a snapshot. The format belongs to MIGRATION 1 (pg/schema.def) and STORE_FORMAT_WAL. */
#ifndef BROKER_STORE_ENGINE_WRITE_SET_H
#define BROKER_STORE_ENGINE_WRITE_SET_H

#include "broker/store/engine/engine.h"
#include "proto/base/buf.h"

#define WRITE_SET_BYTES_MAX (1000u << 20) /* PostgreSQL values must be smaller than 1 GiB */

/* Returns 0, MUSTER_EFULL or MUSTER_ENOMEM; `b` keeps the error. */
int write_set_put(struct buf *b, enum table table, struct slice key, struct slice value);
int write_set_delete(struct buf *b, enum table table, struct slice key);
/* The number of puts and deletes. Only for changes that this process has encoded. */
uint64_t write_set_count(struct slice changes);
/* Applies the changes in the engine's current transaction. MUSTER_EDAMAGED: they are invalid.
 * MUSTER_ENEWER: a newer version has written them. */
int write_set_apply(struct slice changes, struct engine *to) MUSTER_MUSTCHECK;

#endif
