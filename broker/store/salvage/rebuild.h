/* rebuild.h: fills an empty store from remains. Only what cannot be derived is copied; indexes and
 * counts are built by the code that the broker uses. What is uncertain is kept, but does not run
 * until a person says so. */
#ifndef BROKER_STORE_SALVAGE_REBUILD_H
#define BROKER_STORE_SALVAGE_REBUILD_H

#include "broker/store/flow/flow.h"
#include "broker/store/salvage/remains.h"
#include "broker/store/salvage/salvage.h"

/* Commits to the newly opened store `to`, which can only be closed afterwards. Uses the settings
 * and functions of `x`. Errors are those of the engines and MUSTER_ENEWER, with `why`. */
int rebuild_store(struct remains *remains, struct store *to, const struct salvage *x, char *why,
                  size_t why_size) MUSTER_MUSTCHECK;

/* ---- between the files of this folder. Functions return 0 or a fatal error. ---- */

#define SALVAGED_CODE "salvaged" /* of attempts and steps that are made up here */

/* How many jobs a queue had, and how many were found. */
struct queue_balance {
    bool known;                              /* its row was intact */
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
    bool dropped[TABLE_COUNT]; /* a row with a right checksum was useless */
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
int rebuild_each(struct rebuild *r, enum table table, row_visitor *visit) MUSTER_MUSTCHECK;
/* Copies the row, unless --verify would object to it. */
int rebuild_copy(struct rebuild *r, enum table table, struct slice key,
                 struct slice value) MUSTER_MUSTCHECK;
uint64_t rebuild_new_id(struct rebuild *r);
void rebuild_note(struct rebuild *r, enum note note, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* ---- rebuild_lanes.c ---- */

int rebuild_lanes(struct rebuild *r) MUSTER_MUSTCHECK;
/* The lane of a job, which is made up if its row is lost. Its number may be another. */
int rebuild_lane_of(struct rebuild *r, uint32_t number, struct lane **ret) MUSTER_MUSTCHECK;
int rebuild_pause(struct rebuild *r, const struct lane *lane) MUSTER_MUSTCHECK;
struct queue_balance *rebuild_balance_of(struct rebuild *r, const struct lane *lane);

/* ---- rebuild_jobs.c ---- */

/* Decodes a row of READY or JOB. MUSTER_ENOTFOUND: it is not the row of a live job. */
int rebuild_find_job(struct rebuild *r, enum table table, struct slice key, struct slice value,
                     struct found_job *ret) MUSTER_MUSTCHECK;
/* After the batches: groups, jobs, and what belongs to jobs. */
int rebuild_jobs(struct rebuild *r) MUSTER_MUSTCHECK;

/* ---- rebuild_steps.c ---- */

/* Call before the job is stored. Copies its steps, and adjusts `job` to them. */
int rebuild_steps(struct rebuild *r, struct found_job *job) MUSTER_MUSTCHECK;

/* ---- rebuild_batches.c ---- */

int rebuild_batches(struct rebuild *r) MUSTER_MUSTCHECK;
/* The first of these batches that cannot complete because of the damage; empty if there is none. */
struct slice rebuild_spoiled_batch(const struct rebuild *r, struct slice names);

/* ---- losses.c ---- */

/* After the jobs: reports those that an index names, but that are missing, and fills r->lost. */
int losses_find_jobs(struct rebuild *r) MUSTER_MUSTCHECK;
/* At the end: reports everything else that is or may be lost. */
void losses_report(struct rebuild *r);

#endif
