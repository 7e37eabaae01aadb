/* link.c: carries out the requests of the session's state machine, with the socket and the pool. */
#include "worker/lib/link.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "proto/base/err.h"
#include "proto/base/os/clock.h"
#include "proto/wire/wire.h"
#include "worker/lib/handler/live_log.h"
#include "worker/lib/worker.h"

#define READ_MAX       64u  /* messages per turn */
#define GOODBYE_MS     1000 /* time for sending the last messages */
#define SEND_MAX_BYTES (1u << 30)

/* ---- requests of the state machine ---- */

static void on_open(void *ctx)
{
    struct link *l = ctx;

    conn_open(&l->conn, clock_ms());
}

static void on_close(void *ctx, bool linger)
{
    struct link *l = ctx;

    conn_close(&l->conn, linger ? GOODBYE_MS : 0);
}

static void on_send(void *ctx, const struct msg *m)
{
    struct link *l = ctx;

    buf_reset(&l->out);
    if (!wire_encode(&l->out, m))
        (void)conn_send(&l->conn, buf_slice(&l->out)); /* if lost, it is sent again after a HELLO */
}

static uint64_t on_lease_clock_us(void *ctx)
{
    (void)ctx;
    return clock_boot_us();
}

static void frame_free(void *frame)
{
    zmq_msg_close(frame);
    free(frame);
}

static void on_keep_frame(void *ctx, struct job_bundle *bundle)
{
    struct link *l = ctx;

    bundle->frame = l->frame;
    bundle->release = frame_free;
    l->frame = NULL;
}

static void on_start(void *ctx, struct job_bundle *bundle)
{
    struct link *l = ctx;

    bundle->owner = l;
    bundle->result_max = l->core.max_payload;
    for (uint32_t i = 0; i < bundle->lane_count; i++)
        bundle->lanes[i].handler = worker_handler(l->worker, bundle->lanes[i].kind);
    l->worker->pool->ops->submit(l->worker->pool, bundle);
}

static void on_stop(void *ctx, struct job *job)
{
    struct link *l = ctx;

    l->worker->pool->ops->stop(l->worker->pool, job);
}

static void on_read_log(void *ctx, const struct job *job, size_t max, uint64_t *offset,
                        struct buf *out)
{
    struct live_log *log = pool_log(job);

    (void)ctx;
    if (log)
        live_log_read(log, job, max, offset, out);
}

static void on_stored(void *ctx, uint64_t id, uint32_t run)
{
    struct link *l = ctx;

    if (l->who.awaits_acks)
        l->worker->pool->ops->stored(l->worker->pool, id, run);
}

static void on_ready(void *ctx)
{
    struct link *l = ctx;
    struct worker *w = l->worker;

    l->served = true;
    l->failures = 0;
    if (w->on_ready)
        w->on_ready(w->user, w->name, w->session_text, w->who.slots);
}

static void on_note(void *ctx, bool trouble, const char *text)
{
    struct link *l = ctx;
    struct worker *w = l->worker;
    char line[1024];

    if (!w->on_log)
        return;
    if (!trouble && l->failures > 1)
        snprintf(line, sizeof line, "connected to %s after %" PRIu64 " failed attempts",
                 l->conn.endpoint, l->failures);
    else if (!trouble)
        snprintf(line, sizeof line, "connected to %s", l->conn.endpoint);
    else if (l->core.state == LINK_SERVING)
        snprintf(line, sizeof line, "%s: %s", l->conn.endpoint, text);
    else if (l->served)
        snprintf(line, sizeof line, "lost the connection to %s, trying again: %s", l->conn.endpoint,
                 text);
    else
        snprintf(line, sizeof line, "not connected to %s yet, trying again: %s", l->conn.endpoint,
                 text);
    w->on_log(w->user, trouble, line);
}

static const struct worker_core_ops ops = {
    .open = on_open,
    .close = on_close,
    .send = on_send,
    .lease_clock_us = on_lease_clock_us,
    .keep_frame = on_keep_frame,
    .start = on_start,
    .stop = on_stop,
    .read_log = on_read_log,
    .ready = on_ready,
    .note = on_note,
};

