/* monitor.c: subscribes, reads the feed, and starts a new round if something was missed. */
#include "client/cli/cluster/monitor.h"

#include <stdio.h>
#include <string.h>
#include <zmq.h>

#include "client/cli/cluster/event_text.h"
#include "client/feed/feed_subscriber.h"
#include "client/feed/monitor_core.h"
#include "client/lib/brokers_status.h"
#include "proto/base/limits.h"
#include "proto/base/os/clock.h"
#include "proto/conn/conn.h"
#include "proto/conn/endpoint_parse.h"
#include "proto/conn/transport.h"
#include "proto/wire/wire.h"

#define TURN_MS       500 /* at least this often */
#define PING_MS       1000
#define RETRY_MS      200
#define ABSENT_MS     2000 /* between two turns: this process was stopped, or its output blocked */
#define FRAMES_A_TURN 1000

struct monitor {
    struct cli *cli;
    const struct monitor_options *options;
    struct monitor_core core;
    void *context;
    struct curve_client curve; /* when cli->secured */
    struct conn conn;
    char endpoint[FEED_ENDPOINT_BYTES]; /* of the feed */
    const char *first;                  /* the broker of this feed, if there are several */
    uint64_t turn_ms;                   /* of the last turn */
    uint64_t reopen_ms;     /* when to connect again; UINT64_MAX: connected or connecting */
    enum conn_trouble told; /* the last reported problem */
    char sync_topic[FEED_SYNC_BYTES];
    uint64_t shown;
    bool wants_beats;
};

/* ---- the socket ---- */

static void connect_feed(struct monitor *m)
{
    m->reopen_ms = UINT64_MAX;
    conn_open(&m->conn, clock_ms());
}

/* Returns 0 or the exit status. */
static int open_feed(struct monitor *m)
{
    struct muster_broker_info broker;
    int error = muster_client_ready(m->cli->client, cli_timeout_ms(m->cli), &broker);
    if (error)
        return cli_reply_error(m->cli, error, NULL, "");
    conn_close(&m->conn, 0);
    const char *first = brokers_first_connected_of_several(m->cli->client, &broker);
    if (first != m->first)
        cli_tell_one(m->cli, first);
    m->first = first;
    if (m->options->feed)
        (void)snprintf(m->endpoint, sizeof m->endpoint, "%s", m->options->feed);
    else
        feed_resolve_wildcard_endpoint(first ? first : m->cli->broker, broker.feed, m->endpoint,
                                       sizeof m->endpoint);
    if (endpoint_check_for_connect(m->endpoint, NULL, 0))
        return cli_usage(m->cli, "monitor",
                         "invalid feed endpoint \"%s\": use tcp://HOST:PORT or ipc://PATH",
                         m->endpoint);
    connect_feed(m);
    m->core.heard_ms = clock_ms();
    return 0;
}

/* The last one requests SYNC, so the answer shows that the others are in force. If SYNC comes
 * again, the core knows that there was a gap. */
static void subscribe_all(struct monitor *m)
{
    for (size_t i = 0; i < m->options->topics.count; i++)
        feed_subscribe(&m->conn, m->options->topics.words[i]);
    feed_subscribe(&m->conn, FEED_BEAT_TOPIC);
    feed_subscribe(&m->conn, m->sync_topic);
}

/* When a live feed stops answering, the broker is probably down, which is reported if it lasts. */
static void tell_trouble(struct monitor *m)
{
    enum conn_trouble trouble = m->conn.trouble;
    if (trouble == m->told || trouble == CONN_BROKEN ||
        (trouble == CONN_UNREACHABLE && m->core.phase == MONITOR_LIVE))
        return;
    cli_remark(m->cli, "cannot connect to the feed at %s, retrying: %s", m->endpoint, m->conn.why);
    m->told = trouble;
}

