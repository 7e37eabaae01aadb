/* harness.c: the core's world in virtual time. */
#include "tests/lib/harness.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/store/inner.h"
#include "tests/lib/schedule_text.h"
#include "tests/lib/store_mem.h"

#define START_MS   1000
#define IDLE_TURNS 10000 /* how often the core may ask to be woken at a time that has passed */

static void check(int error, const char *what, const char *why)
{
    if (!error)
        return;
    fprintf(stderr, "harness: %s: %s: %s\n", what, err_code(error), why);
    abort();
}

/* For errors that end a broker. Returns false after one. */
static bool survives(struct harness *h, int error, const char *what, const char *why)
{
    if (!error)
        return true;
    if (!h->hooks->failed)
        check(error, what, why);
    h->down = true;
    h->hooks->failed(h->ctx, error, why);
    return false;
}

/* Schedule definitions are stored in this test library's own format. */
static void read_defs(struct harness *h)
{
    h->defs = calloc(h->boot.schedule_count + 1, sizeof *h->defs);
    check(h->defs ? 0 : MUSTER_ENOMEM, "calloc", "");
    for (uint32_t i = 0; i < h->boot.schedule_count; i++) {
        struct boot_schedule *from = &h->boot.schedules[i];
        check(schedule_text_read(from->definition, &h->defs[i]) ? 0 : MUSTER_EINVAL, "a definition",
              "it is not as it was put");
        from->def = &h->defs[i];
    }
}

static void boot(struct harness *h)
{
    char why[256] = "";
    if (!survives(h, store_boot(h->store, &h->boot, why, sizeof why), "store_boot", why))
        return;
    read_defs(h);
    h->core = core_new(&h->options);
    if (!survives(h, h->core ? 0 : MUSTER_ENOMEM, "core_new", "out of memory"))
        return;
    struct event e = {.type = EV_BOOT, .boot = {.boot = &h->boot}};
    harness_step(h, &e);
}

void harness_start(struct harness *h, const struct core_options *options,
                   const struct harness_hooks *hooks, void *ctx)
{
    struct store_options store = STORE_OPTIONS_DEFAULT;
    store.parked_age_ms = 180ull * 86400000; /* so that traces can let parked jobs age */
    store.retain_age_ms = 3600000;           /* so that tests see finished jobs go */
    *h = (struct harness){.options = *options, .hooks = hooks, .ctx = ctx};
    h->options.ignored = hooks->ignored;
    h->options.ctx = ctx;
    h->now_ms = START_MS;
    h->wall_offset = (int64_t)HARNESS_START_WALL_MS - START_MS;
    store.now_ms = harness_wall_ms(h);
    if (hooks->store)
        hooks->store(ctx, &store);
    check(store_open_mem(&h->store, &store), "store_open_mem", "");
    boot(h);
}

static void kill_core(struct harness *h)
{
    core_destroy(&h->core);
    boot_free(&h->boot);
    free(h->defs);
    h->defs = NULL;
    h->queued_count = h->durable_count = 0;
}

void harness_stop(struct harness *h)
{
    kill_core(h);
    store_close(&h->store);
}

/* A store that has failed is of no more use. */
static void reopen_store(struct harness *h)
{
    char why[256] = "";
    struct store_options options = h->store->options;
    struct engine *engine = store_detach(&h->store);
    check(store_open_engine(&h->store, engine, &options, why, sizeof why), "opening again", why);
}

void harness_crash(struct harness *h)
{
    kill_core(h);
    if (h->down)
        reopen_store(h);
    h->down = false;
    boot(h);
}

