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

#define RETRY_MS      500
#define REFUSED_MS    30000 /* long, because the broker logs each refusal */
#define KEPT_MS       30000
#define FRAMES_A_TURN 100
/* Each watch has to check every message, so further listeners share one for everything. */
#define WATCHES_MAX 32

/* A watch at one broker. */
struct feed_part {
    struct monitor_core core;
    char sync_topic[FEED_SYNC_BYTES];
    bool live;
};

/* One broker. */
struct line {
    struct feed *feed;
    size_t index;
    char endpoint[FEED_ENDPOINT_BYTES];
    struct conn conn;
    enum conn_trouble told;
    uint64_t reopen_ms; /* UINT64_MAX: open, or connecting */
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
    struct line *lines;
    size_t line_count;
};

/* ---- watches ---- */

static void begin_round(struct line *l, struct feed_watch *w, uint64_t now_ms)
{
    struct feed_part *p = &w->parts[l->index];
    if (p->sync_topic[0])
        feed_unsubscribe(&l->conn, p->sync_topic);
    feed_make_sync_topic(p->sync_topic);
    feed_subscribe(&l->conn, p->sync_topic);
    monitor_core_begin(&p->core, now_ms);
    p->live = false;
}

/* The last subscription requests SYNC: its answer means that the previous ones are active. */
static void subscribe(struct line *l, struct feed_watch *w, uint64_t now_ms)
{
    for (size_t i = 0; i < w->topics.count; i++)
        feed_subscribe(&l->conn, w->topics.words[i]);
    w->parts[l->index].sync_topic[0] = '\0';
    begin_round(l, w, now_ms);
}

