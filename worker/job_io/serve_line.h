/* serve_line.h: the lines between the worker and a process of --serve or --app, jobs and answers,
 * as described in docs/reference/exec.md and proto/CHANNEL.md. Knows nothing about processes. */
#ifndef WORKER_JOB_IO_SERVE_LINE_H
#define WORKER_JOB_IO_SERVE_LINE_H

#include <muster/worker.h>

#include "proto/base/buf.h"
#include "proto/base/err.h"
#include "proto/base/limits.h"

#define SERVE_LINES     "1" /* version of the format */
#define SERVE_LINE_RULE "an answer must be one line of JSON"
/* Explains the most common mistake: printing. */
#define SERVE_STDOUT_RULE   "standard output is for answers only; write logs to standard error"
#define SERVE_CODE_BYTES    (CODE_MAX_BYTES + 1)
#define SERVE_MESSAGE_BYTES (MESSAGE_MAX_BYTES + 1)

enum serve_verdict {
    SERVE_OK,
    SERVE_ERROR,
    SERVE_SNOOZE,
    SERVE_HOLD,
    SERVE_PARK,
    SERVE_DISCARD,
    SERVE_RELEASE,
    SERVE_VERDICTS,
    SERVE_NOTHING = SERVE_VERDICTS /* not an answer, but a report */
};

/* What a line on a channel asks for its process. */
struct process_request {
    bool draining; /* it wants no more jobs */
    bool quiet;    /* it has received SIGTSTP */
    bool pong;     /* it answers a ping */
    bool is_hello;
    bool has_slots;
    uint32_t slots; /* above SLOTS_MAX: the value is not valid */
};

/* An answer. */
struct serve_answer {
    struct slice id; /* borrowed from the scratch buffer, like `result` */
    enum serve_verdict verdict;
    struct slice result;                                       /* SERVE_OK: one msgpack value */
    char code[SERVE_CODE_BYTES], message[SERVE_MESSAGE_BYTES]; /* ERROR and PARK, as lines */
    struct slice failure; /* on a channel: why it snoozes; read into `code` and `message` */
    struct slice progress, checkpoint; /* each one msgpack value, or empty */
    struct slice log;                  /* on a channel: text for the job's log */
    bool flush;                        /* on a channel: the job is waiting for this checkpoint */
    bool handled;                   /* on a channel: the application has dealt with the failure */
    bool requeue;                   /* on a channel, with HOLD or SNOOZE: back to its queue */
    struct process_request request; /* on a channel */
    uint64_t delay_ms;              /* ERROR: retry_after; SNOOZE, HOLD; 0: the job's own */
    enum muster_hold_scope scope;   /* HOLD */
};

/* Appends the job as one line with its newline. Returns 0, MUSTER_EPROTO if the args are not one
 * msgpack value, or the buffer's error. */
int serve_line_job(muster_run_t *run, struct buf *out) MUSTER_MUSTCHECK;

/* Reads an answer, without its newline. `scratch` is emptied first, and contains what *ret borrows.
 * Returns 0, and `why` says what could only be stored approximately, or is empty; MUSTER_EINVAL
 * with the reason in `why`; MUSTER_ETOOBIG if it does not fit into `scratch`; MUSTER_ENOMEM. */
int serve_line_answer(struct slice line, struct buf *scratch, struct serve_answer *ret, char *why,
                      size_t why_size) MUSTER_MUSTCHECK;
/* The same for a line on a channel. `id` is the token, and unknown keys are ignored, so the line
 * may say nothing at all. */
int serve_line_channel(struct slice line, struct buf *scratch, struct serve_answer *ret, char *why,
                       size_t why_size) MUSTER_MUSTCHECK;

/* Explains what is wrong with a line that has not ended. */
void serve_line_unended(struct slice line, char *out, size_t out_size);
/* Whether the line contains only whitespace. */
bool serve_line_blank(struct slice line);
/* The maximum size of a line that may be an answer. This is more than any result of `result_max`
 * bytes needs, since a larger one is cut. */
size_t serve_line_max(size_t result_max);

#endif
