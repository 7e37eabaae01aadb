/* feed.c: has a connection to each broker's feed. For each watch and broker, a separate state
 * machine (monitor_core.h) detects missing messages, so new subscriptions do not affect existing
 * ones.
 *
 * Does not request snapshots, since readers get the state from the API.
 *
 * Only uses czmq's loop. A zsock would still need all of conn.h, to choose the address and key, to
 * find out why a connection fails, and to create a socket for each attempt, as for workers and
 * clients. */
#include "client/web/events/feed.h"

#include <stdlib.h>

#include "client/feed/feed_subscriber.h"
#include "client/feed/monitor_core.h"
#include "client/lib/brokers_status.h"
#include "proto/base/os/clock.h"
#include "proto/base/os/log_line.h"
#include "proto/conn/transport.h"

#define RETRY_MS        500
#define REFUSED_MS      30000 /* long, because the broker logs each refusal */
#define WATCH_KEEP_MS   30000
#define FRAMES_PER_TURN 100
/* Each watch has to check every message, so their number is limited. Further listeners share one
 * watch for all topics. */
#define WATCHES_MAX 32

/* The state of one watch at one broker. */
struct feed_part {
    struct monitor_core core;
    char sync_topic[FEED_SYNC_BYTES];
    bool live;
};

/* The connection to one broker's feed. */
struct broker_feed {
    struct feed *feed;
    size_t index;
    char endpoint[FEED_ENDPOINT_BYTES];
    struct conn conn;
    enum conn_trouble last_trouble; /* so that each is logged only once */
    uint64_t reopen_ms;             /* UINT64_MAX: open, or connecting */
    zmq_pollitem_t items[CONN_ITEMS];
    int item_count; /* registered with the loop */
};

struct feed {
    struct feed_options options;
    void *context;
    struct curve_client curve;
    bool secured;
    struct list watches;
    size_t watch_count;
    struct broker_feed *brokers;
    size_t broker_count;
};

/* ---- watches ---- */

static void begin_sync_round(struct broker_feed *l, struct feed_watch *w, uint64_t now_ms)
{
    struct feed_part *p = &w->parts[l->index];
    if (p->sync_topic[0])
        feed_unsubscribe(&l->conn, p->sync_topic);
    feed_make_sync_topic(p->sync_topic);
    feed_subscribe(&l->conn, p->sync_topic);
    monitor_core_begin(&p->core, now_ms);
    p->live = false;
}

/* Subscribes to the watch's topics, and then to a sync topic. The broker's SYNC in reply confirms
 * that the earlier subscriptions are active. */
static void subscribe_watch(struct broker_feed *l, struct feed_watch *w, uint64_t now_ms)
{
    for (size_t i = 0; i < w->topics.count; i++)
        feed_subscribe(&l->conn, w->topics.words[i]);
    w->parts[l->index].sync_topic[0] = '\0';
    w->parts[l->index].core.heard_ms = now_ms;
    begin_sync_round(l, w, now_ms);
}

static void watch_free(struct feed *f, struct feed_watch *w)
{
    for (size_t i = 0; w->parts && i < f->broker_count; i++) {
        struct broker_feed *l = &f->brokers[i];
        for (size_t t = 0; t < w->topics.count; t++)
            feed_unsubscribe(&l->conn, w->topics.words[t]);
        feed_unsubscribe(&l->conn, w->parts[i].sync_topic);
        monitor_core_fini(&w->parts[i].core);
    }
    LIST_FOREACH_SAFE (it, &w->listeners) {
        CONTAINER_OF(it, struct feed_listener, link)->watch = NULL;
        list_remove(it);
    }
    list_remove(&w->link);
    free(w->parts);
    free(w->words);
    free(w);
}

/* Gives the watch its own copy of the topics. */
static int copy_topics_to_watch(const struct topics *from, struct feed_watch *w)
{
    size_t bytes = 1;
    for (size_t i = 0; i < from->count; i++)
        bytes += strlen(from->words[i]) + 1;
    char *at = w->words = malloc(bytes);
    if (!at)
        return MUSTER_ENOMEM;
    for (size_t i = 0; i < from->count; i++) {
        size_t len = strlen(from->words[i]) + 1;
        w->topics.words[i] = memcpy(at, from->words[i], len);
        at += len;
    }
    w->topics.count = from->count;
    return 0;
}

