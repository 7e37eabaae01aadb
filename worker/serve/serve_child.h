/* serve_child.h: a process of --serve: started by the supervisor under a reaper of its own, ended,
 * and restarted. At any time it belongs to one thread: the one that runs a job in it, or the keeper
 * in serve_pool.h. Only serve_child_settled() blocks. */
#ifndef WORKER_SERVE_SERVE_CHILD_H
#define WORKER_SERVE_SERVE_CHILD_H

#include <muster/worker.h>
#include <poll.h>

#include "proto/base/list.h"
#include "worker/job_io/capture.h"
#include "worker/job_io/command.h"

#define WHEN_WANTED UINT64_MAX /* as start_ms: not before a job needs it */

struct serve_program;

enum { SERVE_CONTROL, SERVE_OUT, SERVE_ERR, SERVE_FDS };

struct serve_child {
    struct command *command;
    struct serve_program *program;
    const atomic_uint *reloads; /* counts requests for new code */
    unsigned generation;        /* that count when it was last started */
    uint32_t number;            /* its number for this command, from 1 */
    bool up;                    /* there is a process, which may be ending */
    bool ending;                /* it was told to end */
    bool leaving;               /* the worker is stopping, so it is neither restarted nor logged */
    bool in_job;            /* its log belongs to a job; otherwise it goes to our standard error */
    int in, fds[SERVE_FDS]; /* -1: closed */
    uint64_t kill_ms;       /* ending: when to send SIGKILL; UINT64_MAX: never, or done */
    uint64_t closed_ms;     /* standard output is closed: when that counts as an error */
    uint64_t start_ms;      /* when it was started; if it is down: when it may be restarted */
    uint64_t jobs;          /* finished since it was started */
    uint32_t failures;      /* consecutive starts without a finished job */
    struct reaper_answer end;          /* how the last one ended */
    bool end_unknown;                  /* its reaper died without an answer */
    bool in_vain;                      /* it ended by itself before starting any job */
    struct capture opening;            /* end of its log until it had finished a job */
    struct buf input, output, scratch; /* a job's line; received output; a decoded answer */
    struct capture log;                /* standard error since the start of the job */
    struct list link;                  /* the rest is for serve_pool.c */
    uint64_t idle_ms;
    bool idle;
};

/* Initializes it as down, to be started at once. */
void serve_child_init(struct serve_child *c, struct command *command, uint32_t number,
                      const atomic_uint *reloads);
void serve_child_fini(struct serve_child *c);

/* Starts it if that is due; returns true if it is running. Errors are logged, and it is tried again
 * later; if there was no room, only when a job wants it. */
bool serve_child_start(struct serve_child *c, uint64_t now_ms);
/* A job waits for it, so it is started at once, with a new count of failures. */
void serve_child_wanted(struct serve_child *c, uint64_t now_ms);
/* Whether it clearly cannot be started. */
bool serve_child_hopeless(const struct serve_child *c);
/* Whether new code was asked for since it was started. Without a job, it is then replaced. */
bool serve_child_outdated(const struct serve_child *c);
/* Sends SIGTERM to its group, if that was not done yet, and SIGKILL to everything after
 * grace_ms. */
void serve_child_end(struct serve_child *c, uint64_t now_ms, uint64_t grace_ms);
/* Lets it end by itself, because there are no more jobs. */
void serve_child_leave(struct serve_child *c);
/* Returns true when all signals that were sent have arrived, so that a process that answered anyway
 * can get another job. Waits for up to a second. */
bool serve_child_settled(struct serve_child *c);

/* Fills in its descriptors for poll(), with revents 0. */
void serve_child_items(const struct serve_child *c, struct pollfd items[SERVE_FDS]);
/* When serve_child_tick() or serve_child_tend() has something to do; UINT64_MAX: never. */
uint64_t serve_child_due(const struct serve_child *c);
/* Sends SIGKILL if it is due, and ends a process that closed its standard output and continues. */
void serve_child_tick(struct serve_child *c, uint64_t now_ms);
/* Reads its log, up to a limit. */
void serve_child_read_log(struct serve_child *c);
/* Reads a chunk into `output`. Returns false if there is nothing now, or no room (output.error). */
bool serve_child_read_output(struct serve_child *c, uint64_t now_ms);
/* Returns true when it has ended, with everything it started, and fills in `end`. */
bool serve_child_ended(struct serve_child *c);
/* After that: closes the descriptors, logs what happened, and determines when it is restarted.
 * `begun`: it had read part of a job that it has not finished. */
void serve_child_down(struct serve_child *c, uint64_t now_ms, bool begun);
/* It has finished a job. */
void serve_child_did_job(struct serve_child *c);
/* From now on, its log belongs to a job, and an answer of up to `line_max` bytes is expected. */
void serve_child_job_begins(struct serve_child *c, size_t line_max);
/* Adds its log to the attempt or, if there was no attempt (NULL), passes it on. */
void serve_child_job_ends(struct serve_child *c, muster_run_t *run);
/* After a job, even if it took several processes: frees large buffers. */
void serve_child_rest(struct serve_child *c);
/* Without a job, output that is not blank is an error. */
void serve_child_stray(struct serve_child *c, uint64_t now_ms);
/* For a process without a job: handles output, end, log and time. `items` were filled in by
 * poll(). */
void serve_child_tend(struct serve_child *c, const struct pollfd items[SERVE_FDS], uint64_t now_ms);

#endif
