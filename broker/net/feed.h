/* feed.h: the XPUB socket that publishes events.
 *
 * Events are collected per topic, and sent as one message per topic when the feed is flushed. Each
 * flush that sends something is a turn. A message contains the epoch, the turn, and the turn of the
 * previous message on its topic; the beat lists the last turn of every topic. So a subscriber
 * notices what it missed. Within a turn, kinds of events are sent in the order of their table. An
 * event that must come after one of a later kind begins another turn, so events about the same job,
 * worker or queue stay in order. Nothing here waits: subscribers that are too slow lose
 * messages. */
#ifndef BROKER_NET_FEED_H
#define BROKER_NET_FEED_H

#include "broker/net/feed_topics.h"

struct feed;
struct curve_identity;

struct feed_options {
    const char *endpoint;
    const struct curve_identity *identity; /* borrowed; NULL: everybody may subscribe */
    uint64_t epoch;
    const struct feed_kind *kinds; /* borrowed forever; at most FEED_KINDS_MAX */
    uint32_t kind_count;
};

/* Above this, only the number of a topic's events in a second is reported. */
#define FEED_EVENTS_PER_SECOND 20000

struct feed_event {
    uint32_t kind;    /* index into kinds */
    bool again;       /* an event of a later kind may have come before */
    uint32_t attempt; /* 0: left out */
    uint64_t id;      /* 0: left out */
    uint64_t wall_ms;
    struct slice queue, job_kind, worker, code, schedule, text, status; /* empty: left out */
    uint64_t nominal_ms;                                                /* 0: left out */
};

/* Binds the socket. Returns MUSTER_EIO or MUSTER_ENOMEM with `why`. */
int feed_open(struct feed **ret, void *context, const struct feed_options *options, char *why,
              size_t why_size) MUSTER_MUSTCHECK;
/* Disconnects all subscribers. They reconnect after it is bound again, and are checked again. Until
 * then, feed_socket() returns NULL, and events are lost. */
void feed_cut_off(struct feed *f);
/* Binds the same endpoint again. Returns MUSTER_EIO until libzmq's thread has released it, a moment
 * later. */
int feed_bind_again(struct feed *f, char *why, size_t why_size) MUSTER_MUSTCHECK;
void feed_close(struct feed **feed, int linger_ms);
const char *feed_endpoint(const struct feed *f);
void *feed_socket(struct feed *f);

/* Reads up to `budget` subscription messages; returns false when there are no more. Then check
 * feed_watched(), inform those that create events, and only then call feed_answer(): a subscriber
 * that got its answer misses nothing from then on. */
bool feed_read(struct feed *f, uint32_t budget);
/* Mask of the kinds that somebody is watching. */
uint32_t feed_watched(const struct feed *f);
/* Whether anybody is watching anything. */
bool feed_has_watchers(const struct feed *f);
bool feed_watches(const struct feed *f, const char *topic);
/* Answers each subscription to sync.<random> with SYNC on that topic. */
void feed_answer(struct feed *f, uint64_t now_ms);

void feed_publish(struct feed *f, const struct feed_event *event, uint64_t now_ms);
/* Publishes an event whose item (one msgpack map) the caller has created. `kind`: kind_count for a
 * topic without a kind. */
void feed_publish_item(struct feed *f, uint32_t kind, const char *topic, struct slice item,
                       uint64_t now_ms);
/* Whether events are waiting for feed_flush. */
bool feed_pending(const struct feed *f);
void feed_flush(struct feed *f, uint64_t now_ms);
/* When it was flushed last (monotonic ms). */
uint64_t feed_flushed_ms(const struct feed *f);
/* The last turn that was flushed. */
uint64_t feed_turn(const struct feed *f);
/* Sends the beat if anybody is watching it, and forgets topics without events for two minutes. */
void feed_beat(struct feed *f, uint64_t now_ms);

/* Number of messages from subscribers that were not subscriptions. */
uint64_t feed_malformed(const struct feed *f);

#endif
