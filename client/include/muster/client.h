/* muster/client.h: submit jobs to muster brokers, follow them, and operate their queues.
 *
 * One handle is one client of one or several brokers. It has a thread, and a session with each
 * broker, which reconnects by itself. Any thread may call any function of a handle.
 * muster_client_destroy() ends calls in which other threads are waiting.
 *
 * Several brokers are shards: each has its own jobs, and a job's ID says which broker has it. A
 * batch of submitted jobs goes to the connected broker with the fewest unacknowledged jobs, and
 * stays with it until it is acknowledged or the handle is destroyed. A broker that cannot be
 * reached gets nothing new, and what it may already have is never given to another one. Jobs keep
 * their order only within a broker. Jobs with an idempotency key go to the broker determined by
 * queue, key and the set of endpoints (as written here, in any order), and wait if it cannot be
 * reached. Jobs with a group or unique key go to the lowest shard instead, and wait while it cannot
 * be reached or is not known. Requests by ID go to the brokers that have the jobs; for other
 * requests, see below. If two endpoints answer with the same shard, they lead to the same broker,
 * and whichever is connected is used.
 *
 * If a handle is NULL or not a client, functions return MUSTER_EINVAL; if it was destroyed,
 * MUSTER_ECLOSED; if it belongs to the parent process, MUSTER_ESTATE. Functions with a timeout
 * return MUSTER_ESTATE in callbacks on the handle's thread. muster/common.h has the other
 * conventions. */
#ifndef MUSTER_CLIENT_H
#define MUSTER_CLIENT_H

#include <muster/common.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef struct muster_client muster_client_t;
typedef struct muster_reply muster_reply_t;
typedef struct muster_new_job muster_job_t;

#define MUSTER_DEFAULT_BROKER "tcp://127.0.0.1:7670"

/* A timeout for the functions in this header: 5 s, counted from the last progress. A call makes
 * progress while its jobs, its request or its answer are being transferred, or wait behind a
 * transfer that advances. Any other timeout counts from the start of the call. */
#define MUSTER_DEFAULT_TIMEOUT ((uint64_t)3 << 61)

/* ---- the handle ---- */

struct muster_client_options {
    /* Frontend endpoints, tcp://host:port or ipc://path, at most 256. An entry may name several,
     * separated by commas. tcp://host1:port,host2:port is one broker with a standby, which can be
     * at either address. None (count 0): those in $MUSTER_BROKER, otherwise MUSTER_DEFAULT_BROKER.
     */
    const char *const *brokers;
    size_t broker_count;
    /* File with this client's secret key (created by `muster keygen`), and the broker's public key:
     * 64 hex digits, or a file that begins with them. NULL: those named by $MUSTER_KEY and
     * $MUSTER_SERVER_KEY. Without them, connections are neither encrypted nor authenticated. */
    const char *key, *server_key;
    const char *name; /* name for people: 1 to 128 of [A-Za-z0-9._:/-]; NULL: none */
    /* Maximum number of jobs per message: 1 to 512; 0: 512. Small values reduce throughput. */
    uint32_t batch;
    /* Callbacks run only in muster_client_process(), in the thread that calls it, and
     * muster_submit() never blocks. */
    bool own_loop;
};

/* Starts the thread that connects, and returns at once, whether or not a broker is there. `options`
 * may be NULL. Returns MUSTER_EINVAL if an option is not valid, with the reason in `why` (unless
 * why_bytes is 0); MUSTER_ENOMEM; MUSTER_EIO; or MUSTER_EFULL above 65536 handles. *ret_client is
 * then NULL. */
MUSTER_API int muster_client_new(const struct muster_client_options *options,
                                 muster_client_t **ret_client, char *why, size_t why_bytes);
/* Sends GOODBYE, ends the thread, frees everything behind the handle, and sets *client to NULL.
 * Callbacks of jobs that are not acknowledged by then get MUSTER_ECLOSED (with own_loop, during
 * this call), so call muster_client_flush() first. Calls in which other threads are waiting return
 * MUSTER_ECLOSED. Blocks for up to a second, and while a callback or muster_client_process() is
 * running.
 *
 * Returns 0, also for NULL and *client == NULL; MUSTER_ECLOSED if it is already destroyed;
 * MUSTER_ESTATE in one of the handle's own callbacks, and then does nothing. */
MUSTER_API int muster_client_destroy(muster_client_t **client);