/* Returns 0 or the exit status. */
static int look_at_connection(struct monitor *m, uint64_t now)
{
    enum conn_event news;
    while ((news = conn_step(&m->conn, now)) != CONN_NOTHING) {
        if (news == CONN_UP) {
            m->told = CONN_NO_ERROR;
            subscribe_all(m);
            continue;
        }
        if (m->conn.trouble == CONN_DENIED)
            return cli_error(
                m->cli, MUSTER_EDENIED,
                "the feed rejected this key; use a monitor or admin key with access to all queues");
        tell_trouble(m);
        m->reopen_ms = now + RETRY_MS;
    }
    if (now >= m->reopen_ms)
        connect_feed(m);
    return 0;
}

/* ---- rounds ---- */

static void begin_round(struct monitor *m)
{
    if (m->sync_topic[0])
        feed_unsubscribe(&m->conn, m->sync_topic);
    feed_make_sync_topic(m->sync_topic);
    feed_subscribe(&m->conn, m->sync_topic);
    monitor_core_begin(&m->core, clock_ms());
}

static void load_snapshot(struct monitor *m)
{
    muster_reply_t *reply;
    uint64_t epoch, turn;
    int error = muster_snapshot(m->cli->client, MUSTER_DEFAULT_TIMEOUT, &reply);
    if (error) {
        monitor_core_snapshot_failed(&m->core);
        event_text_gap(m->cli, SLICE_EMPTY, 0, "no snapshot received from the broker; retrying");
    } else {
        muster_reply_turn(reply, &epoch, &turn);
        bool live = monitor_core_snapshot(&m->core, epoch, turn) == MONITOR_NOTHING;
        if (live && m->options->on_live)
            m->options->on_live(m->options->user);
        else if (live)
            event_text_snapshot(m->cli, reply);
    }
    muster_reply_destroy(&reply);
    m->core.heard_ms = clock_ms(); /* beats that have arrived meanwhile are still unread */
}

static void tell_gap(struct monitor *m, enum monitor_verdict verdict, struct slice topic)
{
    static const char *const reasons[] = {
        [MONITOR_MISSED] = "events were missed; reloading the state",
        [MONITOR_RESTARTED] = "the broker has restarted; reloading the state",
        [MONITOR_CUT_OFF] = "the connection was interrupted; reloading the state",
        [MONITOR_LOAD] = NULL,
    };
    if (!reasons[verdict])
        return;
    bool missed = verdict == MONITOR_MISSED;
    event_text_gap(m->cli, missed ? topic : SLICE_EMPTY, missed ? m->core.missed : 0,
                   reasons[verdict]);
}

/* ---- messages ---- */

static void on_events(struct monitor *m, struct slice topic, const struct msg_events *events)
{
    enum monitor_verdict verdict = monitor_core_events(&m->core, topic, events, clock_ms());
    tell_gap(m, verdict, topic);
    bool show = verdict == MONITOR_TELL ||
                (verdict == MONITOR_MISSED && topics_want(&m->options->topics, topic));
    if (show && m->options->on_events)
        m->options->on_events(m->options->user, topic, events);
    else if (show)
        m->shown += event_text_show(m->cli, topic, events, m->options->count - m->shown);
}

static void on_beat(struct monitor *m, const struct msg_beat *beat)
{
    tell_gap(m, monitor_core_beat(&m->core, beat, clock_ms()), SLICE_EMPTY);
    if (m->wants_beats && m->core.phase == MONITOR_LIVE) {
        event_text_beat(m->cli, beat);
        m->shown++;
    }
}

static void on_sync(struct monitor *m, struct slice topic, const struct msg_sync *sync)
{
    if (!slice_is(topic, m->sync_topic))
        return; /* from a round that was given up */
    enum monitor_verdict verdict = monitor_core_sync(&m->core, sync, clock_ms());
    tell_gap(m, verdict, SLICE_EMPTY);
    if (verdict == MONITOR_LOAD)
        load_snapshot(m);
}

