/* sessions.h: worker sessions. The lease belongs to the session: any message on its current route
 * renews it for all of its jobs. */
#ifndef BROKER_CORE_JOBS_SESSIONS_H
#define BROKER_CORE_JOBS_SESSIONS_H

#include "broker/core/jobs/flight.h"
#include "broker/core/jobs/lanes.h"
#include "broker/core/jobs/meter.h"
#include "proto/model/unresponsive_processes.h"

struct session_queue {
    struct queue *queue;
    int64_t weight;
    int64_t current;        /* smooth weighted round robin */
    struct band *candidate; /* during a pick */
};

/* A list of held jobs, collected from the parts of a HELLO. */
struct held {
    uint64_t *ids;
    uint32_t *runs;
    uint32_t *ms;
    uint32_t count, cap;
};

/* Something that keeps happening, without a long pause. */
struct streak {
    uint64_t count;             /* 0: there is none */
    uint64_t first_ms, last_ms; /* serving clock */
};

/* What inspect/worker_health.c records about a session. */
struct symptoms {
    struct streak returns; /* of unstarted jobs, since a run last ended */
    struct streak reconnects;
    struct streak transfer; /* signs of a message on its way, since a transfer last completed */
    struct unresponsive_processes unresponsive;
};

/* With more jobs than this in a RESULTS or at its worker, a commit is worth its cost. */
#define DELAYED_JOBS_MAX 64

struct session {
    uint8_t id[SESSION_ID_BYTES];
    struct slice name, host, version, commit; /* own memory */

    struct list link;   /* core->sessions, by `heard`, or core->lapsed */
    struct list hungry; /* core->hungry: may be given jobs */
    route_t route;      /* 0: none */
    uint64_t owner;     /* identifies its key; 0: none, or silent since the broker started */
    const struct access *access;
    uint8_t state;     /* enum session_state */
    bool welcomed;     /* its WELCOME was sent on this route */
    bool welcome_owed; /* WELCOME waits until everything the session said has been judged */
    uint64_t welcome_request;
    bool strict, all_kinds;
    bool awaits_acks;     /* as in HELLO */
    bool shows_logs;      /* it accepts LOG */
    bool watches_stall;   /* it enforces `stall`, which is optional in the protocol */
    bool full;            /* its socket accepts no more; wait until it sends something */
    bool uploading;       /* a long message is arriving, behind which its results would wait */
    bool missed;          /* see core_worker_missed() */
    bool serving;         /* included in the servers of its lanes */
    bool awaited;         /* it was stored before the broker started, and has been silent since */
    bool drained;         /* a person does not want it to get jobs; drain.c */
    bool last_run_failed; /* unexpectedly, so it prefetches no kind; set_aside.c */
    uint32_t pid, slots, credit, out;
    uint32_t offered;      /* its part of core->offered */
    struct list granting;  /* core->granting: it got jobs in this dispatch */
    uint64_t hello;        /* number of the last HELLO */
    uint64_t heard;        /* serving clock */
    uint64_t lost_ms;      /* Unix ms when it was last lost; 0: never */
    uint64_t results_next; /* RESULTS number expected */
    uint64_t results_told; /* the same, as known to the worker at its last HELLO */
    uint64_t batch;        /* the last batch that changed it or took its results */
    uint64_t start_batch;  /* nothing is prefetched before this is stored: see hand_out() */
    uint64_t args_batch;   /* the last batch that reads the args of a job that it was granted */
    uint32_t lookups;      /* pending reads that its next RESULTS_ACK has to wait for */
    struct session_queue *queues;
    uint32_t queue_count;
    struct slot_count *queue_slots;    /* one per queue; NULL unless some have slots of their own */
    struct slot_count shared_slots;    /* the rest; only counted with `queue_slots` */
    struct slice *queue_names, *kinds; /* own memory */
    uint32_t kind_count;
    struct strmap kind_set;
    uint64_t handled; /* serial of the last lane that it was found to handle; 0: none */
    struct strmap breakers[BREAKER_TYPES]; /* kind -> struct breaker */
    struct list jobs;                      /* at the worker, or stopping */
    uint32_t suspects;                     /* how many of its jobs are suspects */
    uint32_t suspects_max; /* the lowest share of any since it had none; suspects.c */
    uint64_t apart_seen;   /* core->apart_serial when it could take none of core->apart */
    struct job **grants;   /* collected for the next JOBS, in memory of this step */
    uint32_t grant_count;
    size_t grant_bytes;
    struct symptoms symptoms;
    struct rates rates;
    uint64_t run_us;         /* of the runs that have ended there */
    struct held held;        /* while the parts of a HELLO arrive */
    uint64_t hello_pending;  /* number of the HELLO whose parts are arriving; 0: none */
    uint64_t hello_ignored;  /* number of a HELLO for which there was no room; 0: none */
    uint64_t hello_began_ms; /* serving clock: when the first part arrived */
    uint32_t parts_seen;

