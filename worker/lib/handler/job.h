/* job.h: a job in this process: what the broker sent, its state, and its outcome.
 *
 * A job is part of the bundle with which it arrived. The session's state machine (in the I/O
 * thread) owns the bundle. A job's `stage` says who may use the rest of it: whoever moves it out of
 * STAGE_WAITING. */
#ifndef WORKER_LIB_HANDLER_JOB_H
#define WORKER_LIB_HANDLER_JOB_H

#include <stdatomic.h>

#include "proto/base/list.h"
#include "proto/model/job_state.h"
#include "proto/wire/msg.h"

/* The stage of a job between the I/O thread and the threads that run handlers. */
enum job_stage {
    STAGE_WAITING, /* not started; the first thread that changes this stage owns the job */
    STAGE_RUNNING, /* a handler is running it */
    STAGE_REVOKED  /* the I/O thread took it back, so it must not be run */
};

/* Why a job should stop. A higher reason replaces a lower one. */
enum job_stop {
    STOP_NONE,
    STOP_RESUMABLE, /* a drain begins; the job can continue elsewhere */
    STOP_DRAIN,     /* the drain time is over; return it */
    STOP_TIMEOUT,   /* it exceeded run_timeout, or has stalled */
    STOP_CANCEL,    /* somebody cancelled the job */
    STOP_ABANDON,   /* the job runs elsewhere; do not report it */
    STOP_NOW        /* the worker stops at once */
};

/* What the session's state machine will do with the job. */
enum job_fate {
    FATE_HELD,      /* to be reported */
    FATE_ABANDONED, /* running or finished, but not to be reported */
    FATE_SETTLED    /* reported, or given up before it started */
};

/* Details besides the outcome, only if the handler sets any. */
struct job_note {
    char code[CODE_MAX_BYTES + 1];
    char message[MESSAGE_MAX_BYTES + 1];
    char signal[33];
    int exit_status; /* -1: it did not exit by itself */
    uint64_t delay_ms;
    uint8_t hold; /* enum muster_hold_scope; 0: none */
    bool discard; /* the job is to be cancelled instead of parked */
    bool handled; /* the application has run its own failure hooks, and counts its own retries */
    bool requeue; /* the job waits in its queue instead of snoozing */
    bool failed;  /* the job snoozes because of the error in `code` and `message` */
    uint8_t *log;
    size_t log_len;
    uint64_t log_bytes; /* size of everything it logged; 0: unknown */
};

/* A combination of queue and kind in a bundle. */
struct job_lane {
    struct slice queue, kind;
    const void *handler; /* set by whoever runs the jobs */
};

struct job {
    uint64_t id;
    uint32_t run, attempt, max_attempts, run_timeout_ms;
    uint32_t stall_ms;           /* longest time without a sign of life; 0: no limit */
    bool interrupted;            /* its process ended when it last ran, on any worker */
    uint8_t fate;                /* enum job_fate; only for the I/O thread */
    _Atomic uint8_t stage;       /* enum job_stage */
    _Atomic uint8_t stop;        /* enum job_stop */
    _Atomic uint64_t started_us; /* monotonic; 0 before */
    _Atomic uint64_t alive_us;   /* the last sign of life, if there is a limit */
    atomic_bool stalled;         /* that was too long ago, and is the reason for STOP_TIMEOUT */
    struct job_lane *lane;
    struct job_bundle *bundle;
    struct slice args, meta;
    struct job *next;      /* in the list of finished jobs */
    _Atomic(void *) place; /* where it runs: see struct pool_place */
    uintptr_t value;       /* its handler's handle; set before the job is published */
    /* written by the handler's thread, and read after the job has come back */
    bool decided;
    bool no_room;    /* this machine had no process or descriptor left for it */
    bool lease_over; /* it did not begin: see job_may_begin() */
    bool withdrawn;  /* it was taken back from a blocked process */
    uint8_t outcome; /* enum outcome */
    uint32_t run_us;
    uint32_t result_len;
    uint8_t *result;
    struct job_note *note;
    struct report *report; /* its reports; until then, only for the handler's thread */
};

