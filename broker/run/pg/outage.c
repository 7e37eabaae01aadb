/* outage.c: while the database cannot be used, a SUBMIT is answered with BUSY, and a question about
 * the broker's state with that state. For anything else, the client is asked for a new HELLO, which
 * is then refused, so that it tries the broker's other addresses. No message is kept. */
#include "broker/run/pg/outage.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/run/drops.h"
#include "broker/run/log.h"
#include "broker/run/out/reply.h"
#include "proto/wire/wire.h"

#define TOLD_MS     1000 /* shorter interruptions are not reported */
#define RETRY_MS    1000
#define FRAMES_MAX  256 /* before it is checked again who serves */
#define REPLY_BYTES 65536

struct greeting {
    route_t route;
    uint64_t request;
};

struct outage {
    bool told;        /* the problem has been reported */
    uint64_t over_ms; /* when the last one ended */
    char reason[SERVING_WHY_BYTES + 64];
    struct msg msg; /* the last one received */
    struct buf frame, body;
    /* Refused in the next call: a client asks for the state right after its HELLO, and would leave
     * before it gets the answer. */
    struct greeting greetings[FRAMES_MAX];
    uint32_t greeting_count;
};

struct outage *outage_new(void)
{
    struct outage *a = calloc(1, sizeof *a);
    if (a) {
        buf_init(&a->frame, REPLY_BYTES);
        buf_init(&a->body, REPLY_BYTES);
    }
    return a;
}

void outage_free(struct outage *a)
{
    if (!a)
        return;
    buf_fini(&a->frame);
    buf_fini(&a->body);
    free(a);
}

/* ---- what is wrong ---- */

void outage_look(struct broker *b)
{
    struct outage *a = b->outage;
    char why[SERVING_WHY_BYTES] = "";
    uint64_t ms = serving_trouble(&b->serving, why);
    bool wrong = ms >= TOLD_MS;
    if (wrong)
        snprintf(a->reason, sizeof a->reason, "nothing can be stored for %llu s: %s",
                 (unsigned long long)ms / 1000, why);
    if (wrong && !a->told)
        log_write(LEVEL_WARN, "the database cannot be used: the broker waits for it",
                  LOG_FIELDS(log_text("reason", why)));
    if (!wrong && a->told) {
        log_write(LEVEL_INFO, "the database can be used again", LOG_NO_FIELDS);
        a->over_ms = clock_ms();
    }
    a->told = wrong;
}

const char *outage_reason(const struct broker *b)
{
    return b->outage->told ? b->outage->reason : NULL;
}

uint64_t outage_over_ms(const struct broker *b)
{
    return b->outage->told ? 0 : clock_ms() - b->outage->over_ms;
}

/* ---- answers ---- */

static void tell(struct broker *b, route_t route, const struct msg *msg)
{
    struct buf *frame = &b->outage->frame;
    buf_reset(frame);
    if (wire_encode(frame, msg) == 0)
        (void)router_send(b->sides[SIDE_CLIENT], route, buf_slice(frame));
}

static void put_off_submit(struct broker *b, route_t route)
{
    const struct msg *m = &b->outage->msg;
    drops_put_off(b, MUSTER_EBUSY);
    tell(b, route,
         &(struct msg){.type = MSG_BUSY,
                       .request = m->request,
                       .busy = {.number = m->submit.number,
                                .reason = slice_str(err_code(MUSTER_EBUSY)),
                                .retry_ms = RETRY_MS,
                                .text = slice_str(b->outage->reason)}});
}

static void put_off_greetings(struct broker *b)
{
    struct outage *a = b->outage;
    for (uint32_t i = 0; i < a->greeting_count; i++)
        tell(b, a->greetings[i].route,
             &(struct msg){.type = MSG_ERROR,
                           .request = a->greetings[i].request,
                           .error = {.code = slice_str(err_code(MUSTER_EBUSY)),
                                     .text = slice_str(a->reason)}});
    a->greeting_count = 0;
}

static void tell_state(struct broker *b, route_t route)
{
    struct buf *body = &b->outage->body;
    buf_reset(body);
    reply_stats(body, b, NULL, 0);
    if (!body->error)
        tell(b, route,
             &(struct msg){.type = MSG_REPLY,
                           .request = b->outage->msg.request,
                           .reply = {.body = buf_slice(body)}});
}

static void answer(struct broker *b, route_t route)
{
    struct outage *a = b->outage;
    switch (a->msg.type) {
    case MSG_SUBMIT:
        put_off_submit(b, route);
        break;
    case MSG_STATS:
        tell_state(b, route);
        break;
    case MSG_HELLO:
        a->greetings[a->greeting_count++] = (struct greeting){route, a->msg.request};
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
    return wire_decode(frame->bytes, &b->outage->msg, why, sizeof why) == 0;
}

bool outage_takes(struct broker *b, struct blob *frame)
{
    if (!b->outage->told || b->from.side != SIDE_CLIENT || !b->from.key || !decode(b, frame) ||
        b->outage->msg.type != MSG_SUBMIT)
        return false;
    put_off_submit(b, b->from.route);
    return true;
}

void outage_answer(struct broker *b)
{
    struct principal *key;
    struct blob *frame;
    route_t route;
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
