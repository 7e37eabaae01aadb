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
#include "worker/lib/handler/live_log.h"
#include "worker/lib/handler/report.h"
#include "worker/lib/handler/run.h"

#define CHAIN_MAX 512u
#define CHAIN_NS  1000000u /* a thread takes jobs for about this time */
#define QUIET_US  500u     /* how long a thread may delay reporting finished jobs */
#define LOOK_US   2000u

/* A thread. */
struct seat {
    struct pool *pool;
    pthread_t thread;
    _Atomic(struct job *) current;
    _Atomic(void *) owner; /* of its batch */
    struct handle *handle; /* its value is the handle that the current handler has */
    int cancel_fd;         /* -1 until a handler asks for it; protected by the pool's lock */
    struct live_log log;   /* of the job that runs */
};

struct pool {
    pool_run_fn *run;
    uint32_t slots;
    int fd;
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

static void wake(struct pool *p)
{
    if (!atomic_exchange(&p->notified, true) && !thread_wake(p->fd))
        atomic_store(&p->notified, false);
}

static void on_log_news(void *pool)
{
    wake(pool);
}

static void push_done(struct pool *p, struct job *job)
{
    struct job *head = atomic_load_explicit(&p->done, memory_order_relaxed);

    do {
        job->next = head;
    } while (!atomic_compare_exchange_weak(&p->done, &head, job));
}

/* ---- a thread ---- */

static void lower_deadline(struct pool *p, uint64_t at)
{
    uint64_t old = atomic_load_explicit(&p->deadline_us, memory_order_relaxed);

    while (at < old) {
        if (atomic_compare_exchange_weak(&p->deadline_us, &old, at)) {
            wake(p);
            return;
        }
    }
}

/* When it will have been silent for too long; UINT64_MAX: never. */
static uint64_t stall_of(const struct job *job)
{
    return job->stall_ms ? atomic_load(&job->alive_us) + (uint64_t)job->stall_ms * 1000u
                         : UINT64_MAX;
}

static uint64_t deadline_of(const struct job *job)
{
    uint64_t run = atomic_load(&job->started_us) + (uint64_t)job->run_timeout_ms * 1000u;
    uint64_t stall = stall_of(job);

    return run < stall ? run : stall;
}

/* Stops the job because of a time limit. Only the first reason counts, because a stopping job may
 * well be silent. */
static bool end_time(struct job *job, uint64_t now_us)
{
    if (stall_of(job) <= now_us && atomic_load(&job->stop) < STOP_TIMEOUT)
        atomic_store(&job->stalled, true);
    return job_ask_stop(job, STOP_TIMEOUT);
}

/* Runs the job unless it was revoked, and returns the time afterwards. */
static uint64_t seat_run(struct seat *seat, struct job *job, uint64_t now)
{
    struct pool *p = seat->pool;
    uint64_t end;

    if (atomic_load(&p->closing) || !job_claim(job, STAGE_RUNNING))
        return now;
    atomic_store_explicit(&job->started_us, now, memory_order_relaxed);
    atomic_store_explicit(&job->alive_us, now, memory_order_relaxed);
    atomic_store_explicit(&job->place, seat, memory_order_relaxed);
    job->value = handle_renew(seat->handle);
    atomic_store_explicit(&seat->owner, job->batch->owner, memory_order_relaxed);
    atomic_store(&seat->current, job);
    if (atomic_load(&job->stop)) /* an earlier request to stop did not find it here */
        handle_raise(seat->handle, job->value);
    lower_deadline(p, deadline_of(job));
    run_enter(job);
    p->run(job);
    run_leave();
    (void)handle_renew(seat->handle);
    atomic_store(&seat->current, NULL);
    end = clock_us();
    job->run_us = end - now < UINT32_MAX ? (uint32_t)(end - now) : UINT32_MAX;
    return end;
}

/* Runs `count` jobs. The I/O thread can see finished ones immediately. But while it checks by
 * itself, it is only woken at the end, or after QUIET_US. */
static void seat_run_chain(struct seat *seat, struct job *job, uint32_t count)
{
    struct pool *p = seat->pool;
    uint64_t began = clock_us(), told = began, now = began;

    for (uint32_t i = 0; i < count; i++) {
        struct job *next = job->next; /* after it is pushed, the job no longer belongs to us */
        now = seat_run(seat, job, now);
        push_done(p, job);
        if (now - told >= QUIET_US || i + 1 == count || !atomic_load(&p->looks)) {
            wake(p);
            told = now;
        }
        job = next;
    }
    pthread_mutex_lock(&p->lock);
    if (count) {
        uint64_t each = (now - began) * 1000u / count + 1;
        p->mean_ns = p->mean_ns ? (p->mean_ns * 7 + each) / 8 : each;
    }
}

static void call_hand(struct pool *p);

/* Takes jobs from the beginning of the queue, linked by `next`. Call with the lock held. */
static struct job *take_chain(struct pool *p, uint32_t *ret_count)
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
    struct pool *p = seat->pool;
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
    live_log_fini(&seat->log);
    free(seat);
}