/* The jobs of a JOBS message. */
struct job_bundle {
    struct list link;
    uint64_t arrived_ms;            /* at the pool */
    bool deferred;                  /* it waits for a lease, and is not at the pool yet */
    uint64_t hello;                 /* the HELLO number that it came with */
    _Atomic uint64_t lease_ends_us; /* by clock_boot_us() */
    uint32_t count;
    uint32_t out; /* jobs that are still at the handler threads */
    size_t args_bytes;

    uint32_t lane_count;
    struct job_lane *lanes;
    struct slice *schedules; /* NULL: no schedule created any of the jobs */
    /* columns: for each job, its index in schedules plus 1, or 0; and its nominal time, Unix ms */
    struct slice schedule_of, nominals_ms;
    /* checkpoints: a column of lengths, and the values; empty if there are none */
    struct slice checkpoint_lengths, checkpoints;
    struct slice traceparent_lengths, traceparents; /* likewise */
    struct slice group_lengths, group_keys;         /* likewise */
    struct slice batch_lengths, batches;            /* likewise */
    struct slice after_lengths, afters;             /* likewise */
    void *owner;                                    /* the link by which it arrived */
    uint32_t result_max;                            /* maximum size of a result */
    void *frame;                                    /* contains args and names */
    void (*release)(void *frame);                   /* NULL: nothing to free */
    struct job jobs[];
};

/* Creates the jobs of a decoded JOBS message. Args, metas and names remain in the message. Returns
 * NULL when out of memory, or if an index is out of range. */
struct job_bundle *job_bundle_new(const struct msg_jobs *m, uint64_t now_ms);
/* Frees the bundle, everything its jobs still own, and the frame. */
void job_bundle_free(struct job_bundle *b);

/* Returns the ID of job `i` in a message that has `ids` or `first_id`. */
static inline uint64_t job_ref_id(struct slice ids, uint64_t first_id, uint32_t i)
{
    return ids.len ? slice_u64_at(ids, i) : first_id + ((uint64_t)i << 8);
}

/* Returns the name of the schedule that created the job, and the nominal time (Unix ms); empty and
 * 0 if none did. */
struct slice job_schedule(const struct job *job, uint64_t *ret_nominal_ms);

/* Returns the last checkpoint of an earlier run, or an empty slice. */
struct slice job_checkpoint(const struct job *job);
/* As in W3C Trace Context, or empty. */
struct slice job_traceparent(const struct job *job);
/* The key of its group, or empty. */
struct slice job_group(const struct job *job);
/* Its options `batch` and `after`; empty unless they are valid names. */
struct slice job_batch_name(const struct job *job);
struct slice job_after(const struct job *job);

/* Tries to move the job out of STAGE_WAITING; returns true for the one caller that succeeds. */
static inline bool job_claim(struct job *job, enum job_stage stage)
{
    uint8_t waiting = STAGE_WAITING;
    return atomic_compare_exchange_strong(&job->stage, &waiting, (uint8_t)stage);
}

/* Its owner calls this just before a handler gets the job, with clock_boot_us(). After the lease,
 * the job may have run elsewhere or been cancelled, so it is released instead. */
static inline bool job_may_begin(struct job *job, uint64_t boot_us)
{
    if (boot_us < atomic_load_explicit(&job->bundle->lease_ends_us, memory_order_relaxed))
        return true;
    job->lease_over = job->decided = true;
    job->outcome = OUTCOME_RELEASED;
    return false;
}

/* Asks a running job to stop; returns true if this reason is new. */
bool job_ask_stop(struct job *job, enum job_stop why);

/* When it will have been silent for too long, in microseconds; UINT64_MAX: never. */
static inline uint64_t job_stall_us(const struct job *job)
{
    return job->stall_ms ? atomic_load(&job->alive_us) + (uint64_t)job->stall_ms * 1000u
                         : UINT64_MAX;
}

/* When a running job reaches one of its time limits. */
static inline uint64_t job_deadline_us(const struct job *job)
{
    uint64_t run = atomic_load(&job->started_us) + (uint64_t)job->run_timeout_ms * 1000u;
    uint64_t stall = job_stall_us(job);

    return run < stall ? run : stall;
}

/* Like job_ask_stop(), because of a time limit. */
bool job_expire(struct job *job, uint64_t now_us);
/* Returns the details, and creates them if necessary; NULL when out of memory. */
struct job_note *job_note(struct job *job);
/* Frees result, note and report. */
void job_clear(struct job *job);

#endif
