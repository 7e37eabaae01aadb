/* flow.h: groups and batches, for the rest of the store. Functions return 0 or a fatal error,
 * unless noted.
 *
 * The store decides which jobs of a group become ready. It cannot tell ready jobs from running
 * ones, and need not: if two are ready, at most two run, whatever was prefetched, lost or in doubt.
 * The others are blocked: they wait in the group's line, and take no memory in the core.
 * mixed.c has the exception for groups with jobs of several kinds.
 *
 * A job that waits for batches is blocked in the same way, and joins its group only when they let
 * it go. Their counts change in the transaction that changes the member's row, and so cannot drift.
 */
#ifndef BROKER_STORE_FLOW_FLOW_H
#define BROKER_STORE_FLOW_FLOW_H

#include "broker/store/flow/flow_rows.h"
#include "broker/store/inner.h"

/* ---- gate.c: call these for every change of a job that job_is_gated(). They may write. ---- */

static inline bool job_is_gated(const struct job_spec *spec)
{
    return spec->group_key.len || job_has_batches(spec);
}

/* A new job, before its row is written. If it is ready, the gate may block it. */
int gate_submit(struct store *s, const struct lane *lane, struct job_head *head,
                const struct job_spec *spec) MUSTER_MUSTCHECK;
/* The same for the head that an OP_UPDATE puts in place of `old`. */
int gate_update(struct store *s, const struct lane *lane, const struct op *op,
                const struct record *old, struct job_head *head) MUSTER_MUSTCHECK;
/* A job leaves the store. `end` is NULL if it is deleted because of its age or size. Afterwards
 * the slices of `job` are invalid. */
int gate_end(struct store *s, const struct lane *lane, struct record *job,
             const struct end_row *end) MUSTER_MUSTCHECK;
/* As OP_STOPPED says; the job need not have a group or batch. */
int gate_stopped(struct store *s, uint64_t id, bool goes_on) MUSTER_MUSTCHECK;

/* ---- groups.c: table GROUP ---- */

/* Writes the groups and batches that this transaction has changed. Call it before reading them,
 * or TURN. */
int flow_flush(struct store *s) MUSTER_MUSTCHECK;
/* Discards what is in memory, at the end of a transaction. */
void flow_forget(struct store *s);
/* Also returns MUSTER_ENOTFOUND. */
int group_read(struct store *s, struct slice key, struct group_record *ret) MUSTER_MUSTCHECK;
/* The limit in force for a group of this queue. */
int group_effective_limit(struct store *s, struct slice queue, const struct group_state *state,
                          struct limit *ret) MUSTER_MUSTCHECK;

/* ---- mixed.c ---- */

/* Frees what is known of groups with several kinds, so that their lines are read again. */
void mixed_forget(struct store *s);

/* ---- job_batch_submit.c: the steps of an OP_SUBMIT whose jobs have batches ---- */

struct job_batch_outcome {
    uint32_t known;  /* so many of the first jobs are duplicates, by their source and position */
    uint8_t outcome; /* of the others, unless their keys say otherwise */
};
/* Changes nothing. *ret starts as all 0. */
int job_batches_check_submit(struct store *s, const struct op *op,
                             struct job_batch_outcome *ret) MUSTER_MUSTCHECK;
/* Before its first new job passes the gate: seals the batches that they wait for. */
int job_batches_seal_awaited(struct store *s, const struct op *op,
                             const struct lane *lane) MUSTER_MUSTCHECK;
/* After its jobs, of which `fresh` were new. */
int job_batches_record_submit(struct store *s, const struct op *op, const struct lane *lane,
                              const struct job_batch_outcome *a, uint64_t fresh) MUSTER_MUSTCHECK;

/* ---- job_batch_rows.c: reading batches. Call flow_flush() first. These functions also return
 * MUSTER_ENOTFOUND, and their slices are valid until the next write. ---- */

int job_batch_read(struct store *s, struct slice name, struct job_batch *ret) MUSTER_MUSTCHECK;
/* The first batch from the name `from` on that has its first `same` bytes. */
int job_batch_first(struct store *s, struct slice from, size_t same, struct key *ret_name,
                    struct job_batch *ret) MUSTER_MUSTCHECK;
/* The batch's first kept result with an ID above `after`. */
int job_batch_next_result(struct store *s, const struct job_batch *job_batch, uint64_t after,
                          struct kept_result *ret) MUSTER_MUSTCHECK;
/* Reads two rows, however many batches there are. Never MUSTER_ENOTFOUND. */
int job_batch_totals(struct store *s, struct job_batch_totals *ret) MUSTER_MUSTCHECK;

/* ---- rejoin.c: for --salvage, which builds groups and batches again, in an empty store ---- */

/* Keeps a group's own limit, hold, rate and owner. Its counts start at 0. */
int group_rebuild(struct store *s, struct slice key,
                  const struct group_state *old) MUSTER_MUSTCHECK;
/* Writes a batch whose counts are right. It must come before its members and waiters. */
int job_batch_rebuild(struct store *s, struct slice name,
                      const struct job_batch *job_batch) MUSTER_MUSTCHECK;
/* Like gate_submit(), for a job that has passed the gate before. It keeps its place if it can. */
int gate_rebuild_job(struct store *s, const struct lane *lane, struct job_head *head,
                     const struct job_spec *spec) MUSTER_MUSTCHECK;

/* ---- counts.c ---- */

void queue_miscounted(struct store *s, const struct queue *queue, const char *what);
/* Lowers a count of the queue or one of its lanes. A wrong one is reported, and stops at 0. */
static inline void queue_count_down(struct store *s, const struct queue *queue, uint64_t *count,
                                    uint64_t by, const char *what)
{
    if (*count >= by) {
        *count -= by;
        return;
    }
    *count = 0;
    queue_miscounted(s, queue, what);
}

/* Sets b->miscount at the end of a transaction. */
int miscount_report(struct store *s, struct batch *b) MUSTER_MUSTCHECK;

/* ---- flow_index.c: table TURN ---- */

/* The job that goes next: the group's owner, if it has one. MUSTER_ENOTFOUND: the line is empty, or
 * the owner is not in it. */
int line_first(struct store *s, const struct group_record *group,
               struct line_record *ret) MUSTER_MUSTCHECK;
/* Unix ms: since when the band's oldest blocked job has waited only for a worker; 0: none does. */
int flow_index_waiting_since(struct store *s, uint32_t lane, uint8_t priority,
                             uint64_t *ret_ms) MUSTER_MUSTCHECK;
/* Sets b->flow at the end of a transaction, after flow_flush(). */
int flow_index_report(struct store *s, struct batch *b) MUSTER_MUSTCHECK;
/* Sets boot->flow and boot->stopping. */
int flow_index_boot(struct store *s, struct page *page, struct boot *boot) MUSTER_MUSTCHECK;

#endif