struct muster_broker_info {
    uint64_t epoch;          /* higher after each start of the broker */
    uint32_t max_payload;    /* maximum size of a job's args, in bytes */
    uint32_t shard;          /* low 8 bits of its jobs' IDs */
    char feed[256];          /* endpoint of the feed, or "" */
    char broker_version[65]; /* or "" */
};

/* Waits until a broker has answered, and describes the first connected one. `ret_info` may be NULL.
 * Returns MUSTER_ENOBROKER after the timeout, or MUSTER_EHANDSHAKE or MUSTER_EDENIED if keys are
 * the reason; or the brokers' error if all of them refuse this client. */
MUSTER_API int muster_client_ready(muster_client_t *client, uint64_t timeout_ms,
                                   struct muster_broker_info *ret_info);

struct muster_client_status {
    uint32_t brokers;   /* given in the options */
    uint32_t connected; /* how many of them answer */
    /* why the client cannot continue, or why a broker accepts no jobs for now (such as
     * MUSTER_ENOSPACE); otherwise 0 */
    int error;
    uint64_t pending; /* jobs submitted, and neither acknowledged nor refused */
};

/* Describes the state of the handle, without blocking. On an error, *ret_status is all 0. */
MUSTER_API int muster_client_status(muster_client_t *client,
                                    struct muster_client_status *ret_status);

/* ---- submit ---- */

/* What became of a submitted job. */
struct muster_ack {
    int error;        /* 0: the job is on disk */
    uint64_t id;      /* if error is 0; with MUSTER_ECONFLICT, the job that has the key, or 0 */
    bool duplicate;   /* `id` is that of an earlier job with its idempotency or unique key */
    const char *text; /* on an error: for people; valid during the callback */
};

/* How a job ended. */
struct muster_end {
    uint64_t id;
    const char *state;  /* "completed", "cancelled", "expired" or "parked" */
    const void *result; /* one msgpack value, or NULL; valid during the callback */
    size_t result_bytes;
    const char *code;    /* why it did not complete, or ""; valid during the callback */
    const char *message; /* the same for people */
};

/* Callbacks run on the handle's thread, one at a time; with own_loop, in muster_client_process().
 * On the handle's thread they must return quickly, and functions that wait return MUSTER_ESTATE. In
 * a callback, muster_submit() never blocks but returns MUSTER_EFULL. */
typedef void muster_ack_fn(void *user, const struct muster_ack *ack);
typedef void muster_end_fn(void *user, const struct muster_end *end);

/* Fields left at 0 or NULL, and priority 5, get the broker's default for the kind or queue, if
 * there is one, otherwise the value given here. */
struct muster_job {
    const char
        *kind; /* decides the handler: 1 to 128 of [A-Za-z0-9._:/-], first a letter or digit */
    const char *queue; /* NULL: "default" */
    const void *args;  /* one msgpack value; NULL: an empty map */
    size_t args_bytes;
    int priority;            /* 0 (first) to 9; MUSTER_JOB sets 5 */
    bool nonblocking;        /* return MUSTER_EFULL instead of waiting for room */
    uint64_t delay_ms;       /* start after this delay */
    uint64_t at_ms;          /* start at this Unix time; 0: now */
    uint32_t max_attempts;   /* failures until it is parked; 0: 25 */
    uint64_t run_timeout_ms; /* time limit for one attempt; 0: 30 minutes */
    uint64_t expires_in_ms;  /* do not start it later than this; 0: no limit */
    /* "exponential:2s:1h", "linear:5s:10m", "fixed:30s"; NULL: exponential:15s:6h */
    const char *backoff;
    const char *idempotency_key; /* up to 256 bytes of UTF-8; NULL: none */
    const void *meta;            /* up to 1024 bytes for the handler */
    size_t meta_bytes;
    muster_ack_fn *on_ack; /* may be NULL */
    /* May be NULL. Not called for a duplicate: use muster_wait(). Called for an expired job when a
     * worker or somebody looks at it: muster_get() does. */
    muster_end_fn *on_end;
    void *user; /* for both */
};

/* A job with default options: struct muster_job job = MUSTER_JOB("email.send");
 * In C++ before C++20: struct muster_job job = {}; job.kind = ...; job.priority = 5; */
#define MUSTER_JOB(kind_name)                                                                      \
    {                                                                                              \
        .kind = (kind_name), .priority = 5                                                         \
    }

