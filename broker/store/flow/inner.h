/* inner.h: what the files of this folder share. */
#ifndef BROKER_STORE_FLOW_INNER_H
#define BROKER_STORE_FLOW_INNER_H

#include "broker/store/flow/flow.h"

/* A group that this transaction changes. */
struct group_edit {
    struct group_edit *next;
    struct slice key; /* owned */
    struct group_record record;
    struct limit each_group; /* of its queue */
    bool stored;             /* it has a row */
    bool counted;            /* nothing but the number of its idle jobs has changed */
};

/* Finds or creates a group, to be written by flow_flush(). The pointer is valid until that is
 * called, or this function for another group. */
int group_edit(struct store *s, struct slice key, struct group_edit **ret) MUSTER_MUSTCHECK;
/* What keeps this job of the group back now, if it is the first. */
struct group_verdict group_verdict(const struct store *s, const struct group_edit *g, uint64_t id,
                                   bool ordered);
/* Moves the group's row in TURN to where it belongs now. */
int group_reindex(struct store *s, struct group_edit *g) MUSTER_MUSTCHECK;

/* Unix ms: since when nothing but the lack of a worker keeps the group's first job back. */
static inline uint64_t waits_since(const struct group_edit *g, const struct line_record *first)
{
    return first->due_ms > g->record.free_ms ? first->due_ms : g->record.free_ms;
}

/* Change the head of a job that may go, or that joins the line. */
void gate_admit(struct group_edit *g, struct job_head *head, bool ordered);
void gate_block(struct job_head *head);
/* Updates the group's counts and line for the new head of a job. */
int gate_move(struct store *s, struct group_edit *g, const struct job_head *old,
              const struct job_head *head, bool ordered) MUSTER_MUSTCHECK;
/* Puts a blocked waiter through the gate again. If it stays blocked by its batches, nothing has
 * changed. `spec` must outlast writes. */
int gate_recheck_waiter(struct store *s, const struct lane *lane, const struct job_spec *spec,
                        struct job_head *head) MUSTER_MUSTCHECK;
/* Ends up to `most` cancelled runs that no worker has reported since the broker started. */
int gate_settle(struct store *s, uint32_t most, bool *ret_more) MUSTER_MUSTCHECK;

static inline uint64_t band_number(uint32_t lane, uint8_t priority)
{
    return (uint64_t)lane << 8 | priority;
}

/* The first job in the group's line from the place of `from` on. MUSTER_ENOTFOUND: none. */
int line_from(struct store *s, const struct group_record *group, const struct line_record *from,
              struct line_record *ret) MUSTER_MUSTCHECK;
/* Makes sure that the commit reports on this band; 0: only on the agenda. */
int flow_index_note_band(struct store *s, uint64_t band) MUSTER_MUSTCHECK;
/* Reads the first group that waits for the band. MUSTER_ENOTFOUND: none. */
int flow_index_first(struct store *s, uint32_t lane, uint8_t priority, struct key *ret_key,
                     struct flow_index_record *ret) MUSTER_MUSTCHECK;
/* `record` is NULL for a group or batch on the agenda. */
int flow_index_put(struct store *s, struct slice key,
                   const struct flow_index_record *record) MUSTER_MUSTCHECK;
int flow_index_drop(struct store *s, struct slice key) MUSTER_MUSTCHECK;
/* Reads the agenda's first row from `from_ms` on. MUSTER_ENOTFOUND: none. */
int agenda_first(struct store *s, uint64_t from_ms, struct key *ret_key,
                 struct dec *ret) MUSTER_MUSTCHECK;
/* Puts those groups of a queue on the agenda whose keys follow `after`. */
int agenda_put_sweep(struct store *s, struct slice queue, struct slice after) MUSTER_MUSTCHECK;

/* ---- mixed.c ---- */

struct subline;
/* Call before a job is counted as ready or blocked. */
int mixed_enter(struct store *s, struct group_edit *g, const struct line_record *job,
                bool blocked) MUSTER_MUSTCHECK;
/* A blocked job has become ready. */
void mixed_admit(const struct store *s, const struct group_edit *g);
/* Call when a job changes or ends. `ran`: a worker had it. */
void mixed_leave(const struct store *s, struct group_edit *g, const struct job_head *old, bool ran);
uint64_t mixed_idle(const struct store *s, struct slice key);
/* For group_reindex(). `obstacle` keeps its jobs without an order back. */
int mixed_reindex(struct store *s, const struct group_edit *g,
                  enum group_obstacle obstacle) MUSTER_MUSTCHECK;
