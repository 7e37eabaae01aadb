/* lanes.h: queues, their lanes (one per kind), and the lanes' bands (one per priority). Whatever
 * holds back jobs holds back whole lanes, so no job is hidden behind one that cannot run. */
#ifndef BROKER_CORE_JOBS_LANES_H
#define BROKER_CORE_JOBS_LANES_H

#include "broker/core/core.h"
#include "broker/core/jobs/breakers.h"
#include "broker/core/jobs/jobs.h"
#include "proto/base/heap.h"
#include "proto/base/list.h"
#include "proto/base/map.h"

struct kind_meter;
struct limiter;
struct session;

struct queue {
    struct slice name; /* own memory */
    bool exists;       /* stored; otherwise a worker has named it, but nothing was submitted yet */
    bool paused;
    struct list lanes;
    struct list late;        /* its jobs in PLACE_LATE, in the order in which they became due */
    struct list late_link;   /* in core->late_queues, if there are any */
    struct heap open;        /* bands whose first job may be handed out, by (priority, seq) */
    uint64_t out;            /* number of running jobs */
    uint32_t named;          /* sessions that name it; if not stored, it goes with the last */
    uint64_t batch;          /* the last batch that changed it */
    struct limiter *limiter; /* NULL: it has no limit and no hold */
    uint64_t holds;          /* that its jobs have asked for since the start */
    struct meter *meter;     /* rates and latencies; NULL: nothing happened lately */
    struct spans *spans;     /* latencies since the start, for metrics; NULL: none */
};

/* The waiting jobs of a lane with the same priority. Those up to `edge` that have not been handed
 * out are in memory. Rows after it are the backlog, which is read in pages. */
struct band {
    struct lane *lane;
    uint8_t priority;
    struct heap_node node;   /* in queue->open */
    struct list waiting;     /* by seq */
    struct heap returned;    /* by seq: jobs that came back */
    struct job *unmarked;    /* first job in `waiting` after `mark`, or NULL */
    uint32_t resident;       /* number of jobs in `waiting` and `returned` */
    uint64_t bytes;          /* their size with args, even if those are not in memory */
    struct list window_link; /* in core->windows */
    uint32_t marked;         /* how many resident jobs are at or below `mark` */
    uint32_t marked_coming;  /* jobs at or below `mark` that are being stored */
    uint64_t mark;           /* the latest one requested */
    uint64_t mark_stored;    /* the durable one; nothing after it is handed out */
    uint64_t mark_batch;     /* the batch that has the operation for `mark`, */
    uint32_t mark_op;        /* and its index there */
    uint64_t edge;           /* seq up to which rows are in memory, handed out or gone */
    bool complete;           /* there are no rows after the edge */
    bool loading;            /* a page is being read */
    bool ready;              /* included in core->bands_ready */
    bool touched;            /* in core->touched: its mark is checked when the batch is sealed */
    struct list touched_link;
    /* unblock.c */
    bool turns;              /* blocked jobs in the store wait only for room here */
    uint32_t freed;          /* changes of its grouped jobs in the open batch */
    uint32_t unblocking;     /* jobs that the store has been asked for */
    struct list hunger_link; /* in core->unblock.bands */
};

struct lane {
    uint32_t number;
    uint64_t serial; /* unlike the number, never reused */
    struct queue *queue;
    struct slice kind;                  /* own memory */
    struct slice key;                   /* queue NUL kind: key in core->lanes_by_name; own memory */
    struct list link;                   /* in queue->lanes */
    struct limiter *limiter;            /* of its kind, or NULL */
    struct list of_kind;                /* in limiter->lanes */
    struct band *bands[PRIORITY_COUNT]; /* created when needed */
    struct kind_meter *meter;           /* NULL: nothing happened lately */
    uint64_t out;                       /* its part of queue->out */
    int64_t uncommitted_ends; /* ended runs that are not durable, minus those granted so */
    uint32_t servers;         /* number of sessions that would take its jobs */
    uint32_t open_breakers[BREAKER_TYPES]; /* how many of them get only trials of its kind */
    uint16_t stored;                       /* bits of priorities that had rows at the start */
    uint64_t oldest_ms; /* ready time of the backlog's first job, if known; 0: none */
    uint64_t turn_ms;   /* since when a blocked job waits only for a worker, if known */
    uint64_t batch;     /* the last batch with a SUBMIT to it */
    uint64_t warn_ms;   /* no warning that it lacks a worker before this */
    /* idle.c: since when it seems to be empty */
    uint64_t empty_batch, empty_ms; /* 0: it is not */
    uint64_t ask_ms;                /* do not ask the store about it before this */
    /* set_aside.c */
    uint32_t usual_failures, usual_successes; /* recent runs of workers that were not at fault */
    uint64_t completed;                       /* runs since the lane was created */
    uint64_t proven_ms; /* serving clock: the latest grant of a run that has completed */
};

