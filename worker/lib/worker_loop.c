/* worker_loop.c: muster_worker_run(), the thread that communicates with the brokers and the
 * pool. */
#include <errno.h>
#include <stdlib.h>
#include <sys/random.h>
#include <unistd.h>

#include "proto/base/err.h"
#include "proto/base/os/clock.h"
#include "proto/base/os/notify.h"
#include "proto/base/os/thread.h"
#include "proto/conn/transport.h"
#include "worker/lib/worker.h"

/* After the drain time, for handlers to end and results to be acknowledged. */
#define STOP_GRACE_MS 5000u
#define STOP_NOW_MS   1000u
#define LAST_ACKS_MS  25000u /* once the pool is gone, for its results to reach a broker */
#define STOP_RETRY_MS 50u    /* while stopping, also stop jobs that have just started */
#define POLL_MAX_MS   60000u
#define FIXED_ITEMS   2u

_Static_assert(FIXED_ITEMS + CONN_ITEMS * ENDPOINTS_MAX <= TRANSPORT_POLL_MAX, "all are polled");

/* ---- start and end ---- */

static int make_kinds(struct worker *w)
{
    w->kinds = calloc(w->handler_count, sizeof *w->kinds);
    if (!w->kinds)
        return MUSTER_ENOMEM;
    for (size_t i = 0; i < w->handler_count; i++)
        w->kinds[i] = slice_str(w->handlers[i].kind);
    w->who.kinds = w->kinds;
    w->who.kind_count = (uint32_t)w->handler_count;
    return 0;
}

/* The slots that are reserved for each broker. */
static uint32_t share_of(const struct worker *w)
{
    uint32_t count = (uint32_t)w->brokers.count;

    return (w->who.slots + count - 1) / count;
}

static int make_links(struct worker *w)
{
    uint32_t count = (uint32_t)w->brokers.count;

    w->links = calloc(count, sizeof *w->links);
    if (!w->links)
        return MUSTER_ENOMEM;
    for (uint32_t i = 0; i < count; i++) {
        uint64_t seed = clock_us();
        if (getrandom(&seed, sizeof seed, 0) < 0)
            seed ^= (uint64_t)getpid() << 32;
        link_init(&w->links[i], w, w->zmq, i, seed);
        w->links[i].core.share = share_of(w);
        if (w->pool->ops->offer)
            worker_core_postpone(&w->links[i].core);
    }
    w->link_count = count;
    return 0;
}

static int begin(struct worker *w)
{
    int err;

    w->stop_ms = w->give_up_ms = w->tell_ms = UINT64_MAX;
    w->zmq = transport_context();
    if (!w->zmq)
        return MUSTER_EIO;
    if (!w->pool &&
        ((err = make_kinds(w)) || (err = pool_new(w->who.slots, worker_run_job, &w->pool))))
        return err;
    return make_links(w);
}

static bool all_ended(const struct worker *w)
{
    for (size_t i = 0; i < w->link_count; i++)
        if (!worker_core_ended(&w->links[i].core))
            return false;
    return true;
}

/* ---- one turn ---- */

/* The time after `ms` milliseconds; UINT64_MAX: never. */
static uint64_t later(uint64_t now, uint64_t ms)
{
    return ms < UINT64_MAX - now ? now + ms : UINT64_MAX;
}

static void tell_wait(struct worker *w, uint64_t now)
{
    struct worker_wait wait = {.jobs = w->pool->ops->running(w->pool)};

    w->tell_ms = UINT64_MAX;
    if (now < w->stop_ms) {
        wait.left_ms = w->stop_ms - now;
        w->tell_ms = wait.left_ms < DRAIN_TELL_MS ? w->stop_ms : now + DRAIN_TELL_MS;
    }
    wait.kind_count = w->pool->ops->kinds(w->pool, wait.kinds, WAIT_KINDS);
    for (size_t i = 0; i < w->link_count; i++)
        if (w->links[i].core.state != LINK_SERVING)
            wait.results += w->links[i].core.results.jobs;
    if (w->on_drain)
        w->on_drain(w->user, &wait);
}

