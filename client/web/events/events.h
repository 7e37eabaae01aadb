/* events.h: shared by all event streams. */
#ifndef CLIENT_WEB_EVENTS_EVENTS_H
#define CLIENT_WEB_EVENTS_EVENTS_H

#include "client/web/events/feed.h"
#include "client/web/events/ring.h"
#include "client/web/http/stream.h"

struct follows;

struct events {
    struct web *web;
    struct feed *feed;
    struct ring ring;
    struct follows *follows;
    struct list streams; /* struct stream */
    struct list waiting; /* struct reader: waiting for the feed to be live */
    struct list unknown; /* streams that wait in follow_auth_wait.c */
    char start[17];      /* identifies this process: each has its own event numbers */
};

/* Sets up w->events; the loop must exist already. Returns 0, MUSTER_EIO or MUSTER_ENOMEM. */
int events_init(struct web *w) MUSTER_MUSTCHECK;
void events_tick(struct web *w, uint64_t now_ms);
/* Call before the loop ends. Open streams then remain silent until they are closed. */
void events_fini(struct web *w);

/* ---- follow_job.c: streams of single jobs ---- */

int follows_new(struct events *e, struct follows **ret) MUSTER_MUSTCHECK;
void follows_free(struct follows **f);
/* Reads the parameters of a request for a job's events. Returns false after answering. */
bool follow_parse_params(struct request *r, uint64_t *ret_id, bool *ret_logs, bool *ret_brief);
/* Lets a new follower of the job continue the stream `begun`, whose owner must then free it.
 * Returns false when out of memory. */
bool follow_take_over_stream(struct stream *begun, uint64_t id, bool logs);
/* Handles an event of the feed about any job; does nothing unless that job is followed. */
void follows_on_event(struct follows *all, struct slice topic, struct slice item);
/* Asks the brokers again for the state of every followed job. Call it when the feed has left out
 * events, since some may have been about these jobs. */
void follows_refresh_all(struct follows *all);
void follows_tick(struct follows *all, uint64_t now_ms);

#endif
