/* intake.h: brings the jobs that muster.submit() has put into PostgreSQL into the broker. A thread
 * reads them and makes SUBMITs of them, like those of a client, which the loop gives to the core.
 * The commit that stores the jobs also deletes them from the inbox. */
#ifndef BROKER_RUN_PG_INTAKE_H
#define BROKER_RUN_PG_INTAKE_H

#include "broker/run/broker.h"

struct intake;

/* The counts are of this shard, stop at 10,000, and are about a second old. While jobs are not
 * being taken, they may be older, and are 0 if the inbox could never be read. */
struct intake_status {
    uint64_t stopped_ms;         /* time since the intake stopped; 0 while it works */
    char why[SERVING_WHY_BYTES]; /* why it stopped; empty while it works */
    uint64_t waiting;            /* committed rows that are not jobs yet */
    uint64_t oldest_ms;          /* age of the oldest waiting row; 0: none waits */
    uint64_t refused;            /* rows that stay in the inbox with a reason */
};

/* Starts the intake's thread. `max_memory` is the broker's limit in bytes; rows that could make the
 * broker reach it are refused. Returns 0, MUSTER_ENOMEM or MUSTER_EIO. */
int intake_start(struct intake **ret, const struct config *config, uint64_t max_memory,
                 struct serving *serving) MUSTER_MUSTCHECK;
/* Call after the loop has ended. */
void intake_stop(struct intake **intake);

/* Any thread may call this; it does not wait for the database. Returns all zeros if `x` is NULL. */
struct intake_status intake_status(struct intake *x);

/* A SUBMIT of jobs from SQL. */
struct intake_frame {
    struct blob *frame; /* the caller has to release the frame; NULL: skip this SUBMIT */
    uint64_t number;
    struct slice rows; /* IDs in the inbox (COL64); borrowed until the SUBMIT is answered */
};

/* Returns a descriptor that is readable when there are new SUBMITs; -1 without an intake. */
int intake_fd(const struct intake *x);
/* Returns the number of new SUBMITs. Get each once with intake_get_submit_unless_withheld(), and
 * answer it. Give them to the core in order and in one turn. */
uint32_t intake_poll_pending_submits(struct intake *x);
struct intake_frame intake_get_submit_unless_withheld(struct intake *x, uint32_t at);

/* Answers a SUBMIT that translate() has refused. */
void intake_on_invalid(struct intake *x, uint64_t number, const struct refusal *refusal);
/* Call with the core's answer to one of the SUBMITs. */
void intake_on_stored(struct intake *x, const struct action *a);  /* ACT_SUBMIT_ACK */
void intake_on_refused(struct intake *x, const struct action *a); /* ACT_BUSY */

#endif
