/* compact.h: shrinks the data file to the size of its records while no broker uses it. */
#ifndef BROKER_STORE_BACKUP_COMPACT_H
#define BROKER_STORE_BACKUP_COMPACT_H

#include "broker/store/backup/inspect.h"

struct compact {
    const char *data;        /* the data directory */
    struct inspection found; /* in: the callbacks of found.verify; out: what the check has found */
    uint64_t before, after;  /* out: file size in bytes */
};

/* Checks all records, copies them to a new file, and then replaces the old file, which is unchanged
 * until then. Errors: MUSTER_EDAMAGED; MUSTER_EINVAL (it is a backup); MUSTER_ENOSPACE (there must
 * be room for both files); otherwise like inspect(). */
int compact_run(struct compact *c, char *why, size_t why_size) MUSTER_MUSTCHECK;

#endif
