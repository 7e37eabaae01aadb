/* notable_events.c: a connection to each broker's feed, and the lines that their events become. */
#include "client/cli/top/notable_events.h"

#include <stdlib.h>
#include <string.h>

#include "client/feed/feed_subscriber.h"
#include "client/lib/brokers_status.h"
#include "client/lib/client.h"
#include "client/lib/reply_fields.h"
#include "proto/base/os/clock.h"
#include "proto/base/text/text.h"
#include "proto/conn/endpoint_parse.h"
#include "proto/conn/transport.h"

#define LINES_MAX     50
#define LINE_BYTES    512
#define RETRY_MS      1000
#define SILENCE_MS    10000 /* without a beat for this long, the connection is made again */
#define FRAMES_A_TURN 100
/* A line moves to the top only after a pause this long, so that a flood does not hide what is
 * new. */
#define FLOOD_MS  10000
#define CLOCK_AT  11 /* where an RFC 3339 time has its hours, minutes and seconds */
#define CLOCK_LEN 8

static const struct topic {
    const char *name;
    const char *keys[4]; /* the event's values that get a line of their own */
    bool is_repeated;    /* every broker reports the same event */
} topics[] = {
    {"job.failed", {"kind", "code"}, false},
    {"job.lost", {"kind", "worker"}, false},
    {"job.parked", {"kind", "code"}, false},
    {"job.expired", {"kind"}, false},
    {"worker.joined", {NULL}, true}, /* a deploy restarts hundreds of workers */
    {"worker.left", {NULL}, true},
    {"worker.suspect", {"worker"}, true},
    {"worker.lost", {"worker"}, true},
    {"worker.failing", {"worker", "status", "kind"}, true},
    {"worker.recovered", {"worker", "kind"}, true},
    {"queue.paused", {"queue"}, true},
    {"queue.resumed", {"queue"}, true},
    {"schedule.missed", {"schedule"}, false},
    {"schedule.error", {"schedule"}, false},
};
#define TOPICS_END (topics + sizeof topics / sizeof topics[0])

struct line {
    char text[LINE_BYTES];
    const struct topic *topic;
    char worker[NAME_MAX_BYTES + 1];    /* of the last event, if the topic has no keys */
    uint64_t wall_ms;                   /* of the last event */
    uint64_t counts[CLIENT_ROUTES_MAX]; /* by broker */
};

struct feed {
    struct notable_events *events;
    struct conn conn;
    char endpoint[FEED_ENDPOINT_BYTES];
    uint64_t open_ms; /* when to connect again */
    enum { FEED_WAITING, FEED_UP, FEED_UNREACHABLE, FEED_DENIED } state;
};

struct notable_events {
    struct cli *cli;
    void *context;
    struct curve_client curve; /* when cli->secured */
    struct feed feeds[CLIENT_ROUTES_MAX];
    size_t feed_count;
    struct line lines[LINES_MAX]; /* the newest first */
    size_t line_count;
};

/* ---- lines ---- */

/* Returns the line with this text. A new one replaces the oldest if the list is full. */
static struct line *find_or_add_line(struct notable_events *e, const char *text, uint64_t wall_ms)
{
    struct line line = {0};
    size_t at = 0;
    while (at < e->line_count && strcmp(e->lines[at].text, text) != 0)
        at++;
    if (at < e->line_count && wall_ms < e->lines[at].wall_ms + FLOOD_MS)
        return &e->lines[at];
    if (at < e->line_count) {
        line = e->lines[at];
    } else {
        (void)snprintf(line.text, sizeof line.text, "%s", text);
        e->line_count += e->line_count < LINES_MAX;
        at = e->line_count - 1;
    }
    memmove(&e->lines[1], &e->lines[0], at * sizeof line);
    e->lines[0] = line;
    return &e->lines[0];
}

static void count_event(struct feed *f, const struct topic *topic, struct slice event,
                        uint64_t count)
{
    char text[LINE_BYTES];
    uint64_t wall_ms = clock_wall_ms();
    int used = snprintf(text, sizeof text, "%-16s", topic->name);
    for (const char *const *key = topic->keys; *key && used < LINE_BYTES; key++)
        used += snprintf(text + used, sizeof text - (size_t)used, "  %.*s",
                         SLICE_FMT(field_text(event, *key)));
    struct line *line = find_or_add_line(f->events, text, wall_ms);
    line->topic = topic;
    line->wall_ms = wall_ms;
    if (!*topic->keys)
        (void)snprintf(line->worker, sizeof line->worker, "%.*s",
                       SLICE_FMT(field_text(event, "worker")));
    line->counts[f - f->events->feeds] += count;
}

static bool on_message(void *user, struct slice name, const struct msg *message)
{
    struct feed *f = user;
    const struct topic *topic = topics;
    f->open_ms = clock_ms() + SILENCE_MS;
    while (topic < TOPICS_END && !slice_begins_with(name, slice_str(topic->name)))
        topic++;
    if (message->type != MSG_EVENTS || topic == TOPICS_END)
        return true;
    if (message->events.elided) {
        count_event(f, topic, SLICE_EMPTY, message->events.count);
        return true;
    }
    struct field_list items = field_entries_of(message->events.items);
    for (struct slice item; field_list_next(&items, &item);)
        count_event(f, topic, item, 1);
    return true;
}

