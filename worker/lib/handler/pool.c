/* pool.c: threads ("seats") take several jobs at a time from one queue, under one lock. Finished
 * jobs are returned through a lock-free list. */
#include "worker/lib/handler/pool.h"

#include <pthread.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "proto/base/err.h"
#include "proto/base/os/clock.h"
#include "proto/base/os/handle.h"
#include "proto/base/os/thread.h"
#include "worker/lib/handler/run.h"

#define CHAIN_MAX 512u
#define CHAIN_NS  1000000u /* a thread takes jobs for about this time */
#define QUIET_US  500u     /* how long a thread may delay reporting finished jobs */
#define LOOK_US   2000u
#define AWAKE_US  500u /* no machine sleeps and wakes within this time */

/* A thread. */
struct seat {
    struct pool_place place;
    struct threads *pool;
    pthread_t thread;
    _Atomic(struct job *) current;
    _Atomic(void *) owner;    /* of its bundle */
    struct handle *handle;    /* its value is the handle that the current handler has */
    int cancel_fd;            /* -1 until a handler asks for it; protected by the pool's lock */
    uint64_t now_us, boot_us; /* see read_clocks() */
};

struct threads {
    struct pool pool;
    pool_run_fn *run;
    uint32_t slots;
    pthread_mutex_t lock;
    pthread_cond_t work;
    struct job *head, **tail; /* waiting jobs */
    uint32_t queued, idle, seat_count;
    struct seat **seats;
    uint64_t mean_ns; /* average time per job in a thread; 0: unknown */
    atomic_bool closing, notified, chained;
    atomic_bool looks;          /* the I/O thread will check `done` soon, even if it is not woken */
    _Atomic(struct job *) done; /* newest first */
    _Atomic(struct report *) reports;
    _Atomic uint64_t deadline_us; /* no running job exceeds its limit before this */
    uint64_t look_us;             /* only for the I/O thread */
};

static void wake(struct threads *p)
{
    if (!atomic_exchange(&p->notified, true) && !thread_wake(p->pool.fd))
        atomic_store(&p->notified, false);
}

static void on_log_news(void *pool)
{
    wake(pool);
}

static void push_done(struct threads *p, struct job *job)
{
    struct job *head = atomic_load_explicit(&p->done, memory_order_relaxed);

    do {
        job->next = head;
    } while (!atomic_compare_exchange_weak(&p->done, &head, job));
}

/* ---- a thread ---- */

static void lower_deadline(struct threads *p, uint64_t at)
{
    uint64_t old = atomic_load_explicit(&p->deadline_us, memory_order_relaxed);

    while (at < old) {
        if (atomic_compare_exchange_weak(&p->deadline_us, &old, at)) {
            wake(p);
            return;
        }
    }
}

/* Returns the monotonic time. The lease counts the machine's sleep, and time limits do not; between
 * short jobs, one reading serves both. */
static inline uint64_t read_clocks(struct seat *seat)
{
    uint64_t boot_us = clock_boot_us(), passed = boot_us - seat->boot_us;

    seat->boot_us = boot_us;
    seat->now_us = passed < AWAKE_US ? seat->now_us + passed : clock_us();
    return seat->now_us;
}

/* Runs the job unless it was revoked or its lease is over, and returns the time afterwards. */
static uint64_t seat_run(struct seat *seat, struct job *job, uint64_t now)
{
    struct threads *p = seat->pool;
    uint64_t end;

    if (atomic_load(&p->closing) || !job_claim(job, STAGE_RUNNING) ||
        !job_may_begin(job, seat->boot_us))
        return now;
    atomic_store_explicit(&job->started_us, now, memory_order_relaxed);
    atomic_store_explicit(&job->alive_us, now, memory_order_relaxed);
    atomic_store_explicit(&job->place, seat, memory_order_relaxed);
    job->value = handle_renew(seat->handle);
    atomic_store_explicit(&seat->owner, job->bundle->owner, memory_order_relaxed);
    atomic_store(&seat->current, job);
    if (atomic_load(&job->stop)) /* an earlier request to stop did not find it here */
        handle_raise(seat->handle, job->value);
    lower_deadline(p, job_deadline_us(job));
    run_enter(job);
    p->run(job);
    run_leave();
    (void)handle_renew(seat->handle);
    atomic_store(&seat->current, NULL);
    end = read_clocks(seat);
    job->run_us = end - now < UINT32_MAX ? (uint32_t)(end - now) : UINT32_MAX;
    return end;
}

/* Runs `count` jobs. The I/O thread can see finished ones immediately. But while it checks by
 * itself, it is only woken at the end, or after QUIET_US. */