static void watch_free(struct feed *f, struct feed_watch *w)
{
    for (size_t i = 0; w->parts && i < f->line_count; i++) {
        struct line *l = &f->lines[i];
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

/* Copies the words, each with its NUL. */
static int copy_words(const struct topics *from, struct feed_watch *w)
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
    w->parts = calloc(f->line_count, sizeof *w->parts);
    for (size_t i = 0; w->parts && i < f->line_count; i++)
        monitor_core_init(&w->parts[i].core, &w->topics, now_ms + i, now_ms);
    if (!w->parts || copy_words(topics, w)) {
        watch_free(f, w);
        return NULL;
    }
    list_push_back(&f->watches, &w->link);
    f->watch_count++;
    for (size_t i = 0; i < f->line_count; i++)
        if (f->lines[i].conn.up)
            subscribe(&f->lines[i], w, now_ms);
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
    l->watch->read = l->watch->read || l->on_event;
    if (l->on_event)
        list_push_front(&l->watch->listeners, &l->link);
    else
        list_push_back(&l->watch->listeners, &l->link);
    feed_tick(f, clock_ms()); /* connects, if this is the first one */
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

static void become_live(struct line *l, struct feed_watch *w)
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

static void on_sync(struct line *l, struct slice topic, const struct msg_sync *sync)
{
    LIST_FOREACH (it, &l->feed->watches) {
        struct feed_watch *w = CONTAINER_OF(it, struct feed_watch, link);
        struct feed_part *p = &w->parts[l->index];
        if (!slice_is(topic, p->sync_topic))
            continue;
        if (monitor_core_sync(&p->core, sync, clock_ms()) == MONITOR_LOAD)
            become_live(l, w);
        return;
    }
}

static void on_events(struct line *l, struct slice topic, const struct msg_events *events)
{
    struct feed *f = l->feed;
    uint64_t now_ms = clock_ms();
    bool told = false;
    LIST_FOREACH (it, &f->watches) {
        struct feed_watch *w = CONTAINER_OF(it, struct feed_watch, link);
        w->told = false;
        if (!topics_want(&w->topics, topic))
            continue;
        enum monitor_verdict verdict =
            monitor_core_events(&w->parts[l->index].core, topic, events, now_ms);
        w->told = verdict == MONITOR_TELL || verdict == MONITOR_MISSED;
        told = told || w->told;
    }
    if (told)
        f->options.on_events(f->options.user, topic, events);
}

/* Gaps are only reported after a new round has closed them: see look_at_watches(). */
static bool on_message(void *user, struct slice topic, const struct msg *message)
{
    struct line *l = user;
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

static void step(struct line *l, uint64_t now_ms);

static bool has_item(const struct line *l, const zmq_pollitem_t *item)
{
    for (int i = 0; i < l->item_count; i++)
        if (l->items[i].socket == item->socket && l->items[i].fd == item->fd)
            return true;
    return false;
}

void feed_read(struct feed *f, const zmq_pollitem_t *item)
{
    for (struct line *l = f->lines; l < f->lines + f->line_count; l++) {
        if (!has_item(l, item))
            continue;
        (void)feed_receive(&l->conn, FRAMES_A_TURN, on_message, l);
        step(l, clock_ms());
        return;
    }
}

/* Makes the loop poll the connection's current descriptors. */
static void poll_items(struct line *l)
{
    struct web *w = l->feed->options.web;
    zmq_pollitem_t items[CONN_ITEMS] = {{0}};
    int count = conn_poll_items(&l->conn, items);
    if (count == l->item_count && memcmp(items, l->items, sizeof items) == 0)
        return;
    for (int i = 0; i < l->item_count; i++)
        w->watch_feed(w, &l->items[i], false);
    memcpy(l->items, items, sizeof items);
    l->item_count = count;
    for (int i = 0; i < count; i++)
        w->watch_feed(w, &l->items[i], true);
}

static void hang_up(struct line *l, uint64_t now_ms)
{
    conn_close(&l->conn, 0);
    l->reopen_ms = now_ms + RETRY_MS;
    LIST_FOREACH (it, &l->feed->watches)
        CONTAINER_OF(it, struct feed_watch, link)->parts[l->index].live = false;
}

/* The broker reports the feed's address at each connection. */
static void open_line(struct line *l, uint64_t now_ms)
{
    struct muster_broker_info info;
    muster_client_t *client = l->feed->options.web->client;
    if (!brokers_get_info(client, l->index, &info) || !info.feed[0])
        return; /* retried at each tick, to start listening as soon as it is available */
    feed_endpoint(brokers_endpoint_at(client, l->index), info.feed, l->endpoint,
                  sizeof l->endpoint);
    l->reopen_ms = UINT64_MAX;
    conn_open(&l->conn, now_ms);
}

static void on_up(struct line *l, uint64_t now_ms)
{
    l->told = CONN_NO_ERROR;
    feed_subscribe(&l->conn, FEED_BEAT_TOPIC);
    LIST_FOREACH (it, &l->feed->watches)
        subscribe(l, CONTAINER_OF(it, struct feed_watch, link), now_ms);
}

static void on_down(struct line *l, uint64_t now_ms)
{
    enum conn_trouble trouble = l->conn.trouble;
    if (trouble != l->told && trouble == CONN_DENIED)
        log_line("warn",
                 "no events: the feed at %s refuses this key; it needs a monitor's or admin's key "
                 "for all queues",
                 l->endpoint);
    else if (trouble != l->told && trouble != CONN_BROKEN)
        log_line("warn", "no events yet: the feed at %s: %s", l->endpoint, l->conn.why);
    l->told = trouble;
    hang_up(l, now_ms);
    if (trouble == CONN_DENIED)
        l->reopen_ms = now_ms + REFUSED_MS;
}

static void step(struct line *l, uint64_t now_ms)
{
    enum conn_event news;
    while ((news = conn_step(&l->conn, now_ms)) != CONN_NOTHING) {
        if (news == CONN_UP)
            on_up(l, now_ms);
        else
            on_down(l, now_ms);
    }
    poll_items(l);
}

/* Starts a round for watches that have missed something. Returns false if the broker is silent and
 * needs a new connection. */
static bool look_at_watches(struct line *l, uint64_t now_ms)
{
    bool heard = true;
    LIST_FOREACH (it, &l->feed->watches) {
        struct feed_watch *w = CONTAINER_OF(it, struct feed_watch, link);
        struct monitor_core *core = &w->parts[l->index].core;
        heard = heard && !monitor_core_silent(core, now_ms);
        if (monitor_core_round_due(core, now_ms))
            begin_round(l, w, now_ms);
    }
    return heard;
}

void feed_tick(struct feed *f, uint64_t now_ms)
{
    LIST_FOREACH_SAFE (it, &f->watches) {
        struct feed_watch *w = CONTAINER_OF(it, struct feed_watch, link);
        if (list_empty(&w->listeners) && w->unused_ms && now_ms >= w->unused_ms + KEPT_MS) {
            watch_free(f, w);
            f->watch_count--;
        }
    }
    for (size_t i = 0; i < f->line_count; i++) {
        struct line *l = &f->lines[i];
        bool wanted = !list_empty(&f->watches), open = l->reopen_ms == UINT64_MAX;
        if (wanted && !open && now_ms >= l->reopen_ms)
            open_line(l, now_ms);
        else if (open && (!wanted || (l->conn.up && !look_at_watches(l, now_ms))))
            hang_up(l, now_ms);
        step(l, now_ms);
    }
}

/* ---- for others ---- */

bool feed_has_readers(const struct feed *f)
{
    LIST_FOREACH (it, &f->watches) {
        struct feed_watch *w = CONTAINER_OF(it, struct feed_watch, link);
        if (w->told && w->read)
            return true;
    }
    return false;
}

void feed_notify_listeners(struct feed *f, const struct ring_record *record, uint64_t place)
{
    LIST_FOREACH (watches, &f->watches) {
        struct feed_watch *w = CONTAINER_OF(watches, struct feed_watch, link);
        if (!w->told)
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
    for (size_t i = 0; i < f->line_count; i++) {
        if (!w->parts[i].live && brokers_get_info(f->options.web->client, i, &info))
            return false;
        live += w->parts[i].live;
    }
    return live > 0;
}

bool feed_is_refused(const struct feed *f)
{
    for (size_t i = 0; i < f->line_count; i++)
        if (f->lines[i].told != CONN_DENIED)
            return false;
    return true;
}

static int add_lines(struct feed *f)
{
    while (brokers_endpoint_at(f->options.web->client, f->line_count))
        f->line_count++;
    f->lines = calloc(f->line_count, sizeof *f->lines);
    for (size_t i = 0; f->lines && i < f->line_count; i++) {
        struct line *l = &f->lines[i];
        l->feed = f;
        l->index = i;
        conn_init(&l->conn, f->context, ZMQ_SUB, l->endpoint, f->secured ? &f->curve : NULL);
    }
    return f->lines ? 0 : MUSTER_ENOMEM;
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
    error = error ? error : add_lines(f);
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
    for (size_t i = 0; f->lines && i < f->line_count; i++) {
        hang_up(&f->lines[i], 0);
        poll_items(&f->lines[i]);
        conn_fini(&f->lines[i].conn, 0);
    }
    free(f->lines);
    if (f->context)
        (void)zmq_ctx_term(f->context);
    explicit_bzero(&f->curve, sizeof f->curve);
    free(f);
}
