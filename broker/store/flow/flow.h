/* flow.h: groups and job batches, for the rest of the store. Functions return 0 or a fatal error,
 * unless noted.
 *
 * The store decides which jobs of a group become ready. It cannot tell ready jobs from running
 * ones, and does not need to: if two are ready, at most two run, whatever was prefetched, lost or
 * in doubt. The other jobs are blocked: they wait in the group's line, and take no memory in the
 * core. mixed.c has the exception for groups with jobs of several kinds.
 *
 * A job that waits for job batches is blocked in the same way, and joins its group only when they
 * release it. A job batch's counts change in the same transaction as its member's row, so they
 * cannot drift. */
#ifndef BROKER_STORE_FLOW_FLOW_H
#define BROKER_STORE_FLOW_FLOW_H

#include "broker/store/flow/flow_rows.h"
#include "broker/store/inner.h"

/* ---- gate.c: call these for every change of a gated job. They may write to the tables. ---- */

/* Whether the job belongs to a group or a job batch, or waits for job batches. */
static inline bool job_is_gated(const struct job_spec *spec)
{
    return spec->group_key.len || job_has_batches(spec);
}

/* Call for a new job, before its row is written. If the job is ready, the gate may change `head` to
 * block it. */
int gate_on_submit(struct store *s, const struct lane *lane, struct job_head *head,
                   const struct job_spec *spec) MUSTER_MUSTCHECK;
/* Call before an OP_UPDATE replaces the head of `old` with `head`. Updates the counts of the job's
 * group and job batch, and may change `head` to block the job. */
int gate_on_job_update(struct store *s, const struct lane *lane, const struct op *op,
                       const struct record *old, struct job_head *head) MUSTER_MUSTCHECK;
/* Call when a job leaves the store. `end` is NULL if the job is deleted because of its age or size.
 * Afterwards, the slices of `job` are invalid. */
int gate_on_job_end(struct store *s, const struct lane *lane, struct record *job,
                    const struct end_row *end) MUSTER_MUSTCHECK;
/* Makes the run of job `id` the owner of its handler's group, until it has stopped. The job must be
 * cancelled in the same transaction. */
int gate_block_handler(struct store *s, const struct lane *lane, uint64_t id) MUSTER_MUSTCHECK;
/* Call for OP_STOPPED. Releases what a cancelled run holds in its group and job batch, and its
 * failure handler, unless the run `goes_on`. Does nothing for a job that has none of these. */
int gate_on_run_stopped(struct store *s, uint64_t id, bool goes_on) MUSTER_MUSTCHECK;

/* ---- supersede.c: call these only for jobs with a unique key ---- */

/* Call before an OP_UPDATE replaces the head of `old` with `head`. Changes `head` if the job is to
 * be cancelled instead of retried. */
int supersede_on_job_update(struct store *s, const struct op *op, const struct record *old,
                            struct job_head *head) MUSTER_MUSTCHECK;
/* Call when the job has become due, or has started for the first time. May write to the row of the
 * previous job with its key. */
int supersede_previous_job(struct store *s, const struct job_head *head,
                           struct slice key) MUSTER_MUSTCHECK;

/* ---- groups.c: table GROUP ---- */

/* Writes the groups and job batches that this transaction has changed. Call it before reading their
 * tables or the flow index. */
int flow_flush(struct store *s) MUSTER_MUSTCHECK;
/* Discards the groups and job batches in memory, at the end of a transaction. */
void flow_discard_edits(struct store *s);
/* Reads a group's stored row. Returns MUSTER_ENOTFOUND if the group has none. */
int group_read(struct store *s, struct slice key, struct group_record *ret) MUSTER_MUSTCHECK;
/* Finds the limit that applies to a group: its own, or else the queue's limit for each group. */
int group_effective_limit(struct store *s, struct slice queue, const struct group_state *state,
                          struct limit *ret) MUSTER_MUSTCHECK;

/* ---- mixed.c ---- */

/* Frees the in-memory state of groups with several kinds, so that their lines are read again. */
void mixed_reset(struct store *s);

/* ---- job_batch_submit.c: the steps of an OP_SUBMIT whose jobs have batches ---- */

/* Whether the job batches accept the jobs of a submit. */
struct job_batch_outcome {
    /* How many jobs at the front are duplicates, according to their source and position. */
    uint32_t known;
    uint8_t outcome; /* enum submit_outcome of the other jobs, unless their keys say otherwise */
};
/* Checks whether the job batches accept the submit, and changes nothing. The caller zeroes *ret. */
int job_batches_check_submit(struct store *s, const struct op *op,
                             struct job_batch_outcome *ret) MUSTER_MUSTCHECK;
