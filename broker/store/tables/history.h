/* history.h: finished jobs, packed into rows of many jobs, with an index of their ids in memory.
 *
 * A row contains the ids, offsets, each name that its jobs use, and the jobs. Rows are numbered in
 * the order in which they are written, and trimmed as a whole, oldest first.
 *
 * A job *lapses* when its retain_for is over. From then on readers skip it, until history_sweep()
 * takes it out of its row.
 *
 * Jobs that BullMQ counts as *removed* share rows only with each other, so that retain_history()
 * can evict them first. */
#ifndef BROKER_STORE_TABLES_HISTORY_H
#define BROKER_STORE_TABLES_HISTORY_H

#include "broker/model/batch.h"
#include "broker/store/tables/history_index.h"
#include "broker/store/tables/history_labels.h"
#include "broker/store/tables/page.h"
#include "broker/store/tables/record.h"

#define HISTORY_WORKERS 64
#define HISTORY_CHECKED 64

struct store;
struct lane;

/* The index of a name in the row being packed; only valid while `row` is that row. */
struct history_name {
    uint64_t row;
    uint32_t index;
};

/* A finished job to be added. */
struct history_job {
    uint64_t id, created_ms, started_ms, finished_ms;
    uint64_t lapse_ms;      /* as history_lapse_ms() */
    uint64_t retain_for_ms; /* as in its spec */
    uint32_t run, failures, losses, attempts;
    uint8_t priority, state;
    struct lane *lane;
    struct slice worker, code, message, result;
    struct slice spec;          /* encoded by spec_encode(); empty: all defaults */
    const struct attempt *last; /* NULL: nothing but worker, started and finished */
    struct slice earlier;       /* encoded by attempt_encode(), each after its length */
    struct slice steps;         /* encoded by steps_pack() */
    struct slice args;          /* encoded last, and missing in older rows */
    bool log_follows;           /* its run goes on; gets a row of its own, for history_add_log() */
    bool removed;               /* as job_is_removed() */
};

/* The recorded last attempt of a job that is alone in its row. Only valid until the next write. */
struct history_last {
    uint64_t number; /* of the row */
    struct attempt attempt;
    struct slice before, after; /* the rest of the row */
};

struct history_row { /* for trimming */
    uint64_t newest_ms;
    uint64_t lapse_ms; /* none of its jobs lapses before; 0: not known yet */
    uint32_t jobs, bytes;
    bool removed; /* it has only removed jobs */
};

/* The part of the history's totals that must not push out other jobs. */
struct history_spare {
    uint64_t removed_jobs, removed_bytes;
    uint64_t empty_bytes; /* of rows without jobs */
};

struct history {
    /* rows `first` to `next` - 1 exist; infos is a ring of their sizes */
    uint64_t first, next, next_committed;
    uint64_t next_before_commit; /* `next` at the start of the current store_commit() */
    struct history_row *infos;
    size_t info_cap;
    uint64_t jobs, bytes;
    struct history_spare spare;
    uint64_t turned_ms; /* when a row that was less than a minute old was last trimmed */
    uint64_t sweep_at;  /* the row with which history_sweep() continues */
    uint64_t evict_at;  /* no row of removed jobs is before it */
    /* A compaction continues below `compact_from`. The rows from there on, and before `compact_to`,
     * are empty. */
    uint64_t compact_from, compact_to;
    struct history_cut cut;
    struct history_index index;
    struct history_labels labels;

    /* for the current transaction */
    uint64_t first_new; /* rows before it are deleted by this transaction */
    uint64_t jobs_new, bytes_new;
    struct history_spare spare_new;
    struct history_entry *pending; /* jobs in rows that this transaction adds */
    size_t pending_count, pending_cap;
    bool pending_sorted;

    /* the row being packed */
    uint64_t base_ms, lapse_ms;
    bool packs_removed;
    struct buf ids, offsets, names, jobs_packed;
    struct buf edits; /* of rows by this transaction, to undo them */
    uint32_t name_count;
    struct history_worker { /* recently used worker names, by hash; others are written again */
        uint64_t hash;
        struct history_name name;
        uint32_t offset, len; /* in `names` */
    } workers[HISTORY_WORKERS];

    uint64_t checked[HISTORY_CHECKED]; /* rows whose checksum this transaction has verified */
};

/* When a job lapses; UINT64_MAX: never. A job that owes its batch a result stays, since its caller
 * has to find out why there is none, and which jobs it has called in turn. */
static inline uint64_t history_lapse_ms(const struct history_job *job, const struct job_spec *spec)
{
    bool owes_result = spec->keep_result && job->state != JOB_COMPLETED;
    bool stays = spec->retain_for_ms == RETAIN_FOR_UNSET || owes_result;
    return stays ? UINT64_MAX : job->finished_ms + spec->retain_for_ms;
}

void history_init(struct history *h);
void history_fini(struct history *h);
/* Reads the ids of all rows. */
int history_load(struct store *s) MUSTER_MUSTCHECK;
/* Adds a row to the totals when the store is opened. Call in the order of row numbers. */
int history_know_row(struct store *s, uint64_t number, struct history_row info) MUSTER_MUSTCHECK;
/* Adds a job to the row being packed, and writes the row if it is full. */
int history_add(struct store *s, const struct history_job *job) MUSTER_MUSTCHECK;
/* Adds what a run logged that went on after its job had been cancelled, if the job is still there.
 */
