/* subscriber.h: subscribes to topics of the feed while this server runs, for data that it keeps
 * itself. */
#ifndef CLIENT_WEB_EVENTS_SUBSCRIBER_H
#define CLIENT_WEB_EVENTS_SUBSCRIBER_H

#include "client/web/events/feed.h"
#include "proto/json/json.h"

struct subscriber {
    struct feed_listener listener;
    const char *word; /* prefix of the topics */
    bool listens, refused;
    /* Gets an event in the form of /v1/events. */
    void (*on_event_json)(struct subscriber *s, const json_t *event);
    /* Called when events were missed, or may have been. May be NULL. */
    void (*on_missed)(struct subscriber *s);
};

void subscriber_init(struct subscriber *s, const char *word);
/* Call regularly: starts listening once there is a feed, and stops if it refuses this server's
 * key. */
void subscriber_listen_unless_refused(struct subscriber *s, struct web *w);
void subscriber_unlisten(struct subscriber *s);

#endif
