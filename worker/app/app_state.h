/* app_state.h: what the files of this folder share. Calls go one way: app.c, app_dispatch.c,
 * app_processes.c, app_run.c, app_channel.c. Times are monotonic microseconds. */
#ifndef WORKER_APP_APP_STATE_H
#define WORKER_APP_APP_STATE_H

#include "proto/base/compare.h"
#include "proto/base/map.h"
#include "worker/app/app.h"
#include "worker/app/app_hello.h"
#include "worker/exec/report_lines.h"

#define NEVER         UINT64_MAX
#define SECOND_US     UINT64_C(1000000)
#define APP_WHY_BYTES 400

enum app_stage {
    APP_STARTING, /* it has not said hello */
    APP_SERVING,
    APP_DRAINING, /* it finishes its jobs, and gets no more */
    APP_ENDING,   /* its channel is closed */
    APP_ENDED     /* nothing of it is left */
};

/* Why a process ends. */
enum app_cause {
    CAUSE_ITSELF,
    CAUSE_BAD_LINE,
    CAUSE_STUCK, /* a job has ignored its stop */
    CAUSE_UNNEEDED
};

struct app_process {
    struct list link;
    struct app *app;
    enum app_stage stage;
    bool greeted;  /* it has said hello */
    bool outdated; /* it was started before the last reload */
    bool extra;    /* it was started for suspects, and runs nothing else */
    bool had_job, has_answered;
    uint64_t hello_hash;
    uint64_t started_us;
    uint64_t due_us;  /* starting: when its hello is late; ending: when to kill it */
    struct list runs; /* oldest first */
    uint32_t run_count;
    uint32_t stuck_count; /* of them */
    uint32_t group_size;  /* that of the suspects that it runs; 0: it runs none */

    int channel, control; /* -1: closed; a process that has connected has no reaper */
    int listener;         /* until its hello, it may connect here instead of using `channel` */
    uint32_t channel_events, control_events, listener_events; /* from epoll */
    pid_t pid;                                                /* who wrote the hello; 0: unknown */
    struct buf in, out;
    size_t taken, searched; /* of `in`: lines that were returned; bytes without a newline */
    size_t written;         /* of `out` */
    bool blocked;           /* waits for room to write */
    bool unread;            /* it has not read all that was written */

    enum app_cause cause;
    char why[APP_WHY_BYTES]; /* what happened to it: "ended by SIGKILL" */
    struct reaper_answer end;
    bool has_status; /* it ended by itself, and `end` says how */
};

/* A job that was claimed. */
struct app_run {
    struct pool_place place;
    struct list link;
    struct job *job;
    struct app_process *process; /* NULL: a suspect that waits for one */
    uint32_t group_size;         /* of a suspect: the most jobs in its process; otherwise 0 */
    uint64_t due_us; /* when to give it back if it waits; when to kill if it was told to stop */
    uint64_t claimed_us;
    bool stuck;         /* it has ignored its stop, and its process is kept only for other jobs */
    char *others;       /* after a timeout: the jobs that ran beside it, for people; or NULL */
    struct capture log; /* this and the next are only set up when it reports or logs */
    struct report_lines reports;
};

struct app {
    struct pool pool; /* its descriptor is an epoll instance */
    struct app_options options;
    struct command command;
    struct handle *handle; /* for the muster_run_* functions; all jobs share it */
    uint64_t now_us;
    uint64_t boot_us; /* during dispatch() */
    bool pending;     /* there is something to do at once */
    bool draining;

    struct app_hello hello; /* the latest */
    struct pool_offer offer;
    uint32_t slots; /* of each process */

    struct list processes; /* oldest first */
    uint64_t start_us;     /* no process is started before this */
    uint32_t failures;     /* consecutive processes that ended early */
    bool broken;           /* the last start failed, and this was logged */
    uint64_t memory_us;    /* when to check their memory */
    int listener;          /* -1: none */
    uint32_t listener_events;
    uint64_t refusal_us; /* from when a refused connection is logged again */
    char address[300];

    struct job *queue, **queue_end; /* jobs that are not claimed yet */
    struct idmap runs;              /* those in processes, by ID and run */
    uint64_t deadline_us;           /* nothing is due for any of them before this */
    struct idmap suspects;          /* jobs that may have ended a process: ID -> group size */
    struct list waiting;            /* runs of such jobs */
    uint32_t waiting_count;
    struct job *done, **done_end;
    struct report *reports;
    uint64_t inexact_us; /* from when a result that was not stored exactly is logged again */
    size_t value_max;    /* of a result or checkpoint, at any of the brokers */
    struct buf scratch;
};