/* Submits a job. Jobs with the same options are collected into one message while an earlier one is
 * unacknowledged, and sent at once otherwise. They keep their order at a broker, except for those
 * that it is too busy to accept at first. Jobs with other options may overtake them.
 *
 * Blocks until a broker has answered for the first time, and while too much is unacknowledged. If
 * the job is nonblocking, if the handle has own_loop, and in callbacks, it returns MUSTER_EFULL
 * instead. 0 means accepted by the library, not stored: on_ack is then called exactly once. On an
 * error, nothing was accepted and no callback is called. MUSTER_EINVAL, MUSTER_ETOOBIG: a value in
 * the job is wrong; MUSTER_ECLOSED; MUSTER_ENOMEM; or the brokers' error if all of them refuse this
 * client. */
MUSTER_API int muster_submit(muster_client_t *client, const struct muster_job *job);

/* Like muster_submit(), but waits for the acknowledgement, even with own_loop. The job's callbacks
 * are ignored. `ret_ack` may be NULL. On an error, `text` has details, unless text_bytes is 0.
 * After MUSTER_ETIMEOUT, MUSTER_ENOBROKER, or an error for which the broker accepts no jobs for
 * now, the job may still be stored. Submit it again only if it has an idempotency key. */
MUSTER_API int muster_submit_wait(muster_client_t *client, const struct muster_job *job,
                                  uint64_t timeout_ms, struct muster_ack *ret_ack, char *text,
                                  size_t text_bytes);

/* ---- jobs with options by name ---- */

/* struct muster_job never changes, so it only has the options of the first version. A muster_job_t
 * has every option, under the name it has in `muster submit --file`, and other languages need no
 * struct for it. It belongs to the caller, is for one thread at a time, and may be submitted
 * repeatedly, with changes in between. Everything passed to it is copied, except `user`. */

/* Creates a job with default options. Returns MUSTER_EINVAL if the name is not valid, or
 * MUSTER_ENOMEM; *ret_job is then NULL. */
MUSTER_API int muster_job_new(const char *kind, muster_job_t **ret_job);
/* Sets an option: "queue", "priority", "delay", "at", "max_attempts", "backoff", "run_timeout",
 * "expires_in", "idempotency_key", "meta", "stall", "total_timeout", "traceparent", "group_key",
 * "ordered", "skip_parked", "unique_key", "unique_until", "debounce", "debounce_max", "on_failure",
 * "discard_failed", "handle_cancelled", "idempotency_until" or "retain_for". Values are written as
 * on the command line: "5", "1h30m", "exponential:2s:1h"; a flag is "true" or "false". "none"
 * selects muster's own value instead of the broker's default for the kind or queue; for options
 * that are names or texts, it is an ordinary text. On MUSTER_EINVAL and MUSTER_ETOOBIG the option
 * is unchanged, and `why` (unless why_bytes is 0) says what is wrong. */
MUSTER_API int muster_job_set(muster_job_t *job, const char *name, const char *value, char *why,
                              size_t why_bytes);
/* Sets the args, a msgpack value; an empty map by default. On MUSTER_EINVAL, MUSTER_ETOOBIG and
 * MUSTER_ENOMEM they are unchanged. */
MUSTER_API int muster_job_set_args(muster_job_t *job, const void *args, size_t args_bytes);
/* The same as in struct muster_job. Returns MUSTER_EINVAL if `job` is NULL. */
MUSTER_API int muster_job_set_callbacks(muster_job_t *job, muster_ack_fn *on_ack,
                                        muster_end_fn *on_end, void *user);
/* Like muster_submit(). Options that contradict each other are MUSTER_EINVAL, which
 * muster_job_submit_wait() explains. Ordered jobs are stored in the order of the calls. */
MUSTER_API int muster_job_submit(muster_client_t *client, const muster_job_t *job,
                                 bool nonblocking);
/* Like muster_submit_wait(). */
MUSTER_API int muster_job_submit_wait(muster_client_t *client, const muster_job_t *job,
                                      uint64_t timeout_ms, struct muster_ack *ret_ack, char *text,
                                      size_t text_bytes);
/* Frees it and sets *job to NULL. Submitted jobs continue. NULL and *job == NULL are allowed. */
MUSTER_API void muster_job_destroy(muster_job_t **job);

/* ---- waiting for acknowledgements ---- */

/* Waits until every job submitted so far is acknowledged or refused. Returns 0; MUSTER_ETIMEOUT if
 * some are not; MUSTER_EFULL with own_loop, if muster_client_process() has to run first. *ret_left
 * (may be NULL) is the number of those that are neither. */
MUSTER_API int muster_client_flush(muster_client_t *client, uint64_t timeout_ms,
                                   uint64_t *ret_left);

