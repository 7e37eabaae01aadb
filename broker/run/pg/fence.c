/* fence.c: answers clients while the database cannot be used. A SUBMIT gets BUSY, and STATS gets
 * the broker's state. For anything else, the client is asked for a new HELLO, which is then
 * refused, so that it tries the broker's other addresses. No message is kept. */
#include "broker/run/pg/fence.h"

#include <poll.h>
#include <stdlib.h>

#include "broker/net/zap.h"
#include "broker/run/drops.h"
#include "broker/run/log.h"
#include "broker/run/out/reply.h"
#include "broker/run/probe.h"
#include "proto/base/os/clock.h"
#include "proto/wire/wire.h"

#define RETRY_MS        1000
#define FRAMES_MAX      256 /* frames to read before checking again which broker serves */
#define REPLY_BYTES     65536
#define CHECK_MS        20   /* between two checks of which broker serves */
#define BRIEF_OUTAGE_MS 1000 /* clients get no answers during a shorter outage */
#define SUSPENDED_MS    1000 /* if one check takes this long, the process was suspended */

struct pending_hello {
    route_t route;
    uint64_t request;
};

struct fence {
    struct msg msg; /* the last one received */
    struct buf frame, body;
    /* These HELLOs are refused only in the next round: a client asks for STATS right after its
     * HELLO, and would leave before it gets that reply. */
    struct pending_hello hellos[FRAMES_MAX];
    uint32_t hello_count;
};

struct fence *fence_new(void)
{
    struct fence *f = calloc(1, sizeof *f);
    if (f) {
        buf_init(&f->frame, REPLY_BYTES);
        buf_init(&f->body, REPLY_BYTES);
    }
    return f;
}

void fence_free(struct fence *f)
{
    if (!f)
        return;
    buf_fini(&f->frame);
    buf_fini(&f->body);
    free(f);
}

/* ---- answers ---- */

static void send_to_client(struct broker *b, route_t route, const struct msg *msg)
{
    struct buf *frame = &b->fence->frame;
    buf_reset(frame);
    if (wire_encode(frame, msg) == 0)
        (void)router_send(b->sides[SIDE_CLIENT], route, buf_slice(frame));
}

static void reply_busy_to_submit(struct broker *b, route_t route)
{
    const struct msg *m = &b->fence->msg;
    drops_put_off(b, MUSTER_EBUSY);
    send_to_client(b, route,
                   &(struct msg){.type = MSG_BUSY,
                                 .request = m->request,
                                 .busy = {.number = m->submit.number,
                                          .reason = slice_str(err_code(MUSTER_EBUSY)),
                                          .retry_ms = RETRY_MS,
                                          .text = slice_str(b->outage.reason)}});
}

static void refuse_pending_hellos(struct broker *b)
{
    struct fence *f = b->fence;
    for (uint32_t i = 0; i < f->hello_count; i++)
        send_to_client(b, f->hellos[i].route,
                       &(struct msg){.type = MSG_ERROR,
                                     .request = f->hellos[i].request,
                                     .error = {.code = slice_str(err_code(MUSTER_EBUSY)),
                                               .text = slice_str(b->outage.reason)}});
    f->hello_count = 0;
}

static void reply_with_stats(struct broker *b, route_t route)
{
    struct buf *body = &b->fence->body;
    buf_reset(body);
    reply_stats(body, b, NULL, 0, false);
    if (!body->error)
        send_to_client(b, route,
                       &(struct msg){.type = MSG_REPLY,
                                     .request = b->fence->msg.request,
                                     .reply = {.body = buf_slice(body)}});
}

static void answer_during_outage(struct broker *b, route_t route)
{
    struct fence *f = b->fence;
    switch (f->msg.type) {
    case MSG_SUBMIT:
        reply_busy_to_submit(b, route);
        break;
    case MSG_STATS:
        reply_with_stats(b, route);
        break;
    case MSG_HELLO:
        f->hellos[f->hello_count++] = (struct pending_hello){route, f->msg.request};
        break;
    case MSG_GOODBYE:
        break;
    default:
        send_to_client(b, route, &(struct msg){.type = MSG_UNKNOWN});
    }
}

static bool decode_frame(struct broker *b, const struct blob *frame)
{
    char why[WHY_BYTES];
    return wire_decode(frame->bytes, &b->fence->msg, why, sizeof why) == 0;
}

bool fence_refuse_submit_in_outage(struct broker *b, struct blob *frame)
{
    if (!b->outage.reported || b->from.side != SIDE_CLIENT || !b->from.key)
        return false;
    bool decoded = decode_frame(b, frame);
    if (!decoded || b->fence->msg.type != MSG_SUBMIT)
        return false;
    reply_busy_to_submit(b, b->from.route);
    return true;
}

/* Also completes the handshakes of new peers, since they may ask for the broker's state. Uses the
 * fence's own buffers, because the loop may be in the middle of a message or action. */
static void answer_clients_while_fenced(struct broker *b)
{
    struct principal *key;
    struct blob *frame;
    route_t route;
    if (b->zap)
        zap_serve(b->zap, HANDSHAKES_PER_TURN, b->full);
    outage_update_and_log(b);
    refuse_pending_hellos(b);
    for (int i = 0; i < FRAMES_MAX; i++) {
        if (!router_receive(b->sides[SIDE_CLIENT], &route, &key, &frame))
            return;
        if (key && key->roles && decode_frame(b, frame))
            answer_during_outage(b, route);
        blob_unref(frame);
    }
}

/* ---- waiting ---- */

bool fence_wait_for_lease(struct broker *b)
{
    struct pollfd signals = {.fd = b->signal_fd, .events = POLLIN};
    if (serving_lease_is_valid(&b->serving))
        return true;
    uint64_t since_ms = clock_ms();
    while (!serving_lease_is_valid(&b->serving) && b->exit_code == EXIT_NOT_YET) {
        uint64_t before_ms = clock_ms();
        if (poll(&signals, 1, CHECK_MS) > 0)
            broker_handle_signals(b);
        if (clock_ms() - since_ms > BRIEF_OUTAGE_MS)
            answer_clients_while_fenced(b);
        broker_stop_if_store_failed(b);
        if (b->stopping) {
            b->exit_code = b->stop_status;
        } else if (b->serving.over) {
            log_write(LEVEL_WARN, b->serving.over,
                      LOG_FIELDS(log_number("shard", b->config->shard)));
            b->exit_code = EXIT_STORE;
        }
        broker_read_clocks(b);
        if (b->now_ms - before_ms < SUSPENDED_MS)
            b->waited_ms += b->now_ms - before_ms;
        probe_record_heartbeat(b->config->data, PROBE_WAITING, b->now_ms);
    }
    return serving_lease_is_valid(&b->serving);
}