/* Returns false when enough was shown. */
static bool on_message(void *user, struct slice topic, const struct msg *message)
{
    struct monitor *m = user;
    if (message->type == MSG_EVENTS)
        on_events(m, topic, &message->events);
    else if (message->type == MSG_BEAT)
        on_beat(m, &message->beat);
    else if (message->type == MSG_SYNC)
        on_sync(m, topic, &message->sync);
    return m->shown < m->options->count;
}

/* ---- the loop ---- */

/* The feed is silent. When the frontend answers, connects to the feed again, which may have
 * moved. The request is QUEUES, because a replaced broker still answers STATS. */
static int look_for_broker(struct monitor *m)
{
    muster_reply_t *reply;
    int error = muster_queues(m->cli->client, PING_MS, &reply);
    muster_reply_destroy(&reply);
    if (error)
        return 0;
    int status = open_feed(m);
    if (!status)
        begin_round(m);
    return status;
}

/* A handshake has its own, longer time limit, after which the user learns what is wrong. */
static bool is_in_first_handshake(const struct monitor *m)
{
    return m->core.phase == MONITOR_SYNCING && m->conn.reached && !m->conn.up &&
           m->told == CONN_NO_ERROR;
}

static int turn(struct monitor *m)
{
    uint64_t now = clock_ms();
    int status = look_at_connection(m, now);
    if (status)
        return status;
    if (now - m->turn_ms > ABSENT_MS) /* that it has heard nothing is not the broker's fault */
        m->core.heard_ms = now;
    if (inflow_is_arriving(&m->conn.inflow, now) || is_in_first_handshake(m))
        m->core.heard_ms = now;
    m->turn_ms = now;
    /* If the feed cannot be reached, tell_trouble() has already said so. */
    if (monitor_core_silent(&m->core, now) && m->told == CONN_NO_ERROR)
        event_text_gap(m->cli, SLICE_EMPTY, 0, "the broker is not responding; waiting");
    if (m->core.away)
        return look_for_broker(m);
    if (monitor_core_round_due(&m->core, now))
        begin_round(m);
    return 0;
}

static void wait_for_feed(struct monitor *m)
{
    zmq_pollitem_t items[CONN_ITEMS];
    uint64_t now = clock_ms(), session = monitor_core_deadline(&m->core),
             due = conn_deadline(&m->conn);
    due = session < due ? session : due;
    due = m->reopen_ms < due ? m->reopen_ms : due;
    due = now + TURN_MS < due ? now + TURN_MS : due;
    (void)fflush(stdout);
    (void)zmq_poll(items, conn_fill_poll_items(&m->conn, items),
                   due <= now ? 0 : (long)(due - now));
}

static int run(struct monitor *m)
{
    int status = open_feed(m);
    if (status)
        return status;
    begin_round(m);
    while (m->shown < m->options->count && !ferror(stdout)) {
        wait_for_feed(m);
        (void)feed_dispatch_pending_messages(&m->conn, FRAMES_A_TURN, on_message, m);
        status = turn(m);
        if (status)
            return status;
    }
    return EXIT_DONE;
}

int monitor_run(struct cli *cli, const struct monitor_options *options)
{
    struct monitor m = {.cli = cli, .options = options, .context = transport_context()};
    uint64_t seed = clock_ms();
    if (!m.context)
        return cli_error(cli, MUSTER_EIO, "%s", transport_error_text(MUSTER_EIO));
    m.wants_beats = topics_want(&options->topics, slice_str(FEED_BEAT_TOPIC));
    monitor_core_init(&m.core, &options->topics, seed, clock_ms());
    int status = cli_curve(cli, &m.curve);
    conn_init(&m.conn, m.context, ZMQ_SUB, m.endpoint, cli->secured ? &m.curve : NULL);
    status = status ? status : run(&m);
    conn_fini(&m.conn, 0);
    monitor_core_fini(&m.core);
    explicit_bzero(&m.curve, sizeof m.curve);
    (void)zmq_ctx_term(m.context);
    return status;
}