static struct feed_watch *watch_new(struct feed *f, const struct topics *topics)
{
    uint64_t now_ms = clock_ms();
    struct feed_watch *w = calloc(1, sizeof *w);
    if (!w)
        return NULL;
    list_init(&w->link);
    list_init(&w->listeners);
    w->parts = calloc(f->broker_count, sizeof *w->parts);
    for (size_t i = 0; w->parts && i < f->broker_count; i++)
        monitor_core_init(&w->parts[i].core, &w->topics, now_ms + i, now_ms);
    if (!w->parts || copy_topics_to_watch(topics, w)) {
        watch_free(f, w);
        return NULL;
    }
    list_push_back(&f->watches, &w->link);
    f->watch_count++;
    for (size_t i = 0; i < f->broker_count; i++)
        if (f->brokers[i].conn.up)
            subscribe_watch(&f->brokers[i], w, now_ms);
    return w;
}

static bool same_topics(const struct topics *a, const struct topics *b)
{
    bool same = a->count == b->count;
    for (size_t i = 0; same && i < a->count; i++)
        same = strcmp(a->words[i], b->words[i]) == 0;
    return same;
}

static struct feed_watch *find_watch(const struct feed *f, const struct topics *topics)
{
    LIST_FOREACH (it, &f->watches) {
        struct feed_watch *w = CONTAINER_OF(it, struct feed_watch, link);
        if (same_topics(&w->topics, topics))
            return w;
    }
    return NULL;
}

int feed_listen(struct feed *f, const struct topics *topics, struct feed_listener *l)
{
    static const struct topics everything = {
        .words = {"job.", "progress.", "worker.", "queue.", "schedule.", "broker.stats"},
        .count = 6};
    struct feed_watch *w = find_watch(f, topics);
    if (!w && f->watch_count >= WATCHES_MAX) {
        topics = &everything;
        w = find_watch(f, topics);
    }
    l->watch = w ? w : watch_new(f, topics);
    if (!l->watch)
        return MUSTER_ENOMEM;
    l->watch->had_readers = l->watch->had_readers || l->on_event;
    if (l->on_event)
        list_push_front(&l->watch->listeners, &l->link);
    else
        list_push_back(&l->watch->listeners, &l->link);
    feed_tick(f, clock_ms()); /* connects, if this is the first listener */
    return 0;
}

void feed_unlisten(struct feed_listener *l)
{
    list_remove(&l->link);
    if (l->watch && list_empty(&l->watch->listeners))
        l->watch->unused_ms = clock_ms();
    l->watch = NULL;
}

/* ---- messages ---- */

static void set_watch_live(struct broker_feed *l, struct feed_watch *w)
{
    struct feed *f = l->feed;
    struct feed_part *p = &w->parts[l->index];
    (void)monitor_core_snapshot(&p->core, p->core.epoch, p->core.since);
    p->live = true;
    w->since = f->options.mark(f->options.user);
    LIST_FOREACH_SAFE (it, &w->listeners) {
        struct feed_listener *who = CONTAINER_OF(it, struct feed_listener, link);
        who->on_live(who);
    }
}

static void on_sync(struct broker_feed *l, struct slice topic, const struct msg_sync *sync)
{
    LIST_FOREACH (it, &l->feed->watches) {
        struct feed_watch *w = CONTAINER_OF(it, struct feed_watch, link);
        struct feed_part *p = &w->parts[l->index];
        if (!slice_is(topic, p->sync_topic))
            continue;
        if (monitor_core_sync(&p->core, sync, clock_ms()) == MONITOR_LOAD)
            set_watch_live(l, w);
        return;
    }
}

static void on_events(struct broker_feed *l, struct slice topic, const struct msg_events *events)
{
    struct feed *f = l->feed;
    uint64_t now_ms = clock_ms();
    bool any_news = false;
    LIST_FOREACH (it, &f->watches) {
        struct feed_watch *w = CONTAINER_OF(it, struct feed_watch, link);
        w->has_news = false;
        if (!topics_want(&w->topics, topic))
            continue;
        enum monitor_verdict verdict =
            monitor_core_events(&w->parts[l->index].core, topic, events, now_ms);
        w->has_news = verdict == MONITOR_TELL || verdict == MONITOR_MISSED;
        any_news = any_news || w->has_news;
    }
    if (any_news)
        f->options.on_events(f->options.user, topic, events);
}

/* Dispatches a message of the feed. Listeners learn of a gap only after resync_watches() has
 * started a new sync round, and that has succeeded. */
static bool on_message(void *user, struct slice topic, const struct msg *message)
{
    struct broker_feed *l = user;
    if (message->type == MSG_EVENTS)
        on_events(l, topic, &message->events);
    else if (message->type == MSG_SYNC)
        on_sync(l, topic, &message->sync);
    else if (message->type == MSG_BEAT)
        LIST_FOREACH (it, &l->feed->watches) {
            struct feed_watch *w = CONTAINER_OF(it, struct feed_watch, link);
            (void)monitor_core_beat(&w->parts[l->index].core, &message->beat, clock_ms());
        }
    return true;
}