static void seat_run_chain(struct seat *seat, struct job *job, uint32_t count)
{
    struct threads *p = seat->pool;
    uint64_t began = read_clocks(seat), told = began, now = began;

    for (uint32_t i = 0; i < count; i++) {
        struct job *next = job->next; /* after it is pushed, the job no longer belongs to us */
        now = seat_run(seat, job, now);
        push_done(p, job);
        if (now - told >= QUIET_US || i + 1 == count || !atomic_load(&p->looks)) {
            wake(p); /* a system call, so the thread may have been stopped in it */
            told = now = i + 1 < count ? read_clocks(seat) : now;
        }
        job = next;
    }
    pthread_mutex_lock(&p->lock);
    if (count) {
        uint64_t each = (now - began) * 1000u / count + 1;
        p->mean_ns = p->mean_ns ? (p->mean_ns * 7 + each) / 8 : each;
    }
}

static void call_hand(struct threads *p);

/* Takes jobs from the beginning of the queue, linked by `next`. Call with the lock held. */
static struct job *take_chain(struct threads *p, uint32_t *ret_count)
{
    struct job *first = p->head, *last = first;
    uint64_t most = p->mean_ns ? CHAIN_NS / p->mean_ns : 1;
    uint32_t fair = (p->queued + p->slots - 1) / p->slots, n = 1;

    most = most < fair ? most : fair;
    most = most < CHAIN_MAX ? most : CHAIN_MAX;
    while (n < most && last->next) {
        last = last->next;
        n++;
    }
    p->head = last->next;
    if (!p->head)
        p->tail = &p->head;
    p->queued -= n;
    if (n > 1)
        atomic_store_explicit(&p->chained, true, memory_order_relaxed);
    if (p->head)
        call_hand(p);
    *ret_count = n;
    return first;
}

static void *seat_main(void *arg)
{
    struct seat *seat = arg;
    struct threads *p = seat->pool;
    uint32_t count;

    pthread_mutex_lock(&p->lock);
    while (!atomic_load(&p->closing)) {
        if (!p->head) {
            p->idle++;
            pthread_cond_wait(&p->work, &p->lock);
            p->idle--;
            continue;
        }
        struct job *chain = take_chain(p, &count);
        pthread_mutex_unlock(&p->lock);
        seat_run_chain(seat, chain, count); /* returns with the lock held */
    }
    pthread_mutex_unlock(&p->lock);
    return NULL;
}

static void seat_free(struct seat *seat)
{
    handle_retire(seat->handle);
    handle_free(seat->handle);
    if (seat->cancel_fd >= 0)
        close(seat->cancel_fd);
    live_log_fini(&seat->place.log);
    free(seat);
}

/* Starts another thread. Call with the lock held. */
static int seat_new(struct threads *p)
{
    struct seat *seat = calloc(1, sizeof *seat);
    int err;

    if (!seat)
        return MUSTER_ENOMEM;
    seat->pool = p;
    seat->place.pool = &p->pool;
    seat->cancel_fd = -1;
    live_log_init(&seat->place.log, on_log_news, p);
    err = handle_new(HANDLE_RUN, NULL, &seat->handle);
    if (err) {
        live_log_fini(&seat->place.log);
        free(seat);
        return err;
    }
    if (thread_start(&seat->thread, NULL, seat_main, seat)) {
        seat_free(seat);
        return MUSTER_EIO;
    }
    p->seats[p->seat_count++] = seat;
    return 0;
}

/* There is work: wakes a thread, or starts one. One call is enough, since a thread that leaves work
 * in the queue wakes the next one. */
static void call_hand(struct threads *p)
{
    if (p->idle)
        pthread_cond_signal(&p->work);
    else if (p->seat_count < p->slots)
        (void)seat_new(p); /* fewer threads are not an error, since there is at least one */
}

/* ---- the I/O thread ---- */

static struct threads *threads_of(struct pool *pool)
{
    return CONTAINER_OF(pool, struct threads, pool);
}

static void threads_free(struct pool *pool)
{
    struct threads *p = threads_of(pool);
    uint32_t count;

    pthread_mutex_lock(&p->lock);
    atomic_store(&p->closing, true);
    count = p->seat_count;
    pthread_cond_broadcast(&p->work);
    pthread_mutex_unlock(&p->lock);
    for (uint32_t i = 0; i < count; i++) {
        pthread_join(p->seats[i]->thread, NULL);
        seat_free(p->seats[i]);
    }
    if (p->pool.fd >= 0)
        close(p->pool.fd);
    pthread_cond_destroy(&p->work);
    pthread_mutex_destroy(&p->lock);
    free(p->seats);
    free(p);
}

