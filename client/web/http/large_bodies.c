/* large_bodies.c: reads a large body only while the ones that came before it hold little memory.
 *
 * Only bytes that have arrived count, so a client cannot hold up others by announcing a body that
 * it does not send. If a request takes too long to arrive or to be answered, it leaves the line.
 * It is still served, but no longer holds up others. */
#include "client/web/http/large_bodies.h"

#include "client/web/http/connections.h"
#include "proto/base/os/clock.h"

#define SMALL_BYTES 65536      /* bodies up to this size never wait */
#define AHEAD_BYTES (8u << 20) /* a body waits while the ones ahead of it hold this much */
#define RECEIVE_MS  500        /* a turn's time for receiving the body, not counting waits */
#define HANDLE_MS   2000       /* and its time for the answer, which may need a slow disk */

static bool is_large(const struct request *r, size_t bytes)
{
    return (r->body_size == HTTP_UNKNOWN_SIZE ? bytes : r->body_size) > SMALL_BYTES;
}

static bool must_wait(const struct large_bodies *l, const struct body_turn *t)
{
    size_t ahead = 0;
    for (struct list *it = l->line.next; it != &t->link && ahead < AHEAD_BYTES; it = it->next)
        ahead += CONTAINER_OF(it, struct body_turn, link)->bytes;
    return ahead >= AHEAD_BYTES;
}

bool large_bodies_may_read(struct large_bodies *l, struct body_turn *t, size_t bytes)
{
    if (t->state == TURN_NOT_NEEDED && is_large(t->request, bytes)) {
        t->state = TURN_RUNS;
        t->until_ms = clock_ms() + RECEIVE_MS;
        list_push_back(&l->line, &t->link);
    }
    if (t->state == TURN_RUNS && must_wait(l, t)) {
        t->state = TURN_WAITS;
        t->paused_ms = clock_ms();
    }
    if (t->state == TURN_WAITS)
        return false;
    t->bytes = bytes;
    return true;
}

void large_bodies_extend_turn(struct body_turn *t)
{
    if (t->state == TURN_RUNS)
        t->until_ms = clock_ms() + HANDLE_MS;
}

static void resume_turn(struct body_turn *t)
{
    uint64_t pause_ms = clock_ms() - t->paused_ms;
    t->state = TURN_RUNS;
    t->waited_ms += pause_ms;
    t->until_ms += pause_ms;
    http_resume_request(t->request);
}

static void resume_front_of_line(struct large_bodies *l)
{
    size_t ahead = 0;
    for (struct list *it = l->line.next; it != &l->line && ahead < AHEAD_BYTES; it = it->next) {
        struct body_turn *t = CONTAINER_OF(it, struct body_turn, link);
        if (t->state == TURN_WAITS)
            resume_turn(t);
        ahead += t->bytes;
    }
}

static void leave_line(struct body_turn *t)
{
    t->state = TURN_OVER;
    list_remove(&t->link);
}

void large_bodies_end_turn(struct large_bodies *l, struct body_turn *t)
{
    if (t->state != TURN_RUNS && t->state != TURN_WAITS)
        return;
    leave_line(t);
    resume_front_of_line(l);
}

/* If the server itself is behind, ending turns would let a whole burst into memory at once. */
static bool is_time_up(const struct body_turn *t, uint64_t now_ms)
{
    return now_ms >= t->until_ms && !connection_has_body_to_read(t->request->peer);
}

void large_bodies_tick(struct large_bodies *l, uint64_t now_ms, void (*refuse)(struct request *r))
{
    LIST_FOREACH_SAFE (it, &l->line) {
        struct body_turn *t = CONTAINER_OF(it, struct body_turn, link);
        if (t->state == TURN_RUNS && is_time_up(t, now_ms)) {
            leave_line(t);
        } else if (t->state == TURN_WAITS &&
                   now_ms + t->waited_ms >= t->paused_ms + l->wait_max_ms) {
            leave_line(t);
            refuse(t->request);
        }
    }
    resume_front_of_line(l);
}
