/* web.h: shared by all parts of muster-web. */
#ifndef CLIENT_WEB_WEB_H
#define CLIENT_WEB_WEB_H

#include "client/input/ndjson.h"
#include "client/web/api/metrics_overdue.h"
#include "client/web/auth/access.h"
#include "client/web/http/http.h"
#include "client/web/options.h"
#include "muster/client.h"
#include "proto/base/list.h"
#include "proto/base/quota.h"

#define WEB_TICK_MS 100

struct zmq_pollitem_t;

/* Kinds of questions with large replies. Only a few of each kind may be in progress at once: see
 * pending.c. */
enum { TURNS_PAGES, TURNS_JOBS, TURNS_COUNTS, TURNS_KINDS };
struct turns {
    struct list waiting;
    unsigned busy; /* questions in progress */
};

enum { SAMPLER_WORKERS, SAMPLER_CALENDAR, SAMPLER_QUEUES, SAMPLER_KINDS, SAMPLERS };

struct web {
    struct options options;
    struct access_rules rules;
    struct quota refusals;   /* limits how many refusals are logged */
    muster_client_t *client; /* own_loop: callbacks run in the loop */
    struct http *http;
    struct _zloop_t *loop; /* czmq's; only for loop.c */
    struct zones *zones;   /* for schedules */
    struct list pending;   /* requests that wait for a broker: pending.h */
    struct turns turns[TURNS_KINDS];
    uint64_t triggered_ms; /* nominal time of the last manual run of a schedule */
    struct list queued;    /* jobs that wait for room in the client's handle: submit_queue.h */
    struct {               /* uploads of jobs in progress */
        unsigned large;
        size_t shares_bytes, texts_bytes;
    } bulks;
    struct ndjson_line line;  /* temporary, for parsing a job */
    char absence[160];        /* temporary, for pending_error_text() */
    struct events *events;    /* events.h */
    void *samplers[SAMPLERS]; /* their states: sampler.h */
    int turn_timer;           /* runs the server again immediately; -1: not set */
    uint64_t hurry_ms;        /* see hurry(); 0: its timer is not set */
    uint64_t ticks;           /* since the start */
    bool key_rejected;        /* by the brokers, as last logged */
    bool user_refused;        /* likewise, for its user */
    bool ending;              /* SIGTERM was received */
    uint64_t end_ms;          /* when a shutdown drops the open requests */
    struct overdue overdue;   /* for /metrics */

    /* loop.c sets these two functions, so that the code below it does not depend on it. */
    /* Until this time, deadlines of pending requests are checked every 10 ms, not every 200. */
    void (*hurry)(struct web *w, uint64_t until_ms);
    /* Starts or stops calling feed_read() when this item is readable. */
    void (*watch_feed)(struct web *w, struct zmq_pollitem_t *item, bool on);
};

/* Serves until SIGTERM or SIGINT. Returns 0, or the error that prevented the start, with `why`. */
int web_run(struct web *w, int signal_fd, char *why, size_t why_size) MUSTER_MUSTCHECK;

#endif