int history_add_log(struct store *s, uint64_t id, uint32_t run, struct slice log,
                    uint64_t log_bytes) MUSTER_MUSTCHECK;
/* Removes a job from its row. An empty row stays until it is trimmed. */
int history_erase(struct store *s, const struct history_entry *entry) MUSTER_MUSTCHECK;
/* Begins a record with the job's row, whose number is *ret_number, but without that job. */
int history_encode_without(struct store *s, const struct history_entry *entry, struct enc *ret,
                           uint64_t *ret_number) MUSTER_MUSTCHECK;
/* Leaves the IDs of a row's lapsed jobs in s->gather. If there are any, begins a record with the
 * row without them. *ret_lapse_ms is when the first of the others lapses. */
int history_encode_unlapsed(struct store *s, uint64_t number, struct enc *ret,
                            uint64_t *ret_lapse_ms) MUSTER_MUSTCHECK;
/* Leaves the IDs of a row's jobs in s->gather, and begins a record with the row without them. */
int history_encode_emptied(struct store *s, uint64_t number, struct enc *ret) MUSTER_MUSTCHECK;
/* Begins a record with a copy of the row. */
int history_encode_copy(struct store *s, uint64_t number, struct enc *ret) MUSTER_MUSTCHECK;
/* MUSTER_ENOTFOUND: the job shares its row, or only the times of its last attempt are recorded. */
int history_last(struct store *s, const struct history_entry *entry,
                 struct history_last *ret) MUSTER_MUSTCHECK;
/* Writes the row being packed. Call before reading, and at the end of the transaction. */
int history_flush(struct store *s) MUSTER_MUSTCHECK;
/* Removes lapsed jobs from a few more rows than this transaction has added. */
int history_sweep(struct store *s) MUSTER_MUSTCHECK;
/* Deletes all jobs of a committed row. */
int history_empty_row(struct store *s, uint64_t row) MUSTER_MUSTCHECK;
/* Moves all jobs of a committed row to one that is empty. */
int history_move_row(struct store *s, uint64_t from, uint64_t to) MUSTER_MUSTCHECK;
int history_drop_oldest(struct store *s) MUSTER_MUSTCHECK;
/* Deletes the oldest rows, until they add up to `bytes` or none is left. */
int history_shrink(struct store *s, uint64_t bytes) MUSTER_MUSTCHECK;
/* Whether jobs finish so fast that they are kept for less than a minute. */
bool history_turns_over(const struct history *h, uint64_t now_ms);
/* Call last before the commit: it allocates what history_committed() needs. */
int history_committing(struct store *s) MUSTER_MUSTCHECK;
/* Call after the transaction. */
void history_committed(struct store *s);
void history_aborted(struct store *s);

/* Whether a job is in the history, even if it has lapsed. Call history_flush() first. */
bool history_find(struct store *s, uint64_t id, struct history_entry *ret);
/* The index consists of these arrays, each by rising ID. They are valid until the next write, and
 * include entries whose row is gone. */
#define HISTORY_PARTS 3
struct history_part {
    struct history_entry *entries;
    size_t count;
};
void history_get_parts(struct store *s, struct history_part ret[HISTORY_PARTS]);
/* Whether all jobs of a row, whose checksum was verified, can be decoded. *ret_ids gets its column
 * of ids, 8 bytes each. */
bool history_row_good(struct dec content, struct slice *ret_ids);
/* Whether a row may have this number if the one before it has `last`; 0: it is the first. */
bool history_row_follows(uint64_t last, uint64_t number);
/* Fills a view with strings in `page`. */
int history_view(struct store *s, const struct history_entry *entry, uint32_t preview,
                 struct page *page, struct job_view *ret) MUSTER_MUSTCHECK;
/* The values that filters need; slices are valid until the next write. */
struct history_peek {
    uint8_t state;
    uint64_t created_ms, finished_ms, lapse_ms, retain_for_ms;
    struct slice queue, kind, args, result, code, message, meta, group, batch, schedule, worker;
    struct slice steps; /* for steps_unpack() */
};
int history_peek(struct store *s, const struct history_entry *entry,
                 struct history_peek *ret) MUSTER_MUSTCHECK;
/* The same by ID. MUSTER_ENOTFOUND: the job is not there, or has lapsed. */
int history_peek_id(struct store *s, uint64_t id, struct history_peek *ret) MUSTER_MUSTCHECK;
/* MUSTER_ENOTFOUND: the job has lapsed. */
int history_check_kept(struct store *s, const struct history_entry *entry) MUSTER_MUSTCHECK;
/* Finds out when the first job of this one's row lapses, unless that is known. */
int history_learn_lapse(struct store *s, const struct history_entry *entry) MUSTER_MUSTCHECK;
/* Finds a job in the row that the broker should still keep: it is not removed, and its retain_for
 * is neither over nor beyond retain_age. MUSTER_ENOTFOUND: there is none. */
int history_find_promised(struct store *s, uint64_t number,
                          uint64_t *ret_retain_for_ms) MUSTER_MUSTCHECK;
/* Whether the current store_commit() has added the job. */
bool history_is_new(const struct history *h, const struct history_entry *entry);
/* The size of the row that has the job; 0: none. */
uint32_t history_row_bytes(struct store *s, uint64_t id);
/* What is known about the job's row. */
struct history_row *history_row_of(struct store *s, const struct history_entry *entry);
struct history_row *history_row_at(struct history *h, uint64_t row);

#endif
