/* bandwidth.c: a process that carries frames through the bottlenecks, segment by segment. */
#include "tests/sim/slow/bandwidth.h"

#include <inttypes.h>

#include "tests/sim/trace.h"

#define SEGMENTS_PER_PACE 32

/* One direction of a slow link. */
struct bottleneck {
    uint64_t bytes_per_pace;
    uint64_t free_us;    /* when it can carry the next segment */
    struct list streams; /* those with frames, in the order of their turns */
};

static struct {
    struct process process;
    struct bottleneck bottlenecks[DIRECTIONS * PEERS];
    unsigned count;
    uint64_t busy_us, busy_until_us;
} links;

/* ---- segments ---- */

static struct frame *first_frame(const struct stream *s)
{
    return CONTAINER_OF(s->frames.next, struct frame, link);
}

/* Returns when the stream has its next byte to carry. A partition also stops a frame midway. */
static uint64_t ready_ms(const struct stream *s)
{
    return list_empty(&s->frames) ? NEVER : max_u64(first_frame(s)->arrival_ms, *s->cut_until_ms);
}

/* Returns the size of the segment, which may hold parts of several frames. */
static uint64_t carry_segment(struct stream *s, uint64_t most_bytes)
{
    uint64_t total = 0;
    while (total < most_bytes && ready_ms(s) <= world.now_ms) {
        struct frame *f = first_frame(s);
        uint64_t bytes = min_u64(most_bytes - total, f->blob->bytes.len - f->carried);
        total += bytes;
        network_carry(s, f, bytes);
        if (f->carried == f->blob->bytes.len)
            network_deliver(s, f);
    }
    return total;
}

static void occupy(struct bottleneck *b, uint64_t bytes)
{
    uint64_t from_us = max_u64(b->free_us, world.now_ms * 1000);
    b->free_us = from_us + bytes * world.plan.pace_ms * 1000 / b->bytes_per_pace;
    if (b->free_us > links.busy_until_us) {
        links.busy_us += b->free_us - max_u64(from_us, links.busy_until_us);
        links.busy_until_us = b->free_us;
    }
}

/* Returns the first stream that is ready, or else the one that will be ready first. */
static struct stream *next_stream(const struct bottleneck *b)
{
    struct stream *next = NULL;
    LIST_FOREACH (it, &b->streams) {
        struct stream *s = CONTAINER_OF(it, struct stream, link);
        if (ready_ms(s) <= world.now_ms)
            return s;
        if (!next || ready_ms(s) < ready_ms(next))
            next = s;
    }
    return next;
}

/* Returns when the bottleneck has more to do. */
static uint64_t carry_due_segments(struct bottleneck *b)
{
    for (struct stream *s; (s = next_stream(b));) {
        uint64_t due_ms = max_u64(ready_ms(s), b->free_us / 1000);
        if (due_ms > world.now_ms)
            return due_ms;
        occupy(b, carry_segment(s, b->bytes_per_pace / SEGMENTS_PER_PACE));
        list_remove(&s->link);
        if (!list_empty(&s->frames))
            list_push_back(&b->streams, &s->link);
    }
    return NEVER;
}

static uint64_t run_turn(struct process *p)
{
    uint64_t next_ms = NEVER;
    (void)p;
    for (unsigned i = 0; i < links.count; i++)
        next_ms = min_u64(next_ms, carry_due_segments(&links.bottlenecks[i]));
    return next_ms;
}

void bandwidth_send(struct stream *s, struct frame *f)
{
    if (list_empty(&s->frames))
        list_push_back(&s->bottleneck->streams, &s->link);
    list_push_back(&s->frames, &f->link);
    process_wake(&links.process, f->arrival_ms);
}

uint64_t bandwidth_busy_ms(void)
{
    return links.busy_us / 1000;
}

/* ---- who is behind which link ---- */

/* Returns NULL for a direction without a limit. */
static struct bottleneck *choose_bottleneck(void)
{
    if (chance(25))
        return NULL;
    struct bottleneck *b = &links.bottlenecks[links.count++];
    b->bytes_per_pace = world.plan.bytes_per_pace * (chance(70) ? 1 : 2 + random_below(8));
    list_init(&b->streams);
    return b;
}

/* The peer shares the link of `neighbour`, or gets its own if that is NULL. */
static void put_behind_link(struct process *peer, const struct process *neighbour)
{
    for (enum direction d = 0; d < DIRECTIONS; d++) {
        struct bottleneck *b = neighbour ? neighbour->bottlenecks[d] : choose_bottleneck();
        peer->bottlenecks[d] = b;
        if (b)
            TRACE(peer, "%s through bottleneck %td, at %" PRIu64 " bytes per heartbeat",
                  d == UP ? "sends" : "receives", b - links.bottlenecks, b->bytes_per_pace);
    }
}

void bandwidth_init(void)
{
    static const struct program program = {process_noop, run_turn, process_noop};
    if (!USES(slow_links))
        return;
    memset(&links, 0, sizeof links);
    process_start_after(world_add_process(&links.process, &program, "links", 0), 0);
    bool shared = chance(50);
    for (unsigned i = 0; i < world.plan.workers; i++)
        put_behind_link(world.workers[i], shared && i > 0 ? world.workers[0] : NULL);
    if (chance(50)) /* only fast clients build up a backlog for the workers */
        return;
    for (unsigned i = 0; i < world.plan.clients; i++)
        put_behind_link(world.clients[i], shared && chance(50) ? world.workers[0] : NULL);
}
