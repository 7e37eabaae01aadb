/* stream.h: sends Server-Sent Events to a reader, as fast as it accepts them. */
#ifndef CLIENT_WEB_HTTP_STREAM_H
#define CLIENT_WEB_HTTP_STREAM_H

#include "client/web/http/http.h"

#define STREAM_RETRY "retry: 2000\n\n" /* tells browsers when to reconnect */

struct stream {
    struct list link; /* in the list for stream_wake_idle_or_expired() */
    struct request *request;
    /* Adds the next event with stream_put(). Returns false if there is none now. */
    bool (*next)(struct stream *s);
    struct buf rest; /* the part that could not be sent yet; usually without memory */
    size_t sent;     /* number of its bytes that were sent */
    char *to;        /* the buffer to fill during next() */
    size_t room;
    uint64_t begun_ms, wrote_ms;
    bool brief;   /* it ends soon, so that it holds no thread of a proxy; set before it begins */
    bool expired; /* a brief stream's time is up: it sends what it has, and ends */
    bool ended;   /* there will be no more events; set by the stream's owner */
    bool idle;    /* nothing was sent for a while */
};

/* Sets up the stream, and makes it the request's `state`. Call it before the other functions. */
void stream_init(struct stream *s, struct request *r, bool (*next)(struct stream *s));
void stream_fini(struct stream *s);
/* Answers the request with the stream. */
void stream_begin(struct stream *s, struct list *streams);
/* Lets `s` continue `begun`, a running stream of the same request, and moves its unsent text over.
 * `begun` can then be freed. */
void stream_take_over(struct stream *s, struct stream *begun);
/* Only call from next(). Adds lines of the format, such as "event: end\n"; an empty line ends an
 * event. */
void stream_put(struct stream *s, struct slice text);
void stream_print(struct stream *s, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Call when there is something to send. */
void stream_wake(struct stream *s);
/* Wakes streams that have sent nothing for 15 s: next() may send something, otherwise a comment is
 * sent. This is necessary to notice lost clients. Ends brief ones. */
void stream_wake_idle_or_expired(struct list *streams, uint64_t now_ms);

#endif
