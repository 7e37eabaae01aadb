/* merge.h: combines the replies of several brokers to the same question. */
#ifndef CLIENT_LIB_MERGE_H
#define CLIENT_LIB_MERGE_H

#include "client/lib/client.h"

#define MERGE_SHARDS 256

struct merge;

/* Returns 0, MUSTER_EPROTO if a body is not an array, or MUSTER_ENOMEM. The replies still belong to
 * their owner. There must be at least one; brokers without an answer are NULL. */
typedef int merge_fn(const struct merge *how, muster_reply_t *const *replies, size_t count,
                     muster_reply_t **ret);

struct merge {
    merge_fn *by; /* one of the functions below */
    bool any;     /* ignore "not found" if another broker knows it */
    bool part;    /* return some answers even if other brokers cannot be reached */
    /* merge_lists(): */
    bool sorted;    /* jobs by rising ID; otherwise one broker's entries follow another's */
    bool newest;    /* sorted: by falling id */
    uint32_t limit; /* sorted: maximum number of entries */
    /* merge_by_ids(): reply i comes from shards[i] */
    const uint64_t *ids;
    size_t id_count;
    const uint8_t *shards;
};

/* Combines arrays into one. If any of them has more, so does the result, and `after` is the
 * smallest of theirs. */
int merge_lists(const struct merge *how, muster_reply_t *const *replies, size_t count,
                muster_reply_t **ret) MUSTER_MUSTCHECK;
/* Adds up bodies of the form {count}. If any of them has more, so does the result. */
int merge_counts(const struct merge *how, muster_reply_t *const *replies, size_t count,
                 muster_reply_t **ret) MUSTER_MUSTCHECK;
/* The answers contain no data, so the first one stands for all. */
int merge_first(const struct merge *how, muster_reply_t *const *replies, size_t count,
                muster_reply_t **ret) MUSTER_MUSTCHECK;
/* Combines arrays in the order of each shard's IDs into one in the order of all IDs. If a reply is
 * NULL, its jobs are maps with "id" and "error". */
int merge_by_ids(const struct merge *how, muster_reply_t *const *replies, size_t count,
                 muster_reply_t **ret) MUSTER_MUSTCHECK;

#endif
