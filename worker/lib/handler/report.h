/* report.h: reports of a running job: its progress and its checkpoint. The handler's thread writes,
 * and the I/O thread reads. It is created with the first report, so most jobs have none. */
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
    bool told;            /* only for the handler's thread: the I/O thread knows about this */
    pthread_mutex_t lock; /* protects these: */
    uint32_t words;       /* number of progress reports */
    struct progress progress;
    uint8_t *checkpoint;
    uint32_t checkpoint_len;
    _Atomic uint32_t number; /* number of the checkpoint: 1, 2, 3 ... within the run; 0: none */
    /* for report_sender.c, in the I/O thread: */
    struct list link;  /* in no list: nothing more is sent about it */
    bool due;          /* its progress has to be sent now */
    uint64_t rests_ms; /* a newer checkpoint waits until then */
    uint32_t words_sent, number_sent, number_acked;
};

/* In the handler's thread; arguments are copied. Returns 0, or MUSTER_ENOMEM and changes
 * nothing. */
int report_progress(struct job *job, const struct progress *progress);
/* `value` is one msgpack value of up to CHECKPOINT_MAX_BYTES. */
int report_checkpoint(struct job *job, struct slice value);
/* Another sign of life, such as a log line. */
void report_alive(struct job *job);

/* No thread may be using it. NULL is allowed. */
void report_free(struct report *r);

#endif