/* ---- connections ---- */

static void advance_connection(struct broker_feed *l, uint64_t now_ms);

static bool has_poll_item(const struct broker_feed *l, const zmq_pollitem_t *item)
{
    for (int i = 0; i < l->item_count; i++)
        if (l->items[i].socket == item->socket && l->items[i].fd == item->fd)
            return true;
    return false;
}

void feed_read(struct feed *f, const zmq_pollitem_t *item)
{
    for (struct broker_feed *l = f->brokers; l < f->brokers + f->broker_count; l++) {
        if (!has_poll_item(l, item))
            continue;
        (void)feed_dispatch_pending_messages(&l->conn, FRAMES_PER_TURN, on_message, l);
        advance_connection(l, clock_ms());
        return;
    }
}

/* Makes the loop poll the connection's current descriptors. */
static void update_pollers(struct broker_feed *l)
{
    struct web *w = l->feed->options.web;
    zmq_pollitem_t items[CONN_ITEMS] = {{0}};
    int count = conn_fill_poll_items(&l->conn, items);
    if (count == l->item_count && memcmp(items, l->items, sizeof items) == 0)
        return;
    for (int i = 0; i < l->item_count; i++)
        w->watch_feed(w, &l->items[i], false);
    memcpy(l->items, items, sizeof items);
    l->item_count = count;
    for (int i = 0; i < count; i++)
        w->watch_feed(w, &l->items[i], true);
}

static void disconnect_feed(struct broker_feed *l, uint64_t now_ms)
{
    conn_close(&l->conn, 0);
    l->reopen_ms = now_ms + RETRY_MS;
    LIST_FOREACH (it, &l->feed->watches)
        CONTAINER_OF(it, struct feed_watch, link)->parts[l->index].live = false;
}

/* Connects to the feed at the address that the broker announced when the client's handle last
 * connected to it. */
static void connect_to_feed(struct broker_feed *l, uint64_t now_ms)
{
    struct muster_broker_info info;
    muster_client_t *client = l->feed->options.web->client;
    if (!brokers_get_info(client, l->index, &info) || !info.feed[0])
        return; /* retried at each tick, to start listening as soon as it is available */
    feed_resolve_wildcard_endpoint(brokers_endpoint_at(client, l->index), info.feed, l->endpoint,
                                   sizeof l->endpoint);
    l->reopen_ms = UINT64_MAX;
    conn_open(&l->conn, now_ms);
}

static void on_connected(struct broker_feed *l, uint64_t now_ms)
{
    l->last_trouble = CONN_NO_ERROR;
    feed_subscribe(&l->conn, FEED_BEAT_TOPIC);
    LIST_FOREACH (it, &l->feed->watches)
        subscribe_watch(l, CONTAINER_OF(it, struct feed_watch, link), now_ms);
}

static void on_disconnected(struct broker_feed *l, uint64_t now_ms)
{
    enum conn_trouble trouble = l->conn.trouble;
    if (trouble != l->last_trouble && trouble == CONN_DENIED)
        log_line("warn",
                 "cannot receive events: the feed at %s rejected this server's key; use a monitor "
                 "or admin key with access to all queues",
                 l->endpoint);
    else if (trouble != l->last_trouble && trouble != CONN_BROKEN)
        log_line("warn", "events are not available yet: cannot connect to the feed at %s: %s",
                 l->endpoint, l->conn.why);
    l->last_trouble = trouble;
    disconnect_feed(l, now_ms);
    if (trouble == CONN_DENIED)
        l->reopen_ms = now_ms + REFUSED_MS;
}

static void advance_connection(struct broker_feed *l, uint64_t now_ms)
{
    enum conn_event news;
    while ((news = conn_step(&l->conn, now_ms)) != CONN_NOTHING) {
        if (news == CONN_UP)
            on_connected(l, now_ms);
        else
            on_disconnected(l, now_ms);
    }
    update_pollers(l);
}

/* Starts a sync round for each watch that has missed messages. Returns false if the broker is
 * silent and needs a new connection. */
