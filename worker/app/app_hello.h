/* app_hello.h: the first line of a process, which says what it can run. */
#ifndef WORKER_APP_APP_HELLO_H
#define WORKER_APP_APP_HELLO_H

#include "proto/json/json.h"
#include "worker/app/app.h"

#define HELLO_LINE_MAX 262144u /* enough for the most kinds and queues with the longest names */

struct app_hello {
    json_t *tree;        /* owns the names */
    uint32_t slots;      /* of one process, for all queues */
    struct slice *kinds; /* sorted; none occurs twice */
    uint32_t kind_count;
    struct queue_list queues; /* their slots are the totals over all processes */
    bool strict;              /* it asks for its queues to be served in their order */
    bool wants_stored;        /* it wants to know when an answer is on disk */
    bool rerun_alone;         /* after a crash, its jobs without retries run one to a process */
    bool signals;             /* it treats SIGTSTP and SIGTERM as Sidekiq does */
    bool updates;             /* a later hello of the same process replaces it */
    bool is_update;           /* it is such a later hello */
    uint64_t drain_ms;        /* its default for --drain-timeout; 0: none */
    uint64_t stop_ms;         /* its default for --stop-timeout; 0: none */
    uint64_t max_silence_ms;  /* its default for --max-silence; 0: none */
    uint64_t max_silence_floor_ms; /* likewise, unless the broker's max-silence is longer */
    struct slice marks_key; /* what its file of start marks begins with; empty: it has none */
    int marks_fd;           /* its own descriptor for that file */
    uint64_t hash;          /* equal for hellos with the same content */
};

/* Parses a hello; the worker's options override what it says. Returns NULL on success. Otherwise
 * returns the rule that the line breaks, and there is nothing to free. */
const char *app_hello_parse(struct slice line, const struct app_options *o, struct app_hello *ret);
void app_hello_fini(struct app_hello *h);
/* Whether the hello lists this kind, or "*" for any kind. */
bool app_hello_has_kind(const struct app_hello *h, struct slice kind);

#endif
