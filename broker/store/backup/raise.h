/* raise.h: raises the counters of a store that goes back in time, as after a restore. The original
 * broker kept running after the copy was taken, and the numbers that it may have used since must
 * not be used again: epochs, IDs, sequence numbers, and the numbers of job ends that client
 * sessions are told about. */
#ifndef BROKER_STORE_BACKUP_RAISE_H
#define BROKER_STORE_BACKUP_RAISE_H

#include "broker/store/inner.h"

struct raise {
    uint64_t epoch, id_high;   /* as stored in the copy */
    uint64_t taken_ms, now_ms; /* Unix ms: when the copy was taken, and the present */
};

/* Returns an epoch that the original broker cannot have reached. The first start uses a higher
 * one. */
uint64_t compute_raised_epoch(const struct raise *r);
/* Writes the raised numbers in the current transaction. `s` needs only its engine and scratch. */
int raise_epoch_and_ids(struct store *s, const struct raise *r) MUSTER_MUSTCHECK;

#endif