static bool resync_watches(struct broker_feed *l, uint64_t now_ms)
{
    bool responsive = true;
    bool arriving = inflow_is_arriving(&l->conn.inflow, now_ms);
    LIST_FOREACH (it, &l->feed->watches) {
        struct feed_watch *w = CONTAINER_OF(it, struct feed_watch, link);
        struct monitor_core *core = &w->parts[l->index].core;
        if (arriving)
            core->heard_ms = now_ms;
        responsive = responsive && !monitor_core_silent(core, now_ms);
        if (monitor_core_round_due(core, now_ms))
            begin_sync_round(l, w, now_ms);
    }
    return responsive;
}

void feed_tick(struct feed *f, uint64_t now_ms)
{
    LIST_FOREACH_SAFE (it, &f->watches) {
        struct feed_watch *w = CONTAINER_OF(it, struct feed_watch, link);
        if (list_empty(&w->listeners) && w->unused_ms && now_ms >= w->unused_ms + WATCH_KEEP_MS) {
            watch_free(f, w);
            f->watch_count--;
        }
    }
    for (size_t i = 0; i < f->broker_count; i++) {
        struct broker_feed *l = &f->brokers[i];
        bool wanted = !list_empty(&f->watches), open = l->reopen_ms == UINT64_MAX;
        if (wanted && !open && now_ms >= l->reopen_ms)
            connect_to_feed(l, now_ms);
        else if (open && (!wanted || (l->conn.up && !resync_watches(l, now_ms))))
            disconnect_feed(l, now_ms);
        advance_connection(l, now_ms);
    }
}

/* ---- the interface ---- */

bool feed_event_has_readers(const struct feed *f)
{
    LIST_FOREACH (it, &f->watches) {
        struct feed_watch *w = CONTAINER_OF(it, struct feed_watch, link);
        if (w->has_news && w->had_readers)
            return true;
    }
    return false;
}

void feed_notify_listeners(struct feed *f, const struct ring_record *record, uint64_t place)
{
    LIST_FOREACH (watches, &f->watches) {
        struct feed_watch *w = CONTAINER_OF(watches, struct feed_watch, link);
        if (!w->has_news)
            continue;
        LIST_FOREACH (it, &w->listeners) {
            struct feed_listener *l = CONTAINER_OF(it, struct feed_listener, link);
            if (!l->on_event)
                break;
            l->on_event(l, record, place);
        }
    }
}

bool feed_is_live(const struct feed *f, const struct feed_watch *w)
{
    struct muster_broker_info info;
    size_t live = 0;
    for (size_t i = 0; i < f->broker_count; i++) {
        if (!w->parts[i].live && brokers_get_info(f->options.web->client, i, &info))
            return false;
        live += w->parts[i].live;
    }
    return live > 0;
}

bool feed_is_refused(const struct feed *f)
{
    for (size_t i = 0; i < f->broker_count; i++)
        if (f->brokers[i].last_trouble != CONN_DENIED)
            return false;
    return true;
}

static int init_broker_feeds(struct feed *f)
{
    while (brokers_endpoint_at(f->options.web->client, f->broker_count))
        f->broker_count++;
    f->brokers = calloc(f->broker_count, sizeof *f->brokers);
    for (size_t i = 0; f->brokers && i < f->broker_count; i++) {
        struct broker_feed *l = &f->brokers[i];
        l->feed = f;
        l->index = i;
        conn_init(&l->conn, f->context, ZMQ_SUB, l->endpoint, f->secured ? &f->curve : NULL);
    }
    return f->brokers ? 0 : MUSTER_ENOMEM;
}

int feed_new(const struct feed_options *options, struct feed **ret)
{
    const struct options *o = &options->web->options;
    char why[512];
    struct feed *f = *ret = calloc(1, sizeof *f);
    if (!f)
        return MUSTER_ENOMEM;
    f->options = *options;
    list_init(&f->watches);
    f->context = transport_context();
    int error = f->context ? curve_client_read(o->key, o->server_key, &f->curve, &f->secured, why,
                                               sizeof why)
                           : MUSTER_EIO;
    error = error ? error : init_broker_feeds(f);
    if (error)
        feed_free(ret);
    return error;
}

void feed_free(struct feed **feed)
{
    struct feed *f = *feed;
    if (!f)
        return;
    *feed = NULL;
    LIST_FOREACH_SAFE (it, &f->watches)
        watch_free(f, CONTAINER_OF(it, struct feed_watch, link));
    for (size_t i = 0; f->brokers && i < f->broker_count; i++) {
        disconnect_feed(&f->brokers[i], 0);
        update_pollers(&f->brokers[i]);
        conn_fini(&f->brokers[i].conn, 0);
    }
    free(f->brokers);
    if (f->context)
        (void)zmq_ctx_term(f->context);
    explicit_bzero(&f->curve, sizeof f->curve);
    free(f);
}
