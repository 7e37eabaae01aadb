/* inner.h: this folder's functions: what submitters say. */
#ifndef BROKER_CORE_CLIENTS_INNER_H
#define BROKER_CORE_CLIENTS_INNER_H

#include "broker/core/workers/inner.h"

/* ---- waiters.c ---- */
/* Answers the WAITs for a job that has ended. */
void waiters_job_ended(struct core *core, uint64_t id);
/* Holds a WAIT whose jobs have been read. False: answer it now, with what there is. */
bool waiters_hold(struct core *core, const struct request *request, const struct job_view *views,
                  uint32_t count);
/* Its key has changed, so drop what it waits for. If it still has the right, it asks again after
 * its HELLO. */
void waiters_forget(struct core *core, route_t route);
void waiters_tick(struct core *core);
void waiters_fini(struct core *core);

/* ---- defaults.c ---- */
/* Compares two names of queues or kinds, as for qsort(). */
int name_order(struct slice a, struct slice b);
void defaults_init(struct core *core);
void defaults_fini(struct core *core);
void defaults_boot(struct core *core, const struct boot *boot);
/* Whether there are any. */
bool defaults_any(const struct core *core);
/* Adds the defaults of the kind, then of the queue, for options that were not given, and records
 * that in the spec. The defaults are borrowed. */
void defaults_fill(const struct core *core, struct slice queue, struct slice kind,
                   struct job_request *asked);

/* ---- lane_for.c ---- */
/* Finds the lane, or creates it, its row and the queue's. NULL: LANES_MAX is reached. */
struct lane *lane_for(struct core *core, struct slice queue, struct slice kind);
/* Warns now and then if the lane, which may be NULL, has no worker, but its kind has one in other
 * queues. lane_for() includes this. */
void warn_if_unserved(struct core *core, struct lane *lane);

/* ---- submits.c, dones.c ---- */
/* A job that no client submits: the run of a schedule, or the handler of a failure. */
struct own_job {
    uint64_t id; /* already drawn */
    struct lane *lane;
    uint8_t priority;
    bool replaces;         /* it replaces a job that is ending, so max_waiting does not apply */
    uint64_t due_ms;       /* Unix ms; in the past: ready at once */
    struct job_spec *spec; /* takes over the reference */
    struct slice args;     /* in the blob, or static */
    struct blob *blob;
    const struct verdict_op *verdict; /* for a run, in memory of the open batch */
    const struct job_head *failed;    /* for a handler, instead of args and verdict */
};
void submit_own(struct core *core, const struct own_job *job);
/* A job has ended, and its client session wants to know. */
void done_tell(struct core *core, const struct job *job, const struct done_row *row);
/* Repeats the acknowledgement of everything that is stored and not confirmed. */
void acknowledge_again(struct core *core, const struct client *c);
/* Reads a client's row, which counts as use. */
void client_load(struct core *core, struct client *c);
/* Sends ends that were not sent yet, from the store. */
void done_resume(struct core *core, struct client *c);

/* ---- request_checks.c: what all requests need ---- */
/* Makes the store read the jobs for the answer; `ids` are copied. */
void request_read(struct core *core, struct request *request, const uint64_t *ids, uint32_t count);
/* Reads the jobs for the same question again, after pending changes. `changed`: what is read then
 * is the answer. `ids` are copied. */
void request_again(struct core *core, const struct request *like, bool changed, const uint64_t *ids,
                   uint32_t count);
/* Returns false, and sends UNKNOWN, if the route has not sent HELLO. */
bool request_greeted(struct core *core, const struct event *event);
void request_refuse(struct core *core, const struct event *event, int error,
                    enum ignore_reason why);
bool request_reaches(const struct core *core, const struct request *r, struct slice queue);
/* Replaces jobs that the sender's key does not include by "gone". */
void views_hide(const struct core *core, const struct request *r, struct job_view *views,
                uint32_t count);

#endif
