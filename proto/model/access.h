/* access.h: who a peer is, and which queues it may use. */
#ifndef PROTO_MODEL_ACCESS_H
#define PROTO_MODEL_ACCESS_H

#include "proto/base/err.h"
#include "proto/base/slice.h"

struct access {
    uint64_t owner;               /* a number for its key; 0: the broker has no keys */
    const struct slice *patterns; /* names of queues; a * at the end matches any rest */
    uint32_t count;               /* 0: all queues */
};

/* May use no queue. */
extern const struct access access_none;

/* Copies the patterns. Returns 0 or MUSTER_ENOMEM. */
int access_set(struct access *access, const struct slice *patterns,
               uint32_t count) MUSTER_MUSTCHECK;
/* Frees them. */
void access_fini(struct access *access);
/* Whether both have the same patterns, in the same order. */
bool access_same(const struct access *a, const struct access *b);

/* Whether a pattern is valid: a queue's name, or the beginning of one followed by *. */
bool access_pattern_valid(struct slice pattern);
/* Whether it includes the queue. NULL, the broker itself, includes all. */
bool access_covers(const struct access *access, struct slice queue);
/* Whether a request for jobs of `wanted_queue` and `wanted_kind` (empty: any) includes those of the
 * lane with this queue and kind. */
bool access_selects(const struct access *access, struct slice wanted_queue,
                    struct slice wanted_kind, struct slice queue, struct slice kind);
static inline bool access_is_whole(const struct access *access)
{
    return !access || access->count == 0;
}

#endif
