/* batch.h: what the core asks the store to do, and how the store answers.
 *
 * A batch is a list of operations that are carried out in order: see store_commit().
 * The core fills it and hands it over; the store thread adds the answers and returns it (STORED).
 * Meanwhile nobody else touches it. Slices refer to the batch's arena, or to blobs that it
 * holds. */
#ifndef BROKER_MODEL_BATCH_H
#define BROKER_MODEL_BATCH_H

#include "broker/model/group.h"
#include "broker/model/history_cut.h"
#include "broker/model/job.h"
#include "broker/model/job_batch.h"
#include "broker/model/job_keys.h"
#include "broker/model/job_request.h"
#include "broker/model/job_search.h"
#include "broker/model/queue_info.h"
#include "broker/model/step.h"
#include "broker/model/verdict.h"
#include "proto/model/access.h"

/* Rows that one operation may examine to find a few; so also the cost of such a read. */
#define LOOK_MAX 20000
/* Changing a job rewrites its args. Work on many jobs pauses after this many bytes of them, until
 * the next commit, so that other work does not have to wait long. */
#define SLICE_ARGS_BYTES (4u << 20)
#define SMALL_ARGS_BYTES 4096 /* a job with no more than this does not cause such a pause */

#define REPLY_MAX (64u << 20) /* bytes of one answer */

enum op_type {
#define OP(symbol, name, access, answer) OP_##symbol,
#include "broker/model/ops.def"
    OP_TYPE_COUNT
};

/* A client session that sends anything is asked for at least this often (OP_CLIENT), which counts
 * as use. */
#define CLIENT_USE_MS (6 * 3600000u)

/* A row as read for the window, without attempts. */
struct record {
    struct job_head head;
    struct job_spec spec;          /* meta lies in the page's blob */
    struct slice args, checkpoint; /* in the page's blob */
    bool has_args; /* in an answer: those two were copied; otherwise they are empty */
};

/* A checkpoint reported by a run. */
struct checkpoint {
    uint64_t id;
    uint32_t run, number; /* of the run: 1, 2, ... */
    bool known;           /* the core knows the job and this run; otherwise the store checks */
    struct slice value;   /* one msgpack value */
};

/* What stands for a value that is larger than the reader's `preview`. */
struct cut_value {
    uint64_t bytes; /* of the whole value; 0: it was not cut */
    struct slice start;
};

/* Everything about one job, for people. */
struct job_view {
    int error; /* 0, MUSTER_ENOTFOUND, or MUSTER_EGONE (finished and no longer kept) */
    uint64_t id;
    struct job_head head; /* head.state is the stored state */
    struct job_spec spec;
    struct slice queue, kind, args, checkpoint, result, code, message, worker;
    struct cut_value cut_args, cut_result; /* the value itself is then empty */
    struct cut_value cut_checkpoint;       /* the core needs the whole one as well */
    uint64_t started_ms, finished_ms;      /* 0: not known */
    struct attempt *attempts;
    uint32_t attempt_count;
    const struct group_view *group;       /* of a job in its line; otherwise NULL */
    const struct job_batch_view *awaited; /* one that keeps it blocked; otherwise NULL */
    const struct step *open_step;         /* that it waits for, if JOB_ASLEEP; otherwise NULL */
    struct step_list steps;               /* only if they were requested; without large values */
    /* filled in by the core for a job in memory */
    uint8_t waits;            /* enum waits_reason, 0: none */
    struct slice waits_text;  /* with figures; empty: the reason's own */
    uint64_t waits_job;       /* that it waits behind, or that set the hold */
    bool running;             /* shown as running, by `worker` since started_ms */
    bool stall_unwatched;     /* the job runs on a worker that does not enforce `stall` */
    bool stopping;            /* cancelled, but its run has not ended yet */
    uint8_t order;            /* enum order_effect: the result of an order about it */
    struct progress progress; /* of the current run, or of the last one that reported any */
};

enum order_effect { ORDER_NONE, ORDER_CHANGED, ORDER_UNCHANGED };

/* A finished job in OP_END. For the frequent case, a plain completion, nothing but this row is
 * created. */
