/* manifest.h: the small text file that describes a backup's data file. It is written last; a folder
 * without it is not a backup. */
#ifndef BROKER_STORE_BACKUP_MANIFEST_H
#define BROKER_STORE_BACKUP_MANIFEST_H

#include <stddef.h>
#include <stdint.h>

#include "proto/base/err.h"

#define MANIFEST_BYTES 1024

struct manifest {
    uint64_t taken_ms; /* Unix ms; includes everything that was acknowledged before */
    uint64_t epoch, id_high;
    uint8_t store_id[16];
    uint64_t bytes, records; /* of the data file */
    uint32_t sum;            /* its CRC-32C */
    uint64_t ready, scheduled, parked;
};

/* Formats the manifest as text, which ends with its own checksum. Returns its length. */
size_t manifest_format(const struct manifest *m, char ret[MANIFEST_BYTES]);
/* Errors: MUSTER_EDAMAGED (it differs from what manifest_format() writes), MUSTER_ENEWER, or why it
 * cannot be read. */
int manifest_read(struct manifest *ret, const char *directory, char *why,
                  size_t why_size) MUSTER_MUSTCHECK;

#endif
