/* flight.h: limits the bytes of jobs that are in flight to a worker. Credit only counts jobs, and
 * on a slow link, the answers to the worker's heartbeats would wait behind them for longer than a
 * lease.
 *
 * An offset counts the bytes of all jobs that were sent to the session. The worker confirms an
 * offset by reporting on a job, or by answering a probe: a LOG for a job that does not exist. */
#ifndef BROKER_CORE_JOBS_FLIGHT_H
#define BROKER_CORE_JOBS_FLIGHT_H

#include "broker/core/jobs/jobs.h"

#define FLIGHT_PROBES_MAX 8

struct flight_probe {
    uint64_t offset;
    uint64_t sent_ms;          /* serving clock */
    uint64_t in_flight, limit; /* bytes, at that time */
};

struct flight {
    uint64_t sent, confirmed; /* offsets */
    uint64_t reserved;        /* bytes of granted jobs that wait for the store */
    uint64_t limit;           /* bytes; UINT64_MAX: the worker cannot answer probes */
    uint64_t delay_ms;        /* how long the latest probe took */
    uint64_t base_delay_ms;   /* the shortest delay, including that of the jobs before the probe */
    uint32_t probe_count;
    struct flight_probe probes[FLIGHT_PROBES_MAX]; /* unanswered, oldest first */
};

/* Whether further jobs have to wait. The last job may exceed the limit. */
static inline bool flight_is_full(const struct flight *f)
{
    return f->sent - f->confirmed + f->reserved >= f->limit;
}

/* Returns about how many bytes the job takes in a JOBS message. */
static inline uint32_t flight_job_bytes(const struct job *job)
{
    const struct job_spec *spec = job->spec;
    const size_t columns = 16;
    return (uint32_t)(columns + job->head.args_bytes + job->checkpoint.len + spec->meta.len +
                      spec->traceparent.len + spec->group_key.len + spec->batch.len +
                      spec->after.len);
}

/* Starts over after a HELLO, since the worker drops the jobs that were in flight. */
void flight_reset(struct session *s);
/* Sends a probe if enough bytes are without one. Call this after each JOBS. */
void flight_probe(struct core *core, struct session *s);
/* Probes even a small part of the limit, since the link may have become slower. Otherwise repeats
 * an unanswered probe, which a full socket may have dropped. */
void flight_on_heartbeat(struct core *core, struct session *s);
/* Probes jobs of any size, since they may have to wait for a lease while the worker is sending. */
void flight_on_receiving(struct core *core, struct session *s);
/* Everything up to the offset has reached the worker. */
void flight_confirm(struct core *core, struct session *s, uint64_t offset);

#endif