/* Waits until a nonblocking muster_submit() may find room. Returns 0, MUSTER_ETIMEOUT, or the same
 * errors as muster_client_flush(). */
MUSTER_API int muster_client_await_room(muster_client_t *client, uint64_t timeout_ms);

/* ---- with an event loop of your own (own_loop) ---- */

/* Returns a descriptor that is readable when muster_client_process() has something to do:
 * callbacks, or room after muster_submit() returned MUSTER_EFULL. Use it only with poll() and the
 * like; it belongs to the handle, so do not read or close it. MUSTER_ESTATE without own_loop. */
MUSTER_API int muster_client_fd(muster_client_t *client);
/* Runs the callbacks that are due, in this thread, and returns their number. It does not wait for
 * more. Call it whenever the descriptor is readable: the number of pending callbacks is limited,
 * and at that limit nothing more is sent, except for muster_submit_wait(). MUSTER_ESTATE without
 * own_loop, in a second thread at the same time, and in callbacks. */
MUSTER_API int muster_client_process(muster_client_t *client);

/* ---- queries and orders ---- */

/* Each waits up to timeout_ms for the answer. Returns 0; MUSTER_ETIMEOUT; MUSTER_ENOBROKER if no
 * broker that could answer is connected, or MUSTER_EHANDSHAKE or MUSTER_EDENIED if keys are the
 * reason; MUSTER_ECLOSED; MUSTER_EINVAL; MUSTER_ENOMEM; or the broker's error. *ret_reply then
 * belongs to the caller, who has to destroy it, even after an error from the broker; it is NULL if
 * there was no answer. Jobs are msgpack maps with the keys of `muster show --json`.
 *
 * With several brokers, requests by ID go to the brokers that have the jobs. muster_list() asks all
 * connected ones (a new handle gives them a second to connect) and merges the jobs in order.
 * muster_queues() and muster_workers() return the entries of one broker after the other, so the
 * same queue or worker may occur once per broker. muster_parked_all(), muster_cancel_all() and
 * muster_pause() go to all brokers and fail if one does not answer, though the others carry them
 * out: muster_cancel_all() fails only with its last slice, and a reply that comes with the error
 * has the others' part. They may then take longer than the timeout. It is safe to repeat them.
 * muster_pause() creates the queue at the brokers that lack it, if one has it. muster_stats() and
 * muster_snapshot() ask the first connected one. */

/* Returns an array of jobs in the order of `ids` (1 to 1000), with nil for those not found. If some
 * of several brokers do not answer, the result is MUSTER_ENOBROKER, but there is a reply, in which
 * their jobs only have "id" and "error". */
MUSTER_API int muster_get(muster_client_t *client, const uint64_t *ids, size_t count,
                          uint64_t timeout_ms, muster_reply_t **ret_reply);
/* Like muster_get(), but waits until all jobs have ended or are parked. After the timeout, the
 * result is MUSTER_ETIMEOUT, but there is a reply. */
MUSTER_API int muster_wait(muster_client_t *client, const uint64_t *ids, size_t count,
                           uint64_t timeout_ms, muster_reply_t **ret_reply);
/* Cancels jobs; running ones are stopped by their workers. Replies like muster_get(). */
MUSTER_API int muster_cancel(muster_client_t *client, const uint64_t *ids, size_t count,
                             uint64_t timeout_ms, muster_reply_t **ret_reply);

struct muster_filter {
    const char *state; /* NULL: any */
    const char *queue;
    const char *kind;
    uint64_t after; /* only IDs above this one */
    uint32_t limit; /* 0: 100; at most 1000 */
};

/* Returns an array of jobs by rising ID. A NULL filter matches all jobs. To continue, use the ID
 * from muster_reply_more(). The array may be empty although more jobs follow. */
MUSTER_API int muster_list(muster_client_t *client, const struct muster_filter *filter,
                           uint64_t timeout_ms, muster_reply_t **ret_reply);

/* Cancels a slice of the jobs that match the filter's state ("scheduled", "ready" or "running";
 * NULL: all three), queue and kind, and were submitted before their broker's first slice.
 * `before` is the reply for the previous slice, NULL for the first; continue while
 * muster_reply_more() is true. The body is a map: `cancelled`, and `running`, how many of those
 * were running. */
MUSTER_API int muster_cancel_all(muster_client_t *client, const struct muster_filter *filter,
                                 const muster_reply_t *before, uint64_t timeout_ms,
                                 muster_reply_t **ret_reply);