/* `spec` is a duplicate of job `id`. Sets *ret_missed if the batch in `spec` would complete without
 * waiting for that job, or without its result. */
int job_batch_check_duplicate(struct store *s, const struct job_spec *spec, uint64_t id,
                              bool *ret_missed) MUSTER_MUSTCHECK;
/* Seals the job batches that the submitted jobs wait for. Call before the first new job passes the
 * gate. */
int job_batches_seal_awaited(struct store *s, const struct op *op,
                             const struct lane *lane) MUSTER_MUSTCHECK;
/* Updates the counts and the source position of the job batches. Call after the submitted jobs are
 * stored; `fresh` is how many of them were new. */
int job_batches_record_submit(struct store *s, const struct op *op, const struct lane *lane,
                              const struct job_batch_outcome *result,
                              uint64_t fresh) MUSTER_MUSTCHECK;

/* ---- job_batch_rows.c: reading job batches. Call flow_flush() first. These functions may also
 * return MUSTER_ENOTFOUND, and the slices that they return are valid until the next write. ---- */

int job_batch_read(struct store *s, struct slice name, struct job_batch *ret) MUSTER_MUSTCHECK;
/* Reads the first job batch whose name is not below `from` and shares its first `same` bytes. */
int job_batch_seek(struct store *s, struct slice from, size_t same, struct key *ret_name,
                   struct job_batch *ret) MUSTER_MUSTCHECK;
/* Reads the job batch's first kept result whose job ID is above `after`. */
int job_batch_next_result(struct store *s, const struct job_batch *job_batch, uint64_t after,
                          struct kept_result *ret) MUSTER_MUSTCHECK;
/* Reads the number of job batches in each state. This takes two rows, however many job batches
 * there are, and never returns MUSTER_ENOTFOUND. */
int job_batch_totals(struct store *s, struct job_batch_totals *ret) MUSTER_MUSTCHECK;

/* ---- rejoin.c: for --salvage, which rebuilds groups and job batches in an empty store ---- */

/* Creates a group with the limit, hold, rate and owner of `old`. The group's counts start at 0. */
int group_restore_settings(struct store *s, struct slice key,
                           const struct group_state *old) MUSTER_MUSTCHECK;
/* Writes a job batch whose counts the caller has corrected. Call it before storing the batch's
 * members and waiters. */
int job_batch_rebuild(struct store *s, struct slice name,
                      const struct job_batch *job_batch) MUSTER_MUSTCHECK;
/* Like gate_on_submit(), for a salvaged job that has passed the gate before. A ready job stays
 * ready if its group allows that. */
int gate_on_salvaged_job(struct store *s, const struct lane *lane, struct job_head *head,
                         const struct job_spec *spec) MUSTER_MUSTCHECK;

/* ---- counts.c ---- */

void queue_report_miscount(struct store *s, const struct queue *queue, const char *what);
/* Lowers a count of the queue or one of its lanes. A count that would fall below 0 is reported as
 * wrong, and set to 0. */
static inline void queue_count_down(struct store *s, const struct queue *queue, uint64_t *count,
                                    uint64_t by, const char *what)
{
    if (*count >= by) {
        *count -= by;
        return;
    }
    *count = 0;
    queue_report_miscount(s, queue, what);
}

/* Sets b->miscount to the wrong count that the transaction has found, if any. Call at its end. */
int miscount_attach_to_commit(struct store *s, struct batch *b) MUSTER_MUSTCHECK;

/* ---- flow_index.c: table TURN, which indexes groups by what they wait for ---- */

/* Reads the group's next blocked job, which is its owner if it has one. Returns MUSTER_ENOTFOUND if
 * the line is empty, or if the owner is not in it. */
int line_first(struct store *s, const struct group_record *group,
               struct line_record *ret) MUSTER_MUSTCHECK;
/* Finds since when (Unix ms) the band's oldest blocked job has waited for nothing but a worker.
 * *ret_ms is 0 if there is no such job. */
int flow_index_waiting_since(struct store *s, uint32_t lane, uint8_t priority,
                             uint64_t *ret_ms) MUSTER_MUSTCHECK;
/* Sets b->flow, which tells the core what blocked jobs wait for. Call at the end of a transaction,
 * after flow_flush(). */
int flow_index_report(struct store *s, struct batch *b) MUSTER_MUSTCHECK;
/* Call once that report is committed. */
void flow_index_forget_changes(struct store *s);
/* Sets boot->flow and boot->stopping, for a core that is starting. */
int flow_index_boot(struct store *s, struct page *page, struct boot *boot) MUSTER_MUSTCHECK;

#endif
