/* job_state.h: numbers for states and outcomes, shared by the wire, the store and the core. */
#ifndef PROTO_MODEL_JOB_STATE_H
#define PROTO_MODEL_JOB_STATE_H

#include "proto/base/slice.h"

/* How a run ended, in RESULTS.outcomes. */
enum outcome {
    OUTCOME_COMPLETED,
    OUTCOME_FAILED,    /* counts against max_attempts; retried after the backoff, or parked */
    OUTCOME_PARKED,    /* the handler gave up; parked at once */
    OUTCOME_DISCARDED, /* ends as cancelled, code `discarded` */
    OUTCOME_SNOOZED,   /* runs again later; not a failure */
    OUTCOME_RELEASED,  /* not run, or not to its end; ready again, not a failure */
    OUTCOME_CANCELLED, /* stopped because of CANCEL */
    OUTCOME_TIMEOUT,   /* a failure: it exceeded run_timeout */
    OUTCOME_COUNT
};

/* SUBMIT_ACK.outcomes */
enum submit_outcome {
    SUBMIT_NEW,
    SUBMIT_DUPLICATE,
    SUBMIT_CONFLICT,
    /* Refused because of a batch, with the ID 0. */
    SUBMIT_BATCH_ENDED,
    SUBMIT_TOO_FEW_MEMBERS,
    SUBMIT_BATCH_CYCLE,
    SUBMIT_BATCH_CONFLICT,
    SUBMIT_DENIED,
    SUBMIT_QUEUE_FULL, /* with the ID 0, too; only for clients with CLIENT_CAN_QUEUE_FULL */
    SUBMIT_OUTCOME_COUNT
};

/* For printf(), with the queue's name. */
#define QUEUE_FULL_TEXT                                                                            \
    "queue %.*s is full: it has reached its max_waiting; submit again when fewer jobs are "        \
    "waiting, or raise that limit"

/* SUBMIT.run_if */
enum run_if { RUN_IF_COMPLETED, RUN_IF_ENDED, RUN_IF_FAILED };

/* PARKED.action */
enum parked_action {
    PARKED_RETRY = 1,
    PARKED_DELETE = 2,
    PARKED_RUN_NOW = 3,
    PARKED_FROM_START = 4,       /* run now, and drop the checkpoint */
    PARKED_RETRY_FROM_START = 5, /* retry, and drop the checkpoint */
    PARKED_RUN_DELAYED = 6,      /* run a job now that waits for its time */
    PARKED_NEW_KEYS = 7,         /* like PARKED_FROM_START, and its steps get new keys */
    PARKED_RETRY_NEW_KEYS = 8    /* the same for PARKED_RETRY_FROM_START */
};

/* Whether the action also applies to jobs that wait for their next attempt. */
static inline bool parked_runs_now(enum parked_action action)
{
    return action == PARKED_RUN_NOW || action == PARKED_FROM_START || action == PARKED_NEW_KEYS;
}

static inline bool parked_renews_keys(enum parked_action action)
{
    return action == PARKED_NEW_KEYS || action == PARKED_RETRY_NEW_KEYS;
}

static inline bool parked_starts_over(enum parked_action action)
{
    return action == PARKED_FROM_START || action == PARKED_RETRY_FROM_START ||
           parked_renews_keys(action);
}

/* LIST's `blocked`. */
enum blocked_filter { BLOCKED_ANY, BLOCKED_ONLY, BLOCKED_NONE };

/* Job states as stored, reported in DONE, and named in JSON. "In doubt" is not a stored state. */
enum job_state {
    JOB_SCHEDULED,
    JOB_READY,
    JOB_RUNNING,
    JOB_COMPLETED,
    JOB_CANCELLED,
    JOB_EXPIRED,
    JOB_PARKED,
    JOB_STATE_COUNT
};

const char *job_state_name(enum job_state state);
/* Returns MUSTER_EINVAL if there is no such state. */
int job_state_parse(struct slice name, enum job_state *ret);

#endif
