/* backup.h: makes a consistent copy of an open store in a separate thread, while the store keeps
 * committing. */
#ifndef BROKER_STORE_BACKUP_BACKUP_H
#define BROKER_STORE_BACKUP_BACKUP_H

#include <stdatomic.h>
#include <stdbool.h>

#include "broker/store/backup/manifest.h"

struct engine;

struct backup {
    struct engine *engine; /* of the open store, from store_engine() */
    const char *data;      /* its directory */
    const char *directory; /* where to put the backup */

    /* may be accessed by any thread, at any time */
    atomic_bool stop; /* aborts the backup */
    atomic_uint_least64_t records, records_total, bytes;

    /* results, once it has finished */
    struct manifest manifest; /* if it succeeded */
    bool in_memory;           /* the backup is lost when the machine shuts down */
    bool fatal;               /* the store's own data cannot be read, so the store must stop */
};

/* Makes the backup, which has the commits up to the last store_log_flush() at least.
 * Returns when it is durable, or has failed and was removed. `why` (at least 256
 * bytes) gets the reason: MUSTER_EINVAL (the folder is not empty, or is removed with the service),
 * MUSTER_ENOTFOUND (it cannot be created), MUSTER_EDENIED, MUSTER_ENOSPACE, MUSTER_EDISK_RESERVE
 * (aborted, because a backup keeps deleted pages from being reused), MUSTER_ESHUTDOWN (stopped),
 * MUSTER_EDAMAGED, MUSTER_EIO. */
int backup_run(struct backup *b, char *why, size_t why_size) MUSTER_MUSTCHECK;

#endif
