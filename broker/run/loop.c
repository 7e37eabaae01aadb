/* loop.c: a turn reads the available messages, with a limit for each socket, lets the core handle
 * all of them together, and waits for the next message, batch or deadline. */
#include "broker/run/loop.h"

#include <zmq.h>

#include "broker/model/bug.h"
#include "broker/run/admission.h"
#include "broker/run/audit.h"
#include "broker/run/drops.h"
#include "broker/run/in/backup_task.h"
#include "broker/run/out/apply.h"
#include "broker/run/out/health_report.h"
#include "broker/run/pg/fence.h"
#include "broker/run/pg/intake.h"
#include "broker/run/pg/sql_views.h"
#include "broker/run/probe.h"
#include "broker/run/resources.h"
#include "proto/base/os/clock.h"
#include "proto/base/os/notify.h"
#include "proto/conn/transport.h"

#define MESSAGES_PER_TURN 256
#define SOCKET_TURN_US    1000 /* approximate time for reading one socket in a turn */
#define CLOCK_EVERY       16   /* messages between two readings of the clock */
/* Under load, events are collected for this long. If the broker is idle, they are sent at once. */
#define FEED_GATHER_MS 10
#define SECOND_MS      1000
#define SLEPT_MS       100 /* less is the normal difference between the clocks */

enum poll_item {
    POLL_SIGNAL,
    POLL_STORE,
    POLL_BACKUP,
    POLL_INTAKE,
    POLL_SQL_VIEWS,
    POLL_ZAP,
    POLL_FEED,
    POLL_BACKEND,
    POLL_FRONTEND,
    POLL_COUNT
};

void loop_step(struct broker *b, struct event *event)
{
    event->now_ms = b->now_ms;
    event->wall_ms = b->wall_ms;
    event->waited_ms = b->waited_ms;
    b->waited_ms = 0;
    core_step(b->core, event);
    apply_actions(b);
}

static void step_plain(struct broker *b, enum event_type type)
{
    struct event event = {.type = type};
    loop_step(b, &event);
}

/* While there is a peer, there is a turn every second, also right after the machine has woken
 * up. */
static void look_at_sleep(struct broker *b, uint64_t *known_ms)
{
    uint64_t slept_ms = clock_slept_ms();
    if (slept_ms < *known_ms + SLEPT_MS)
        return;
    struct event event = {.type = EV_SLEPT, .slept = {.ms = slept_ms - *known_ms}};
    *known_ms = slept_ms;
    loop_step(b, &event);
}

/* ---- messages ---- */

static void take_frame(struct broker *b, struct blob *frame)
{
    struct event event;
    b->translator.now_ms = b->now_ms;
    if (fence_refuse_submit_in_outage(b, frame)) {
        blob_unref(frame);
        return;
    }
    if (translate(&b->translator, &b->from, frame, &event, &b->refusal) == 0) {
        if (b->translator.audited)
            audit_order(b);
        if (event.type == EV_CLIENT_GOODBYE && b->from.route == b->handover_route)
            b->handover_ms = b->now_ms;
        loop_step(b, &event);
    } else {
        drops_count(b, b->from.side, &b->refusal);
        if (b->refusal.error == MUSTER_EDENIED || b->refusal.error == MUSTER_EBUSY)
            audit_refused(b, b->refusal.error, b->refusal.why);
        apply_refusal(b, b->from.side, b->from.route, &b->refusal);
    }
    blob_unref(frame);
}

static bool may_read(const struct broker *b, enum side side)
{
    return !b->stopping && b->exit_code == EXIT_NOT_YET &&
           (side != SIDE_CLIENT || core_frontend_open(b->core));
}

static void read_side(struct broker *b, enum side side)
{
    uint64_t until_us = 0;
    struct blob *frame;
    b->from.side = side;
    for (uint32_t i = 0; i < MESSAGES_PER_TURN && may_read(b, side); i++) {
        if (i % CLOCK_EVERY == 0) {
            uint64_t now_us = clock_us();
            if (i == 0)
                until_us = now_us + SOCKET_TURN_US;
            else if (now_us >= until_us)
                return;
        }
        if (!router_receive(b->sides[side], &b->from.route, &b->from.key, &frame))
            return;
        connections_on_message(b);
        take_frame(b, frame);
    }
}

/* ---- the store ---- */

static void read_store(struct broker *b)
{
    struct batch *batch = store_thread_take(b->store);
    while (batch) {
        struct batch *next = batch->next;
        struct event event = {.type = EV_STORED, .stored = {.batch = batch}};
        batch->next = NULL;
        b->evicted += batch->evicted;
        warn_if_retention_cut(b, &batch->history_cut);
        if (batch->miscount.len)
            log_write(LEVEL_ERROR, MISCOUNT_TEXT,
                      LOG_FIELDS({.key = "count", .text = batch->miscount}));
        loop_step(b, &event);
        batch = next;
    }
    broker_stop_if_store_failed(b);
}