struct end_row {
    uint64_t id, seq; /* its lane row, if it has one */
    uint32_t lane;
    uint32_t run;
    uint64_t created_ms, started_ms, finished_ms;
    uint32_t flags; /* JOB_HAS_ROW, JOB_NOTIFY and JOB_KEYED say which rows exist */
    uint8_t priority;
    uint8_t state;       /* enum job_state when it ends; JOB_STATE_COUNT: deleted, no history */
    struct slice result; /* msgpack, or empty */
    /* the last attempt if there is more to say than worker and times, otherwise NULL */
    const struct attempt *attempt;
    struct slice worker;        /* name of who ran it last; may be empty */
    struct slice code, message; /* why it did not complete */
    uint64_t done_number; /* with JOB_NOTIFY: out, number given to this end in its client session */
    uint8_t cause;        /* enum update_cause, if it is discarded because it has failed */
    bool by_hand;         /* a person cancelled or deleted it: its idempotency key is free again */
    bool ran;             /* it ended a run; by hand: one that goes on until OP_STOPPED */
    bool doubt;           /* it may be running at a worker that has not reported since the start */
    uint8_t batches;      /* that it is in or waits for, and */
    bool keeps_result;    /* as in its spec: only to estimate the space */
    void *job;            /* the core's own */
};

#define JOB_BATCH_CANCEL_MAX 1024 /* batches that one OP_BATCH_CANCEL changes */

/* A band that has room for jobs that wait for their turn. */
struct hungry_band {
    uint32_t lane;
    uint8_t priority;
    uint32_t want; /* jobs */
};

/* What blocked jobs wait for, after a transaction that has changed it or at the start. */
struct flow_report {
    uint64_t agenda_ms; /* clock for delays: when OP_UNBLOCK has work; UINT64_MAX: never */
    struct band_turns {
        uint32_t lane;
        uint8_t priority;
        bool waiting; /* groups wait for nothing but room in this band */
    } * bands;        /* those for which that may have changed */
    uint32_t band_count;
    bool wants_runs; /* ready jobs that cannot start may be using up the limits of their groups */
};

/* Which total goes up with the update. */
enum update_cause { CAUSE_NONE, CAUSE_FAILED, CAUSE_LOST, CAUSE_COUNT };

struct broker; /* who calls the core */
struct action;
/* Answers what a client has asked: see the event ASK. */
typedef void answer_fn(struct broker *b, const struct action *a);

/* What all operations have, and what one of its type is told and answers: each time that it is
 * carried out it sets all of its answer. */
