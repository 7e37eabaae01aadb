/* rebuild.h: fills an empty store from the remains of a damaged one. Only what cannot be derived is
 * copied; indexes and counts are built by the code that the broker uses. An uncertain job is kept,
 * but does not run until a person says so. */
#ifndef BROKER_STORE_SALVAGE_REBUILD_H
#define BROKER_STORE_SALVAGE_REBUILD_H

#include "broker/store/flow/flow.h"
#include "broker/store/salvage/remains.h"
#include "broker/store/salvage/salvage.h"

/* Fills and commits the newly opened store `to`; afterwards, it can only be closed. Uses the
 * settings and callbacks of `x`. Returns 0, an error of the engines, or MUSTER_ENEWER, with the
 * reason in `why`. */
int rebuild_store(struct remains *remains, struct store *to, const struct salvage *x, char *why,
                  size_t why_size) MUSTER_MUSTCHECK;

/* ---- shared by the files of this folder; functions return 0 or a fatal error ---- */

#define SALVAGED_CODE "salvaged" /* the error code of attempts and steps that are made up */

/* How many jobs a queue had, and how many were found. */
struct queue_balance {
    bool known;                              /* the queue's row was intact */
    bool held_back;                          /* paused because of a stray job */
    uint64_t stored, current, named, strays; /* `named`: lost, and reported by ID */
};

struct rebuild {
    const struct salvage *settings;
    struct remains *remains;
    struct store *from; /* has only the engine of the remains, for the functions that read rows */
    struct store *to;
    struct verify filter;      /* checks rows against `to` before they are copied */
    uint64_t id_high;          /* the highest ID that was found or handed out here */
    uint64_t pending;          /* bytes in the transaction */
    uint64_t history_last;     /* rows of finished jobs are numbered again, without gaps */
    int read_error;            /* see rebuild_row_found() */
    bool dropped[TABLE_COUNT]; /* a row was left out although its checksum was right */
    struct idmap finished;     /* the IDs in the history */
    struct idmap lost;         /* the IDs that were reported as lost, or maybe lost */
    uint64_t named;            /* how many of them are lost for sure */
    struct idmap lanes;        /* number in the remains -> struct lane of `to` */
    struct strmap lane_names;  /* queue NUL kind -> struct named_lane */
    struct strmap balances;    /* name of a queue -> struct queue_balance */
    struct strmap batches;     /* name -> struct job_batch_census, if a live job names it */
    struct idmap job_batch_numbers;
};

/* A live job in the remains. */
struct found_job {
    struct record record;
    enum origin origin;
    bool has_row;
    bool lacks_steps;    /* a step or a signal is lost, or may be */
    uint64_t step_bytes; /* what its steps add to the space of a parked job */
};

/* ---- rebuild.c ---- */

typedef int row_visitor(struct rebuild *, enum table, struct slice key, struct slice value);
/* Visits the table's rows in the remains, and commits from time to time. */
int rebuild_for_each_row(struct rebuild *r, enum table table, row_visitor *visit) MUSTER_MUSTCHECK;
/* Copies the row, unless --verify would object to it. */
int rebuild_copy_row_if_valid(struct rebuild *r, enum table table, struct slice key,
                              struct slice value) MUSTER_MUSTCHECK;
/* Takes the result of reading a row, and returns whether the row exists and is intact. A read that
 * failed says nothing about the row, so its error is kept in r->read_error and ends the rebuild. */
bool rebuild_row_found(struct rebuild *r, int error);
uint64_t rebuild_advance_id_counter(struct rebuild *r);
void rebuild_report_note(struct rebuild *r, enum note note, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* ---- rebuild_lanes.c ---- */

/* Copies the queues and lanes, with their counts of jobs set to 0. */
int rebuild_lanes(struct rebuild *r) MUSTER_MUSTCHECK;
/* Finds the new store's lane for a lane number of the remains; the two numbers may differ. If the
 * lane's row is lost, a lane is made up. */
int rebuild_find_or_add_lane(struct rebuild *r, uint32_t number,
                             struct lane **ret) MUSTER_MUSTCHECK;
int rebuild_pause_queue(struct rebuild *r, const struct lane *lane) MUSTER_MUSTCHECK;
struct queue_balance *rebuild_find_queue_job_counts(struct rebuild *r, const struct lane *lane);

/* ---- rebuild_jobs.c ---- */

/* Decodes a row of READY or JOB. Returns MUSTER_ENOTFOUND if it is not the row of a live job. */
int rebuild_decode_live_job(struct rebuild *r, enum table table, struct slice key,
                            struct slice value, struct found_job *ret) MUSTER_MUSTCHECK;
/* Copies the groups, the jobs, and their attempts and checkpoints. Call after
 * rebuild_job_batches(). */
int rebuild_jobs(struct rebuild *r) MUSTER_MUSTCHECK;

/* ---- rebuild_steps.c ---- */

/* Copies the job's steps, and adjusts `job` to them. Call before the job is stored. */
int rebuild_steps(struct rebuild *r, struct found_job *job) MUSTER_MUSTCHECK;

/* ---- rebuild_job_batches.c ---- */

int rebuild_job_batches(struct rebuild *r) MUSTER_MUSTCHECK;
/* Returns the first of these job batches that cannot complete because of the damage; empty if there
 * is none. */
struct slice rebuild_find_spoiled_job_batch(const struct rebuild *r, struct slice names);

/* ---- losses.c ---- */

/* Reports the missing jobs that an index still names, and fills r->lost. Call after
 * rebuild_jobs(). */
int losses_report_identified_jobs(struct rebuild *r) MUSTER_MUSTCHECK;
/* Reports everything else that is or may be lost. Call this last. */
void losses_report(struct rebuild *r);

#endif
