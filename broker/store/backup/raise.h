/* raise.h: for a store that goes back in time. The original broker kept running after the copy was
 * taken. Whatever numbers it may have used since must not be reused with another meaning: epochs,
 * ids, sequence numbers, and the numbers of ends that client sessions are told about. */
#ifndef BROKER_STORE_BACKUP_RAISE_H
#define BROKER_STORE_BACKUP_RAISE_H

#include "broker/store/inner.h"

struct raise {
    uint64_t epoch, id_high;   /* in the copy */
    uint64_t taken_ms, now_ms; /* Unix ms */
};

/* The first start uses a higher epoch than this. */
uint64_t raised_epoch(const struct raise *r);
/* Writes the raised numbers in the current transaction. `s` needs only its engine and scratch. */
int raise_numbers(struct store *s, const struct raise *r) MUSTER_MUSTCHECK;

#endif
