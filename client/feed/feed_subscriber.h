/* feed_subscriber.h: a broker's feed from the subscriber's side: its endpoint and messages. */
#ifndef CLIENT_FEED_FEED_SUBSCRIBER_H
#define CLIENT_FEED_FEED_SUBSCRIBER_H

#include "proto/conn/conn.h"
#include "proto/wire/msg.h"

#define FEED_BEAT_TOPIC     "broker.beat"
#define FEED_SYNC_BYTES     32
#define FEED_ENDPOINT_BYTES 2048

/* Writes the endpoint at which to connect to the feed that a broker announced in WELCOME. A
 * wildcard host, such as 0.0.0.0, is replaced with the addresses of the broker. */
void feed_resolve_wildcard_endpoint(const char *broker, const char *feed, char *out,
                                    size_t out_size);

/* Writes a random topic, so that the SYNC that a subscription to it requests goes to no other
 * subscriber. */
void feed_make_sync_topic(char out[FEED_SYNC_BYTES]);

/* Both functions do nothing unless the connection is up. A new connection has no subscriptions, so
 * subscribe again after each reconnect. */
void feed_subscribe(struct conn *c, const char *topic);
void feed_unsubscribe(struct conn *c, const char *topic);

/* Reads up to `max_messages` without blocking, and returns how many it read. Each valid message
 * goes to `on_message`, which returns false to stop the reading. */
typedef bool feed_message_fn(void *user, struct slice topic, const struct msg *message);
int feed_dispatch_pending_messages(struct conn *c, int max_messages, feed_message_fn *on_message,
                                   void *user);

#endif
