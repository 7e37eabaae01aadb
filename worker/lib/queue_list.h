/* queue_list.h: the queues that a worker serves, with their weights and the slots that some have to
 * themselves, as HELLO lists them. */
#ifndef WORKER_LIB_QUEUE_LIST_H
#define WORKER_LIB_QUEUE_LIST_H

#include "proto/base/limits.h"
#include "proto/base/slice.h"

#define TOO_MANY_QUEUES "a worker can serve at most 256 queues"
#define TOO_MANY_SLOTS  "the slots of all queues and processes add up to more than 65536"

struct queue_list {
    struct slice names[QUEUES_PER_WORKER]; /* borrowed */
    uint32_t weights[QUEUES_PER_WORKER];
    uint32_t slots[QUEUES_PER_WORKER]; /* 0: the queue uses the shared slots */
    uint32_t count;
};

/* Returns the queue's index, or `count` if it is not in the list. */
uint32_t queue_list_index_of(const struct queue_list *l, struct slice name);
/* Sets the queue's own slots. A new queue is added with weight 1. Returns false if the list is
 * full. */
bool queue_list_put(struct queue_list *l, struct slice name, uint32_t slots);
/* Calls queue_list_put() for each queue of `more`. */
bool queue_list_merge(struct queue_list *l, const struct queue_list *more);
/* Returns the total of all slots. The `shared` slots count only if some queue has none of its
 * own. */
uint32_t queue_list_total_slots(const struct queue_list *l, uint32_t shared);

#endif
