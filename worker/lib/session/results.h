/* results.h: the RESULTS of a session: numbered from 1, collected into frames, kept until they are
 * acknowledged, and sent again in order after a new WELCOME. Pure: the caller decides when to send,
 * and this returns what. */
#ifndef WORKER_LIB_SESSION_RESULTS_H
#define WORKER_LIB_SESSION_RESULTS_H

#include "proto/base/buf.h"
#include "proto/base/err.h"
#include "worker/lib/handler/job.h"

/* The result of one job. */
struct result_entry {
    uint64_t id;
    uint32_t run, run_us;
    uint8_t outcome;
    struct slice result;
    const struct job_note *note; /* or NULL */
};

/* When a frame that is not full is sent. */
enum results_pace {
    RESULTS_BATCHED,   /* when all earlier frames are acknowledged */
    RESULTS_EAGER,     /* when only a few are not */
    RESULTS_IMMEDIATE, /* right away, unless the broker has stalled */
};

struct results {
    struct list frames;        /* closed frames by rising number, with sent ones first */
    struct result_frame *open; /* being filled; NULL or not empty */
    struct list spare;         /* empty frames to be reused */
    uint32_t spare_count;
    uint32_t jobs;        /* in all frames */
    uint64_t next_number; /* for the next frame to be closed */
    size_t bytes;         /* of all frames */
    size_t unacked_bytes; /* size of those that were sent */
    uint32_t unacked_frames;
    size_t window;      /* maximum size of unacknowledged frames; one may always be sent */
    size_t payload_max; /* maximum size of a job's result, from which the size of a frame follows */
    uint32_t cut;       /* number of results left out because of it, for the owner to reset */
    uint64_t cut_id;    /* the last of these jobs */
    /* Optional: called for each acknowledged job that has run. */
    void (*on_stored)(void *ctx, uint64_t id, uint32_t run);
    void *ctx;
};

void results_init(struct results *o);
void results_fini(struct results *o);

/* Adds a job to the open frame, after closing a full one. Copies what it needs. Returns 0, or
 * MUSTER_ENOMEM and adds nothing. If a log is too long for a frame, its beginning is cut. Results
 * above payload_max, which may have become smaller since the job began, are left out. */
int results_add(struct results *o, const struct result_entry *entry) MUSTER_MUSTCHECK;

/* Returns the next frame to send now and marks it as sent, or returns false. Full frames are sent
 * as far as the window allows. Others follow `pace`, but are at least eager if a job did not
 * complete. `ret` is borrowed until the frame is acknowledged. */
bool results_next(struct results *o, enum results_pace pace, struct msg_results *ret);

/* All sent frames up to `number` are durable. */
void results_ack(struct results *o, uint64_t number);
/* After a new WELCOME: the broker has everything below `expected`; the rest will be sent again,
 * without results that are now above payload_max. */
void results_rewind(struct results *o, uint64_t expected);
/* The connection is gone, so nothing counts as sent. */
void results_unsend(struct results *o);

/* Returns the number of the first unacknowledged frame, or of the next one. */
uint64_t results_first(const struct results *o);
static inline bool results_empty(const struct results *o)
{
    return o->jobs == 0;
}

/* Copies ID, run and running time (ms) of every unacknowledged job. The arrays must have room for
 * o->jobs. */
void results_list(const struct results *o, uint64_t *ids, uint32_t *runs, uint32_t *ms);

#endif