enum muster_parked_action {
    MUSTER_PARKED_RETRY = 1,
    MUSTER_PARKED_DELETE = 2,
    /* All failed jobs: parked ones are retried, and those waiting for their next attempt start it
     * now and keep their failures. */
    MUSTER_PARKED_RUN_NOW = 3,
    /* The same, but start over: their checkpoints, steps and signals are deleted. Steps that run
     * again have the same keys. */
    MUSTER_PARKED_FROM_START = 4,
    /* Like MUSTER_PARKED_RETRY, but start over. */
    MUSTER_PARKED_RETRY_FROM_START = 5,
    /* Jobs that wait for a time become due now; limits, groups and batches still apply. Not for
     * muster_parked_all(). */
    MUSTER_PARKED_RUN_DELAYED = 6,
    /* Like MUSTER_PARKED_FROM_START and MUSTER_PARKED_RETRY_FROM_START, but steps get new keys. */
    MUSTER_PARKED_NEW_KEYS = 7,
    MUSTER_PARKED_RETRY_NEW_KEYS = 8
};

/* Retries or deletes parked jobs. Replies like muster_get(), but each job also has `changed`:
 * whether this call changed it. */
MUSTER_API int muster_parked(muster_client_t *client, enum muster_parked_action action,
                             const uint64_t *ids, size_t count, uint64_t timeout_ms,
                             muster_reply_t **ret_reply);
/* The same for all jobs that match the filter's queue, kind and after, a slice at a time; continue
 * while muster_reply_more() is true. Returns an array of the jobs in this slice. */
MUSTER_API int muster_parked_all(muster_client_t *client, enum muster_parked_action action,
                                 const struct muster_filter *filter, uint64_t timeout_ms,
                                 muster_reply_t **ret_reply);

/* Sends a signal to a job: its wait with this name returns `value`, even if it begins later, and a
 * sleep with this name is skipped. `name` is 1 to 128 bytes of UTF-8 without control characters.
 * `value` is one msgpack value, which is copied; NULL: true. On 0, the signal is on disk, and the
 * body is a map with `duplicate`: whether the job had it already. So it is safe to repeat the call.
 *
 * MUSTER_ENOTFOUND, MUSTER_EGONE: there is no such job. MUSTER_ESTATE: it has ended.
 * MUSTER_ETOOLATE: the wait has timed out. MUSTER_ECONFLICT: the step has another value, or is not
 * one that waits. MUSTER_ETOOBIG: the value or the job's steps are too large. */
MUSTER_API int muster_signal(muster_client_t *client, uint64_t id, const char *name,
                             const void *value, size_t value_bytes, uint64_t timeout_ms,
                             muster_reply_t **ret_reply);

/* Pauses or resumes a queue. Running jobs continue. This survives restarts of the broker. */
MUSTER_API int muster_pause(muster_client_t *client, const char *queue, bool paused,
                            uint64_t timeout_ms, muster_reply_t **ret_reply);
/* Returns an array of queues with their counts. */
MUSTER_API int muster_queues(muster_client_t *client, uint64_t timeout_ms,
                             muster_reply_t **ret_reply);
/* Returns an array of workers. */
MUSTER_API int muster_workers(muster_client_t *client, uint64_t timeout_ms,
                              muster_reply_t **ret_reply);
/* Returns a map of the broker's figures. */
MUSTER_API int muster_stats(muster_client_t *client, uint64_t timeout_ms,
                            muster_reply_t **ret_reply);
/* Returns a map with the state from which the feed's events continue. */
MUSTER_API int muster_snapshot(muster_client_t *client, uint64_t timeout_ms,
                               muster_reply_t **ret_reply);
/* Makes the broker copy all its data into `directory`, an absolute path on its host, which must be
 * empty or missing. The reply arrives when that is done, or after hold_ms (at most 60 s): a map
 * with its progress and "state", "running" or "done". Ask again with the same `token`, a random
 * number chosen by the caller, until it is done. Only for handles with one broker; otherwise
 * MUSTER_EINVAL. */
MUSTER_API int muster_backup(muster_client_t *client, const char *directory, uint64_t token,
                             uint64_t hold_ms, uint64_t timeout_ms, muster_reply_t **ret_reply);

/* ---- limits and groups ---- */

/* Whose limit it is, and its settings as on the command line. A setting that is NULL stays as it
 * is, and "none" removes it. */