/* ---- the feed ---- */

void loop_watch(struct broker *b)
{
    uint32_t topics = feed_watched(b->feed) | sql_views_watched_topics(b->sql_views);
    struct event event = {.type = EV_WATCH, .watch = {.topics = topics}};
    loop_step(b, &event);
}

/* The core is informed about subscriptions before the subscriber gets its answer. */
static void read_feed(struct broker *b)
{
    uint32_t before = feed_watched(b->feed);
    feed_read(b->feed, MESSAGES_PER_TURN);
    if (feed_watched(b->feed) != before)
        loop_watch(b);
    feed_answer(b->feed, b->now_ms);
}

static uint64_t feed_deadline(const struct broker *b)
{
    if (feed_pending(b->feed))
        return feed_flushed_ms(b->feed) + FEED_GATHER_MS;
    return feed_has_watchers(b->feed) ? b->second_ms + SECOND_MS : UINT64_MAX;
}

/* Every second, for those who are watching: requests the figures from the core, which sends the
 * answer to route 0, and sends the beat. */
static void tell_second(struct broker *b)
{
    if (!feed_has_watchers(b->feed) || b->now_ms < b->second_ms + SECOND_MS)
        return;
    b->second_ms = b->now_ms;
    if (feed_watches(b->feed, "broker.stats"))
        step_plain(b, EV_STATS);
    feed_beat(b->feed, b->now_ms);
}

static void flush_feed(struct broker *b)
{
    if (feed_pending(b->feed) && b->now_ms >= feed_flushed_ms(b->feed) + FEED_GATHER_MS)
        feed_flush(b->feed, b->now_ms);
}

/* ---- jobs in SQL ---- */

static void take_sql_submit(struct broker *b, struct intake_frame given)
{
    static struct principal database = {.name = "", .roles = (1u << ROLE_COUNT) - 1};
    const struct sender from = {.side = SIDE_CLIENT, .key = &database};
    struct event event;
    if (!given.frame)
        return;
    if (translate(&b->translator, &from, given.frame, &event, &b->refusal) == 0) {
        event.submit.number = given.number;
        event.submit.rows = given.rows;
        loop_step(b, &event);
    } else {
        drops_count(b, SIDE_CLIENT, &b->refusal);
        intake_on_invalid(b->intake, given.number, &b->refusal);
    }
    blob_unref(given.frame);
}

static void read_intake(struct broker *b)
{
    uint64_t key_rate = b->translator.key_rate;
    uint32_t count = intake_poll_pending_submits(b->intake);
    b->translator.key_rate = 0; /* the limit is for clients */
    for (uint32_t i = 0; i < count; i++)
        take_sql_submit(b, intake_get_submit_unless_withheld(b->intake, i));
    b->translator.key_rate = key_rate;
}

static void update_sql_views(struct broker *b)
{
    uint32_t before = sql_views_watched_topics(b->sql_views);
    bool asks = sql_views_poll_query_due(b);
    if (sql_views_watched_topics(b->sql_views) != before)
        loop_watch(b);
    if (asks) {
        struct event event = sql_views_next_query(b->sql_views);
        loop_step(b, &event);
    }
}

/* ---- turns ---- */

/* Whether everything that was read is durable and acknowledged, or it takes too long. */
static bool is_drained(const struct broker *b)
{
    bool idle = store_thread_in_flight(b->store) == 0 && !core_wants_turn(b->core) &&
                !core_delays_ends(b->core) && !backup_task_runs(b->backup);
    return idle || b->now_ms >= b->stop_ms;
}

static void prepare_poll(struct broker *b, zmq_pollitem_t items[POLL_COUNT])
{
    items[POLL_SIGNAL] = (zmq_pollitem_t){.fd = b->signal_fd, .events = ZMQ_POLLIN};
    items[POLL_STORE] = (zmq_pollitem_t){.fd = store_thread_fd(b->store), .events = ZMQ_POLLIN};
    items[POLL_BACKUP] = (zmq_pollitem_t){.fd = backup_task_fd(b->backup), .events = ZMQ_POLLIN};
    items[POLL_INTAKE] = (zmq_pollitem_t){.fd = intake_fd(b->intake)};
    items[POLL_SQL_VIEWS] =
        (zmq_pollitem_t){.fd = sql_views_fd(b->sql_views), .events = ZMQ_POLLIN};
    items[POLL_ZAP] = b->zap ? (zmq_pollitem_t){.socket = zap_socket(b->zap), .events = ZMQ_POLLIN}
                             : (zmq_pollitem_t){.fd = -1};
    items[POLL_FEED] = (zmq_pollitem_t){.fd = -1, .events = ZMQ_POLLIN};
    items[POLL_BACKEND] = (zmq_pollitem_t){.socket = router_socket(b->sides[SIDE_WORKER])};
    items[POLL_FRONTEND] = (zmq_pollitem_t){.socket = router_socket(b->sides[SIDE_CLIENT])};
}

