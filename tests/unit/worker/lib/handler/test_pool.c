/* The handler threads: each job comes back once, run or revoked; stops and time-outs reach the
 * handler. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "proto/base/os/clock.h"
#include "worker/lib/handler/pool.h"

#define DEADLINE_MS 20000u

/* What the handler does; it stands in the queue's length, so that it needs no other place. */
enum kind { NOTHING = 1, WAIT_FOR_STOP, WAIT_FOR_GATE, FIND_NO_ROOM };

static atomic_uint ran;
static atomic_bool others; /* what the last job without room was told */
static int gate;           /* eventfd: readable while open */

static void wait_readable(int fd)
{
    struct pollfd p = {fd, POLLIN, 0};

    assert_int_equal(poll(&p, 1, (int)DEADLINE_MS), 1);
}

static void run(struct job *job)
{
    if (job->lane->queue.len == WAIT_FOR_STOP)
        wait_readable(pool_cancel_fd(job));
    if (job->lane->queue.len == WAIT_FOR_GATE)
        wait_readable(gate);
    if (job->lane->queue.len == FIND_NO_ROOM)
        atomic_store(&others, pool_no_room(job));
    atomic_fetch_add(&ran, 1);
}

static struct job_bundle *bundle_of(enum kind kind, uint64_t first, uint32_t count)
{
    static const char name[] = "xxxxxxxx";
    static uint32_t zeros[BATCH_JOBS_MAX];
    struct slice queue = {(const uint8_t *)name, (size_t)kind};
    struct msg_jobs m = {.count = count,
                         .first_id = first << 8,
                         .queues = {.items = &queue, .count = 1},
                         .kinds = {.items = &queue, .count = 1},
                         .arg_lengths = slice_of(zeros, count * 4u)};
    struct job_bundle *b = job_bundle_new(&m, 0);

    assert_non_null(b);
    b->lease_ends_us = UINT64_MAX;
    return b;
}

/* Takes jobs back until `count` have come; returns those that ran. */
static uint32_t take(struct pool *p, uint32_t count)
{
    uint64_t until = clock_ms() + DEADLINE_MS;
    uint32_t came = 0, run_count = 0;

    while (came < count) {
        struct pollfd fd = {p->fd, POLLIN, 0};
        uint64_t look = p->ops->look_us(p), now = clock_us();
        int wait = look == UINT64_MAX ? (int)DEADLINE_MS
                   : look > now       ? (int)((look - now) / 1000 + 1)
                                      : 0;

        assert_true(clock_ms() < until);
        poll(&fd, 1, wait);
        for (struct job *job = p->ops->take(p, fd.revents != 0); job; job = job->next) {
            came++;
            run_count += atomic_load(&job->stage) == STAGE_RUNNING;
        }
    }
    assert_int_equal(came, count);
    return run_count;
}

static struct pool *pool_of(uint32_t slots)
{
    struct pool *p;
    uint64_t count;

    atomic_store(&ran, 0);
    (void)!read(gate, &count, sizeof count);
    assert_int_equal(pool_new(slots, run, &p), 0);
    return p;
}

static void open_gate(void)
{
    uint64_t one = 1;

    assert_int_equal(write(gate, &one, sizeof one), sizeof one);
}

static void each_job_comes_back_once(void **state)
{
    enum { BUNDLES = 40 };
    struct job_bundle *b[BUNDLES];
    struct pool *p = pool_of(4);

    (void)state;
    for (uint64_t i = 0; i < BUNDLES; i++) {
        b[i] = bundle_of(NOTHING, i * 512, 512);
        p->ops->submit(p, b[i]);
    }
    assert_int_equal(take(p, BUNDLES * 512), BUNDLES * 512);
    assert_int_equal(atomic_load(&ran), BUNDLES * 512);
    p->ops->free(p);
    for (int i = 0; i < BUNDLES; i++)
        job_bundle_free(b[i]);
}

