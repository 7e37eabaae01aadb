/* report.h: the report of a running job, which holds its latest progress and checkpoint. The
 * handler's thread writes it, and the I/O thread reads it. Most jobs never report, and have
 * none. */
#ifndef WORKER_LIB_HANDLER_REPORT_H
#define WORKER_LIB_HANDLER_REPORT_H

#include <pthread.h>

#include "worker/lib/handler/job.h"

struct progress {
    uint64_t done, total; /* total 0: done is in hundredths of a percent; or PROGRESS_COUNT */
    uint32_t text_len;
    char text[PROGRESS_TEXT_BYTES + 1];
};

struct report {
    struct report *next; /* while being passed to the I/O thread */
    struct job *job;     /* NULL: the run is over */
    uint64_t id;
    uint32_t run;
    bool is_announced;       /* the I/O thread knows this report; for the handler's thread */
    pthread_mutex_t lock;    /* protects the progress and the checkpoint */
    uint32_t progress_count; /* how often the handler has reported progress */
    struct progress progress;
    uint8_t *checkpoint;
    uint32_t checkpoint_len;
    _Atomic uint32_t checkpoint_number; /* 1, 2, 3 ... within the run; 0: no checkpoint yet */
    _Atomic uint32_t flush_number;      /* checkpoints up to this one do not wait for a beat */
    /* The remaining fields belong to report_sender.c, in the I/O thread. */
    struct list link;            /* in the sender's list as long as the report is being sent */
    bool due;                    /* the progress has to be sent now */
    uint64_t next_checkpoint_ms; /* a newer checkpoint waits until then */
    uint32_t progress_sent;      /* `progress_count` when the progress was last sent */
    uint32_t checkpoint_sent, checkpoint_acked; /* numbers of checkpoints */
};

/* Replaces the job's progress with a copy of this one. Call this in the handler's thread. Returns
 * 0, or MUSTER_ENOMEM and changes nothing. */
int report_store_progress(struct job *job, const struct progress *progress);
/* Like report_store_progress(), for the checkpoint. `value` is one msgpack value of up to
 * CHECKPOINT_MAX_BYTES. */
int report_store_checkpoint(struct job *job, struct slice value);
/* Lets the job's latest checkpoint, if it has one, be sent without waiting for a beat. */
void report_flush_checkpoint(struct job *job);
/* Restarts the job's stall timeout after a sign of life, such as a log line. */
void report_mark_alive(struct job *job);

/* No other thread may still use the report. NULL is allowed. */
void report_free(struct report *r);

#endif
