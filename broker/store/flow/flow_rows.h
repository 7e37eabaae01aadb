/* flow_rows.h: the keys and records of the tables GROUP, LINE, TURN and STOPPING.
 *
 * A group's *key* is its queue's name, NUL, and its own name. Its *line* holds its blocked jobs.
 * Table TURN is the *flow index*. Each group has at most one row there, which says what its first
 * job waits for: a free worker (lane 1 and up), or a time (lane 0, the *agenda*). A group without
 * such a row waits until one of its own jobs changes.
 *
 * Job batches have lines too, for their waiters. A job batch has a row on the agenda while its
 * waiters have to be checked again, or while it waits to be deleted. The keys of these rows have
 * the batch's name, which contains no NUL, and their records are empty. */
#ifndef BROKER_STORE_FLOW_FLOW_ROWS_H
#define BROKER_STORE_FLOW_FLOW_ROWS_H

#include "broker/model/group.h"
#include "broker/model/job_batch.h"
#include "broker/store/tables/codec.h"
#include "broker/store/tables/keys.h"

#define KEY_LINE_BYTES       17
#define KEY_BAND_INDEX_BYTES 17
#define KEY_AGENDA_BYTES     12   /* the part of an agenda key before the group's key */
#define AGENDA_SWEEP_MS      0    /* the time in rows that stand for all groups of a queue */
#define AGENDA_WAITERS_MS    1    /* the time in rows of job batches whose waiters need a check */
#define LINE_OF_JOB_BATCH    0xff /* replaces the priority in the keys of a job batch's line */

struct group_record {
    struct group_state state;
    uint64_t line;    /* the line's number, which is the ID of the job that began it; 0: no line */
    uint64_t free_ms; /* since when no limit blocks the first job; 0: a limit blocks it */
    uint32_t lane;    /* the lane of all active and blocked jobs; 0: they may have several */
    /* The key of the group's row in the flow index; for a row on the agenda, only the part before
     * the group's key. The length is 0 if there is no row. */
    uint8_t index_key[KEY_BAND_INDEX_BYTES], index_key_len;
};

/* A blocked job, as a row in its group's line. */
struct line_record {
    uint64_t id; /* stored in the row's key */
    uint64_t due_ms;
    uint32_t lane;
    uint8_t priority;
    bool ordered;
};

/* The record of a group that waits for a free worker. Rows on the agenda have no record, except for
 * a queue's sweep row, where `group` is the last group that the sweep has reindexed. */
struct flow_index_record {
    uint64_t since_ms;
    struct slice group; /* the group's key */
};

/* A cancelled run that may not have stopped yet. It still counts as an active job of its group, and
 * as a pending member of its job batch. */
struct stopping_record {
    uint64_t epoch;     /* the run is over once the workers from before this epoch have reported */
    struct slice group; /* the group's key, or empty */
    struct slice batch; /* the job batch's name, or empty */
    struct key handler; /* the key of the group in which its failure handler waits, or empty */
};

/* Builds a group's key in table GROUP. */
static inline struct slice key_group(struct key *k, struct slice queue, struct slice name)
{
    k->len = 0;
    key_add_bytes(k, queue);
    key_add_u8(k, 0);
    key_add_bytes(k, name);
    return key_slice(k);
}

/* Ordered jobs are sorted in a line by their IDs, whatever their priority. */
static inline uint8_t line_sort_priority(const struct line_record *job)
{
    return job->ordered ? 0 : job->priority;
}

/* Builds the key of a blocked job in table LINE. */
static inline struct slice key_line(struct key *k, uint64_t line, const struct line_record *job)
{
    key_u64(k, line);
    key_add_u8(k, line_sort_priority(job));
    key_add_u64(k, job->id);
    return key_slice(k);
}

/* Builds the key of a waiter in a job batch's line. */
static inline struct slice key_waiter(struct key *k, uint64_t batch, uint64_t id)
{
    return key_line(k, batch, &(struct line_record){.id = id, .priority = LINE_OF_JOB_BATCH});
}

static inline uint64_t line_key_job_id(struct slice key)
{
    return key_u64_at(key, KEY_LINE_BYTES - sizeof(uint64_t));
}

/* Builds the index key of a group that waits for a worker. In each band, the group with the fewest
 * active jobs sorts first. */
static inline struct slice key_band_index(struct key *k, const struct line_record *first,
                                          uint64_t active)
{
    key_mark(k, first->lane, first->priority);
    key_add_u32(k, active < UINT32_MAX ? (uint32_t)active : UINT32_MAX);
    key_add_u64(k, first->id);
    return key_slice(k);
}

/* Builds the index key of a group or job batch that waits until `at_ms`. */
static inline struct slice key_agenda(struct key *k, uint64_t at_ms, struct slice group)
{
    key_u32(k, 0);
    key_add_u64(k, at_ms);
    key_add_bytes(k, group);
    return key_slice(k);
}

/* Builds the key of the agenda's row that stands for all groups of a queue. */
static inline struct slice key_queue_sweep(struct key *k, struct slice queue)
{
    struct key all;
    return key_agenda(k, AGENDA_SWEEP_MS, key_group(&all, queue, SLICE_EMPTY));
}

/* The time in a key on the agenda. */
static inline uint64_t agenda_key_time_ms(struct slice key)
{
    return key_u64_at(key, 4);
}

static inline struct slice agenda_key_group(struct slice key)
{
    return slice_of(key.data + KEY_AGENDA_BYTES, key.len - KEY_AGENDA_BYTES);
}

/* The name of the job batch in a key on the agenda; empty if the row is a group's. */
static inline struct slice agenda_key_batch_name(struct slice key)
{
    struct slice name = agenda_key_group(key);
    return memchr(name.data, 0, name.len) ? SLICE_EMPTY : name;
}

/* Splits a group's key into the names of queue and group. Returns false if the key is malformed. */
bool key_group_split(struct slice key, struct slice *ret_queue, struct slice *ret_name);
/* Builds the key of the group's current row in the flow index; empty if the group has none. */
struct slice group_current_index_key(struct key *k, const struct group_record *r,
                                     struct slice group);

/* Decoders return false for damaged records; slices borrow from the record. */
#define GROUP_BOUND 168
void group_encode(struct enc *e, const struct group_record *r);
bool group_decode(struct dec *d, struct group_record *ret);
#define LINE_BOUND 24
void line_encode(struct enc *e, const struct line_record *r);
bool line_decode(struct dec *d, struct slice key, struct line_record *ret);
#define FLOW_INDEX_BOUND (VAR_BYTES_MAX + KEY_BYTES_MAX)
void flow_index_encode(struct enc *e, const struct flow_index_record *r);
bool flow_index_decode(struct dec *d, struct flow_index_record *ret);
#define STOPPING_BOUND (4 * VAR_BYTES_MAX + NAME_MAX_BYTES + 2 * KEY_BYTES_MAX)
void stopping_encode(struct enc *e, const struct stopping_record *r);
bool stopping_decode(struct dec *d, struct stopping_record *ret);
#define JOB_BATCH_BOUND 256 /* bytes of a record, not counting `queue` and `after` */
void job_batch_encode(struct enc *e, const struct job_batch *r);
bool job_batch_decode(struct dec *d, struct job_batch *ret);
bool result_decode(struct dec *d, struct slice key, struct kept_result *ret);

#endif
