/* fixture.h: a store under test, on any engine, and short ways to ask it for things. */
#ifndef TESTS_UNIT_BROKER_STORE_FIXTURE_H
#define TESTS_UNIT_BROKER_STORE_FIXTURE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/store/inner.h"
#include "broker/store/pg/pg.h"

struct fixture {
    bool lmdb; /* it has a folder */
    char dir[64];
    struct pg_options pg; /* pg.address NULL: it is not in PostgreSQL */
    struct serving serving;
    int waited, rehearsals;
    struct store *store;
    struct engine *engine; /* of the store */
    struct store_options options;
    uint64_t id;      /* the last drawn */
    uint64_t wall_ms; /* of the next batch */
    struct batch *b;  /* the batch being filled */
    char why[256];
};

/* One test for both engines, and for the second below PostgreSQL, if that is built. */
#define BOTH(test)                                                                                 \
    {#test " (memory)", test, fixture_memory, fixture_down, NULL},                                 \
        {#test " (lmdb)", test, fixture_lmdb, fixture_down, NULL} AND_PG(test)
#if MUSTER_STORE_PG
#define AND_PG(test)                                                                               \
    ,                                                                                              \
    {                                                                                              \
#test " (postgresql)", test, fixture_pg, fixture_down, NULL                                \
    }
#else
#define AND_PG(test)
#endif
/* A test that is about PostgreSQL alone. */
#define NEEDS_PG(test, up, down)                                                                   \
    ((struct CMUnitTest){#test " (needs postgresql)", test, up, down, NULL})
int fixture_memory(void **state);
int fixture_lmdb(void **state);
/* With a server that the tests start. */
int fixture_pg(void **state);
int fixture_down(void **state);
/* A new one of the same kind. */
void fixture_again(void **state);

/* Closes and opens again: only what was committed is left. */
void fx_reopen(struct fixture *fx);
/* Opens again with other options. */
void fx_reopen_with(struct fixture *fx, const struct store_options *options);

/* Adds an operation to the present batch. */
struct op *fx_op(struct fixture *fx, enum op_type type);
/* Commits the present batch; its operations are readable until the next fx_op. 0 is asserted. */
void fx_commit(struct fixture *fx);
int fx_try_commit(struct fixture *fx);
uint64_t fx_draw(struct fixture *fx, uint32_t count); /* ids; returns the first */

/* A wait of run 1. `signals` has one name per line, and is not copied. */
struct op *fx_step_wait_any(struct fixture *fx, uint64_t id, const char *name, const char *signals,
                            uint64_t timeout_ms);
/* `value` is one msgpack value without zero bytes. */
void fx_checkpoint(struct fixture *fx, uint64_t id, uint32_t run, uint32_t number,
                   const char *value);
void fx_defaults(struct fixture *fx, const struct defaults *d);
void fx_lane(struct fixture *fx, uint32_t lane, const char *queue, const char *kind);
/* `count` ready jobs with args "<prefix><index>"; returns the operation, not committed yet. */
struct op *fx_submit(struct fixture *fx, uint32_t lane, uint32_t count, const char *prefix);
void fx_session(struct op *op, uint8_t session, uint64_t number, uint64_t confirmed);
/* Keys of a submit: one text a job. */
void fx_keys(struct fixture *fx, struct op *op, const char *const *keys);
/* One job that ends. */
struct end_row *fx_end(struct fixture *fx, uint64_t id, uint32_t lane, uint8_t state);
/* Schedules 1 and 2 with ledgers; the second is dropped, and its rows are not swept yet. */
void fx_schedules(struct fixture *fx);
/* The head of a job in lane 1 that has failed once. */
struct job_head fx_failed_head(const struct fixture *fx, uint64_t id, uint8_t state);
/* A job's new head, from what the store has now. */
struct op *fx_update(struct fixture *fx, const struct job_head *head);

/* Steps of a job in lane 1, which the core has in memory. Names and values are copied. */
struct op *fx_step(struct fixture *fx, const struct step_request *request);
struct op *fx_step_done(struct fixture *fx, uint64_t id, uint32_t run, const char *name,
                        const char *value);
struct op *fx_step_wait(struct fixture *fx, uint64_t id, uint32_t run, const char *name,
                        uint64_t timeout_ms);
/* `value` is one msgpack value without zero bytes, such as a digit. */
struct op *fx_signal(struct fixture *fx, uint64_t id, const char *name, const char *value);
void fx_snooze(struct fixture *fx, uint64_t id, uint32_t run, uint64_t delay_ms);

/* A copy whose answer outlives the batch: the caller has to blob_unref its memory. */
struct op fx_take(struct op *op);
/* Commits and reads, as fx_take does. */
struct op fx_page(struct fixture *fx, uint32_t lane, uint8_t priority, uint64_t after,
                  uint32_t max_rows);
struct op fx_jobs(struct fixture *fx, uint64_t id);
struct op fx_list(struct fixture *fx, int state, const char *queue, const char *kind,
                  uint64_t after, uint32_t limit);
/* By falling id, below `before`. */
struct op fx_newest(struct fixture *fx, int state, const char *queue, const char *kind,
                    uint64_t after, uint64_t before, uint32_t limit);
struct queue_counters fx_counters(struct fixture *fx, const char *queue);
/* How many rows a table has. */
uint64_t fx_rows(struct fixture *fx, enum table table);
struct boot fx_boot(struct fixture *fx);
/* Reads and checks every record; 0 is asserted, or else *fx has the reason. */
void fx_verify(struct fixture *fx);
int fx_try_verify(struct fixture *fx);
/* A whole file, with a byte of room behind it; free() it. */
uint8_t *fx_read_file(const char *path, size_t *ret_size);
void fx_write_file(const char *path, const uint8_t *bytes, size_t size);
bool text_is(struct slice s, const char *text);

#endif
