/* spool.h: records in a temporary file without a name, written first and read afterwards. */
#ifndef CLIENT_CLI_IMPORT_SPOOL_H
#define CLIENT_CLI_IMPORT_SPOOL_H

#include <stdio.h>

#include "proto/base/buf.h"

struct spool {
    FILE *file;
    struct buf bytes; /* of the record that was read last */
};

/* Returns $TMPDIR, or else /var/tmp, because /tmp is often in memory. */
const char *spool_folder(void);

/* These four return false and set errno after an error. spool_read_next() also returns false at the
 * end. */
bool spool_open(struct spool *s);
bool spool_append(struct spool *s, uint64_t key, struct slice bytes);
bool spool_rewind(struct spool *s);
bool spool_read_next(struct spool *s, uint64_t *ret_key);
/* Closes the spool. A zeroed spool that was never opened may be closed, too. */
void spool_close(struct spool *s);

#endif
