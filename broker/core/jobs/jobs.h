/* jobs.h: the jobs in memory: those that wait in a window, are at workers, are in doubt, are due
 * soon, or are being changed. */
#ifndef BROKER_CORE_JOBS_JOBS_H
#define BROKER_CORE_JOBS_JOBS_H

#include "broker/model/job.h"
#include "proto/base/heap.h"
#include "proto/base/list.h"
#include "proto/base/map.h"

struct core;
struct session;

/* Where a job in memory is. Each place has a list or heap; job_unplace() removes it from any of
 * them. */
enum place {
    PLACE_NONE,     /* only being looked at, or a change is being stored */
    PLACE_WAITING,  /* in its band, in order of arrival */
    PLACE_RETURNED, /* in its band's heap, because it came back out of order */
    PLACE_APART,    /* a suspect that waits outside of its band: suspects.h */
    PLACE_OUT,      /* granted to a session */
    PLACE_DOUBT,    /* may have been handed out before the broker started */
    PLACE_DUE,      /* scheduled, and due soon */
    PLACE_LATE,     /* scheduled and due, but waiting for a commit with room for it */
    PLACE_STOPPING, /* ended, but its run has not stopped at the worker yet */
    PLACE_COUNT
};

struct job {
    struct job_head head;
    struct list link;      /* in its band, its session's jobs, or those apart, late or in doubt */
    struct list clock;     /* in the wheel of run timeouts */
    struct heap_node node; /* in its band's `returned`, or in the due jobs */
    struct job_spec *spec; /* a reference */
    struct blob *blob;     /* contains its args; NULL: they are not in memory */
    struct slice args, checkpoint;
    uint64_t baseline;         /* hash of the checkpoint that would be no progress; 0: none */
    struct progress *progress; /* if its run has reported any; memory of its own */
    struct session *session;   /* OUT, STOPPING: the session that has it */
    uint64_t batch;            /* the last batch that changed it */
    uint64_t granted_ms;       /* serving clock */
    uint32_t limit_ms;         /* time limit of its run, from then on */
    uint32_t flight_reserved;  /* while `unsent`: its part of the session's reserved bytes */
    uint64_t started_wall_ms;
    uint64_t listed;        /* number of the last HELLO that listed it */
    uint64_t flight_offset; /* where it ends among the bytes sent to its session; 0: not sent */
    uint32_t changes;       /* number of operations on it that are being stored */
    uint32_t own_bytes;     /* in a window: its memory, not counting its blob */
    uint32_t ticks_running; /* ticks of the meters, a second apart, that have found it in a slot */
    uint8_t place;          /* enum place */
    bool prefetched;        /* granted in addition to the free slots; its loss does not count */
    bool unsent;            /* granted, but JOBS waits for a commit or for its args */
    bool marked;            /* included in its band's `marked` */
    bool suspect;           /* included in its session's `suspects` */
};

/* Events in the life of a job. job_states.def has a row for every possible combination of state and
 * event. */
enum job_event {
    JOB_EV_DUE,
    JOB_EV_GRANT,
    JOB_EV_COMPLETE,
    JOB_EV_RETRY,
    JOB_EV_PARK,
    JOB_EV_DISCARD,
    JOB_EV_SNOOZE,
    JOB_EV_RELEASE,
    JOB_EV_LAPSE,
    JOB_EV_CANCEL,
    JOB_EV_EXPIRE,
    JOB_EV_REVIVE,
    JOB_EV_DELETE,
    JOB_EV_COUNT
};

/* The only way to change a job's state, according to the table. Returns false and changes nothing
 * if the table says that the event is ignored. */
bool job_move(struct core *core, struct job *job, enum job_event event);

/* Creates a job in PLACE_NONE, and takes a reference to `spec`. NULL when out of memory. */
struct job *job_new(struct core *core, const struct job_head *head, struct job_spec *spec);
/* The same, from its record in the store. */
struct job *job_load(struct core *core, const struct job_head *head, const struct job_spec *like);
struct job *job_find(const struct core *core, uint64_t id);
/* Whether to ask the store about the job: it is not in memory (NULL), or leaves it as soon as its
 * end or parking is stored. */
bool job_is_leaving(const struct job *job);
/* A job in doubt may be at a worker. An unsent one may still go back to its group's line. */
static inline bool job_may_be_at_worker(const struct job *job)
{
    return (job->place == PLACE_OUT && !job->unsent) || job->place == PLACE_DOUBT ||
           job->place == PLACE_STOPPING;
}
/* Whether its next start is the first, from which its total_timeout counts. */
static inline bool job_begins_total(const struct job *job)
{
    return job->spec->total_timeout_ms && !job->head.begun_ms;
}
/* Whether its group's rate or its unique key depends on its next start. */
static inline bool job_begins_flow(const struct job *job)
{
    return job->head.flags & JOB_GROUPED && job_start_counts(&job->head, job->spec);
}
/* Whether its next start has to be committed before it is sent. */
static inline bool job_begins(const struct job *job)
{
    return job_begins_total(job) || job_begins_flow(job);
}
/* Removes it from memory, wherever it is. */
void job_forget(struct core *core, struct job *job);
/* Loads args and checkpoint into memory; the next one drops them. */
void job_set_args(struct job *job, struct blob *blob, struct slice args, struct slice checkpoint);
void job_drop_args(struct job *job);
/* Remembers the stored checkpoint, so that a run which ends with the same one has not advanced. */
void job_set_baseline(struct job *job, struct slice checkpoint);
void progress_forget(struct job *job);
/* Moves it from its place to PLACE_NONE. */
void job_unplace(struct core *core, struct job *job);
/* A STOPPING job has stopped, as `end` says, or nobody will ever know (NULL). It leaves memory when
 * its end is stored. */
struct run_end;
void job_stopped(struct core *core, struct job *job, const struct run_end *end);

/* Returns a spec equal to `like` (with a copy of meta): the shared default one, or a new one. The
 * caller owns a reference. NULL when out of memory. */
struct job_spec *spec_take(struct core *core, const struct job_spec *like);
void spec_release(struct job_spec *spec);
/* Only in memory. 0: it never expires. */
void job_set_expiry(struct core *core, struct job *job, uint64_t expires_ms);
/* The store has merged a debounced submit into this job, which need not be in memory. */
void job_debounced(struct core *core, uint64_t id, const struct job_spec *submit);

/* Memory for jobs, allocated in slabs of 512. */
struct job_pool {
    struct list free;
    struct job_slab *slabs;
};
void job_pool_fini(struct job_pool *pool);

#endif