struct op {
    uint8_t type;                /* enum op_type */
    int result;                  /* out: 0, or why nothing happened (submits, schedules) */
    void *owner;                 /* for the core's own use */
    answer_fn *answer;           /* for an ASK; NULL: the core handles the answer itself */
    const struct access *access; /* of whoever asks, in the arena; NULL: all queues */
    struct blob *memory; /* out: memory for the answer; valid as long as the batch's content */
    union {
        struct {
            uint32_t lane;
            bool drop;
            struct slice queue, kind;
        } lane;
        struct {
            struct slice name;
            bool paused, drop;
        } queue;
        struct {
            const struct defaults *row; /* in the arena; without defaults, the row is deleted */
        } defaults;
        struct {
            bool of_limits;           /* otherwise of the defaults */
            struct slice replacement; /* empty: only read */
            struct slice record;      /* out */
        } applied;
        struct {
            struct limit_row row; /* if it says nothing, it is deleted */
        } limit;
        struct {
            struct limit_change change; /* result: EINVAL if it is refused */
            struct limit_view view;     /* out; borrows the names from `change` */
        } group_limit;
        struct {
            struct slice name; /* as for job_batch_filter_matches() */
            uint64_t after;    /* for a pattern: only batches with higher numbers */
            uint64_t last;     /* out: the last number examined, if there are more */
        } batch_cancel;
        struct {
            uint64_t first_seq;              /* it may use this one, first_seq + 256, ... */
            uint32_t most;                   /* so many */
            const struct hungry_band *bands; /* in the arena */
            uint32_t band_count;
            bool settle; /* no unreported run from before the broker's start can be going on */
            /* with `settle`, in the arena: group_hash() of each job that a worker has; or NULL */
            uint64_t *runs;
            uint32_t run_count;
            struct record *records; /* out: jobs that are unwanted, or ready with rising seq */
            uint32_t count;
            bool bands_left; /* out: SLICE_ARGS_BYTES may have cut off some bands */
            bool more;       /* out: it has left work on the agenda */
            bool unsettled;  /* out: and runs to settle */
        } unblock;
        struct {
            uint32_t lane;
            uint8_t priority;
            uint64_t seq;
        } mark;
        struct {
            uint8_t session[SESSION_ID_BYTES];
            bool drop, lapsed, drained;
            uint64_t lost_ms;
            uint64_t results_next; /* RESULTS number expected next, when this was written */
            struct slice name;
        } worker;
        struct {
            uint8_t session[SESSION_ID_BYTES];
            /* OP_CLIENT out: if confirmed is 0, the session is unknown */
            uint64_t confirmed;
            /* SUBMITs after `confirmed` whose outcome is known, by rising number */
            struct client_number *numbers;
            uint32_t number_count;
            uint64_t done_taken, done_last; /* last confirmed end, and last end */
            uint64_t done_confirmed;        /* in: the last end that the session has */
        } client;
        struct {
            struct job_spec *spec;
            uint32_t lane, count;
            uint8_t priority;
            uint8_t state; /* JOB_READY, or JOB_SCHEDULED at due_ms */
            uint32_t flags;
            uint64_t first_id; /* ids first_id, first_id + 256, ...; a ready job's seq is its id */
            uint64_t created_ms, due_ms, delay_ms;
            struct slice arg_lengths, args; /* COL32 and bytes, in a blob that the batch holds */
            struct slice key_lengths, keys; /* empty: no idempotency keys */
            struct job_keys job_keys;       /* in the same blob as args */
            bool temporary_keys, in_order;  /* as in SUBMIT */
            uint8_t key_until;              /* enum key_until */
            bool whole; /* its client cannot be told that only some jobs found the queue full */
            uint64_t max_waiting; /* the queue's, plus its jobs at workers; 0: no limit */
            uint64_t call_room;   /* beyond that, for the jobs of an open call */
            struct job_batch_terms terms;
            uint32_t *stored_flags; /* out, in the arena, with job_keys or after: of each new job */
            bool *debounced; /* out, in the arena, with debounce: which jobs replaced a holder's
                                args */
            /* no run from before the broker's start can still be going on */
            bool settled;
            uint8_t session[SESSION_ID_BYTES];
            /* of the client session; number 0: no session (tests, scheduler) */
            uint64_t number, confirmed;
            uint8_t *outcomes; /* out, in the arena: enum submit_outcome; NULL: all new */
            uint64_t *ids;     /* out, in the arena, if there are outcomes: ID of each job */
            struct slice
                rows; /* COL64, in the arena: from the store's inbox; empty: not from there */
            /* for a run of a schedule (count 1, JOB_SCHEDULE): both row and job, or neither */
            struct verdict_op *verdict;
            /* for a failure handler (count 1): the job whose args it gets, at the same priority */
            struct failed_job {
                uint64_t id, seq; /* ID 0: not a handler */
                uint32_t lane;
            } failed;
        } submit;
        struct {
            struct job_head head;          /* the new head */
            uint64_t old_seq;              /* lane row before this, if it has no row by ID */
            uint8_t cause;                 /* enum update_cause */
            bool never_expires;            /* it has no expiry, or a person removed it */
            bool from_start;               /* delete its checkpoint and steps */
            bool new_keys;                 /* with from_start: its next steps get new keys */
            bool wants_args;               /* return the record with args, if there is room */
            bool needs_args;               /* the same in any case, unless it is blocked */
            bool starts;                   /* it is handed out, if it is stored as ready */
            bool requeue;                  /* it is ready, but has to pass its group's gate again */
            uint8_t batches;               /* as in end_row */
            const struct attempt *attempt; /* to record, or NULL */
            struct job_head stored;        /* out, if the store may have changed it; else ID 0 */
            struct record *record;         /* out, for those args; may be NULL */
            uint64_t done_number;          /* out, if parked with JOB_NOTIFY: as in end_row */
            void *job;                     /* for the core's own use, */
            bool ran;                      /* and so is this: it ended a run */
        } update;
        struct {
            struct end_row *rows;
            uint32_t count;
        } end;
        struct {
            uint64_t id;
            bool goes_on; /* it is still running */
            uint32_t run;
            struct slice log; /* of this run, as its worker reported it; empty: none */
            uint64_t log_bytes;
        } stopped;
        struct {
            const struct checkpoint *rows;
            uint32_t count;
            const struct access *access; /* of the worker, in the arena; NULL: all queues */
        } checkpoint;
        struct {
            const struct step_request *request; /* in the arena */
            bool known;    /* the core has the job in memory, and has checked a run; */
            uint32_t lane; /* then these say where it is */
            uint8_t priority;
            struct step_list list;      /* out, for a run: all steps, or the one that it wrote */
            bool duplicate;             /* out: the step had got this signal before */
            const char *why;            /* out, static: explains `result`; may be NULL */
            const struct record *woken; /* out, without args: the job, if it has become due */
        } step;
        struct {
            uint32_t lane;
            uint8_t priority;
            uint64_t after;         /* seq */
            uint32_t max_rows;      /* at least one row is returned */
            uint32_t max_bytes;     /* a job that exceeds this by itself comes without its args */
            struct record *records; /* out */
            uint32_t count;
            bool end;      /* out: there are no more rows */
            uint64_t last; /* out: seq of the last row examined */
        } page;
        struct {
            uint64_t after_ms, after_id;
            uint32_t max_rows;
            struct record *records; /* out: heads and specs, no args */
            uint32_t count;
            bool end;
        } due;
        struct {
            uint32_t most;
            struct record *records; /* out: heads and specs, no args; they may be running */
            uint32_t count;
        } overdue;
        struct {
            struct slice column; /* COL64; OP_DELETE sets the others, and an error if a job stays */
            const uint64_t *ids;
            uint32_t count;
            bool lane_probe;        /* also look for plain waiting jobs in every lane */
            bool with_steps;        /* also read the steps of the jobs */
            bool after_order;       /* it answers an order, which may just have ended these jobs */
            struct slice step;      /* in the arena: the step whose value is read whole */
            uint32_t preview;       /* larger values are cut; 0: none are */
            bool may_defer;         /* as for OP_LIST */
            bool too_large;         /* out: values are missing, since no reply could hold them */
            struct job_view *views; /* out: one per ID */
        } jobs;
        struct {
            int state; /* enum job_state, or a special one such as LIST_ANY */
            struct slice queue, kind;
            const struct running_job *running; /* by ID; for states and workers */
            uint32_t running_count;
            uint64_t after, before; /* IDs between these; before 0: no upper limit */
            uint32_t limit;
            struct job_search search;
            uint32_t preview; /* as for OP_JOBS */
            bool only_counts; /* no views are made */
            bool for_order;   /* the core will change the jobs */
            bool may_defer; /* `result` is MUSTER_EBUSY if the commit's answers are large already */
            /* out, up to about 8 MiB, by rising ID, or with `before` by falling ID */
            struct job_view *views;
            uint32_t count;
            bool more;
            uint64_t last; /* everything up to this one was examined */
        } list;
        struct {
            struct slice queue, kind, group, batch; /* empty: any */
            uint64_t upto;                          /* highest ID wanted */
            uint32_t limit;   /* maximum number; for rows by ID, fewer are requested */
            struct match_at { /* position of the walk; all 0: the beginning */
                bool batches; /* the walk has not begun: batches are being cancelled, by seq */
                bool by_id;   /* rows by ID, by seq, after the plain jobs of all lanes */
                uint8_t priority;
                uint32_t lane;
                uint64_t seq;       /* the last one examined */
            } from, at;             /* in, out */
            struct record *records; /* out: heads and specs, no args */
            uint32_t count;
            bool more; /* out: continue from `at` */
        } match;
        struct {
            struct oldest_lane { /* in the arena */
                uint32_t lane;
                uint32_t max_rows; /* for each priority */
                /* only rows after this one for each priority; UINT64_MAX: skip the priority */
                uint64_t after[PRIORITY_COUNT];
                struct oldest_row { /* out, in the arena */
                    uint64_t id, due_ms;
                } * rows;
                uint32_t row_count;
                uint16_t turns;   /* bits of priorities in which groups wait for their turn */
                uint64_t turn_ms; /* out: since when the first of those waits; 0: none */
            } * lanes;
            uint32_t count;
        } oldest;
        struct {
            struct idle_lane { /* in the arena */
                uint32_t lane;
                bool empty; /* out: it has no job in any state */
            } * lanes;
            uint32_t count;
        } idle;
        struct {
            struct slice name;
            bool empty;            /* out: it has no unfinished or parked job */
            bool dry_run;          /* for the core */
            uint64_t since, until; /* for the core: batches in which the queue must stay unused */
        } queue_empty;
        struct {
            struct queue_info *infos; /* out */
            uint32_t count;
        } queues;
        struct {
            struct lane_info *infos; /* out */
            uint32_t count;
            bool counting; /* out: the census is not complete, so the counts are too low */
        } lanes;
        struct {
            bool complete; /* out */
        } census;
        struct {
            struct slice queue, after, only;
            bool limited;
            uint32_t limit;
            struct group_view *views; /* out */
            uint32_t count;
            struct slice last; /* out: the last one examined, if there are more */
        } groups;
        struct {
            struct slice name, after; /* result, for an exact name: ENOTFOUND or EDENIED */
            uint8_t state;            /* enum job_batch_state; JOB_BATCH_STATE_COUNT: any */
            uint32_t limit;
            struct job_batch_view *views;     /* out */
            struct job_batch_holder *holders; /* out, for an exact name; otherwise NULL */
            uint32_t count, holder_count;
            struct slice last; /* out: the last one examined, if there are more */
        } batches;
        struct job_batch_totals batch_totals; /* out */
        struct {
            struct slice name; /* result: as above, or EDISK_RESERVE if some were dropped */
            uint64_t after;
            uint32_t limit, count;
            struct kept_result *rows; /* out */
            uint64_t last;            /* out: the last ID examined, if there are more */
        } batch_results;
        struct {
            uint8_t session[SESSION_ID_BYTES];
            uint64_t number; /* OP_DONE_TAKEN: confirmed up to this one; OP_DONE: those after it */
            uint32_t limit;
            struct done_row { /* out */
                uint64_t number, id;
                uint8_t state;
                struct slice result, code, message;
            } * rows;
            uint32_t count;
        } done;
        struct {
            /* its number, which is never reused; 0: this is about the files of a source, and the
             * definition is a COL64 of their hashes */
            uint32_t schedule;
            bool drop;
            struct slice name, source, definition; /* definition: SCHEDULE as on the wire */
        } schedule;
        struct {
            uint32_t schedule;
            bool paused;
            /* replaces through_ms if it is higher: earlier nominal times are not owed */
            uint64_t owed_from_ms;
            uint64_t *runs; /* as in a verdict; NULL: they stay as they are */
            uint32_t run_count;
        } schedule_state;
        struct {
            struct verdict_op *verdict;
        } verdict;
        struct {
            uint32_t schedule;
            struct slice name;           /* for ASK: the core looks up the number */
            uint64_t before_ms, from_ms; /* only times before the first, from the second on */
            uint32_t limit;
            struct slice queue;      /* where a run is to be submitted; may be empty */
            struct ledger_row *rows; /* out, newest first */
            struct job_head *jobs;   /* out: the job that each has fired; ID 0: none, or gone */
            uint32_t count;
            bool more;
            bool full;           /* out: that queue accepts no jobs, because of its parked ones */
            bool with_forgotten; /* the reply includes the following */
            struct forgotten_times forgotten; /* out */
        } ledger;
    };
};