json_t *notable_events_rows(const struct notable_events *e)
{
    json_t *rows = json_array();
    for (const struct line *line = e->lines; line < e->lines + e->line_count; line++) {
        char time[TIME_TEXT_BYTES];
        uint64_t count = 0;
        for (size_t b = 0; b < e->feed_count; b++)
            count = line->topic->is_repeated ? max_u64(count, line->counts[b])
                                             : count + line->counts[b];
        time_format(line->wall_ms, time);
        json_t *text = *line->worker ? json_sprintf("%s  %s%s", line->text, line->worker,
                                                    count > 1 ? " (the latest)" : "")
                                     : json_string(line->text);
        (void)json_array_append_new(rows, json_pack("{s:s#, s:I, s:o}", "time", time + CLOCK_AT,
                                                    CLOCK_LEN, "count", (json_int_t)count, "event",
                                                    text));
    }
    return rows;
}

/* ---- feeds ---- */

/* Asks for the endpoint each time, since a standby that takes over has its own. */
static void connect_feed(struct feed *f, uint64_t now)
{
    muster_client_t *client = f->events->cli->client;
    size_t index = (size_t)(f - f->events->feeds);
    struct muster_broker_info broker;
    conn_close(&f->conn, 0);
    f->open_ms = now + RETRY_MS;
    if (!brokers_get_info(client, index, &broker)) {
        f->state = FEED_WAITING;
        return;
    }
    feed_resolve_wildcard_endpoint(brokers_endpoint_at(client, index), broker.feed, f->endpoint,
                                   sizeof f->endpoint);
    if (endpoint_check_for_connect(f->endpoint, NULL, 0)) {
        f->state = FEED_UNREACHABLE;
        return;
    }
    conn_open(&f->conn, now);
    f->open_ms = UINT64_MAX;
}

static void on_feed_up(struct feed *f, uint64_t now)
{
    f->state = FEED_UP;
    f->open_ms = now + SILENCE_MS;
    for (const struct topic *topic = topics; topic < TOPICS_END; topic++)
        feed_subscribe(&f->conn, topic->name);
    feed_subscribe(&f->conn, FEED_BEAT_TOPIC);
}

/* A key that was rejected is not tried again, since the broker logs each attempt. */
static void on_feed_down(struct feed *f, uint64_t now)
{
    bool is_denied = f->conn.trouble == CONN_DENIED;
    f->state = is_denied ? FEED_DENIED : f->state == FEED_UP ? FEED_WAITING : FEED_UNREACHABLE;
    f->open_ms = is_denied ? UINT64_MAX : now + RETRY_MS;
}

static void step_feed(struct feed *f)
{
    (void)feed_dispatch_pending_messages(&f->conn, FRAMES_A_TURN, on_message, f);
    uint64_t now = clock_ms();
    if (now >= f->open_ms)
        connect_feed(f, now);
    for (enum conn_event news; (news = conn_step(&f->conn, now)) != CONN_NOTHING;)
        (news == CONN_UP ? on_feed_up : on_feed_down)(f, now);
}

bool notable_events_wait(struct notable_events *e, int client_fd, int key_fd, uint64_t ms)
{
    zmq_pollitem_t items[2 + CLIENT_ROUTES_MAX * CONN_ITEMS] = {
        {.fd = client_fd, .events = ZMQ_POLLIN}, {.fd = key_fd, .events = ZMQ_POLLIN}};
    int count = 2;
    for (size_t i = 0; i < e->feed_count; i++) {
        step_feed(&e->feeds[i]);
        count += conn_fill_poll_items(&e->feeds[i].conn, items + count);
    }
    return zmq_poll(items, count, (long)ms) > 0 && items[1].revents;
}

const char *notable_events_trouble(const struct notable_events *e)
{
    for (size_t i = 0; i < e->feed_count; i++) {
        if (e->feeds[i].state == FEED_DENIED)
            return "events need a monitor or admin key for all queues";
        if (e->feeds[i].state == FEED_UNREACHABLE)
            return "cannot reach a broker's feed, so events are missing; try muster monitor";
    }
    return NULL;
}

int notable_events_open(struct cli *cli, struct notable_events **ret)
{
    struct notable_events *e = *ret = calloc(1, sizeof *e);
    if (!e || !(e->context = transport_context()))
        return cli_error(cli, MUSTER_ENOMEM, "out of memory");
    e->cli = cli;
    int status = cli_curve(cli, &e->curve);
    for (; brokers_endpoint_at(cli->client, e->feed_count); e->feed_count++) {
        struct feed *f = &e->feeds[e->feed_count];
        f->events = e;
        conn_init(&f->conn, e->context, ZMQ_SUB, f->endpoint, cli->secured ? &e->curve : NULL);
    }
    return status;
}

void notable_events_close(struct notable_events *e)
{
    if (!e)
        return;
    for (size_t i = 0; i < e->feed_count; i++)
        conn_fini(&e->feeds[i].conn, 0);
    if (e->context)
        (void)zmq_ctx_term(e->context);
    explicit_bzero(&e->curve, sizeof e->curve);
    free(e);
}
