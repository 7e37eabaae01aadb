/* other_store.h: keeps a mistake in the settings from hiding jobs behind a new, empty store. A
 * store is *unused* if it has never had a job, and has no schedules, defaults or limits.
 *
 * The checks return MUSTER_ECONFLICT if the data directory belongs to another store. */
#ifndef BROKER_STORE_BACKUP_OTHER_STORE_H
#define BROKER_STORE_BACKUP_OTHER_STORE_H

#include "broker/store/engine/files.h"

/* Whether the folder has a data file that is not known to be unused. Reads all of it. */
bool folder_has_used_store(const char *directory);
/* Whether it has a local copy of a database, even an incomplete one. */
bool folder_has_local_copy(const char *directory);
/* Deletes the data file if it is unused, like the one that the service creates on installation. */
int folder_remove_unused_store(const char *directory, char *why, size_t why_size) MUSTER_MUSTCHECK;

/* Call before serving the data directory's own data file. */
int other_store_check_embedded(const char *data, char *why, size_t why_size) MUSTER_MUSTCHECK;
/* Call before serving an unused shard of a database. Does not look into the local copy. */
int other_store_check_database(const char *data, uint32_t shard, char *why,
                               size_t why_size) MUSTER_MUSTCHECK;

#endif
