/* feed_subscriber.h: a broker's feed from the subscriber's side: its endpoint and messages. */
#ifndef CLIENT_FEED_FEED_SUBSCRIBER_H
#define CLIENT_FEED_FEED_SUBSCRIBER_H

#include "proto/conn/conn.h"
#include "proto/wire/msg.h"

#define FEED_BEAT_TOPIC     "broker.beat"
#define FEED_SYNC_BYTES     32
#define FEED_ENDPOINT_BYTES 2048

/* Returns the feed's endpoint from WELCOME. If its host means "any", uses the addresses of the
 * broker. */
void feed_endpoint(const char *broker, const char *feed, char *out, size_t out_size);

/* Returns a topic on which nobody else requests SYNC. */
void feed_make_sync_topic(char out[FEED_SYNC_BYTES]);

/* Call both only while it is connected: a new connection has no subscriptions. */
void feed_subscribe(struct conn *c, const char *topic);
void feed_unsubscribe(struct conn *c, const char *topic);

/* Reads up to `most` messages, and returns their number. Invalid ones are skipped. `take` returns
 * false to stop. */
typedef bool feed_message_fn(void *user, struct slice topic, const struct msg *message);
int feed_receive(struct conn *c, int most, feed_message_fn *take, void *user);

#endif