static void carry_out(struct harness *h, const struct action *a)
{
    if (a->type == ACT_STORE) {
        if (h->queued_count == HARNESS_BATCHES)
            check(MUSTER_EFULL, "the core has too many batches on their way", "");
        h->queued[h->queued_count++] = a->batch;
        if (h->hooks->sealed)
            h->hooks->sealed(h->ctx, a->batch);
        return;
    }
    if (a->type == ACT_FATAL && !survives(h, a->failure.error, "the core", a->failure.text))
        return;
    if (h->hooks->action)
        h->hooks->action(h->ctx, a);
    if (a->type == ACT_JOBS)
        core_sent(h->core, a, h->hooks->jobs ? h->hooks->jobs(h->ctx, a) : true);
}

void harness_step(struct harness *h, struct event *event)
{
    if (h->down)
        return;
    event->now_ms = h->now_ms;
    event->wall_ms = harness_wall_ms(h);
    core_step(h->core, event);
    uint32_t count;
    /* call this again each time, because core_sent() may add actions */
    for (uint32_t i = 0; core_actions(h->core, &count), i < count; i++) {
        struct action a = core_actions(h->core, &count)[i];
        carry_out(h, &a);
    }
    if (h->hooks->stepped && !h->down)
        h->hooks->stepped(h->ctx, event);
}

void harness_plain(struct harness *h, enum event_type type)
{
    struct event e = {.type = type};
    harness_step(h, &e);
}

static void answer(struct broker *b, const struct action *a)
{
    (void)b;
    (void)a;
}

void harness_ask(struct harness *h, route_t route, uint64_t request, const struct op *read)
{
    struct event e = {.type = EV_ASK, .route = route, .request = request};
    e.ask.answer = answer;
    e.ask.read = read;
    harness_step(h, &e);
}

void harness_turn(struct harness *h)
{
    if (h->down)
        return;
    if (h->now_ms >= core_next_deadline(h->core))
        harness_plain(h, EV_TICK);
    if (core_wants_turn(h->core))
        harness_plain(h, EV_TURN);
}

void harness_commit(struct harness *h, uint32_t count)
{
    char why[256] = "";
    if (count > h->queued_count)
        count = h->queued_count;
    if (count == 0 || h->down)
        return;
    if (h->hooks->committing)
        for (uint32_t i = 0; i < count; i++)
            h->hooks->committing(h->ctx, h->queued[i]);
    if (!survives(h, store_commit(h->store, h->queued, count, why, sizeof why), "the store", why))
        return;
    for (uint32_t i = 0; i < count; i++) {
        h->queued[i]->commit_us = 0; /* time is virtual, and the core adapts to this */
        h->durable[h->durable_count++] = h->queued[i];
        if (h->hooks->committed)
            h->hooks->committed(h->ctx, h->queued[i]);
    }
    h->queued_count -= count;
    memmove(h->queued, h->queued + count, h->queued_count * sizeof h->queued[0]);
}

bool harness_deliver(struct harness *h)
{
    if (h->durable_count == 0)
        return false;
    struct event e = {.type = EV_STORED, .stored = {.batch = h->durable[0]}};
    h->durable_count--;
    memmove(h->durable, h->durable + 1, h->durable_count * sizeof h->durable[0]);
    harness_step(h, &e);
    return true;
}

void harness_settle(struct harness *h)
{
    harness_turn(h);
    while (!h->down && (h->queued_count > 0 || h->durable_count > 0)) {
        harness_commit(h, h->queued_count);
        while (harness_deliver(h))
            ;
        harness_turn(h);
    }
}

void harness_advance(struct harness *h, uint64_t ms, bool settle)
{
    uint64_t until = h->now_ms + ms;
    for (uint32_t idle = 0; !h->down;) {
        uint64_t next = core_next_deadline(h->core);
        idle = next > h->now_ms ? 0 : idle + 1;
        if (idle == IDLE_TURNS)
            check(MUSTER_ETIMEOUT, "the core asks again and again for a time that is over", "");
        bool last = next > until;
        if (last)
            h->now_ms = until;
        else if (next > h->now_ms)
            h->now_ms = next;
        harness_turn(h);
        if (settle)
            harness_settle(h);
        if (last)
            return;
    }
}