/* The number of running jobs that people see. To somebody who follows the events, a run has ended
 * only when that is durable. */
static inline uint64_t lane_running(const struct lane *lane)
{
    return (uint64_t)((int64_t)lane->out + lane->uncommitted_ends);
}

/* The number of the lane's servers whose hosts can start its kind. */
static inline uint32_t lane_starters(const struct lane *lane)
{
    return lane->servers - lane->open_breakers[BREAKER_STARTS];
}

/* How many of those are neither on trial nor set aside. */
static inline uint32_t lane_able_servers(const struct lane *lane)
{
    return lane_starters(lane) - lane->open_breakers[BREAKER_RUNS];
}

struct queue *queue_find(const struct core *core, struct slice name);
/* Finds or creates a queue. NULL: the core has failed. */
struct queue *queue_get(struct core *core, struct slice name);
/* A session names the queue; the next function undoes that. */
void queue_name(struct queue *queue);
void queue_unname(struct core *core, struct queue *queue);
/* For a queue that is being deleted: frees it, or only resets it if a session still names it. */
void queue_forget(struct core *core, struct queue *queue);
struct lane *lane_find(const struct core *core, struct slice queue, struct slice kind);
struct lane *lane_at(const struct core *core, uint32_t number);
/* Creates the lane `number`, or with the next free number if it is 0. NULL: LANES_MAX is reached,
 * or the core has failed. */
struct lane *lane_new(struct core *core, struct queue *queue, struct slice kind, uint32_t number);
/* Whether its windows are empty, and expect no jobs from the store. */
bool lane_is_asleep(const struct lane *lane);
/* Removes the lane, also from the store. No job in memory or in the store may belong to it. */
void lane_drop(struct core *core, struct lane *lane);
struct band *band_get(struct core *core, struct lane *lane, uint8_t priority);
void lanes_fini(struct core *core);

/* The first job of the band, or NULL. */
struct job *band_head(const struct band *band);
/* Whether its first job can be handed out now. Otherwise its mark or page is on the way, and later
 * jobs wait. */
bool band_ready(const struct band *band);
/* Call this after any change of the band: moves it to its place in the queue's `open`. */
void band_refresh(struct core *core, struct band *band);
/* Makes sure that its mark is checked before the batch is sealed. */
void band_touch(struct core *core, struct band *band);
/* Call this after a pause, a resume, or a change of the servers: only open lanes have windows. */
void lane_changed(struct core *core, struct lane *lane);

/* window.c: how much of a band is in memory */

/* For a stored job that is ready, at the end of the band or back at its old position: puts it into
 * the window, or drops it from memory. */
void window_place(struct core *core, struct job *job);
/* Whether a job that is now stored at the end of this band would go into the window. */
bool window_takes(const struct core *core, const struct band *band);
/* Drops all jobs that are only waiting. */
void window_evict(struct core *core, struct band *band);
/* Requests a page if the band has less than its share, and there is something to load. */
void window_fill(struct core *core, struct band *band);
/* Moves a job from its place to PLACE_NONE. If it was in a window, that is filled up again. */
void window_leave(struct core *core, struct job *job);
/* For job_unplace(): takes the job out of its window. */
void window_remove(struct core *core, struct job *job);
/* Whether the windows exceed their memory, and windows_trim() can do something about it. */
bool windows_need_trim(const struct core *core);
/* Cuts windows down to their first job, without its args, until the others fit. */
void windows_trim(struct core *core);

/* marks.c */
/* Counts a job that begins or stops waiting in the band at or below its mark. */
void mark_enter(struct band *band, struct job *job);
void mark_leave(struct band *band, struct job *job);
/* Moves marks ahead of what the free credit will take, with OP_MARKs in the open batch. */
void marks_advance(struct core *core);
/* Moves the mark past jobs that are being submitted, and returns how many. The caller subtracts
 * them from band->marked_coming when they are stored. */
uint32_t marks_cover_submit(struct core *core, struct band *band, uint64_t first_seq,
                            uint32_t count);
/* Moves the mark to `seq` or beyond. */
void mark_raise(struct core *core, struct band *band, uint64_t seq);

#endif
