/* feed_topics.h: what subscribers are watching, and the topics that had events.
 *
 * Both tables are limited: with more than WATCH_MAX subscriptions, everything counts as watched,
 * and the topic that was unused for longest is dropped to make room for a new one. */
#ifndef BROKER_NET_FEED_TOPICS_H
#define BROKER_NET_FEED_TOPICS_H

#include "proto/base/buf.h"
#include "proto/base/err.h"
#include "proto/base/limits.h"
#include "proto/base/list.h"
#include "proto/base/map.h"

#define WATCH_MAX       1024
#define FEED_TOPICS_MAX 4096
#define FEED_KINDS_MAX  32

/* A kind of topic; its index is its bit in a mask. */
struct feed_kind {
    const char *name; /* "job.completed" */
    bool has_queue;   /* "." and a queue's name follow */
};

/* Subscribed prefixes, each once, as reported by XPUB. */
struct watchlist {
    struct watch {
        uint8_t len;
        char text[TOPIC_MAX_BYTES];
    } * items;
    uint32_t count;
    uint32_t untracked; /* subscriptions for which there was no room */
    uint64_t version;   /* increases with every change */
};

/* 0 or MUSTER_ENOMEM. */
int watchlist_init(struct watchlist *w) MUSTER_MUSTCHECK;
void watchlist_fini(struct watchlist *w);
/* All subscribers are gone. */
void watchlist_clear(struct watchlist *w);
void watchlist_add(struct watchlist *w, struct slice prefix);
void watchlist_remove(struct watchlist *w, struct slice prefix);
bool watchlist_empty(const struct watchlist *w);
/* Whether somebody receives messages on this topic. */
bool watchlist_covers(const struct watchlist *w, struct slice topic);
/* Mask of the kinds for which a topic may be watched. */
uint32_t watchlist_mask(const struct watchlist *w, const struct feed_kind *kinds, uint32_t count);

/* A topic that had events while it was watched. */
struct feed_topic {
    struct list link;    /* topic_table.used, oldest first */
    struct list pending; /* topic_table.pending[kind]: has events of this turn */
    uint32_t kind;
    char text[TOPIC_MAX_BYTES];
    struct slice name; /* in text */
    uint64_t previous; /* turn of the last message; 0: none */
    uint64_t used_ms;
    uint64_t second_ms; /* start of the current second */
    uint32_t in_second; /* events reported during it */
    uint32_t count;     /* events of this turn */
    bool elided;        /* only the number of this turn's events is reported */
    struct buf items;   /* this turn's events */
};

struct topic_table {
    struct strmap by_name;
    struct list used;
    struct list pending[FEED_KINDS_MAX + 1]; /* by kind */
    uint32_t pending_end;                    /* no kind from this one on has events in this turn */
    uint32_t count;
    uint64_t forgotten; /* highest last turn of the topics that were dropped */
};

void topic_table_init(struct topic_table *t);
void topic_table_fini(struct topic_table *t);
struct feed_topic *topic_table_find(const struct topic_table *t, struct slice name);
/* Returns the topic with this name, and creates it if necessary. NULL when out of memory, or if
 * there is no room because all topics have pending events. */
struct feed_topic *topic_table_take(struct topic_table *t, uint32_t kind, struct slice name);
/* The subscriptions have changed: forgets topics that nobody is watching any more. */
void topic_table_sweep(struct topic_table *t, const struct watchlist *w);
/* Forgets topics without events since `before_ms`. */
void topic_table_expire(struct topic_table *t, uint64_t before_ms);

#endif
