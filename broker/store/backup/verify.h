/* verify.h: checks that every record of every table is valid, and that the tables are
 * consistent. */
#ifndef BROKER_STORE_BACKUP_VERIFY_H
#define BROKER_STORE_BACKUP_VERIFY_H

#include "broker/store/tables/record.h"
#include "proto/base/map.h"

#define VERIFY_TEXT_BYTES 256

struct verify {
    /* set by the caller; the functions may be NULL */
    struct engine *engine;
    void (*on_problem)(void *user, const char *text);
    void (*on_progress)(void *user, uint64_t records); /* called from time to time */
    /* Only the broker's loop can read the definition of a schedule. */
    bool (*schedule_valid)(struct slice name, struct slice definition);
    void *user;

    /* results */
    uint64_t problems;
    char first[VERIFY_TEXT_BYTES]; /* the first of them */
    uint64_t rows[TABLE_COUNT], records;
    uint64_t ready, scheduled, parked, finished; /* jobs; `scheduled` includes blocked ones */
    uint64_t epoch, id_high, format;
    uint64_t id_seen; /* the highest id or sequence number in any row */
    uint32_t schedule_high, schedule_seen;
    uint8_t store_id[16];
    bool has_store_id;

    /* internal; verify_records() starts and ends with them empty */
    struct store *reader;  /* has only the engine, for the functions that read rows */
    struct idmap lanes;    /* number -> struct lane_tally */
    struct strmap queues;  /* name -> struct queue_tally */
    uint64_t history_last; /* the number of the row before */
    struct {
        uint8_t session[SESSION_ID_BYTES];
        bool known, exists;
        struct client_record record;
    } client; /* the last one looked up, since its rows are adjacent */
    struct {
        uint64_t pending, parked, stopping, waiters, results; /* balances: see verify_flow.c */
        uint64_t in_state[JOB_BATCH_STATE_COUNT], unfinished; /* and so are these */
    } batches;
    struct strmap schedules; /* all names so far, with their struct schedule_tally */
    struct {
        uint32_t number;
        bool exists;
    } schedule; /* the last one looked up */
    struct {
        uint64_t id;
        uint32_t left; /* rows that they count, and that have not come yet */
    } steps;           /* the last totals, which come before the steps of their job */
};

/* Returns 0 even if there are problems. Errors: MUSTER_EDAMAGED (the engine cannot continue),
 * MUSTER_EIO, MUSTER_ENOMEM. Call within a transaction. */
int verify_records(struct verify *v) MUSTER_MUSTCHECK;

/* To check single rows instead: verify_row() calls in between, which return as verify_records()
 * does. References are looked up in v->engine, which need not have the row itself. */
int verify_begin(struct verify *v) MUSTER_MUSTCHECK;
int verify_row(struct verify *v, enum table table, struct slice key,
               struct slice value) MUSTER_MUSTCHECK;
void verify_end(struct verify *v);

/* Counts and reports a problem: the table, the key in hex, and what is wrong. */
void verify_problem(struct verify *v, enum table table, struct slice key, const char *format, ...)
    __attribute__((format(printf, 4, 5)));

/* ---- between verify.c and the other verify_*.c ---- */

/* Notes that an id or sequence number is in use. */
void verify_saw_id(struct verify *v, uint64_t id);
/* Finds and opens a row that must exist. *ret_good is false if it is missing or damaged; damage is
 * reported when its own table is checked. */
int verify_look_up(struct verify *v, enum table table, struct slice key, struct dec *ret,
                   bool *ret_good);

/* Reports that the row cannot be decoded. Returns 0. */
int verify_damaged(struct verify *v, enum table table, struct slice key);

struct schedule_tally {
    uint32_t number;
    struct slice name; /* owned */
};

struct queue_tally {
    struct slice name; /* owned */
    bool has_row;
    struct queue_record record;
    uint64_t ready, scheduled, blocked, in_lines, failing, parked, parked_bytes;
    struct {
        uint64_t active, blocked, reserved;
    } balance; /* between its jobs and its groups; see verify_flow.c */
};

struct lane_tally {
    uint32_t number;
    uint16_t priorities, priorities_seen;
    uint64_t rows, rows_seen;
    struct queue_tally *queue;
};

/* Each function checks one row of its table. Returns 0, even for a problem, or a fatal error. */
int verify_ready(struct verify *v, struct slice key, struct slice value);
int verify_job(struct verify *v, struct slice key, struct slice value);
int verify_due(struct verify *v, struct slice key, struct slice value);
int verify_parked(struct verify *v, struct slice key, struct slice value);
int verify_parked_at(struct verify *v, struct slice key, struct slice value);
int verify_attempt(struct verify *v, struct slice key, struct slice value);
int verify_history(struct verify *v, struct slice key, struct slice value);
int verify_schedule(struct verify *v, struct slice key, struct slice value);
int verify_schedule_state(struct verify *v, struct slice key, struct slice value);
int verify_schedule_gone(struct verify *v, struct slice key, struct slice value);
int verify_ledger(struct verify *v, struct slice key, struct slice value);
int verify_limit(struct verify *v, struct slice key, struct slice value);
int verify_group(struct verify *v, struct slice key, struct slice value);
int verify_line_row(struct verify *v, struct slice key, struct slice value);
int verify_flow_index_row(struct verify *v, struct slice key, struct slice value);
int verify_and_tally_stopping_run(struct verify *v, struct slice key, struct slice value);
int verify_batch(struct verify *v, struct slice key, struct slice value);
int tally_unfinished_row(struct verify *v, struct slice key, struct slice value);
int tally_result_row(struct verify *v, struct slice key, struct slice value);
int verify_step(struct verify *v, struct slice key, struct slice value);
/* The same for rows that are decoded already. */
int verify_job_steps(struct verify *v, struct slice key, const struct job_head *job);
int tally_job_in_group(struct verify *v, struct slice key, const struct record *job,
                       struct queue_tally *q);
int tally_job_in_batches(struct verify *v, struct slice key, const struct record *job,
                         struct queue_tally *q);
int verify_waiter_in_line(struct verify *v, struct slice key);
int verify_batch_on_agenda(struct verify *v, struct slice key);
int verify_unique_key_matches_job(struct verify *v, struct slice key, uint64_t id);
/* After all rows. */
void verify_batch_counts(struct verify *v);

/* What a group or batch adds to a balance: odd, so that no multiple of it is 0. */
static inline uint64_t verify_weight(struct slice key)
{
    return hash_bytes(key) | 1;
}
/* Reports the problem unless all is `good`. Returns the lookup's error if that is fatal. */
int verify_report_unless(struct verify *v, enum table table, struct slice key, int error, bool good,
                         const char *problem);

#endif