/* ---- the link ---- */

/* Two endpoints may lead to the same broker, which would take a session's jobs back when it comes
 * by another link. The last byte is not in session_text. */
void link_init(struct link *l, struct worker *w, void *zmq, uint32_t index, uint64_t seed)
{
    memset(l, 0, sizeof *l);
    l->worker = w;
    l->who = w->who;
    l->who.session[SESSION_ID_BYTES - 1] += (uint8_t)index;
    worker_core_init(&l->core, &l->who, &ops, l, seed);
    l->core.results.on_stored = on_stored;
    l->core.results.ctx = l;
    buf_init(&l->out, SEND_MAX_BYTES);
    conn_init(&l->conn, zmq, ZMQ_DEALER, w->brokers.list[index], w->secured ? &w->curve : NULL);
}

void link_fini(struct link *l)
{
    worker_core_fini(&l->core);
    conn_fini(&l->conn, 0);
    buf_fini(&l->out);
    if (l->frame)
        frame_free(l->frame);
}

/* If a message has more than one frame, all of them are dropped: it is returned as a frame of 0
 * bytes, which cannot be decoded. */
static bool receive(void *socket, zmq_msg_t *frame)
{
    bool several = false;

    if (!socket || zmq_msg_recv(frame, socket, ZMQ_DONTWAIT) < 0)
        return false;
    while (zmq_msg_more(frame)) {
        several = true;
        if (zmq_msg_recv(frame, socket, ZMQ_DONTWAIT) < 0)
            return false;
    }
    if (several) {
        zmq_msg_close(frame);
        zmq_msg_init(frame);
    }
    return true;
}

static bool next_frame(struct link *l)
{
    if (!l->frame) {
        l->frame = malloc(sizeof *l->frame);
        if (!l->frame)
            return false;
        zmq_msg_init(l->frame);
    }
    return receive(l->conn.socket, l->frame);
}

static void take_frame(struct link *l, uint64_t now)
{
    char why[160], text[256];
    struct msg m;
    int err =
        wire_decode(slice_of(zmq_msg_data(l->frame), zmq_msg_size(l->frame)), &m, why, sizeof why);

    if (err == 0) {
        worker_core_message(&l->core, &m, now);
    } else if (err != MUSTER_EUNKNOWN_TYPE) { /* a newer broker may send unknown types */
        snprintf(text, sizeof text, "received a malformed message: %s", why);
        worker_core_lost(&l->core, text, now);
    }
}

static void take_news(struct link *l, enum conn_event news, uint64_t now)
{
    if (news == CONN_UP) {
        worker_core_connected(&l->core, now);
        return;
    }
    l->failures++;
    worker_core_lost(&l->core, l->conn.why, now);
    if (l->conn.trouble == CONN_DNS_FAILED)
        worker_core_hurry(&l->core, now);
}

bool link_read(struct link *l, uint64_t now)
{
    enum conn_event news;

    for (uint32_t i = 0; i < READ_MAX; i++) {
        if (!next_frame(l)) {
            /* After reading, because what arrived before the connection broke still counts. */
            while ((news = conn_step(&l->conn, now)) != CONN_NOTHING)
                take_news(l, news, now);
            if (inflow_is_arriving(&l->conn.inflow, now))
                worker_core_receiving(&l->core, now);
            if (inflow_is_overdue(&l->conn.inflow, now))
                worker_core_lost(&l->core,
                                 "a message is taking too long to arrive; use a faster network "
                                 "link or smaller job args",
                                 now);
            return false;
        }
        inflow_on_message(&l->conn.inflow, now);
        take_frame(l, now);
    }
    return true;
}

uint64_t link_due(const struct link *l)
{
    uint64_t session = worker_core_deadline(&l->core), connection = conn_deadline(&l->conn);

    return session < connection ? session : connection;
}