static void threads_submit(struct pool *pool, struct job_bundle *b)
{
    struct threads *p = threads_of(pool);

    for (uint32_t i = 0; i + 1 < b->count; i++)
        b->jobs[i].next = &b->jobs[i + 1];
    b->jobs[b->count - 1].next = NULL;
    pthread_mutex_lock(&p->lock);
    *p->tail = &b->jobs[0];
    p->tail = &b->jobs[b->count - 1].next;
    p->queued += b->count;
    bool idle = p->idle > 0;
    if (!idle)
        call_hand(p);
    pthread_mutex_unlock(&p->lock);
    if (idle) /* only now, or the thread would wake up to wait for the lock */
        pthread_cond_signal(&p->work);
    p->look_us = clock_us() + LOOK_US;
}

static struct job *threads_take(struct pool *pool, bool readable)
{
    struct threads *p = threads_of(pool);
    struct job *newest, *oldest = NULL;

    if (readable && thread_clear_wakeup(p->pool.fd))
        atomic_store(&p->notified, false); /* before taking, so that later jobs write again */
    newest = atomic_exchange(&p->done, NULL);
    if (newest)
        p->look_us = clock_us() + LOOK_US;
    else if (p->look_us != UINT64_MAX && clock_us() >= p->look_us)
        p->look_us = UINT64_MAX;
    while (newest) {
        struct job *job = newest;
        newest = job->next;
        job->next = oldest;
        oldest = job;
    }
    return oldest;
}

static struct report *threads_reports(struct pool *pool)
{
    struct threads *p = threads_of(pool);

    if (!atomic_load_explicit(&p->reports, memory_order_relaxed))
        return NULL;
    return atomic_exchange(&p->reports, NULL);
}

static void threads_reported(struct pool *pool, struct report *r)
{
    struct threads *p = threads_of(pool);
    struct report *head = atomic_load(&p->reports);

    do {
        r->next = head;
    } while (!atomic_compare_exchange_weak(&p->reports, &head, r));
    wake(p);
}

static uint64_t threads_look_us(struct pool *pool)
{
    struct threads *p = threads_of(pool);
    uint64_t at = atomic_load(&p->chained) ? p->look_us : UINT64_MAX;

    atomic_store(&p->looks, at != UINT64_MAX);
    /* Returns 0 for jobs that finished before their thread could see that the I/O thread no longer
     * checks. */
    return at == UINT64_MAX && atomic_load(&p->done) ? 0 : at;
}

static void threads_purge(struct pool *pool)
{
    struct threads *p = threads_of(pool);
    struct job **at = &p->head;

    pthread_mutex_lock(&p->lock);
    while (*at) {
        struct job *job = *at;
        if (atomic_load(&job->stage) != STAGE_REVOKED) {
            at = &job->next;
            continue;
        }
        *at = job->next;
        p->queued--;
        push_done(p, job);
    }
    p->tail = at;
    pthread_mutex_unlock(&p->lock);
    wake(p);
}

/* ---- stopping ---- */

/* Informs whoever checks the handle or waits for the descriptor. */
static void tell_stop(struct seat *seat, const struct job *job)
{
    handle_raise(seat->handle, job->value);
    if (seat->cancel_fd >= 0)
        (void)thread_wake(seat->cancel_fd);
}

static void threads_stop(struct pool *pool, struct job *job)
{
    struct threads *p = threads_of(pool);
    struct seat *seat;

    pthread_mutex_lock(&p->lock);
    seat = atomic_load(&job->place);
    if (seat && atomic_load(&seat->current) == job)
        tell_stop(seat, job);
    pthread_mutex_unlock(&p->lock);
}

/* The current job of a seat cannot be freed in the meantime, because only the I/O thread frees
 * jobs, after pool_take(). */
static void threads_stop_all(struct pool *pool, enum job_stop why)
{
    struct threads *p = threads_of(pool);

    pthread_mutex_lock(&p->lock);
    for (uint32_t i = 0; i < p->seat_count; i++) {
        struct job *job = atomic_load(&p->seats[i]->current);
        if (job && job_ask_stop(job, why))
            tell_stop(p->seats[i], job);
    }
    pthread_mutex_unlock(&p->lock);
}

