/* held.h: the part of the session's state machine that handles jobs: it accepts, returns, stops and
 * measures them, and calculates credit. */
#ifndef WORKER_LIB_SESSION_HELD_H
#define WORKER_LIB_SESSION_HELD_H

#include "worker/lib/session/worker_core.h"

/* Handles a JOBS message on the current route. Returns false if it could not be accepted, and the
 * broker must be told with a new HELLO. */
bool held_take(struct worker_core *c, const struct msg_jobs *m, uint64_t now);
/* The broker has answered the HELLO or HEARTBEAT that was sent at this time. The lease counts from
 * then, because the answer may have waited for any time. */
void held_renew(struct worker_core *c, uint64_t sent_us);
/* Like held_renew(), and measures the round trip. WELCOME cannot, since it waits for a commit. */
void held_on_heartbeat_answer(struct worker_core *c, uint64_t sent_us);
/* The broker is receiving a message from this worker. Jobs keep waiting for their lease, since the
 * heartbeats are queued behind that message, and returned jobs would be too. */
void held_on_upload_progress(struct worker_core *c, uint64_t now);
/* Passes on jobs that have waited for a lease, and returns those that have not started within
 * RELEASE_AFTER_MS. */
void held_review(struct worker_core *c, uint64_t now);
/* When held_review() has something to do; UINT64_MAX: never. */
uint64_t held_deadline(const struct worker_core *c);
/* Returns all jobs that have not started. */
void held_release_waiting(struct worker_core *c);
/* Stops jobs that can continue elsewhere. */
void held_stop_resumable(struct worker_core *c);
/* Returns the job with this ID and run, or NULL. */
const struct job *held_find(const struct worker_core *c, uint64_t id, uint32_t run);
void held_cancel(struct worker_core *c, const struct msg_cancel *m);
void held_abandon(struct worker_core *c, const struct msg_abandon *m);
/* Returns the credit that the session should have now. */
uint32_t held_credit(const struct worker_core *c);
/* Whether a lower credit must precede the results, so that the broker does not refill the slots
 * that they free. Otherwise it follows them, and so explains why jobs were returned. */
bool held_credit_goes_first(const struct worker_core *c);
/* Without prefetch, only a result brings the next job, so results must not wait for the broker's
 * disk. With prefetch they are batched, unless slots are free and jobs take long. */
enum results_pace held_results_pace(const struct worker_core *c);

/* Everything that HELLO must list: jobs that are held, and results that are not acknowledged. The
 * arrays are in one allocation, freed by free(ret->ids). MUSTER_ENOMEM. */
struct held_list {
    uint64_t *ids;
    uint32_t *runs, *ms; /* ms: running time, UINT32_MAX if not started */
    uint32_t count;
};
int held_list_make(const struct worker_core *c, uint64_t now, struct held_list *ret);

#endif
