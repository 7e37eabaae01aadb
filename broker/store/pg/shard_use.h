/* shard_use.h: finds out whether a database's shard is unused (backup/other_store.h). */
#ifndef BROKER_STORE_PG_SHARD_USE_H
#define BROKER_STORE_PG_SHARD_USE_H

#include "broker/store/pg/db.h"

/* A shard stays unused if brokers have only started and stopped on it. Errors as in db.h. */
int shard_is_used(struct db *db, uint32_t shard, bool *ret) MUSTER_MUSTCHECK;
/* Whether the shard's first commit is still in the log, and created the store with this ID. */
int shard_has_store_id(struct db *db, uint32_t shard, struct slice store_id,
                       bool *ret) MUSTER_MUSTCHECK;

#endif
