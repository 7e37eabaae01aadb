/* inner.h: what the files of store/flow share: groups and job batches in memory, and their
 * indexes. */
#ifndef BROKER_STORE_FLOW_INNER_H
#define BROKER_STORE_FLOW_INNER_H

#include "broker/store/flow/flow.h"

/* A group that this transaction changes. */
struct group_edit {
    struct group_edit *next;
    struct slice key; /* owned */
    struct group_record record;
    struct limit each_group; /* the queue's limit for each group */
    bool stored;             /* the group has a row in table GROUP */
    bool counted;            /* only the number of the group's idle jobs has changed */
};

/* Finds or creates a group in memory; flow_flush() writes it. The pointer is valid until the next
 * flow_flush(), or the next call of this function for another group. */
int group_open_for_edit(struct store *s, struct slice key,
                        struct group_edit **ret) MUSTER_MUSTCHECK;
/* Says what would block this job now if it were the first in its group's line. */
struct group_verdict group_verdict(const struct store *s, const struct group_edit *g, uint64_t id,
                                   bool ordered);
/* Moves the group's row in the flow index to match what the group waits for now. */
int group_reindex(struct store *s, struct group_edit *g) MUSTER_MUSTCHECK;

/* Returns since when (Unix ms) the group's first job has waited for nothing but a worker. */
static inline uint64_t group_waiting_since(const struct group_edit *g,
                                           const struct line_record *first)
{
    return first->due_ms > g->record.free_ms ? first->due_ms : g->record.free_ms;
}

/* Makes the job's head ready. An ordered job becomes the owner of its group. */
void gate_mark_ready(struct group_edit *g, struct job_head *head, bool ordered);
/* Makes the job's head blocked. The caller adds the job to the line. */
void gate_mark_blocked(struct job_head *head);
/* Updates the group's counts and line for the new head of a job. */
int gate_update_counts_and_line(struct store *s, struct group_edit *g, const struct job_head *old,
                                const struct job_head *head, bool ordered) MUSTER_MUSTCHECK;
/* Puts a blocked waiter through the gate again. If its job batches still block it, nothing changes.
 * The slices of `spec` must stay valid after writes. */
int gate_recheck_waiter(struct store *s, const struct lane *lane, const struct job_spec *spec,
                        struct job_head *head) MUSTER_MUSTCHECK;
/* Releases up to `most` cancelled runs that no worker has reported since the broker started.
 * *ret_more says whether more are left. */
int gate_release_unreported_stopping_runs(struct store *s, uint32_t most,
                                          bool *ret_more) MUSTER_MUSTCHECK;

static inline uint64_t pack_lane_and_priority(uint32_t lane, uint8_t priority)
{
    return (uint64_t)lane << 8 | priority;
}

/* Reads the first job in the group's line at or after the position of `from`. Returns
 * MUSTER_ENOTFOUND if there is none. */
int line_seek(struct store *s, const struct group_record *group, const struct line_record *from,
              struct line_record *ret) MUSTER_MUSTCHECK;
/* Makes the commit report this band to the core. With band 0, it reports only the agenda. */
int flow_index_mark_band_changed(struct store *s, uint64_t band) MUSTER_MUSTCHECK;
/* Reads the first group that waits for a worker in the band. Returns MUSTER_ENOTFOUND if there is
 * none. */
int flow_index_first_in_band(struct store *s, uint32_t lane, uint8_t priority, struct key *ret_key,
                             struct flow_index_record *ret) MUSTER_MUSTCHECK;
/* Writes a row of the flow index. `record` is NULL for a group or job batch on the agenda. */
int flow_index_put(struct store *s, struct slice key,
                   const struct flow_index_record *record) MUSTER_MUSTCHECK;
int flow_index_drop(struct store *s, struct slice key) MUSTER_MUSTCHECK;
/* Reads the agenda's first row at or after `from_ms`. Returns MUSTER_ENOTFOUND if there is none. */
int agenda_seek(struct store *s, uint64_t from_ms, struct key *ret_key,
                struct dec *ret) MUSTER_MUSTCHECK;
/* Puts a row on the agenda that makes OP_UNBLOCK reindex the queue's groups whose keys follow
 * `after`. */
int agenda_put_queue_sweep(struct store *s, struct slice queue,
                           struct slice after) MUSTER_MUSTCHECK;

/* ---- mixed.c ---- */

struct subline;
/* Notices whether a job gives its group a second kind, and adds a blocked job to its subline. Call
 * before the job is counted as ready or blocked. */
int mixed_detect_and_extend_sublines(struct store *s, struct group_edit *g,
                                     const struct line_record *job, bool blocked) MUSTER_MUSTCHECK;
/* Call when a blocked job of the group has become ready. */
void mixed_count_newly_ready_job(const struct store *s, const struct group_edit *g);
/* Call when a job of the group changes or ends. `ran` says whether a worker had the job. */
void mixed_uncount_fresh_or_idle(const struct store *s, struct group_edit *g,
                                 const struct job_head *old, bool ran);
uint64_t mixed_idle_count(const struct store *s, struct slice key);
/* Updates a group's sublines, as part of group_reindex(). `obstacle` is what blocks the group's
 * unordered jobs. */
int mixed_update_sublines(struct store *s, const struct group_edit *g,
                          enum group_obstacle obstacle) MUSTER_MUSTCHECK;
