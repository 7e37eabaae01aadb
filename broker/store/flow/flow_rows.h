/* flow_rows.h: the keys and records of the tables GROUP, LINE, TURN and STOPPING.
 *
 * A group's *key* is its queue's name, NUL, and its own name. Its *line* holds its blocked jobs.
 * Each group has at most one row in TURN, which says what its first job waits for: a free worker
 * (lane 1 and up), or a time (lane 0, the *agenda*). Without one, it waits for a job of its own.
 *
 * Batches have lines, too, and a row on the agenda while their line has to be judged again, or
 * until they are deleted. Their names have no NUL, and the records of these rows are empty. */
#ifndef BROKER_STORE_FLOW_FLOW_ROWS_H
#define BROKER_STORE_FLOW_FLOW_ROWS_H

#include "broker/model/group.h"
#include "broker/model/job_batch.h"
#include "broker/store/tables/codec.h"
#include "broker/store/tables/keys.h"

#define KEY_LINE_BYTES       17
#define KEY_BAND_INDEX_BYTES 17
#define KEY_AGENDA_BYTES     12   /* before the group's key */
#define AGENDA_SWEEP_MS      0    /* the time of the rows that stand for all groups of a queue */
#define AGENDA_WAITERS_MS    1    /* and of those of batches whose waiters have to be judged */
#define LINE_OF_JOB_BATCH    0xff /* in place of a priority */

struct group_record {
    struct group_state state;
    uint64_t line;    /* the number of its line: the ID of the job that began it; 0: it is empty */
    uint64_t free_ms; /* since when no limit keeps its first job back; 0: one does */
    uint32_t lane;    /* of all its active and blocked jobs; 0: they have several, or may have */
    /* the key of its row in TURN, on the agenda without the group's key; length 0: no row */
    uint8_t index_key[KEY_BAND_INDEX_BYTES], index_key_len;
};

/* A blocked job. */
struct line_record {
    uint64_t id; /* in the key */
    uint64_t due_ms;
    uint32_t lane;
    uint8_t priority;
    bool ordered;
};

/* A group that waits for a free worker. Rows on the agenda are empty, except the one whose group
 * has no name: it stands for all groups of its queue from `group` on. */
struct flow_index_record {
    uint64_t since_ms;
    struct slice group; /* its key */
};

/* A cancelled run that may still go on, and counts as an active job of its group, and as a pending
 * member of its batch. */
struct stopping_record {
    uint64_t epoch;     /* it is over once the workers from before this epoch have reported */
    struct slice group; /* its key, or empty */
    struct slice batch; /* or empty */
};

/* GROUP */
static inline struct slice key_group(struct key *k, struct slice queue, struct slice name)
{
    k->len = 0;
    key_add_bytes(k, queue);
    key_add_u8(k, 0);
    key_add_bytes(k, name);
    return key_slice(k);
}

/* Ordered jobs stand in the order of their IDs, whatever their priority. */
static inline uint8_t line_priority(const struct line_record *job)
{
    return job->ordered ? 0 : job->priority;
}

/* LINE */
static inline struct slice key_line(struct key *k, uint64_t line, const struct line_record *job)
{
    key_u64(k, line);
    key_add_u8(k, line_priority(job));
    key_add_u64(k, job->id);
    return key_slice(k);
}

/* LINE: a waiter in the line of a batch */
static inline struct slice key_waiter(struct key *k, uint64_t batch, uint64_t id)
{
    return key_line(k, batch, &(struct line_record){.id = id, .priority = LINE_OF_JOB_BATCH});
}

static inline uint64_t line_id(struct slice key)
{
    return key_u64_at(key, KEY_LINE_BYTES - sizeof(uint64_t));
}

/* TURN: in each band, the group with the fewest active jobs comes first. */
static inline struct slice key_band_index(struct key *k, const struct line_record *first,
                                          uint64_t active)
{
    key_mark(k, first->lane, first->priority);
    key_add_u32(k, active < UINT32_MAX ? (uint32_t)active : UINT32_MAX);
    key_add_u64(k, first->id);
    return key_slice(k);
}

/* TURN: the agenda */
static inline struct slice key_agenda(struct key *k, uint64_t at_ms, struct slice group)
{
    key_u32(k, 0);
    key_add_u64(k, at_ms);
    key_add_bytes(k, group);
    return key_slice(k);
}

/* TURN: the row on the agenda that stands for all groups of a queue */
static inline struct slice key_sweep(struct key *k, struct slice queue)
{
    struct key all;
    return key_agenda(k, AGENDA_SWEEP_MS, key_group(&all, queue, SLICE_EMPTY));
}

/* The parts of a key on the agenda. */
static inline uint64_t agenda_ms(struct slice key)
{
    return key_u64_at(key, 4);
}

static inline struct slice agenda_group(struct slice key)
{
    return slice_of(key.data + KEY_AGENDA_BYTES, key.len - KEY_AGENDA_BYTES);
}

/* The name of the batch; empty if the row is a group's. */
static inline struct slice agenda_job_batch(struct slice key)
{
    struct slice name = agenda_group(key);
    return memchr(name.data, 0, name.len) ? SLICE_EMPTY : name;
}

/* Splits a group's key; false if it is not one. */
bool key_group_split(struct slice key, struct slice *ret_queue, struct slice *ret_name);
/* The key of the group's row in TURN; empty if it has none. */
struct slice key_group_index(struct key *k, const struct group_record *r, struct slice group);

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
#define STOPPING_BOUND (2 * VAR_BYTES_MAX + NAME_MAX_BYTES + KEY_BYTES_MAX)
void stopping_encode(struct enc *e, const struct stopping_record *r);
bool stopping_decode(struct dec *d, struct stopping_record *ret);
#define JOB_BATCH_BOUND 256 /* without its slices */
void job_batch_encode(struct enc *e, const struct job_batch *r);
bool job_batch_decode(struct dec *d, struct job_batch *ret);
bool result_decode(struct dec *d, struct slice key, struct kept_result *ret);

#endif
