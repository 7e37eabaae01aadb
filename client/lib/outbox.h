/* outbox.h: jobs on their way into SUBMITs. Jobs with the same options share an open batch; a full
 * batch is closed and waits for room in the session's window. Pure and without locks: its owner
 * guards it.
 *
 * No allocation per job: batches keep their buffers when they are given back. */
#ifndef CLIENT_LIB_OUTBOX_H
#define CLIENT_LIB_OUTBOX_H

#include "client/lib/client_core.h"
#include "client/lib/new_job.h"
#include "proto/base/buf.h"
#include "proto/base/err.h"
#include "proto/base/map.h"
#include "proto/base/text/text.h"

#define OUTBOX_OPEN_MAX   16384 /* sets of options that gather at the same time */
#define OUTBOX_CLOSED_MAX 4     /* closed batches that wait for the window; then callers wait */
/* The same, if `batch_max` is below BATCH_JOBS_MAX. */
#define OUTBOX_CLOSED_SMALL_MAX 512
#define OUTBOX_BYTES_MAX        (8u << 20) /* of all that waits here; then callers wait */
/* With all columns, so that the frame is below the target. */
#define OUTBOX_BATCH_BYTES (BATCH_BYTES_TARGET - 4096)

/* What all jobs of a batch have in common. */
struct outbox_template {
    struct job_options options;
    struct job_source source; /* with the position of the first job, and the seal of the last */
    struct access within;     /* a copy of the job's */
    size_t within_bytes;      /* of that, in the SUBMIT */
    bool notify, temporary_keys, in_order, withdrawable;
    char kind[NAME_MAX_BYTES + 1];
    struct buf texts; /* of the options */
};

/* Whom to tell about one job. */
struct outbox_job {
    muster_ack_fn *on_ack;
    muster_end_fn *on_end;
    void *user;
    struct sequence *sequence;
};

/* What became of a batch whose callbacks have not run; texts and columns lie in its frame. */
struct outbox_verdict {
    int error;
    uint64_t first_id;
    size_t text_bytes, ids_bytes;
};

/* A value of each job: their lengths, and the values one after the other. */
struct outbox_column {
    struct buf lengths, values;
};
/* A batch has either group keys for all of its jobs or for none, and the same for unique keys. */
enum { OUTBOX_ARGS, OUTBOX_KEYS, OUTBOX_GROUP_KEYS, OUTBOX_UNIQUE_KEYS, OUTBOX_COLUMNS };

struct outbox_batch {
    struct outbox *outbox; /* whose it is */
    struct list link;      /* in open, closed or spare, or the owner's */
    uint64_t hash;         /* of the template */
    struct client_submit submit;
    struct outbox_template template;
    /* how many had been taken when this one was opened */
    uint64_t opened_after;
    uint32_t count, awaited;                      /* all jobs, and those that a thread waits for */
    bool listening;                               /* some job has a callback */
    struct outbox_column columns[OUTBOX_COLUMNS]; /* empty while no job has a value */
    struct buf frame;                             /* encoded: set by whoever sends it first */
    struct outbox_verdict verdict;
    uint32_t unanswered_copies; /* how often it was sent, less the BUSYs for it */
    uint32_t routes_passed;     /* how many brokers had no room for it, or were skipped */
    bool
        sent_early; /* withdrawable and in_order: earlier SUBMITs were open when it was last sent */
    struct outbox_job *jobs;
    uint32_t jobs_cap;
    size_t bytes; /* in the outbox's `bytes` */
};

struct outbox {
    struct list open;   /* oldest first */
    struct list closed; /* oldest first */
    struct list spare;
    size_t open_count, closed_count, spare_count;
    size_t bytes;                  /* of args and keys in what is open and closed */
    uint32_t awaited;              /* jobs in it that a thread waits for */
    struct outbox_batch *last;     /* open: the one that the last job went into, or NULL */
    struct outbox_batch *in_order; /* the only open one whose jobs must keep their order, or NULL */
    struct idmap by_hash;          /* the open ones; no two have the same */
    uint32_t batch_max; /* jobs in one batch: BATCH_JOBS_MAX if the owner does not say less */
    uint64_t taken;     /* batches taken so far: set by the owner */
    uint64_t gate;      /* those up to this one are answered: set by the owner */
    /* the owner's own */
    uint64_t unanswered; /* jobs */
    bool stuck;          /* the next batch waits for an answer: nobody need look before that */
    bool wanted;         /* a job found no room since one was added */
};

void outbox_init(struct outbox *o);
/* Frees every batch that is in it; batches that were taken must have been given back. */
void outbox_fini(struct outbox *o);

/* Whether another batch could be closed. */
bool outbox_has_room(const struct outbox *o);
/* Adds one job. 0; MUSTER_EFULL: wait for room; MUSTER_EINVAL, MUSTER_ETOOBIG: a value of the job
 * is wrong; MUSTER_ENOMEM. */
int outbox_add(struct outbox *o, const struct new_job *job) MUSTER_MUSTCHECK;
/* Takes back the job that was added with this callback and `user`; false: it is not here any more.
 */
bool outbox_remove(struct outbox *o, muster_ack_fn *on_ack, const void *user);

/* The next batch that may go: the oldest closed one, or an open one whose predecessors on the wire
 * are answered; NULL when there is none. It stays in the outbox. */
struct outbox_batch *outbox_peek(const struct outbox *o);
/* Whether it is the oldest closed one: that may go whatever is on the wire. */
bool outbox_is_closed(const struct outbox *o, const struct outbox_batch *b);
/* Takes that batch out; it is the caller's until outbox_give_back(). */
void outbox_take(struct outbox *o, struct outbox_batch *b);
/* Removes the selected jobs from a batch that was taken. Returns another taken batch that has only
 * their callbacks; NULL when out of memory, and then nothing has changed. */
struct outbox_batch *outbox_split(struct outbox_batch *b, const bool selected[BATCH_JOBS_MAX]);
void outbox_give_back(struct outbox_batch *b);
/* Closes all that is open, so that outbox_peek() finds it. */
void outbox_close_all(struct outbox *o);

/* Returns one job's value in a column that is not empty. */
struct slice outbox_value(const struct outbox_column *column, uint32_t index);
/* Bytes that its SUBMIT will count against the window. */
size_t outbox_batch_bytes(const struct outbox_batch *b);
/* Fills in the SUBMIT; slices borrow from the batch. */
void outbox_message(const struct outbox_batch *b, uint64_t confirmed, struct msg *ret);

#endif
