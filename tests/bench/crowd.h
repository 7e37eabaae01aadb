/* crowd.h: many worker sessions in one thread: each the session machine of a real worker, over a
 * TCP connection of its own; jobs are done as they arrive, or held. */
#ifndef TESTS_BENCH_CROWD_H
#define TESTS_BENCH_CROWD_H

#include <netinet/in.h>
#include <pthread.h>
#include <stdatomic.h>

#include "proto/base/buf.h"
#include "proto/base/err.h"
#include "proto/base/map.h"
#include "tests/bench/curvezmq.h"

struct crowd_seat;

struct crowd {
    pthread_t thread;
    int epoll;
    uint32_t count, slots;
    struct sockaddr_in broker;
    const struct curve_client *keys;
    struct crowd_seat *seats;
    struct buf frame;   /* the thread's own, as the next */
    struct idmap begun; /* jobs by id, each with how often it was begun */
    atomic_bool stop;
    atomic_bool holding;      /* set by the owner: a job that comes runs until this is false */
    _Atomic uint64_t epoch;   /* set by the owner: welcomes of this start of the broker, or later */
    _Atomic uint32_t serving; /* sessions with such a welcome */
    _Atomic uint64_t jobs, messages, lost; /* done; received; connections that broke */
    _Atomic uint64_t held;                 /* jobs that run now */
    _Atomic uint64_t runs, repeats;        /* jobs begun; those that had been before */
};

/* Starts so many sessions of `slots` slots at "tcp://127.0.0.1:PORT", for jobs of that kind in the
 * queue "default", with CURVE if there are `keys`. 0, MUSTER_EINVAL, MUSTER_ENOMEM or MUSTER_EIO.
 * The strings and keys are borrowed. */
int crowd_start(struct crowd *c, const char *endpoint, const struct curve_client *keys,
                const char *kind, uint32_t count, uint32_t slots) MUSTER_MUSTCHECK;
/* Ends the thread and all connections. */
void crowd_stop(struct crowd *c);
/* Processor time of its thread. */
double crowd_cpu_s(const struct crowd *c);

#endif