static uint64_t sooner(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static long poll_timeout(const struct broker *b)
{
    uint64_t deadline = sooner(core_next_deadline(b->core), feed_deadline(b));
    deadline = sooner(deadline, notify_deadline());
    deadline = sooner(deadline, drops_deadline(b));
    deadline = sooner(deadline, backup_task_deadline(b->backup));
    deadline = sooner(deadline, resources_deadline(b));
    deadline = sooner(deadline, admission_deadline(b));
    deadline = sooner(deadline, sql_views_deadline(b->sql_views));
    deadline = sooner(deadline, b->stopping ? b->stop_ms : b->handover_ms);
    for (enum side side = 0; side < SIDE_COUNT; side++)
        if (may_read(b, side))
            deadline = sooner(deadline, connections_deadline(b, side));
    if (b->serving.until_ms != SERVING_ALWAYS)
        deadline = sooner(deadline, b->now_ms + SECOND_MS);
    if (core_wants_turn(b->core))
        return 0; /* the last turn's actions have caused more work */
    if (deadline == UINT64_MAX)
        return -1;
    if (deadline <= b->now_ms)
        return 0;
    return deadline - b->now_ms < 3600000 ? (long)(deadline - b->now_ms) : 3600000;
}

static void wait(struct broker *b, zmq_pollitem_t items[POLL_COUNT])
{
    items[POLL_FEED].socket = feed_socket(b->feed); /* a reload creates a new one */
    items[POLL_BACKEND].events = may_read(b, SIDE_WORKER) ? ZMQ_POLLIN : 0;
    items[POLL_FRONTEND].events = may_read(b, SIDE_CLIENT) ? ZMQ_POLLIN : 0;
    items[POLL_INTAKE].events = items[POLL_FRONTEND].events;
    if (transport_poll(items, POLL_COUNT, poll_timeout(b)) < 0) {
        for (int i = 0; i < POLL_COUNT; i++)
            items[i].revents = 0; /* EINTR: a turn without messages */
    }
    broker_read_clocks(b);
}

static enum probe_state current_probe_state(const struct broker *b)
{
    if (b->serving.hangs)
        return PROBE_HANGS;
    return outage_reason(b) ? PROBE_WAITING : PROBE_SERVING;
}

/* While the store has work, only its own progress counts for the watchdog. */
static void report_liveness(struct broker *b)
{
    probe_record_heartbeat(b->config->data, current_probe_state(b), b->now_ms);
    if (store_thread_in_flight(b->store) == 0)
        serving_note_progress(&b->serving);
}

static void turn(struct broker *b, zmq_pollitem_t items[POLL_COUNT])
{
    if (items[POLL_SIGNAL].revents)
        broker_handle_signals(b);
    if (b->reload_wanted)
        admission_reload(b);
    if (items[POLL_STORE].revents)
        read_store(b);
    if (items[POLL_INTAKE].revents)
        read_intake(b);
    if (items[POLL_ZAP].revents)
        zap_serve(b->zap, HANDSHAKES_PER_TURN, b->full);
    if (items[POLL_FEED].revents || !feed_socket(b->feed))
        read_feed(b);
    if (items[POLL_BACKEND].revents)
        read_side(b, SIDE_WORKER);
    if (items[POLL_FRONTEND].revents)
        read_side(b, SIDE_CLIENT);
    for (enum side side = 0; side < SIDE_COUNT; side++)
        if (may_read(b, side))
            connections_check(b, side);
    /* after the messages, since what peers sent in time counts before they are judged */
    if (b->now_ms >= core_next_deadline(b->core))
        step_plain(b, EV_TICK);
    backup_task_turn(b);
    outage_update_and_log(b);
    slow_store_check(b);
    tell_second(b);
    resources_look(b);
    admission_open_feed(b);
    update_sql_views(b);
    if (core_wants_turn(b->core))
        step_plain(b, EV_TURN);
    flush_feed(b);
    drops_report(b);
    report_liveness(b);
    standby_watch_check(b);
    warn_if_inbox_late(b);
    if (!b->stopping && b->now_ms >= b->handover_ms)
        broker_begin_shutdown(b, EXIT_HANDOVER);
}

int loop_run(struct broker *b)
{
    zmq_pollitem_t items[POLL_COUNT];
    uint64_t slept_ms = clock_slept_ms();
    prepare_poll(b, items);
    broker_read_clocks(b);
    while (b->exit_code == EXIT_NOT_YET) {
        wait(b, items);
        if (!fence_wait_for_lease(b))
            break;
        look_at_sleep(b, &slept_ms);
        turn(b, items);
        if (b->stopping)
            backup_task_stop(b->backup);
        if (b->stopping && b->exit_code == EXIT_NOT_YET && is_drained(b))
            b->exit_code = b->stop_status;
    }
    feed_flush(b->feed, b->now_ms);
    return b->exit_code;
}