static void drain(struct worker *w, uint64_t now)
{
    w->stop_ms = later(now, w->drain_ms);
    w->give_up_ms = later(w->stop_ms, STOP_GRACE_MS);
    w->tell_ms = now;
    for (size_t i = 0; i < w->link_count; i++)
        worker_core_drain(&w->links[i].core);
    w->pool->ops->purge(w->pool);
    if (w->pool->ops->drain)
        w->pool->ops->drain(w->pool);
}

static void handle_order(struct worker *w, bool readable, uint64_t now)
{
    int wanted = ORDER_RELOAD;

    if (readable)
        (void)thread_clear_wakeup(w->order_fd); /* first, so that a later order wakes us again */
    if (atomic_compare_exchange_strong(&w->order, &wanted, ORDER_NONE)) {
        w->on_reload(w->user);
        return;
    }
    if (wanted == w->order_seen)
        return;
    if (w->order_seen < ORDER_DRAIN)
        drain(w, now);
    if (wanted == ORDER_STOP) {
        w->stop_ms = now;
        w->tell_ms = UINT64_MAX;
        w->give_up_ms = now + STOP_NOW_MS;
    }
    w->order_seen = wanted;
}

static void take_reports(struct worker *w)
{
    struct report *r = w->pool->ops->reports(w->pool);

    while (r) {
        struct report *next = r->next;
        worker_core_reported(&((struct link *)r->job->bundle->owner)->core, r);
        r = next;
    }
}

static void take_finished(struct worker *w, bool readable)
{
    struct job *job = w->pool->ops->take(w->pool, readable);

    take_reports(w);
    while (job) {
        struct job *next = job->next;
        struct link *l = job->bundle->owner;
        worker_core_finished(&l->core, job);
        job = next;
    }
}

static void tell_offer(struct link *l, const struct pool_offer *offer, uint64_t now)
{
    worker_serve(&l->who, offer->queues, offer->slots);
    l->who.strict = l->worker->who.strict || offer->strict;
    l->who.no_prefetch = offer->no_prefetch;
    l->who.awaits_acks = offer->awaits_acks;
    if (!l->worker->who.max_silence_ms)
        l->who.max_silence_ms = offer->max_silence_ms;
    l->who.max_silence_floor_ms = offer->max_silence_floor_ms;
    l->who.kinds = offer->kinds;
    l->who.kind_count = offer->kind_count;
    l->core.share = share_of(l->worker);
    worker_core_changed(&l->core, now);
}

static void follow_offer_stage(struct worker *w, enum offer_stage stage, uint64_t now)
{
    if (stage == w->offer_stage)
        return;
    if (w->offer_stage == OFFER_OPEN)
        drain(w, now);
    w->offer_stage = stage;
    if (stage != OFFER_GONE)
        return;
    w->give_up_ms = now + LAST_ACKS_MS;
    for (size_t i = 0; i < w->link_count; i++)
        worker_core_lose_running(&w->links[i].core);
}

static void follow_offer(struct worker *w, uint64_t now)
{
    const struct pool_offer *offer = w->pool->ops->offer(w->pool);
    bool changed = offer->version != w->offer_seen;

    w->offer_seen = offer->version;
    if (changed)
        w->who.slots = offer->slots;
    if (offer->drain_ms)
        w->drain_ms = offer->drain_ms;
    follow_offer_stage(w, offer->stage, now);
    for (size_t i = 0; i < w->link_count; i++) {
        w->links[i].core.usable = offer->usable;
        worker_core_set_quiet(&w->links[i].core, offer->quiet);
        worker_core_set_unresponsive(&w->links[i].core, offer->unresponsive);
        if (changed)
            tell_offer(&w->links[i], offer, now);
    }
}

