/* idempotency_keys.h: idempotency keys for the lines of a file: KEY/NUMBER or, if lines may move,
 * KEY/HASH/N for the Nth line with the same content. */
#ifndef CLIENT_INPUT_IDEMPOTENCY_KEYS_H
#define CLIENT_INPUT_IDEMPOTENCY_KEYS_H

#include "proto/base/limits.h"
#include "proto/base/map.h"

/* Maximum length of what is added to KEY, which may use the rest of KEY_MAX_BYTES. */
#define IDEMPOTENCY_KEY_PLACE_BYTES   21 /* "/" and a number */
#define IDEMPOTENCY_KEY_CONTENT_BYTES 38 /* "/", 16 digits, "/" and a number */

struct idempotency_keys {
    const char *key; /* NULL: lines get no keys */
    bool by_content;
    bool exact;        /* by_content: blanks at the ends of a line are part of its content */
    struct idmap seen; /* by_content: how often each hash occurred */
};

void idempotency_keys_init(struct idempotency_keys *k, const char *key, bool by_content);
void idempotency_keys_fini(struct idempotency_keys *k);
/* Creates the key for a line. Returns 0 or MUSTER_ENOMEM. */
int idempotency_keys_make(struct idempotency_keys *k, uint64_t number, struct slice line,
                          char out[KEY_MAX_BYTES + 1]);

#endif
