/* report_sender.h: what a session sends about running jobs: PROGRESS, and CHECKPOINT until it is
 * acknowledged. The caller decides when to send; this uses neither the clock nor sockets.
 *
 * The first report of a job is sent immediately. After that, every beat sends the progress of all
 * jobs together. A checkpoint is sent as soon as a beat has passed since the job's last one,
 * because its step may have taken hours. */
#ifndef WORKER_LIB_SESSION_REPORT_SENDER_H
#define WORKER_LIB_SESSION_REPORT_SENDER_H

#include "proto/base/buf.h"
#include "proto/base/map.h"
#include "worker/lib/handler/report.h"

/* Less than a second. With the time for storing it, at most about a second of a job's work has to
 * be repeated. */
#define REPORT_SENDER_BEAT_MS 900u
#define REPORT_SENDER_LOOK_MS 100u /* how often to check for new checkpoints */

enum { REPORT_SENDER_COLUMNS = 6 };

struct report_sender {
    struct list all;    /* of running jobs that have said something, and of runs that are over and
                           whose last words are not told yet */
    struct idmap by_id; /* the same by job */
    uint32_t over;      /* how many of their runs are over */
    size_t over_bytes;  /* total size of their checkpoints */
    uint64_t beat_ms;   /* when to send all progress again */
    uint64_t look_ms;   /* when to check all checkpoints again */
    bool due;           /* some have to be checked now */
    bool takes_counts;  /* the broker has CAN_COUNTS */
    struct buf columns[REPORT_SENDER_COLUMNS]; /* for the next message */
};

void report_sender_init(struct report_sender *o);
void report_sender_fini(struct report_sender *o);

/* A job has reported for the first time. */
void report_sender_hear(struct report_sender *o, struct report *r);
/* The job's run is over. Its last report is still sent, before its result. If another run may
 * follow (`resumable`), the report is kept until its checkpoint is acknowledged. */
void report_sender_end(struct report_sender *o, struct job *job, bool resumable);
/* Sends nothing more about this running job. */
void report_sender_mute(struct report_sender *o, const struct job *job);

/* Returns the next message to send now, or false. It is borrowed until the next call. */
bool report_sender_next(struct report_sender *o, uint64_t now_ms, struct msg *ret);
/* When to call that again if nothing else happens; UINT64_MAX: never. */
uint64_t report_sender_due(const struct report_sender *o);
void report_sender_ack(struct report_sender *o, const struct msg_checkpoint_ack *m);
/* After a new WELCOME: everything is sent again except for acknowledged checkpoints. `taken`: this
 * broker accepts reports; otherwise those of finished runs are dropped. */
void report_sender_rewind(struct report_sender *o, bool taken);

#endif
