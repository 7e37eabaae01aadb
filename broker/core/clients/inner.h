/* inner.h: the functions of core/clients/, which handle the messages of clients. */
#ifndef BROKER_CORE_CLIENTS_INNER_H
#define BROKER_CORE_CLIENTS_INNER_H

#include "broker/core/workers/inner.h"

/* ---- waiters.c ---- */
/* Answers the WAITs for a job that has ended. */
void waiters_job_ended(struct core *core, uint64_t id);
/* Holds back the reply to a WAIT whose jobs have been read. Returns false if the caller has to
 * reply now. */
bool waiters_hold(struct core *core, const struct request *request, const struct job_view *views,
                  uint32_t count);
/* Drops the WAITs of a client whose key has changed. If the client still has the right, it asks
 * again after its HELLO. */
void waiters_forget(struct core *core, route_t route);
void waiters_tick(struct core *core);
void waiters_fini(struct core *core);

/* ---- defaults.c ---- */
void defaults_init(struct core *core);
void defaults_fini(struct core *core);
void defaults_boot(struct core *core, const struct boot *boot);
/* Whether any kind or queue has defaults. */
bool defaults_exist(const struct core *core);
enum job_purpose {
    PURPOSE_WORK,
    /* A failure handler, or a callback that runs after failures. It ignores its queue's expires_in,
     * since whatever let the other jobs expire would let it expire too. */
    PURPOSE_CLEANUP
};
/* Adds the defaults of the kind, then of the queue, for options that were not given, and records
 * that in the spec. The defaults are borrowed. */
void defaults_apply_to_request(const struct core *core, struct slice queue, struct slice kind,
                               enum job_purpose purpose, struct job_request *asked);

/* ---- lane_for.c ---- */
/* Finds the lane, or creates it and writes its row and its queue's. Returns NULL if LANES_MAX is
 * reached. */
struct lane *lane_find_or_create(struct core *core, struct slice queue, struct slice kind);
/* Logs a warning now and then if the lane has no worker, but its kind has one in other queues.
 * `lane` may be NULL. lane_find_or_create() calls this itself. */
void warn_if_served_elsewhere(struct core *core, struct lane *lane);

/* ---- submit_expiry.c ---- */
/* Returns the text of a refusal, or NULL if the jobs are due in time. The event must have its
 * defaults. */
const char *submit_expiry_fault(struct core *core, const struct event *event);

/* ---- submits.c, dones.c ---- */
/* A job that no client submits: the run of a schedule, or the handler of a failure. */
struct own_job {
    uint64_t id; /* from core_draw_ids() */
    struct lane *lane;
    uint8_t priority;
    bool replaces;         /* the job replaces one that is ending, so max_waiting does not apply */
    uint64_t due_ms;       /* Unix ms; in the past: ready at once */
    struct job_spec *spec; /* submit_own() takes over the reference */
    struct slice args;     /* in the blob, or static */
    struct blob *blob;
    struct verdict_op *verdict;    /* for a run, in memory of the open batch */
    const struct job_head *failed; /* for a handler, instead of args and verdict */
    struct slice group;            /* may be empty; in memory of the open batch */
};
void submit_own(struct core *core, const struct own_job *job);
/* Sends DONE to the client session that asked to be notified of the job's end. */
void done_tell(struct core *core, const struct job *job, const struct done_row *row);
/* Repeats the acknowledgement of everything that is stored and not confirmed. */
void acknowledge_again(struct core *core, const struct client *c);
/* Has the store read the client session's row, which counts as a use of the session. */
void client_load(struct core *core, struct client *c);
/* Reads from the store the DONEs that the client has not been sent yet, and sends them. */
void done_resume(struct core *core, struct client *c);

/* ---- request_checks.c: what all requests need ---- */
/* Has the store read the jobs that the request is about. `ids` are copied. */
void request_read_jobs_from_store(struct core *core, struct request *request, const uint64_t *ids,
                                  uint32_t count);
/* Reads the jobs of a request again, after their pending changes. With `changed`, the request has
 * been carried out, and what is read then is the reply. `ids` are copied. */
void request_reread_jobs(struct core *core, const struct request *like, bool changed,
                         const uint64_t *ids, uint32_t count);
/* Returns false, and sends UNKNOWN, if the sender has not sent HELLO on its connection. */
bool request_require_session(struct core *core, const struct event *event);
/* Replies with `error` and the text of `why`. */
void request_refuse(struct core *core, const struct event *event, int error,
                    enum ignore_reason why);
/* Whether the sender's key includes the queue. */
bool request_may_access(const struct core *core, const struct request *r, struct slice queue);
/* Replaces the views of jobs that the sender's key does not include with MUSTER_EGONE. */
void hide_forbidden_jobs(const struct core *core, const struct request *r, struct job_view *views,
                         uint32_t count);

#endif
