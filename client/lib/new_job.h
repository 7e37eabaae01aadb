/* new_job.h: a new job, as all parts of the client use it. struct muster_job never changes, and has
 * fewer options. */
#ifndef CLIENT_LIB_NEW_JOB_H
#define CLIENT_LIB_NEW_JOB_H

#include "client/lib/job_option.h"
#include "muster/client.h"
#include "proto/model/access.h"

/* As source, position and seal in SUBMIT. The jobs of a source must be submitted in the order of
 * their positions, without gaps. */
struct job_source {
    uint64_t hash; /* 0: it has none */
    uint64_t position;
    bool seal;
};

struct new_job {
    const char *kind;
    struct slice args; /* one msgpack value; without data, an empty map */
    struct job_options options;
    struct job_source source;
    const struct access *within; /* its batches must be of these queues; NULL: of any */
    bool temporary_key;          /* as temporary_keys in SUBMIT */
    bool nonblocking;            /* return MUSTER_EFULL instead of waiting for room */
    bool awaited;                /* a thread waits for its acknowledgement */
    muster_ack_fn *on_ack;
    muster_end_fn *on_end;
    void *user;
};

/* Converts a job, from which the result borrows. MUSTER_EINVAL, MUSTER_ETOOBIG: a length is
 * impossible. */
int new_job_from_public(const struct muster_job *job, struct new_job *ret) MUSTER_MUSTCHECK;

/* The job of a program, with everything it borrows from. */
struct muster_new_job {
    struct new_job job;
    char kind[NAME_MAX_BYTES + 1];
    char *texts[JOB_OPTIONS];
    void *args;
};

/* The format for args or a step's value that are too large, with their size and the limit. */
#define ARGS_TOO_BIG                                                                               \
    "%zu bytes are over the broker's limit of %u (max-payload); store large data elsewhere "       \
    "and pass a reference to it, or raise the limit"

#endif
