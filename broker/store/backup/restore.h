/* restore.h: restores a backup to a data directory. */
#ifndef BROKER_STORE_BACKUP_RESTORE_H
#define BROKER_STORE_BACKUP_RESTORE_H

#include "broker/store/backup/inspect.h"

struct restore {
    const char *backup, *data; /* source and destination */
    uint64_t now_ms;           /* Unix ms */
    bool moves;              /* the source may be a data directory, which the caller then retires */
    struct inspection found; /* in: functions of found.verify; out */
    int source_lock;         /* out: if not -1, no broker can use the source until it is closed */
    uint64_t epoch;          /* out: the first start uses a higher one */
};

/* Checks the whole backup, copies it into an empty or missing data directory, and raises the
 * numbers that must not be reused (epoch, ids, numbers of ends) above all that the original can
 * have used since. After an error, at most an empty folder remains. Errors: MUSTER_EDAMAGED (the
 * backup); MUSTER_EINVAL (the data directory is not empty); otherwise like inspect(). */
int restore_run(struct restore *r, char *why, size_t why_size) MUSTER_MUSTCHECK;

#endif