struct muster_limit {
    const char *queue, *kind; /* exactly one of the two */
    const char *group_key;    /* with a queue: the limit of this group */
    bool each_group;          /* or that of each of its groups */
    const char *concurrency;  /* how many jobs may run at once: "20" */
    const char *rate;         /* how many may start: "600/1m" */
    const char *burst;        /* how many starts the rate allows at once */
    const char *hold;         /* start nothing for this long: "30s" */
};

/* Changes a limit, and returns it as a map. After MUSTER_EINVAL, muster_reply_text() names the
 * mistake. With several brokers, each gets the limit of a queue or kind, and counts its own jobs;
 * if one does not answer, the others are changed, and the call can be repeated. */
MUSTER_API int muster_limit_set(muster_client_t *client, const struct muster_limit *limit,
                                uint64_t timeout_ms, muster_reply_t **ret_reply);
/* The same for the number of waiting jobs at which a queue refuses new ones with
 * MUSTER_EQUEUE_FULL: "100000", or "none". */
MUSTER_API int muster_limit_set_max_waiting(muster_client_t *client, const char *queue,
                                            const char *max_waiting, uint64_t timeout_ms,
                                            muster_reply_t **ret_reply);
/* Returns an array with the limits and holds of each broker, except those of single groups. */
MUSTER_API int muster_limits(muster_client_t *client, uint64_t timeout_ms,
                             muster_reply_t **ret_reply);

struct muster_group_filter {
    const char *queue;     /* required */
    const char *group_key; /* only this group; NULL: all */
    const char *after;     /* only names after this one; NULL: from the first */
    uint32_t limit;        /* 0: 100; at most 1000 */
    bool limited;          /* only groups with limits of their own, or a hold */
};

/* Returns an array of the queue's groups, by name. While muster_reply_more() is true, continue
 * after muster_reply_after_name(). */
MUSTER_API int muster_groups(muster_client_t *client, const struct muster_group_filter *filter,
                             uint64_t timeout_ms, muster_reply_t **ret_reply);

/* ---- batches ---- */

struct muster_batch_filter {
    const char *name;  /* only this batch; a * at the end matches any rest; NULL: all */
    const char *state; /* "open", "running", "parked", "failed" or "completed"; NULL: any */
    const char *after; /* only names after this one; NULL: from the first */
    uint32_t limit;    /* 0: 100; at most 1000 */
};

/* Returns an array of batches, by name; `filter` may be NULL. While muster_reply_more() is true,
 * continue after muster_reply_after_name(). MUSTER_ENOTFOUND: no batch has this exact name. */
MUSTER_API int muster_batches(muster_client_t *client, const struct muster_batch_filter *filter,
                              uint64_t timeout_ms, muster_reply_t **ret_reply);
/* Returns an array with the results of the members that have "keep_result", by rising ID above
 * `after`. `limit` is as above. Continue with the ID from muster_reply_more().
 * MUSTER_EDISK_RESERVE: some results were not kept, because the broker's disk was nearly full. */
MUSTER_API int muster_batch_results(muster_client_t *client, const char *name, uint64_t after,
                                    uint32_t limit, uint64_t timeout_ms,
                                    muster_reply_t **ret_reply);

/* ---- replies ---- */

/* A reply belongs to the caller and is for one thread at a time. NULL is an empty one. None of
 * these functions blocks. */

/* The answer: one msgpack value (0 bytes: none), valid until the reply is destroyed. `ret_bytes`
 * may be NULL. */
MUSTER_API const void *muster_reply_body(const muster_reply_t *reply, size_t *ret_bytes);
/* The broker's error code, or "" on success. */
MUSTER_API const char *muster_reply_code(const muster_reply_t *reply);
/* The same for people, or "". */
MUSTER_API const char *muster_reply_text(const muster_reply_t *reply);
/* Whether there is more. To continue, use *ret_after (may be NULL). */
MUSTER_API bool muster_reply_more(const muster_reply_t *reply, uint64_t *ret_after);
/* For groups and batches: the name after which to continue, valid until the reply is destroyed. */
MUSTER_API const char *muster_reply_after_name(const muster_reply_t *reply);
/* For muster_snapshot(): the broker's epoch, and the last turn whose events are included. */
MUSTER_API void muster_reply_turn(const muster_reply_t *reply, uint64_t *ret_epoch,
                                  uint64_t *ret_turn);
/* Frees it and sets *reply to NULL. NULL and *reply == NULL are allowed. */
MUSTER_API void muster_reply_destroy(muster_reply_t **reply);

#ifdef __cplusplus
}
#endif

#endif