static inline struct app_process *process_at(struct list *link)
{
    return CONTAINER_OF(link, struct app_process, link);
}

static inline struct app_run *run_at(struct list *link)
{
    return CONTAINER_OF(link, struct app_run, link);
}

/* Whether its hello is overdue. */
static inline bool is_late(const struct app_process *p)
{
    return p->stage == APP_STARTING && p->due_us == NEVER;
}

/* ---- app_channel.c: the descriptors of a process ---- */

/* Adds a process that runs the command. NULL: errno says why; ESRCH if the supervisor is gone. */
struct app_process *channel_spawn(struct app *a);
/* Adds a process that has connected. NULL: errno says why. */
struct app_process *channel_accept(struct app *a);
/* Replaces the channel with a connection to its own listener. */
void channel_switch(struct app_process *p);
/* It has said hello. */
void channel_greeted(struct app_process *p);
void channel_free(struct app_process *p);
/* Has epoll store the descriptor's events in `events`. False: errno says why. */
bool channel_watch(struct app *a, int fd, uint32_t *events);
/* Reads a chunk. Returns false if there is nothing now, or if the channel was closed. */
bool channel_read(struct app_process *p);
/* Returns the next complete line, without its newline; it is valid until the next read. */
bool channel_line(struct app_process *p, struct slice *ret);
/* Writes as much of `out` as it takes now. */
void channel_flush(struct app_process *p);
/* Closes the channel, and kills the process if it has not ended after `grace_us`. Only the first
 * cause counts. */
void channel_close(struct app_process *p, enum app_cause cause, const char *why, uint64_t grace_us);
/* Closes it because of a line that breaks this rule. */
void channel_refuse(struct app_process *p, const char *rule, struct slice line);
void channel_kill(struct app_process *p);
/* Kills it because it has not ended in the time after channel_close(). */
void channel_overdue(struct app_process *p);
/* Reads the reaper's answer; returns true if the process has ended, with all that it started. */
bool channel_ended(struct app_process *p);
/* The resident memory of the process in bytes; 0 if it is not known. */
uint64_t channel_memory(const struct app_process *p);

/* ---- app_run.c: a job from its line to its outcome ---- */

/* Passes the job on to the I/O thread. */
void run_return(struct app *a, struct job *job);
/* For a job that was just claimed. Without memory, releases the job and returns NULL. */
struct app_run *run_new(struct app *a, struct job *job);
void run_free(struct app_run *r);
/* Lets a suspect wait for a process. */
void run_wait(struct app *a, struct app_run *r, uint32_t group_size);
/* Writes the job to the process. */
void run_start(struct app_run *r, struct app_process *p);
/* Gives a job that no process has got back to the broker. */
void run_give_back(struct app *a, struct app_run *r);
/* Tells the process after the job's `stop` was set. */
void run_tell_stop(struct app *a, struct app_run *r);
/* Stops the job if it can continue elsewhere. */
void run_stop_resumable(struct app *a, struct app_run *r);
/* Handles a line after the hello. Returns whether the process asks to be drained. */
bool runs_take_line(struct app_process *p, struct slice line);
/* Stops jobs that have reached a time limit, and ends processes with one that does not stop. */
void runs_expire(struct app *a);
/* Ends the process if all of its jobs are stuck. */
void runs_end_if_stuck(struct app_process *p);
/* Ends all jobs of a process that has ended. */
void runs_orphan(struct app_process *p);

/* ---- app_processes.c: which processes there are ---- */

/* Reads from them, and handles their ends. */
void processes_read(struct app *a);
/* Starts, replaces and ends them as needed, and writes to them. */
void processes_tend(struct app *a);
/* Whether a process for suspects is idle, is starting, or is about to be started. */
bool processes_expect_extra(const struct app *a);
/* When processes_tend() has something to do. */
uint64_t processes_due(const struct app *a);
/* Gives it no more jobs, and ends it after the last one. */
void process_retire(struct app_process *p);

/* ---- app_dispatch.c: which job goes to which process ---- */

void dispatch(struct app *a);
/* How many jobs the processes can hold now. */
uint32_t dispatch_capacity(const struct app *a);

/* Whether suspects need processes that are started for them. */
static inline bool needs_extras(const struct app *a)
{
    return a->options.command && a->slots > 1;
}

#endif