static uint64_t threads_expire(struct pool *pool, uint64_t now_us)
{
    struct threads *p = threads_of(pool);
    uint64_t next = UINT64_MAX;

    if (atomic_load(&p->deadline_us) > now_us)
        return atomic_load(&p->deadline_us);
    atomic_store(&p->deadline_us, UINT64_MAX);
    pthread_mutex_lock(&p->lock);
    for (uint32_t i = 0; i < p->seat_count; i++) {
        struct job *job = atomic_load(&p->seats[i]->current);
        uint64_t at = job ? job_deadline_us(job) : UINT64_MAX;
        if (at > now_us)
            next = at < next ? at : next;
        else if (job_expire(job, now_us))
            tell_stop(p->seats[i], job);
    }
    pthread_mutex_unlock(&p->lock);
    lower_deadline(p, next);
    return atomic_load(&p->deadline_us);
}

static uint32_t threads_running(struct pool *pool)
{
    struct threads *p = threads_of(pool);
    uint32_t n = 0;

    pthread_mutex_lock(&p->lock);
    for (uint32_t i = 0; i < p->seat_count; i++)
        n += atomic_load(&p->seats[i]->current) != NULL;
    pthread_mutex_unlock(&p->lock);
    return n;
}

static size_t threads_kinds(struct pool *pool, struct slice *ret, size_t max)
{
    struct threads *p = threads_of(pool);
    size_t count = 0;

    pthread_mutex_lock(&p->lock);
    for (uint32_t i = 0; i < p->seat_count; i++) {
        const struct job *job = atomic_load(&p->seats[i]->current);
        if (job)
            count = pool_add_kind(ret, count, max, job->lane->kind);
    }
    pthread_mutex_unlock(&p->lock);
    return count;
}

static const struct pool_ops ops = {
    .free = threads_free,
    .submit = threads_submit,
    .take = threads_take,
    .reports = threads_reports,
    .reported = threads_reported,
    .look_us = threads_look_us,
    .purge = threads_purge,
    .stop = threads_stop,
    .stop_all = threads_stop_all,
    .expire = threads_expire,
    .running = threads_running,
    .kinds = threads_kinds,
};

int pool_new(uint32_t slots, pool_run_fn *run, struct pool **ret)
{
    struct threads *p = calloc(1, sizeof *p);
    int err = MUSTER_ENOMEM;

    *ret = NULL;
    if (!p)
        return err;
    p->pool.ops = &ops;
    p->run = run;
    p->slots = slots;
    p->tail = &p->head;
    p->look_us = UINT64_MAX;
    atomic_init(&p->deadline_us, UINT64_MAX);
    p->seats = calloc(slots, sizeof *p->seats);
    p->pool.fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    pthread_mutex_init(&p->lock, NULL);
    pthread_cond_init(&p->work, NULL);
    pthread_mutex_lock(&p->lock);
    if (p->seats)
        err = p->pool.fd < 0 ? MUSTER_EIO : seat_new(p);
    pthread_mutex_unlock(&p->lock);
    if (err) {
        threads_free(&p->pool);
        return err;
    }
    *ret = &p->pool;
    return 0;
}

/* ---- a handler's thread ---- */

void pool_reported(struct report *r)
{
    const struct pool_place *place = atomic_load(&r->job->place);

    place->pool->ops->reported(place->pool, r);
}

int pool_cancel_fd(struct job *job)
{
    struct seat *seat = atomic_load(&job->place);
    struct threads *p = seat->pool;

    pthread_mutex_lock(&p->lock);
    if (seat->cancel_fd < 0)
        seat->cancel_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    else
        (void)thread_clear_wakeup(seat->cancel_fd); /* that was for an earlier job */
    if (seat->cancel_fd >= 0 && atomic_load(&job->stop))
        (void)thread_wake(seat->cancel_fd);
    pthread_mutex_unlock(&p->lock);
    return seat->cancel_fd >= 0 ? seat->cancel_fd : MUSTER_EIO;
}

void pool_close_cancel_fd(struct job *job)
{
    struct seat *seat = atomic_load(&job->place);

    pthread_mutex_lock(&seat->pool->lock);
    if (seat->cancel_fd >= 0)
        close(seat->cancel_fd);
    seat->cancel_fd = -1;
    pthread_mutex_unlock(&seat->pool->lock);
}

/* The other jobs themselves may be freed at any time. */
bool pool_no_room(struct job *job)
{
    struct seat *seat = atomic_load(&job->place);
    struct threads *p = seat->pool;
    bool others = false;

    job->no_room = true;
    pthread_mutex_lock(&p->lock);
    atomic_store(&seat->current, NULL);
    for (uint32_t i = 0; i < p->seat_count; i++)
        others = others || (atomic_load(&p->seats[i]->current) &&
                            atomic_load(&p->seats[i]->owner) == job->bundle->owner);
    pthread_mutex_unlock(&p->lock);
    return others;
}