/* Starts another thread. Call with the lock held. */
static int seat_new(struct pool *p)
{
    struct seat *seat = calloc(1, sizeof *seat);
    int err;

    if (!seat)
        return MUSTER_ENOMEM;
    seat->pool = p;
    seat->cancel_fd = -1;
    live_log_init(&seat->log, on_log_news, p);
    err = handle_new(HANDLE_RUN, NULL, &seat->handle);
    if (err) {
        live_log_fini(&seat->log);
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
static void call_hand(struct pool *p)
{
    if (p->idle)
        pthread_cond_signal(&p->work);
    else if (p->seat_count < p->slots)
        (void)seat_new(p); /* fewer threads are not an error, since there is at least one */
}

/* ---- the I/O thread ---- */

int pool_new(uint32_t slots, pool_run_fn *run, struct pool **ret)
{
    struct pool *p = calloc(1, sizeof *p);
    int err = MUSTER_ENOMEM;

    *ret = NULL;
    if (!p)
        return err;
    p->run = run;
    p->slots = slots;
    p->tail = &p->head;
    p->look_us = UINT64_MAX;
    atomic_init(&p->deadline_us, UINT64_MAX);
    p->seats = calloc(slots, sizeof *p->seats);
    p->fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    pthread_mutex_init(&p->lock, NULL);
    pthread_cond_init(&p->work, NULL);
    pthread_mutex_lock(&p->lock);
    if (p->seats)
        err = p->fd < 0 ? MUSTER_EIO : seat_new(p);
    pthread_mutex_unlock(&p->lock);
    if (err) {
        pool_free(p);
        return err;
    }
    *ret = p;
    return 0;
}

void pool_free(struct pool *p)
{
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
    if (p->fd >= 0)
        close(p->fd);
    pthread_cond_destroy(&p->work);
    pthread_mutex_destroy(&p->lock);
    free(p->seats);
    free(p);
}

void pool_submit(struct pool *p, struct job_batch *b)
{
    for (uint32_t i = 0; i + 1 < b->count; i++)
        b->jobs[i].next = &b->jobs[i + 1];
    b->jobs[b->count - 1].next = NULL;
    pthread_mutex_lock(&p->lock);
    *p->tail = &b->jobs[0];
    p->tail = &b->jobs[b->count - 1].next;
    p->queued += b->count;
    call_hand(p);
    pthread_mutex_unlock(&p->lock);
    p->look_us = clock_us() + LOOK_US;
}

struct job *pool_take(struct pool *p, bool readable)
{
    struct job *newest, *oldest = NULL;

    if (readable && thread_woken(p->fd))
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

struct report *pool_reports(struct pool *p)
{
    if (!atomic_load_explicit(&p->reports, memory_order_relaxed))
        return NULL;
    return atomic_exchange(&p->reports, NULL);
}

void pool_reported(struct report *r)
{
    struct pool *p = ((struct seat *)atomic_load(&r->job->place))->pool;
    struct report *head = atomic_load(&p->reports);

    do {
        r->next = head;
    } while (!atomic_compare_exchange_weak(&p->reports, &head, r));
    wake(p);
}

uint64_t pool_look_us(struct pool *p)
{
    uint64_t at = atomic_load(&p->chained) ? p->look_us : UINT64_MAX;

    atomic_store(&p->looks, at != UINT64_MAX);
    /* Returns 0 for jobs that finished before their thread could see that the I/O thread no longer
     * checks. */
    return at == UINT64_MAX && atomic_load(&p->done) ? 0 : at;
}

void pool_purge(struct pool *p)
{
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

int pool_fd(const struct pool *p)
{
    return p->fd;
}

/* ---- stopping ---- */

/* Informs whoever checks the handle or waits for the descriptor. */
static void tell_stop(struct seat *seat, const struct job *job)
{
    handle_raise(seat->handle, job->value);
    if (seat->cancel_fd >= 0)
        (void)thread_wake(seat->cancel_fd);
}

void pool_stop(struct pool *p, struct job *job)
{
    struct seat *seat;

    pthread_mutex_lock(&p->lock);
    seat = atomic_load(&job->place);
    if (seat && atomic_load(&seat->current) == job)
        tell_stop(seat, job);
    pthread_mutex_unlock(&p->lock);
}

/* The current job of a seat cannot be freed in the meantime, because only the I/O thread frees
 * jobs, after pool_take(). */
void pool_stop_all(struct pool *p, enum job_stop why)
{
    pthread_mutex_lock(&p->lock);
    for (uint32_t i = 0; i < p->seat_count; i++) {
        struct job *job = atomic_load(&p->seats[i]->current);
        if (job && job_ask_stop(job, why))
            tell_stop(p->seats[i], job);
    }
    pthread_mutex_unlock(&p->lock);
}

uint64_t pool_expire(struct pool *p, uint64_t now_us)
{
    uint64_t next = UINT64_MAX;

    if (atomic_load(&p->deadline_us) > now_us)
        return atomic_load(&p->deadline_us);
    atomic_store(&p->deadline_us, UINT64_MAX);
    pthread_mutex_lock(&p->lock);
    for (uint32_t i = 0; i < p->seat_count; i++) {
        struct job *job = atomic_load(&p->seats[i]->current);
        uint64_t at = job ? deadline_of(job) : UINT64_MAX;
        if (at > now_us)
            next = at < next ? at : next;
        else if (end_time(job, now_us))
            tell_stop(p->seats[i], job);
    }
    pthread_mutex_unlock(&p->lock);
    lower_deadline(p, next);
    return atomic_load(&p->deadline_us);
}

uint32_t pool_running(struct pool *p)
{
    uint32_t n = 0;

    pthread_mutex_lock(&p->lock);
    for (uint32_t i = 0; i < p->seat_count; i++)
        n += atomic_load(&p->seats[i]->current) != NULL;
    pthread_mutex_unlock(&p->lock);
    return n;
}

static size_t add_kind(struct slice *kinds, size_t count, size_t max, struct slice kind)
{
    for (size_t i = 0; i < count; i++)
        if (slice_eq(kinds[i], kind))
            return count;
    if (count < max)
        kinds[count++] = kind;
    return count;
}

size_t pool_kinds(struct pool *p, struct slice *ret, size_t max)
{
    size_t count = 0;

    pthread_mutex_lock(&p->lock);
    for (uint32_t i = 0; i < p->seat_count; i++) {
        const struct job *job = atomic_load(&p->seats[i]->current);
        if (job)
            count = add_kind(ret, count, max, job->lane->kind);
    }
    pthread_mutex_unlock(&p->lock);
    return count;
}

struct live_log *pool_log(const struct job *job)
{
    struct seat *seat = atomic_load(&job->place);

    return seat ? &seat->log : NULL;
}

int pool_cancel_fd(struct job *job)
{
    struct seat *seat = atomic_load(&job->place);
    struct pool *p = seat->pool;

    pthread_mutex_lock(&p->lock);
    if (seat->cancel_fd < 0)
        seat->cancel_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    else
        (void)thread_woken(seat->cancel_fd); /* that was for an earlier job */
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
    struct pool *p = seat->pool;
    bool others = false;

    job->no_room = true;
    pthread_mutex_lock(&p->lock);
    atomic_store(&seat->current, NULL);
    for (uint32_t i = 0; i < p->seat_count; i++)
        others = others || (atomic_load(&p->seats[i]->current) &&
                            atomic_load(&p->seats[i]->owner) == job->batch->owner);
    pthread_mutex_unlock(&p->lock);
    return others;
}
