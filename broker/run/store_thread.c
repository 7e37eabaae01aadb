/* store_thread.c: two lists under one lock. An eventfd wakes the loop, and a condition wakes the
 * thread. */
#include "broker/run/store_thread.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "proto/base/os/clock.h"
#include "proto/base/os/cond.h"
#include "proto/base/os/thread.h"

#define GROUP_MAX 256 /* maximum number of batches per transaction */
#define WHY_BYTES 512

struct batch_list {
    struct batch *head, **tail;
};

struct store_thread {
    pthread_t thread;
    pthread_mutex_t lock; /* protects the lists, the requests, `error` and `why` */
    pthread_cond_t wake, flushed;
    struct batch_list todo, done;
    bool stop, flush, end_log; /* requests */
    int error;
    char why[WHY_BYTES];
    int fd;
    struct store *store;
    uint32_t in_flight; /* only for the loop */
};

static void list_clear(struct batch_list *list)
{
    list->head = NULL;
    list->tail = &list->head;
}

static void list_add(struct batch_list *list, struct batch *batch)
{
    batch->next = NULL;
    *list->tail = batch;
    list->tail = &batch->next;
}

enum task {
    TASK_COMMIT,
    TASK_END_ROUND, /* the log's deadline has come */
    TASK_FLUSH      /* on request, or because it is time to stop and everything is done */
};

/* Waits for work. Only TASK_COMMIT comes with batches. */
static enum task gather(struct store_thread *t, struct batch *group[GROUP_MAX], size_t *ret_count)
{
    size_t count = 0;
    uint64_t deadline = store_log_deadline(t->store);
    bool due = clock_ms() >= deadline;
    pthread_mutex_lock(&t->lock);
    while (!t->todo.head && !t->stop && !t->flush && !due)
        due = !cond_wait_until(&t->wake, &t->lock, deadline);
    while (t->todo.head && !t->flush && !due && count < GROUP_MAX) {
        group[count++] = t->todo.head;
        t->todo.head = t->todo.head->next;
    }
    if (!t->todo.head)
        list_clear(&t->todo);
    pthread_mutex_unlock(&t->lock);
    *ret_count = count;
    return count ? TASK_COMMIT : due ? TASK_END_ROUND : TASK_FLUSH;
}

static void give_back(struct store_thread *t, struct batch *group[], size_t count, int error,
                      const char *why)
{
    pthread_mutex_lock(&t->lock);
    if (error) {
        t->error = error;
        snprintf(t->why, sizeof t->why, "%s", why);
        pthread_cond_signal(&t->flushed);
    }
    for (size_t i = 0; i < count; i++)
        list_add(error ? &t->todo : &t->done, group[i]); /* otherwise the core never sees it */
    pthread_mutex_unlock(&t->lock);
    (void)thread_wake(t->fd);
}

/* Returns whether somebody has asked for it; if not, the thread stops. */
static bool finish_flush(struct store_thread *t)
{
    pthread_mutex_lock(&t->lock);
    bool asked = t->flush, end_log = t->end_log;
    t->flush = false;
    pthread_cond_signal(&t->flushed);
    pthread_mutex_unlock(&t->lock);
    if (end_log)
        store_log_end(t->store);
    return asked;
}

static void *run(void *data)
{
    struct store_thread *t = data;
    struct batch *group[GROUP_MAX];
    char why[WHY_BYTES] = "";
    for (;;) {
        size_t count;
        int error;
        enum task task = gather(t, group, &count);
        if (task == TASK_COMMIT)
            error = store_commit(t->store, group, count, why, sizeof why);
        else if (task == TASK_END_ROUND)
            error = store_log_end_round(t->store, why, sizeof why);
        else
            error = store_log_flush(t->store, why, sizeof why);
        give_back(t, group, count, error, why);
        if (error || (task == TASK_FLUSH && !finish_flush(t)))
            break;
    }
    store_log_end(t->store);
    return NULL;
}

int store_thread_start(struct store_thread **ret, struct store *store)
{
    struct store_thread *t = calloc(1, sizeof *t);
    if (!t)
        return MUSTER_ENOMEM;
    t->store = store;
    list_clear(&t->todo);
    list_clear(&t->done);
    pthread_mutex_init(&t->lock, NULL);
    cond_init_monotonic(&t->wake);
    pthread_cond_init(&t->flushed, NULL);
    t->fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    if (t->fd >= 0 && pthread_create(&t->thread, NULL, run, t) == 0) {
        *ret = t;
        return 0;
    }
    if (t->fd >= 0)
        close(t->fd);
    free(t);
    return MUSTER_EIO;
}

int store_thread_stop(struct store_thread **thread)
{
    struct store_thread *t = *thread;
    if (!t)
        return 0;
    pthread_mutex_lock(&t->lock);
    t->stop = true;
    pthread_cond_signal(&t->wake);
    pthread_mutex_unlock(&t->lock);
    pthread_join(t->thread, NULL);
    int error = t->error;
    pthread_cond_destroy(&t->wake);
    pthread_cond_destroy(&t->flushed);
    pthread_mutex_destroy(&t->lock);
    close(t->fd);
    free(t);
    *thread = NULL;
    return error;
}

void store_thread_give(struct store_thread *t, struct batch *batch)
{
    pthread_mutex_lock(&t->lock);
    bool first = !t->todo.head;
    list_add(&t->todo, batch);
    pthread_mutex_unlock(&t->lock);
    if (first) /* only now, or the thread would wake up to wait for the lock */
        pthread_cond_signal(&t->wake);
    t->in_flight++;
}

int store_thread_flush(struct store_thread *t, char *why, size_t why_size)
{
    pthread_mutex_lock(&t->lock);
    t->flush = true;
    pthread_cond_signal(&t->wake);
    while (t->flush && !t->error)
        pthread_cond_wait(&t->flushed, &t->lock);
    pthread_mutex_unlock(&t->lock);
    return store_thread_error(t, why, why_size);
}

void store_thread_end_log(struct store_thread *t)
{
    pthread_mutex_lock(&t->lock);
    t->flush = t->end_log = true;
    pthread_cond_signal(&t->wake);
    pthread_mutex_unlock(&t->lock);
}

int store_thread_fd(const struct store_thread *t)
{
    return t->fd;
}

struct batch *store_thread_take(struct store_thread *t)
{
    uint64_t count;
    ssize_t got = read(t->fd, &count, sizeof count);
    (void)got; /* the list says what there is */
    pthread_mutex_lock(&t->lock);
    struct batch *head = t->done.head;
    list_clear(&t->done);
    pthread_mutex_unlock(&t->lock);
    for (struct batch *b = head; b; b = b->next)
        t->in_flight--;
    return head;
}

uint32_t store_thread_in_flight(const struct store_thread *t)
{
    return t->in_flight;
}

int store_thread_error(struct store_thread *t, char *why, size_t why_size)
{
    pthread_mutex_lock(&t->lock);
    int error = t->error;
    if (error)
        snprintf(why, why_size, "%s", t->why);
    pthread_mutex_unlock(&t->lock);
    return error;
}