/* At the end of a transaction, lets the sublines of free groups wait for their bands. */
int mixed_open(struct store *s) MUSTER_MUSTCHECK;
/* Parts of OP_UNBLOCK, between two calls of flow_flush(). */
int mixed_count(struct store *s, struct op *op) MUSTER_MUSTCHECK;
int mixed_survey(struct store *s) MUSTER_MUSTCHECK;
/* The first subline that waits for the band, and the key that it would have in TURN; or NULL. */
struct subline *subline_first(const struct store *s, uint32_t lane, uint8_t priority,
                              struct key *ret_key, struct slice *ret_group);
/* Finds its first job. MUSTER_ENOTFOUND: it has none and is freed, or no looks are left. */
int subline_seek(struct store *s, const struct group_edit *g, struct subline *sub,
                 uint32_t *looks_left, struct line_record *ret) MUSTER_MUSTCHECK;

/* ---- job_batches.c ---- */

/* A batch that this transaction changes. */
struct job_batch_edit {
    struct job_batch_edit *next;
    struct slice name;       /* owned */
    struct job_batch record; /* owns its slices */
    struct buf after;
    enum job_batch_state stored_state; /* JOB_BATCH_STATE_COUNT: it has no row */
    bool expires, deleted;
};

/* The first two are pending. One that is stopping is lost already. */
enum member_state { MEMBER_PENDING, MEMBER_STOPPING, MEMBER_PARKED, MEMBER_COMPLETED, MEMBER_LOST };

/* Like job_batch_read(), with the changes that are not written yet. */
int job_batch_find(struct store *s, struct slice name, struct job_batch *ret) MUSTER_MUSTCHECK;
/* Finds a batch, or creates it from `fresh`; if that is NULL, it has to exist. Writes nothing: the
 * pointer is valid until job_batches_flush() does. */
int job_batch_edit(struct store *s, struct slice name, const struct job_batch *fresh,
                   struct job_batch_edit **ret) MUSTER_MUSTCHECK;
int job_batches_flush(struct store *s) MUSTER_MUSTCHECK;
void job_batches_forget(struct store *s);
/* The only place where the counts change after a submit. */
int job_batch_move_member(struct store *s, struct slice name, uint64_t id, enum member_state from,
                          enum member_state to) MUSTER_MUSTCHECK;
/* Keeps a member's result, unless the disk is nearly full. */
int job_batch_keep_result(struct store *s, struct slice name,
                          const struct kept_result *r) MUSTER_MUSTCHECK;
/* For its `row` on the agenda: deletes results, one per step, and after them the batch. */
int job_batch_expire(struct store *s, struct slice row, uint32_t *steps_left) MUSTER_MUSTCHECK;

static inline void job_batch_seal(const struct store *s, struct job_batch *job_batch)
{
    if (!job_batch->sealed_ms)
        job_batch->sealed_ms = s->now_ms ? s->now_ms : 1;
}

/* ---- job_batch_waiters.c. `names` are the waiter's batches, and must outlast writes. ---- */

/* Changes the head of a waiter that is due: it is ready, blocked, or unwanted. */
int job_batch_waiter_check(struct store *s, const struct job_spec *spec,
                           struct job_head *head) MUSTER_MUSTCHECK;
int job_batch_waiter_link(struct store *s, struct slice names, uint64_t id) MUSTER_MUSTCHECK;
int job_batch_waiter_unlink(struct store *s, struct slice names, uint64_t id) MUSTER_MUSTCHECK;
/* It leaves the store. */
int job_batch_waiter_count_down(struct store *s, struct slice names) MUSTER_MUSTCHECK;
/* The first in the batch's line from `sweep_from` on. MUSTER_ENOTFOUND: none. */
int job_batch_waiter_next(struct store *s, const struct job_batch *job_batch,
                          uint64_t *ret_id) MUSTER_MUSTCHECK;

/* ---- counts.c: checks of the counts. A wrong one is reported with the commit, and never passes 0.
 * It does not stop the broker: it may have been stored long ago, and would stop every restart.
 * `what` names it. ---- */

void group_miscounted(struct store *s, const struct group_edit *g, const char *what);
void group_count_down(struct store *s, const struct group_edit *g, uint64_t *count,
                      const char *what);
void job_batch_miscounted(struct store *s, const struct job_batch_edit *e, const char *what);
void job_batch_count_down(struct store *s, const struct job_batch_edit *e, uint64_t *count,
                          const char *what);

#endif