/* A SUBMIT number with a stored outcome: what its SUBMIT_ACK said. */
struct client_number {
    uint64_t number;
    uint64_t first_id;
    uint32_t count;
    uint8_t *outcomes; /* NULL: all new */
    uint64_t *ids;     /* NULL: first_id, first_id + 256, ... */
};

struct batch {
    uint64_t number;         /* 1, 2, ... since the start */
    uint64_t wall_ms;        /* Unix ms when it was sealed */
    int64_t smooth_ahead_ms; /* how far the clock for delays was ahead of that */
    uint64_t id_high;        /* highest ID or sequence number drawn so far */
    struct op *ops;
    uint32_t op_count, op_cap;
    struct blob **blobs; /* held until the batch is freed */
    uint32_t blob_count, blob_cap;
    struct batch_chunk *chunks; /* the arena; whoever has the batch may allocate from it */
    void *held;                 /* for the core's own use: actions that wait for this batch */
    uint64_t read_cost;         /* for the core's own use: cost of the clients' questions in it */
    uint32_t due_jobs;          /* for the core's own use: jobs that became due in it, */
    uint64_t due_since_ms;      /* and when the first of them did */
    struct batch *next;         /* for its current owner */
    /* out */
    uint32_t ops_committed; /* so many operations are durable: all, unless the store has failed */
    uint64_t commit_us;     /* duration of the transaction, which may contain other batches */
    uint64_t commit_bytes;  /* of the rows that it wrote */
    uint64_t disk_used, disk_free;
    int refuse;              /* why new jobs are refused for lack of space; 0: they are not */
    uint64_t trimmed_parked; /* parked jobs deleted to save space in this transaction */
    uint64_t evicted;        /* finished jobs deleted early to make room for it */
    uint64_t overdue_ms;     /* Unix ms: when OP_OVERDUE has work; UINT64_MAX: never */
    struct slice miscount;   /* in the arena: a count that the transaction found wrong, or empty */
    const struct flow_report *flow; /* in the arena of a transaction's last batch; NULL: no news */
    struct history_cut history_cut;
};