static void waiting_jobs_do_not_begin_after_their_lease(void **state)
{
    struct pool *p = pool_of(1);
    struct job_bundle *b = bundle_of(WAIT_FOR_GATE, 1, 3);

    (void)state;
    p->ops->submit(p, b);
    while (!p->ops->running(p))
        continue;
    b->lease_ends_us = clock_boot_us();
    open_gate();
    take(p, 3);
    assert_int_equal(atomic_load(&ran), 1);
    assert_int_equal(b->jobs[0].outcome, OUTCOME_COMPLETED);
    assert_int_equal(b->jobs[2].outcome, OUTCOME_RELEASED);
    p->ops->free(p);
    job_bundle_free(b);
}

/* If none runs, nothing will make room. */
static void without_room_a_job_is_told_of_others(void **state)
{
    struct pool *p = pool_of(2);
    struct job_bundle *runs = bundle_of(WAIT_FOR_GATE, 1, 1),
                      *first = bundle_of(FIND_NO_ROOM, 2, 1),
                      *second = bundle_of(FIND_NO_ROOM, 3, 1);

    (void)state;
    p->ops->submit(p, runs);
    while (!p->ops->running(p))
        continue;
    p->ops->submit(p, first);
    take(p, 1);
    assert_true(atomic_load(&others));
    open_gate();
    take(p, 1);
    p->ops->submit(p, second);
    take(p, 1);
    assert_false(atomic_load(&others));
    p->ops->free(p);
    job_bundle_free(runs);
    job_bundle_free(first);
    job_bundle_free(second);
}

/* As many handlers as slots run at once, although the jobs came together. */
static void all_slots_work(void **state)
{
    struct pool *p = pool_of(8);
    struct job_bundle *b = bundle_of(WAIT_FOR_GATE, 1, 8);

    (void)state;
    p->ops->submit(p, b);
    for (uint64_t until = clock_ms() + DEADLINE_MS; p->ops->running(p) < 8;)
        assert_true(clock_ms() < until);
    open_gate();
    assert_int_equal(take(p, 8), 8);
    p->ops->free(p);
    job_bundle_free(b);
}

/* While threads take many short jobs at once, one that turns out long does not hold back what
 * finished before it. */
static void a_long_job_does_not_hide_finished_ones(void **state)
{
    struct pool *p = pool_of(1);
    struct job_bundle *warm = bundle_of(NOTHING, 1, 512), *some = bundle_of(NOTHING, 1000, 20),
                      *long_one = bundle_of(WAIT_FOR_STOP, 2000, 1),
                      *more = bundle_of(NOTHING, 3000, 20);

    (void)state;
    p->ops->submit(p, warm);
    take(p, 512);
    p->ops->submit(p, some);
    p->ops->submit(p, long_one);
    p->ops->submit(p, more);
    assert_int_equal(take(p, 20), 20);
    while (!p->ops->running(p))
        continue;
    assert_true(job_ask_stop(&long_one->jobs[0], STOP_CANCEL));
    (p->ops->stop)(p, &long_one->jobs[0]); /* cmocka 2 has a macro stop() */
    assert_int_equal(take(p, 21), 21);
    p->ops->free(p);
    job_bundle_free(warm);
    job_bundle_free(some);
    job_bundle_free(long_one);
    job_bundle_free(more);
}

static void revoked_jobs_come_back_unrun(void **state)
{
    struct pool *p = pool_of(1);
    struct job_bundle *busy = bundle_of(WAIT_FOR_GATE, 1, 1), *b = bundle_of(NOTHING, 10, 30);

    (void)state;
    p->ops->submit(p, busy);
    while (!p->ops->running(p))
        continue;
    p->ops->submit(p, b);
    for (int i = 0; i < 30; i += 2)
        assert_true(job_claim(&b->jobs[i], STAGE_REVOKED));
    p->ops->purge(p);
    assert_int_equal(take(p, 15), 0); /* while the thread is still busy */
    assert_true(job_claim(&b->jobs[1], STAGE_REVOKED));
    open_gate();
    assert_int_equal(take(p, 16), 15); /* the busy one and 14 of 15 */
    p->ops->free(p);
    job_bundle_free(busy);
    job_bundle_free(b);
}

