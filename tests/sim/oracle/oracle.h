/* oracle.h: judges a simulated cluster by what can be seen from outside: the frames at the broker's
 * sockets, what the libraries tell programs and handlers, and the final store. It knows nothing of
 * broker/core. At the first promise that is broken it calls `on_violation`.
 *
 * The workload must give every submitted job args of its own, and every completed run a result of
 * its own: that is how they are recognized. All slices and messages are only borrowed. */
#ifndef TESTS_SIM_ORACLE_ORACLE_H
#define TESTS_SIM_ORACLE_ORACLE_H

#include "proto/wire/msg.h"

struct oracle;
struct store;

struct oracle_options {
    const uint64_t *now_ms;    /* the simulation's own time, which never jumps */
    const uint64_t *wall_ms;   /* the broker's wall clock, in Unix ms */
    uint64_t restart_grace_ms; /* the broker's setting */
    uint64_t max_silence_ms;   /* the broker's setting */
    bool forgets;              /* the store's history keeps only some jobs */
    /* Gets the promise, the job and the time as one line. Must not return. */
    void (*on_violation)(const char *text);
};

struct oracle *oracle_new(const struct oracle_options *options);
void oracle_free(struct oracle *o);

/* ---- the wire, in the broker's order. No two connections have the same number. ---- */

/* The broker is about to read this frame. */
void oracle_frame_in(struct oracle *o, uint64_t connection, const struct msg *msg);
/* The broker's socket has taken this frame, whether or not it will arrive. */
void oracle_frame_out(struct oracle *o, uint64_t connection, const struct msg *msg);
/* Some bytes of a frame have reached the broker's kernel, and more are to come. */
void oracle_part_of_frame_in(struct oracle *o, uint64_t connection);
/* The broker's kernel will learn at `at_ms` that the connection is closed. */
void oracle_connection_closes(struct oracle *o, uint64_t connection, uint64_t at_ms);

/* ---- programs that use the client library. No two processes have the same number. ---- */

/* The library has accepted a job from the program. */
void oracle_on_submit(struct oracle *o, uint64_t process, struct slice args);
/* The library has answered a submit with the job's ID, or with 0 if the job was refused and is
 * certainly not stored. */
void oracle_on_submit_answer(struct oracle *o, uint64_t process, struct slice args, uint64_t id);
/* The library has told the program of a job's end. `state` is as in DONE. */
void oracle_on_end_reported(struct oracle *o, uint64_t process, uint64_t id, uint8_t state,
                            struct slice result);

/* ---- handlers in workers ---- */

struct oracle_run {
    uint64_t process, id;
    uint32_t run;
    uint64_t clock_us; /* the worker's clock, by which it numbers its heartbeats */
};

/* A worker reads this frame. */
void oracle_frame_at_worker(struct oracle *o, uint64_t connection, const struct msg *msg);
void oracle_handler_began(struct oracle *o, struct oracle_run run, struct slice args);
/* `outcome` is as in RESULTS. Not called if the process crashes first. */
void oracle_handler_ended(struct oracle *o, struct oracle_run run, uint8_t outcome,
                          struct slice result);

/* ---- faults ---- */

/* A client's or worker's process has ended, in whatever way. */
void oracle_record_process_end(struct oracle *o, uint64_t process);
/* The broker has started again, or a standby has taken over. */
void oracle_broker_restarted(struct oracle *o);
/* The broker cannot serve until then. That time does not count as a worker's silence. */
void oracle_broker_stalls(struct oracle *o, uint64_t until_ms);
/* The broker's wall clock has jumped. */
void oracle_on_wall_clock_jump(struct oracle *o);

/* ---- bounds, and the end ---- */

/* Call it now and then, and after oracle_check_final_state(), with the bytes of the broker's jobs
 * in memory.
 */
void oracle_check_memory(struct oracle *o, size_t bytes);
/* Call it when the cluster is at rest after the faults, or when its time for that is up, with no
 * commit under way: every job must have ended or be parked. It reads and verifies the store. */
void oracle_check_final_state(struct oracle *o, struct store *store);

#endif
