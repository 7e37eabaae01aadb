/* inspect.h: checks a data directory or backup without opening it as a store. */
#ifndef BROKER_STORE_BACKUP_INSPECT_H
#define BROKER_STORE_BACKUP_INSPECT_H

#include "broker/store/backup/manifest.h"
#include "broker/store/backup/verify.h"

struct inspection {
    bool is_backup;           /* out: it has a manifest */
    bool without_log;         /* it is read-only: only the checksums of its log were checked */
    bool torn_log;            /* out: the last record of its log is incomplete */
    struct manifest manifest; /* out, only for backups */
    struct verify verify;     /* in: its functions; out: the results */
};

/* Checks the file, its pages and every record of a backup, or of a data directory that is not in
 * use. Returns 0 if it could read everything, or as much as the damage allows; x->verify.problems
 * then tells whether there is damage. Errors, if it could not be read: MUSTER_ENOTFOUND,
 * MUSTER_EINUSE, MUSTER_ENEWER, MUSTER_EIO, MUSTER_ENOMEM, MUSTER_EDENIED. */
int inspect(struct inspection *x, const char *directory, char *why,
            size_t why_size) MUSTER_MUSTCHECK;

#endif
