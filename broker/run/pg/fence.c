/* fence.c: while the database cannot be used, a SUBMIT is answered with BUSY, and a question about
 * the broker's state with that state. For anything else, the client is asked for a new HELLO, which
 * is then refused, so that it tries the broker's other addresses. No message is kept. */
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

#define RETRY_MS     1000
#define FRAMES_MAX   256 /* before it is checked again who serves */
#define REPLY_BYTES  65536
#define SILENT_MS    20   /* between two checks of which broker serves */
#define BLINK_MS     1000 /* a shorter silence needs no explanation */
#define SUSPENDED_MS 1000 /* if one check takes this long, the process was suspended */

struct greeting {
    route_t route;
    uint64_t request;
};

struct fence {
    struct msg msg; /* the last one received */
    struct buf frame, body;
    /* Refused in the next call: a client asks for the state right after its HELLO, and would leave
     * before it gets the answer. */
    struct greeting greetings[FRAMES_MAX];
    uint32_t greeting_count;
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

static void tell(struct broker *b, route_t route, const struct msg *msg)
{
    struct buf *frame = &b->fence->frame;
    buf_reset(frame);
    if (wire_encode(frame, msg) == 0)
        (void)router_send(b->sides[SIDE_CLIENT], route, buf_slice(frame));
}

static void put_off_submit(struct broker *b, route_t route)
{
    const struct msg *m = &b->fence->msg;
    drops_put_off(b, MUSTER_EBUSY);
    tell(b, route,
         &(struct msg){.type = MSG_BUSY,
                       .request = m->request,
                       .busy = {.number = m->submit.number,
                                .reason = slice_str(err_code(MUSTER_EBUSY)),
                                .retry_ms = RETRY_MS,
                                .text = slice_str(b->outage.reason)}});
}

static void put_off_greetings(struct broker *b)
{
    struct fence *f = b->fence;
    for (uint32_t i = 0; i < f->greeting_count; i++)
        tell(b, f->greetings[i].route,
             &(struct msg){.type = MSG_ERROR,
                           .request = f->greetings[i].request,
                           .error = {.code = slice_str(err_code(MUSTER_EBUSY)),
                                     .text = slice_str(b->outage.reason)}});
    f->greeting_count = 0;
}

static void tell_state(struct broker *b, route_t route)
{
    struct buf *body = &b->fence->body;
    buf_reset(body);
    reply_stats(body, b, NULL, 0);
    if (!body->error)
        tell(b, route,
             &(struct msg){.type = MSG_REPLY,
                           .request = b->fence->msg.request,
                           .reply = {.body = buf_slice(body)}});
}

static void answer(struct broker *b, route_t route)
{
    struct fence *f = b->fence;
    switch (f->msg.type) {
    case MSG_SUBMIT:
        put_off_submit(b, route);
        break;
    case MSG_STATS:
        tell_state(b, route);
        break;
    case MSG_HELLO:
        f->greetings[f->greeting_count++] = (struct greeting){route, f->msg.request};
        break;
    case MSG_GOODBYE:
        break;
    default:
        tell(b, route, &(struct msg){.type = MSG_UNKNOWN});
    }
}

static bool decode(struct broker *b, const struct blob *frame)
{
    char why[WHY_BYTES];
    return wire_decode(frame->bytes, &b->fence->msg, why, sizeof why) == 0;
}

bool fence_takes(struct broker *b, struct blob *frame)
{
    if (!b->outage.told || b->from.side != SIDE_CLIENT || !b->from.key || !decode(b, frame) ||
        b->fence->msg.type != MSG_SUBMIT)
        return false;
    put_off_submit(b, b->from.route);
    return true;
}

/* Peers that have just come are let in: they may ask how the broker is. The message or action that
 * is being handled keeps its data. */
static void answer_clients(struct broker *b)
{
    struct principal *key;
    struct blob *frame;
    route_t route;
    if (b->zap)
        zap_serve(b->zap, HANDSHAKES_PER_TURN, b->full);
    outage_look(b);
    put_off_greetings(b);
    for (int i = 0; i < FRAMES_MAX; i++) {
        if (!router_receive(b->sides[SIDE_CLIENT], &route, &key, &frame))
            return;
        if (key && key->roles && decode(b, frame))
            answer(b, route);
        blob_unref(frame);
    }
}

/* ---- waiting ---- */

bool fence_may_send(struct broker *b)
{
    struct pollfd signals = {.fd = b->signal_fd, .events = POLLIN};
    if (serving_now(&b->serving))
        return true;
    uint64_t since_ms = clock_ms();
    while (!serving_now(&b->serving) && b->exit_code == EXIT_NOT_YET) {
        uint64_t before_ms = clock_ms();
        if (poll(&signals, 1, SILENT_MS) > 0)
            broker_read_signals(b);
        if (clock_ms() - since_ms > BLINK_MS)
            answer_clients(b);
        broker_check_store(b);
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
        probe_alive(b->config->data, PROBE_WAITING, b->now_ms);
    }
    return serving_now(&b->serving);
}
