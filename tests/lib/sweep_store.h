/* sweep_store.h: a sweep (sweep.h) in which the calls of an engine in memory fail, too, and those
 * that take memory from a batch. For one thread and one engine at a time. */
#ifndef TESTS_LIB_SWEEP_STORE_H
#define TESTS_LIB_SWEEP_STORE_H

#include "broker/store/store.h"
#include "tests/lib/sweep.h"

/* From now on, each call of the engine asks sweep_should_fail(), and fails with MUSTER_EIO. */
void sweep_wrap_engine(struct engine *engine);
/* Returns how many transactions the swept engine has committed since the last call. */
uint32_t sweep_engine_take_commit_count(void);

/* Sweeps opening a second store on the engine of `store`, and `work` on it; nothing is stored. Ends
 * the program if a call fails and the work does not, or if it tries to commit afterwards. Then
 * sweeps again with damaged, shortened and missing rows, which must not crash it. */
void rehearse_with_faults(struct store *store, int (*work)(struct store *, void *arg), void *arg);
/* A `work` function for rehearse_with_faults(): commits a struct batch, and then removes the
 * store's answers from it, so that it can be committed again. */
int commit_and_restore_batch(struct store *store, void *batch);

#endif
