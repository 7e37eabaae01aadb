/* new_job.h: a job that is about to be submitted, as all parts of the client use it. The public
 * struct muster_job cannot grow, and so has fewer options. */
#ifndef CLIENT_LIB_NEW_JOB_H
#define CLIENT_LIB_NEW_JOB_H

#include "client/lib/job_option.h"
#include "muster/client.h"
#include "proto/model/access.h"

/* The input that a job comes from, as in the fields source, position and seal of SUBMIT. The jobs
 * of a source must be submitted in the order of their positions, without gaps. */
struct job_source {
    uint64_t hash; /* 0 if the job has no source */
    uint64_t position;
    bool seal;
};

struct sequence;

struct new_job {
    const char *kind;
    struct slice args; /* one msgpack value; without data, an empty map */
    struct job_options options;
    struct job_source source;
    const struct access *within; /* the queues whose batches the job may name; NULL allows all */
    bool temporary_key;          /* as temporary_keys in SUBMIT */
    bool in_order;               /* it must not overtake earlier jobs with this flag */
    bool nonblocking;            /* return MUSTER_EFULL instead of waiting for room */
    bool awaited;                /* a thread waits for its acknowledgement */
    /* If the broker has no room for the job, withdraw it and report the reason. The error is
     * MUSTER_ETIMEOUT if it may have been stored all the same. */
    bool withdrawable;
    struct sequence *sequence; /* if withdrawable: see sequence.h; may be NULL */
    muster_ack_fn *on_ack;
    muster_end_fn *on_end;
    void *user;
};

/* Converts the public struct to the internal one, which borrows from it. Returns 0, MUSTER_EINVAL
 * for a NULL that has a length, or MUSTER_ETOOBIG. */
int new_job_from_public(const struct muster_job *job, struct new_job *ret) MUSTER_MUSTCHECK;

/* The struct behind the public muster_job_t. It owns all the memory that `job` points to. */
struct muster_new_job {
    struct new_job job;
    char kind[NAME_MAX_BYTES + 1];
    char *texts[JOB_OPTIONS];
    void *args;
};

/* The message for args or a step's value that are too large. It is a printf format for their size
 * and the limit. */
#define ARGS_TOO_BIG                                                                               \
    "%zu bytes exceeds the broker's limit of %u (max-payload); store large data elsewhere and "    \
    "pass a reference to it, or raise the limit"

#endif