/* Lets the sublines of groups that no limit blocks wait for their bands. Call at the end of a
 * transaction. */
int mixed_enqueue_all_startable_sublines(struct store *s) MUSTER_MUSTCHECK;
/* Recounts the idle jobs of groups from the list of running jobs in an OP_UNBLOCK. Call
 * flow_flush() before and afterwards. */
int mixed_recount_idle_jobs(struct store *s, struct op *op) MUSTER_MUSTCHECK;
/* Rebuilds some more sublines from the stored lines after a start. Call flow_flush() afterwards. */
int mixed_rebuild_more_sublines(struct store *s) MUSTER_MUSTCHECK;
/* Returns the first subline that waits for the band, or NULL. *ret_key is the key that it would
 * have in the flow index. */
struct subline *subline_first(const struct store *s, uint32_t lane, uint8_t priority,
                              struct key *ret_key, struct slice *ret_group);
/* Finds the subline's first job. Returns MUSTER_ENOTFOUND if *reads_left rows were not enough, or
 * if the subline has no job; in that case, the subline is freed. */
int subline_seek(struct store *s, const struct group_edit *g, struct subline *sub,
                 uint32_t *reads_left, struct line_record *ret) MUSTER_MUSTCHECK;

/* ---- job_batches.c ---- */

/* A job batch that this transaction changes. */
struct job_batch_edit {
    struct job_batch_edit *next;
    struct slice name;       /* owned */
    struct job_batch record; /* owns its slices */
    struct buf after;
    enum job_batch_state stored_state; /* JOB_BATCH_STATE_COUNT: the batch has no row */
    bool expires, deleted;
};

/* How a member counts in its job batch. A stopping member counts as both pending and lost. */
enum member_state { MEMBER_PENDING, MEMBER_STOPPING, MEMBER_PARKED, MEMBER_COMPLETED, MEMBER_LOST };

/* Like job_batch_read(), but includes the changes that are not written yet. */
int job_batch_find(struct store *s, struct slice name, struct job_batch *ret) MUSTER_MUSTCHECK;
/* Finds a job batch, or creates it from `fresh`. If `fresh` is NULL, the batch must exist. This
 * writes nothing, and the pointer is valid until job_batches_flush(). */
int job_batch_open_for_edit(struct store *s, struct slice name, const struct job_batch *fresh,
                            struct job_batch_edit **ret) MUSTER_MUSTCHECK;
int job_batches_flush(struct store *s) MUSTER_MUSTCHECK;
void job_batches_discard_edits(struct store *s);
/* Moves a member from one of the job batch's counts to another. After a submit, only this function
 * changes those counts. */
int job_batch_change_member_state(struct store *s, struct slice name, uint64_t id,
                                  enum member_state from, enum member_state to) MUSTER_MUSTCHECK;
/* Keeps a member's result, unless the disk is nearly full. */
int job_batch_keep_result(struct store *s, struct slice name,
                          const struct kept_result *r) MUSTER_MUSTCHECK;
/* Deletes an expired job batch, given its `row` on the agenda. The results go first, and each uses
 * up one of *steps_left, which must not be 0. */
int job_batch_delete_expired(struct store *s, struct slice row,
                             uint32_t *steps_left) MUSTER_MUSTCHECK;

static inline void job_batch_seal(const struct store *s, struct job_batch *job_batch)
{
    if (!job_batch->sealed_ms)
        job_batch->sealed_ms = s->now_ms ? s->now_ms : 1;
}

/* ---- job_batch_waiters.c: `names` lists the job batches that a job waits for, and must stay valid
 * after writes ---- */

/* Checks the job batches of a waiter that is due, and makes its head ready, blocked or unwanted. */
int job_batch_waiter_decide_state(struct store *s, const struct job_spec *spec,
                                  struct job_head *head) MUSTER_MUSTCHECK;
/* Adds the waiter to the line of each of its job batches that has not completed. */
int job_batch_waiter_join_lines(struct store *s, struct slice names, uint64_t id) MUSTER_MUSTCHECK;
int job_batch_waiter_leave_lines(struct store *s, struct slice names, uint64_t id) MUSTER_MUSTCHECK;
/* Lowers the count of waiters in each job batch. Call when the waiter leaves the store. */
int job_batch_waiter_count_down(struct store *s, struct slice names) MUSTER_MUSTCHECK;
/* Finds the first waiter in the job batch's line whose ID is at least `sweep_from`. Returns
 * MUSTER_ENOTFOUND if there is none. */
int job_batch_waiter_next(struct store *s, const struct job_batch *job_batch,
                          uint64_t *ret_id) MUSTER_MUSTCHECK;

/* ---- counts.c: a wrong count is reported with the commit, and never falls below 0. It does not
 * stop the broker, because it may have been stored long ago, and would then stop every restart.
 * `what` is the name of the count. ---- */

void group_report_miscount(struct store *s, const struct group_edit *g, const char *what);
void group_count_down(struct store *s, const struct group_edit *g, uint64_t *count,
                      const char *what);
void job_batch_report_miscount(struct store *s, const struct job_batch_edit *e, const char *what);
void job_batch_count_down(struct store *s, const struct job_batch_edit *e, uint64_t *count,
                          const char *what);

#endif
