/* idempotency_keys.c: derives keys from lines. */
#include "client/input/idempotency_keys.h"

#include <inttypes.h>
#include <stdio.h>

#include "proto/base/text/words.h"

void idempotency_keys_init(struct idempotency_keys *k, const char *key, bool by_content)
{
    *k = (struct idempotency_keys){.key = key, .by_content = by_content};
    idmap_init(&k->seen);
}

void idempotency_keys_fini(struct idempotency_keys *k)
{
    idmap_fini(&k->seen);
}

static struct slice trim_blanks(struct slice line)
{
    while (line.len && is_blank(line.data[line.len - 1]))
        line.len--;
    while (line.len && is_blank(*line.data))
        slice_skip(&line, 1);
    return line;
}

int idempotency_keys_make(struct idempotency_keys *k, uint64_t number, struct slice line,
                          char out[KEY_MAX_BYTES + 1])
{
    if (!k->by_content) {
        (void)snprintf(out, KEY_MAX_BYTES + 1, "%s/%" PRIu64, k->key, number);
        return 0;
    }
    /* This hash must be the same in all versions, since the broker remembers the keys. */
    uint64_t hash = hash_bytes(k->exact ? line : trim_blanks(line));
    uintptr_t nth = (uintptr_t)idmap_get(&k->seen, hash) + 1;
    (void)snprintf(out, KEY_MAX_BYTES + 1, "%s/%016" PRIx64 "/%" PRIuPTR, k->key, hash, nth);
    return idmap_put(&k->seen, hash, (void *)nth);
}
