/* boot.h: reads the core's initial state. */
#ifndef BROKER_STORE_BOOT_H
#define BROKER_STORE_BOOT_H

#include "broker/store/inner.h"

/* Fills *ret within a transaction. ret->memory may be set even after an error: call boot_free(). */
int boot_read(struct store *s, struct boot *ret) MUSTER_MUSTCHECK;
/* Copies the counters of all queues, including the changes of this transaction. */
int queues_copy(struct store *s, struct page *page, struct queue_info **ret,
                uint32_t *ret_count) MUSTER_MUSTCHECK;

/* Reads the schedules, and the highest schedule number ever used. */
int boot_schedules(struct store *s, struct page *page, struct boot *ret) MUSTER_MUSTCHECK;

#endif
