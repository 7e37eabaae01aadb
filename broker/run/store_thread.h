/* store_thread.h: the thread that commits. It takes all batches that have arrived since its last
 * commit as one transaction: group commit without a timer. Batches are returned in order. */
#ifndef BROKER_RUN_STORE_THREAD_H
#define BROKER_RUN_STORE_THREAD_H

#include "broker/store/store.h"

struct store_thread;

/* The store belongs to the thread until store_thread_stop. Returns MUSTER_ENOMEM or MUSTER_EIO. */
int store_thread_start(struct store_thread **ret, struct store *store) MUSTER_MUSTCHECK;
/* Commits all batches, ends the thread, and returns 0 or the error of store_commit. Then the store
 * and all batches belong to the caller again. */
int store_thread_stop(struct store_thread **thread);

void store_thread_give(struct store_thread *t, struct batch *batch);
/* For one other thread, before store_thread_stop: waits until readers of the store's engine see all
 * that was acknowledged. Returns the same as store_thread_error. */
int store_thread_flush(struct store_thread *t, char *why, size_t why_size);
/* Before its next commit, the store flushes its write-ahead log, and goes on without it. */
void store_thread_end_log(struct store_thread *t);
/* Readable when batches are done, or the store has failed. */
int store_thread_fd(const struct store_thread *t);
/* Returns all finished batches, linked by `next`, oldest first; NULL if there are none. Clears the
 * descriptor. */
struct batch *store_thread_take(struct store_thread *t);
/* Number of batches that were given and not yet taken back. */
uint32_t store_thread_in_flight(const struct store_thread *t);
/* Returns 0, or why the store accepts nothing more, with details in `why`. */
int store_thread_error(struct store_thread *t, char *why, size_t why_size);

#endif
