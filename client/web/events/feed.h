/* feed.h: receives the brokers' events about jobs, queues and workers, for all listeners.
 *
 * Listeners to the same topics share a watch, and there are no subscriptions without listeners. A
 * watch is live while it receives all events of the connected brokers. After a possible gap, its
 * listeners are informed once it is live again: if they read the state then, they miss nothing. */
#ifndef CLIENT_WEB_EVENTS_FEED_H
#define CLIENT_WEB_EVENTS_FEED_H

#include "client/feed/topics.h"
#include "client/web/events/ring.h"
#include "client/web/web.h"
#include "proto/base/list.h"
#include "proto/wire/msg.h"

struct feed;

struct feed_watch {
    struct list link;
    struct list listeners; /* struct feed_listener; those with on_event come first */
    struct topics topics;  /* the texts are in `words` */
    uint64_t since;        /* feed_options.mark when it last became live */
    uint64_t unused_ms;    /* since when it has no listeners */
    bool had_readers;      /* it has had listeners with on_event, who may reconnect */
    bool has_news;         /* the current message is new to it */
    struct feed_part *parts;
    char *words;
};

struct feed_listener {
    struct list link;
    struct feed_watch *watch;
    /* Called when the watch becomes live, for the first time or after a gap. */
    void (*on_live)(struct feed_listener *l);
    /* Called when a record for event readers was added at this position of the ring. May be
     * NULL. */
    void (*on_event)(struct feed_listener *l, const struct ring_record *record, uint64_t place);
};

struct feed_options {
    struct web *web;
    void *user;
    /* Gets each message that is new to any watch. */
    void (*on_events)(void *user, struct slice topic, const struct msg_events *events);
    /* Returns a number that marks the present among the events. A watch stores it as `since` when
     * it becomes live. */
    uint64_t (*mark)(void *user);
};

/* Returns 0, MUSTER_EIO or MUSTER_ENOMEM. */
int feed_new(const struct feed_options *options, struct feed **ret) MUSTER_MUSTCHECK;
/* Frees the feed, and detaches the listeners that are left. */
void feed_free(struct feed **f);
/* Call when an item of web.watch_feed() is readable. */
void feed_read(struct feed *f, const struct zmq_pollitem_t *item);
/* Connects, reconnects and resynchronizes as needed, and frees unused watches. Call it several
 * times per second. */
void feed_tick(struct feed *f, uint64_t now_ms);

/* Adds a listener for these topics, which are prefixes as in topics_add(). Returns 0 or
 * MUSTER_ENOMEM. */
int feed_listen(struct feed *f, const struct topics *topics,
                struct feed_listener *l) MUSTER_MUSTCHECK;
/* Removes a listener; it need not be listening, as long as its link was initialized. Its watch
 * remains for half a minute, for readers that reconnect. */
void feed_unlisten(struct feed_listener *l);
/* For feed_options.on_events: whether any current or recent listener with on_event would want the
 * message. */
bool feed_event_has_readers(const struct feed *f);
/* Calls on_event of the listeners of each watch to which the current message is new. */
void feed_notify_listeners(struct feed *f, const struct ring_record *record, uint64_t place);
/* Whether at least one broker is connected, and no event of connected ones is missed. */
bool feed_is_live(const struct feed *f, const struct feed_watch *w);
/* Whether all brokers refuse this server's key. */
bool feed_is_refused(const struct feed *f);

#endif
