/* sample.h: a small store with rows in every table, and ways to damage it. */
#ifndef TESTS_UNIT_BROKER_STORE_SAMPLE_H
#define TESTS_UNIT_BROKER_STORE_SAMPLE_H

#include "tests/unit/broker/store/schedules.h"

/* The sample's live jobs. All are in lane 1, which is kind "k" of queue "q". */
enum sample_job {
    SAMPLE_PLAIN,
    SAMPLE_KEYED,    /* has an idempotency key */
    SAMPLE_UNIQUE,   /* has a unique key and a checkpoint */
    SAMPLE_RETRYING, /* scheduled after a failed attempt */
    SAMPLE_STEPPING, /* has one step */
    SAMPLE_OWNER,    /* the first job of the ordered group "o" */
    SAMPLE_FOLLOWER, /* blocked behind it */
    SAMPLE_MEMBER,   /* a ready member of batch "a", which also has a completed member */
    SAMPLE_PARKED,   /* a parked member of batch "a" */
    SAMPLE_WAITER,   /* waits for batch "a" to complete */
    SAMPLE_RUN,      /* the run of schedule 1, "daily", at T(2) */
    SAMPLE_JOB_COUNT
};

extern uint64_t sample_ids[SAMPLE_JOB_COUNT];

/* A cmocka setup: fixture_memory() with the sample committed. It leaves a transaction open, in
 * which the test does its damage. */
int sample_up(void **state);
int sample_down(void **state);

/* The others need an open transaction. */

/* Finds the key of the table's nth row, counting from 0. Returns false if there is no such row. */
bool sample_find_key(struct fixture *fx, enum table table, uint64_t n, struct key *ret);
/* Writes a row with a valid checksum. */
void sample_put_row(struct fixture *fx, enum table table, struct slice key, struct slice content);
/* Writes the content of one row under another key too, with a valid checksum. */
void sample_copy_row(struct fixture *fx, enum table table, struct slice from, struct slice to);
void sample_delete_row(struct fixture *fx, enum table table, struct slice key);
/* Reads a job that has a row by ID. It stays valid until the next call. */
struct record sample_get_job(struct fixture *fx, enum sample_job job);
void sample_put_job(struct fixture *fx, const struct record *job);
/* Aborts the transaction, and begins another. */
void sample_undo_damage(struct fixture *fx);
/* Checks that verification reports a problem with these words, and aborts the transaction. */
void expect_problem_and_abort(struct fixture *fx, const char *words);
/* The same, for a problem that names the table. */
void expect_problem_in_table(struct fixture *fx, enum table table);

#endif