/* Tells each broker's session how many slots the others' jobs are using. */
static void share_slots(struct worker *w)
{
    uint32_t all = 0, slots = w->who.slots;

    if (w->link_count < 2)
        return;
    for (size_t i = 0; i < w->link_count; i++)
        all += w->links[i].core.held_jobs + w->links[i].core.abandoned;
    for (size_t i = 0; i < w->link_count; i++) {
        struct worker_core *c = &w->links[i].core;
        uint32_t others = all - c->held_jobs - c->abandoned;
        worker_core_elsewhere(c, others < slots ? others : slots);
    }
}

static void tick(struct worker *w, uint64_t now)
{
    bool gave_back = false;

    share_slots(w);
    for (size_t i = 0; i < w->link_count; i++) {
        struct worker_core *c = &w->links[i].core;
        bool before = c->gave_back;
        worker_core_tick(c, now);
        gave_back = gave_back || (c->gave_back && !before);
    }
    if (gave_back)
        w->pool->ops->purge(w->pool);
    if (now >= w->tell_ms)
        tell_wait(w, now);
    if (now >= w->stop_ms)
        w->pool->ops->stop_all(w->pool, w->order_seen == ORDER_STOP ? STOP_NOW : STOP_DRAIN);
}

/* Milliseconds until something is due. */
static long wait_ms(struct worker *w, uint64_t now_us)
{
    uint64_t now = now_us / 1000, at = now + POLL_MAX_MS;
    uint64_t expire = w->pool->ops->expire(w->pool, now_us), look = w->pool->ops->look_us(w->pool);
    uint64_t due_us = expire < look ? expire : look;
    uint64_t stop = now >= w->stop_ms ? now + STOP_RETRY_MS : w->stop_ms;

    for (size_t i = 0; i < w->link_count; i++) {
        uint64_t due = link_due(&w->links[i]);
        at = due < at ? due : at;
    }
    if (due_us != UINT64_MAX && due_us / 1000 + 1 < at)
        at = due_us / 1000 + 1;
    at = stop < at ? stop : at;
    at = notify_deadline() < at ? notify_deadline() : at;
    at = w->tell_ms < at ? w->tell_ms : at;
    at = w->give_up_ms < at ? w->give_up_ms : at;
    return at > now ? (long)(at - now) : 0;
}

static int fill_items(struct worker *w, zmq_pollitem_t *items)
{
    int n = 0;

    items[n++] = (zmq_pollitem_t){.fd = w->order_fd, .events = ZMQ_POLLIN};
    items[n++] = (zmq_pollitem_t){.fd = w->pool->fd, .events = ZMQ_POLLIN};
    for (size_t i = 0; i < w->link_count; i++)
        n += conn_fill_poll_items(&w->links[i].conn, items + n);
    return n;
}

static int turn(struct worker *w, zmq_pollitem_t *items, bool *more)
{
    int n = fill_items(w, items);
    long wait = *more ? 0 : wait_ms(w, clock_us());
    uint64_t now;

    if (transport_poll(items, n, wait) < 0 && errno != EINTR)
        return MUSTER_EIO;
    now = clock_ms();
    handle_order(w, (items[0].revents & ZMQ_POLLIN) != 0, now);
    *more = false;
    for (size_t i = 0; i < w->link_count; i++)
        *more = link_read(&w->links[i], now) || *more;
    take_finished(w, (items[1].revents & ZMQ_POLLIN) != 0);
    if (w->pool->ops->offer)
        follow_offer(w, now);
    tick(w, now);
    notify_alive(now);
    return 0;
}

int muster_worker_run(muster_worker_t *worker)
{
    struct worker *w;
    zmq_pollitem_t *items;
    bool more = false;
    int err = worker_begin(worker, &w);

    if (err)
        return err;
    items = calloc(FIXED_ITEMS + w->brokers.count * 2, sizeof *items);
    err = items ? begin(w) : MUSTER_ENOMEM;
    while (!err && !all_ended(w)) {
        err = turn(w, items, &more);
        if (!err && !all_ended(w) && clock_ms() >= w->give_up_ms)
            err = MUSTER_ETIMEOUT;
    }
    for (size_t i = 0; i < w->link_count; i++)
        conn_close(&w->links[i].conn, 0);
    free(items);
    worker_end(w);
    return err;
}