struct batch *batch_new(void); /* NULL when out of memory */
void batch_free(struct batch *b);
/* Empties it for reuse: drops answers and blobs, but keeps the memory. */
void batch_reset(struct batch *b);
/* A new zeroed operation, or NULL; the pointer is valid until the next one. */
struct op *batch_op(struct batch *b, enum op_type type);
bool op_writes(const struct op *op); /* whether it changes the store */
/* Returns zeroed memory that is valid as long as the batch's content; NULL when out of memory. */
void *batch_alloc(struct batch *b, size_t size);
struct slice batch_copy(struct batch *b, struct slice bytes);
/* Holds a reference to the blob until the batch is reset or freed. 0 or MUSTER_ENOMEM. */
int batch_hold(struct batch *b, struct blob *blob);

/* Restoring a backup adds a worker whose session is all zeros. It stands for those who got jobs
 * after the backup was taken, until no job is in doubt. */
static inline bool session_is_unknown(const uint8_t session[SESSION_ID_BYTES])
{
    static const uint8_t zeros[SESSION_ID_BYTES];
    return memcmp(session, zeros, sizeof zeros) == 0;
}

/* What the store knows when it opens, from which the core starts. Arrays are valid until
 * boot_free. */
struct boot {
    uint64_t epoch; /* already increased and stored for this start */
    uint64_t id_high;
    struct boot_lane {
        uint32_t lane;
        uint16_t priorities; /* bits: priorities that may have rows */
        struct slice queue, kind;
    } * lanes;
    uint32_t lane_count;
    struct queue_info *queues;
    uint32_t queue_count;
    struct boot_mark {
        uint32_t lane;
        uint8_t priority;
        uint64_t seq;
    } * marks;
    uint32_t mark_count;
    struct boot_worker {
        uint8_t session[SESSION_ID_BYTES];
        bool lapsed, drained;
        uint64_t results_next, lost_ms;
        struct slice name;
    } * workers;
    uint32_t worker_count;
    struct defaults *defaults;
    uint32_t defaults_count;
    struct limit_row *limits;
    uint32_t limit_count;
    struct flow_report flow;
    bool stopping; /* groups or batches count cancelled runs that may still be going on */
    struct boot_schedule {
        uint32_t number;
        bool paused;
        uint64_t through_ms; /* nominal times up to this one are judged or not owed */
        uint64_t waiting_ms; /* the one that waits for the end of a run; 0: none */
        uint8_t waiting_reason;
        struct slice name, source, definition;
        uint64_t *runs; /* IDs of its unfinished jobs, and of cancelled ones, which may still run */
        uint32_t run_count;
        bool has_delayed_run, has_cancelled_run;
        struct ledger_row last, missed; /* as in struct schedule_state */
        const struct schedule_def *def; /* the parsed definition, added by whoever can parse it */
    } * schedules;
    uint32_t schedule_count;
    uint32_t schedule_high; /* highest number ever used */
    struct boot_source {
        struct slice source, hashes; /* as in the operation */
    } * sources;
    uint32_t source_count;
    /* rows at or below the marks that are not spent: heads and specs without args */
    struct record *doubt;
    uint32_t doubt_count;
    struct blob *memory; /* contains all of the above */
};

#endif
