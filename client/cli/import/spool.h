/* spool.h: records in a temporary file without a name, written first and read afterwards. */
#ifndef CLIENT_CLI_IMPORT_SPOOL_H
#define CLIENT_CLI_IMPORT_SPOOL_H

#include <stdio.h>

#include "proto/base/buf.h"

struct spool {
    FILE *file;
    struct buf bytes; /* of the record that was read last */
};

/* $TMPDIR, otherwise /var/tmp, because /tmp is often in memory. */
const char *spool_folder(void);

/* These return false with errno, and spool_get() also at the end. */
bool spool_open(struct spool *s);
bool spool_put(struct spool *s, uint64_t key, struct slice bytes);
bool spool_rewind(struct spool *s);
bool spool_get(struct spool *s, uint64_t *ret_key);
/* Also for one that is all zeros. */
void spool_close(struct spool *s);

#endif
