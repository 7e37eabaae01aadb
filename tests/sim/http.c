/* http.c: keeps each simulated HTTP request, and sends it through a random client again and again
 * until it is answered. */
#include "tests/sim/http.h"

#include <stdlib.h>

#include "proto/wire/wire.h"
#include "tests/sim/client.h"

struct pending {
    struct list link;
    uint64_t number, due_ms;
    struct buf frame;
    http_answer_fn *on_answer;
    void *sender;
};

static struct {
    struct process process;
    struct list pending;
    uint64_t sent;
} http;

static struct pending *pending_of(struct list *link)
{
    return CONTAINER_OF(link, struct pending, link);
}

static void pending_free(struct pending *r)
{
    list_remove(&r->link);
    buf_fini(&r->frame);
    free(r);
}

static void forward_and_schedule_retry(struct pending *r)
{
    struct process *client = world.clients[random_index(world.plan.clients)];
    char why[128];
    struct msg m;
    if (wire_decode(buf_slice(&r->frame), &m, why, sizeof why) != 0)
        fail_seed("simulator", "a request cannot be read: %s", why);
    /* An impatient sender repeats a request that is still on its way. */
    r->due_ms = world.now_ms + (chance(10) ? random_round_trip_ms() : 3 * world.plan.pace_ms);
    if (!process_is_awake(client))
        return;
    struct process *before = process_switch_to(client);
    client_forward_http(client, &m, r->number);
    process_switch_to(before);
}

static uint64_t run_turn(struct process *p)
{
    uint64_t next_ms = NEVER;
    (void)p;
    LIST_FOREACH (it, &http.pending) {
        if (pending_of(it)->due_ms <= world.now_ms)
            forward_and_schedule_retry(pending_of(it));
        next_ms = min_u64(next_ms, pending_of(it)->due_ms);
    }
    return next_ms;
}

void http_init(void)
{
    static const struct program program = {process_noop, run_turn, process_noop};
    list_init(&http.pending);
    http.sent = 0;
    process_start_after(world_add_process(&http.process, &program, "http", 0), 0);
}

void http_send(const struct msg *request, uint64_t delay_ms, http_answer_fn *on_answer,
               void *sender)
{
    struct pending *r = calloc_or_fail(sizeof *r);
    *r = (struct pending){.number = ++http.sent,
                          .due_ms = world.now_ms + delay_ms,
                          .on_answer = on_answer,
                          .sender = sender};
    buf_init(&r->frame, FRAME_OVERHEAD_BYTES);
    if (wire_encode(&r->frame, request) != 0)
        fail_seed("simulator", "a %s cannot be written", msg_type_name(request->type));
    list_push_back(&http.pending, &r->link);
    process_wake(&http.process, r->due_ms);
}

void http_cancel(const void *sender)
{
    LIST_FOREACH_SAFE (it, &http.pending) {
        if (pending_of(it)->sender == sender)
            pending_free(pending_of(it));
    }
}

void http_on_answer(uint64_t number, int error, struct slice body)
{
    LIST_FOREACH (it, &http.pending) {
        struct pending *r = pending_of(it);
        if (r->number != number)
            continue;
        if (!r->on_answer || r->on_answer(r->sender, error, body))
            pending_free(r);
        return;
    }
}

bool http_is_idle(void)
{
    return list_empty(&http.pending);
}