static void run_timeout_reaches_the_handler(void **state)
{
    struct pool *p = pool_of(2);
    struct job_bundle *b = bundle_of(WAIT_FOR_STOP, 1, 2);
    uint64_t next = 0;

    (void)state;
    b->jobs[0].run_timeout_ms = 20;
    b->jobs[1].run_timeout_ms = 1000000;
    p->ops->submit(p, b);
    while (p->ops->running(p) < 2)
        continue;
    for (uint64_t until = clock_ms() + DEADLINE_MS; !atomic_load(&b->jobs[0].stop);) {
        next = p->ops->expire(p, clock_us());
        assert_true(clock_ms() < until);
    }
    assert_int_equal(atomic_load(&b->jobs[0].stop), STOP_TIMEOUT);
    assert_int_equal(take(p, 1), 1);
    assert_true(b->jobs[0].run_us >= 20000);
    next = p->ops->expire(p, clock_us());
    assert_true(next > clock_us() + 500000000);
    p->ops->stop_all(p, STOP_DRAIN);
    assert_int_equal(take(p, 1), 1);
    assert_int_equal(atomic_load(&b->jobs[1].stop), STOP_DRAIN);
    p->ops->free(p);
    job_bundle_free(b);
}

/* It is silent while it ends, for longer than its stall allows: that is not why it had to. */
static void a_timeout_stays_one_when_the_handler_is_silent(void **state)
{
    struct pool *p = pool_of(2);
    struct job_bundle *b = bundle_of(WAIT_FOR_GATE, 1, 2);
    uint64_t now = clock_us();

    (void)state;
    b->jobs[0].run_timeout_ms = 100000;
    b->jobs[0].stall_ms = 200000;
    b->jobs[1].run_timeout_ms = 300000;
    p->ops->submit(p, b);
    while (p->ops->running(p) < 2)
        continue;
    p->ops->expire(p, now + 150000000);
    assert_int_equal(atomic_load(&b->jobs[0].stop), STOP_TIMEOUT);
    p->ops->expire(p, now + 400000000);
    assert_int_equal(atomic_load(&b->jobs[1].stop), STOP_TIMEOUT);
    assert_false(atomic_load(&b->jobs[0].stalled));
    open_gate();
    assert_int_equal(take(p, 2), 2);
    p->ops->free(p);
    job_bundle_free(b);
}

/* A thread's descriptor is used again: an earlier job's stop must not end the next one. */
static void a_stop_is_for_one_job(void **state)
{
    struct pool *p = pool_of(1);
    struct job_bundle *b = bundle_of(WAIT_FOR_STOP, 1, 2);

    (void)state;
    p->ops->submit(p, b);
    for (int i = 0; i < 2; i++) {
        while (!atomic_load(&b->jobs[i].place) || p->ops->running(p) == 0)
            continue;
        assert_int_equal(atomic_load(&ran), (unsigned)i);
        assert_true(job_ask_stop(&b->jobs[i], STOP_CANCEL));
        (p->ops->stop)(p, &b->jobs[i]);
        assert_int_equal(take(p, 1), 1);
    }
    p->ops->free(p);
    job_bundle_free(b);
}

static void ending_the_pool_starts_nothing_new(void **state)
{
    struct pool *p = pool_of(1);
    struct job_bundle *b = bundle_of(WAIT_FOR_GATE, 1, 100);

    (void)state;
    p->ops->submit(p, b);
    while (!p->ops->running(p))
        continue;
    open_gate();
    p->ops->free(p);
    assert_true(atomic_load(&ran) >= 1);
    job_bundle_free(b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_job_comes_back_once),
        cmocka_unit_test(waiting_jobs_do_not_begin_after_their_lease),
        cmocka_unit_test(all_slots_work),
        cmocka_unit_test(without_room_a_job_is_told_of_others),
        cmocka_unit_test(a_long_job_does_not_hide_finished_ones),
        cmocka_unit_test(revoked_jobs_come_back_unrun),
        cmocka_unit_test(run_timeout_reaches_the_handler),
        cmocka_unit_test(a_timeout_stays_one_when_the_handler_is_silent),
        cmocka_unit_test(a_stop_is_for_one_job),
        cmocka_unit_test(ending_the_pool_starts_nothing_new),
    };

    gate = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