    struct flight flight;
    uint64_t max_silence_ms; /* from HELLO, or else the broker's */
    /* by the serving clock */
    uint64_t silence_ends_ms; /* it does not lapse before; 0: only the lease counts */
    uint64_t resumed_ms;      /* when it was heard again after a silence; 0: it has reconnected */
    uint64_t link_busy_until_ms; /* see session_expect_results() */
    uint64_t reported_ms;        /* the results of all runs that ended before then have arrived */
};

struct session *session_find(const struct core *core, const uint8_t id[SESSION_ID_BYTES]);
/* The next message to the session depends on this job, so it waits for the job's last batch. */
static inline void session_after(struct session *s, const struct job *job)
{
    if (job->batch > s->batch)
        s->batch = job->batch;
}
struct session *session_on(const struct core *core, route_t route);
/* Whether a person means this session by `who`: its name, or at least 8 of the first digits that
 * people see. Empty: all sessions. */
bool session_meant(const struct session *s, struct slice who);
/* Creates a session that counts as lapsed until its HELLO is complete; NULL when out of memory. */
struct session *session_new(struct core *core, const uint8_t id[SESSION_ID_BYTES]);
void session_free(struct core *core, struct session *s);
/* Writes its row in the open batch, with or without the mark that it lapsed; or drops the row, and
 * the session with it. */
void session_write(struct core *core, struct session *s, bool lapsed);
void session_drop(struct core *core, struct session *s);
/* Frees its names, queues and kinds, to be replaced by those of a HELLO. */
void session_labels_free(struct core *core, struct session *s);
/* Messages to it from now on wait for the open batch, if that changes anything. */
void session_after_open(const struct core *core, struct session *s);
/* Frees the list of jobs collected from the parts of a HELLO. */
void session_drop_held(struct core *core, struct session *s);
/* Nothing more is accepted from, or sent on, its old route. */
void session_unroute(struct core *core, struct session *s);
/* It has sent something, which renews the lease. */
void session_touch(struct core *core, struct session *s);
/* Whether it has missed enough heartbeats to be suspect, even if it is draining. */
bool session_is_silent(const struct core *core, const struct session *s);
/* Its link is busy or has just come back, so results may be queued there for a while longer. */
void session_expect_results(const struct core *core, struct session *s);
/* Updates its lanes and core->hungry according to what it can take now, and hurries a commit that
 * it has to wait for. */
void session_refresh(struct core *core, struct session *s);
/* Whether a client or another job may be waiting for the end of this one. */
bool job_is_awaited(const struct core *core, const struct job *job);
bool session_handles(const struct session *s, const struct lane *lane);
/* A job of the queue takes (1) or frees (-1) one of the session's slots. */
void session_count_slot(struct session *s, const struct queue *q, int change);
/* How many more jobs of the queue its slots allow: negative if a HELLO has taken some away, and
 * INT32_MAX if only its credit counts. */
int32_t session_queue_room(const struct session *s, const struct queue *q);
/* Whether a job of the queue would start there at once, instead of being prefetched. */
static inline bool session_has_free_slot(const struct session *s, const struct queue *q)
{
    return s->out < s->slots && session_queue_room(s, q) > 0;
}
/* Publishes that a person has drained or resumed it, and how many jobs are still running there,
 * when batch `after` is durable. */
void drain_tell(struct core *core, const struct session *s, uint64_t after);
/* Whether a session would serve the lane if it were not drained. */
bool drain_keeps(const struct core *core, const struct lane *lane);
/* Moves it to core->lapsed, without credit. */
void session_set_lapsed(struct core *core, struct session *s);
/* Handles the deadlines of all sessions: suspect, lapsed, forgotten. */
void sessions_tick(struct core *core);
uint64_t sessions_deadline(const struct core *core);

#endif
