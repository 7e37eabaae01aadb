/* schema.h: checks the version of the database schema. pg_migrate() in pg.h upgrades it. */
#ifndef BROKER_STORE_PG_SCHEMA_H
#define BROKER_STORE_PG_SCHEMA_H

#include "broker/store/pg/db.h"

/* Returns 0, MUSTER_ENOTFOUND (missing, or older than this program needs), MUSTER_ENEWER, or an
 * error as in db.h. db->error says what to do. */
int schema_check_version(struct db *db) MUSTER_MUSTCHECK;
/* The same, but also returns MUSTER_EDENIED if the role cannot write to the tables. */
int schema_check(struct db *db) MUSTER_MUSTCHECK;

#endif
