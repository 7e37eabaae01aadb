/* inner.h: what the files of this folder share. */
#ifndef BROKER_STORE_FLOW_INNER_H
#define BROKER_STORE_FLOW_INNER_H

#include "broker/store/flow/flow.h"

/* A group that this transaction changes. */
struct group {
    struct group *next;
    struct slice key; /* owned */
    struct group_record record;
    struct limit each_group; /* of its queue */
    bool stored;             /* it has a row */
};

/* Finds or creates a group, to be written by flow_flush(). The pointer is valid until that is
 * called, or this function for another group. */
int group_edit(struct store *s, struct slice key, struct group **ret) MUSTER_MUSTCHECK;
/* What keeps this job of the group back now, if it is the first. */
struct group_verdict group_verdict(const struct store *s, const struct group *g, uint64_t id,
                                   bool ordered);
/* Moves the group's row in TURN to where it belongs now. */
int group_file(struct store *s, struct group *g) MUSTER_MUSTCHECK;

/* Unix ms: since when nothing but the lack of a worker keeps the group's first job back. */
static inline uint64_t waits_since(const struct group *g, const struct line_record *first)
{
    return first->due_ms > g->record.free_ms ? first->due_ms : g->record.free_ms;
}

/* Changes the head of a job that may go. */
void gate_admit(struct group *g, struct job_head *head, bool ordered);
/* Updates the group's counts and line for the new head of a job. */
int gate_move(struct store *s, struct group *g, const struct job_head *old,
              const struct job_head *head, bool ordered) MUSTER_MUSTCHECK;
/* Ends the cancelled runs that no worker has reported since the broker started. */
int gate_settle(struct store *s) MUSTER_MUSTCHECK;

/* Reads the first group that waits for the band. MUSTER_ENOTFOUND: none. */
int turn_first(struct store *s, uint32_t lane, uint8_t priority, struct key *ret_key,
               struct turn_record *ret) MUSTER_MUSTCHECK;
int turn_drop(struct store *s, struct slice key) MUSTER_MUSTCHECK;
/* Reads the agenda's first row from `from_ms` on. MUSTER_ENOTFOUND: none. */
int agenda_first(struct store *s, uint64_t from_ms, struct key *ret_key,
                 struct dec *ret) MUSTER_MUSTCHECK;
/* Puts those groups of a queue on the agenda whose keys follow `after`. */
int agenda_put_sweep(struct store *s, struct slice queue, struct slice after) MUSTER_MUSTCHECK;

#endif
