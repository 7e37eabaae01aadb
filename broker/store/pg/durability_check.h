/* durability_check.h: warns about PostgreSQL settings that can lose acknowledged jobs. */
#ifndef BROKER_STORE_PG_DURABILITY_CHECK_H
#define BROKER_STORE_PG_DURABILITY_CHECK_H

#include "broker/store/pg/db.h"

struct durability {
    void (*warn)(void *user, const char *text); /* may be NULL */
    void *user;
    uint32_t risks; /* a bit for each risk that the last check found */
};

/* Warns about each risk that the last check did not find. `db` must have the settings with which
 * the log is written. Does nothing if the database cannot be asked. */
void durability_warn_of_risks(struct durability *d, struct db *db);

#endif
