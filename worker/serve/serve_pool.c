/* serve_pool.c: assigns processes to jobs, and runs the keeper.
 *
 * A process that has just finished a job is likely to get another one soon. So the keeper only
 * checks it after it has been idle for a while, and costs a busy worker nothing. */
#include "worker/serve/serve_pool.h"

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <unistd.h>

#include "proto/base/err.h"
#include "proto/base/os/clock.h"
#include "proto/base/os/thread.h"
#include "worker/process/pipes.h"

#define IDLE_MS   50u
#define KILLED_MS 5000u /* for killed processes to be gone */
#define RETRY_MS  1000  /* when poll() has failed */

struct serve_program {
    struct serve_pool *pool;
    struct serve_child *children; /* pool->slots of them */
    struct list up, down;         /* idle ones, latest first */
};

struct watched {
    struct serve_child *child;
    const struct pollfd *items;
};

struct serve_pool {
    struct serve_program *programs;
    size_t program_count;
    uint32_t slots;
    pthread_mutex_t lock;
    pthread_cond_t given; /* a process was returned */
    pthread_t keeper;
    bool has_keeper, closing, asleep; /* asleep: the keeper would check too late by itself */
    bool complained;                  /* of poll() */
    atomic_uint reloads;
    int wake_fd;
    struct pollfd *items; /* for the keeper: the wake_fd, and SERVE_FDS for each running process */
    struct watched *watched;
};

static struct serve_child *child_of(struct list *link)
{
    return CONTAINER_OF(link, struct serve_child, link);
}

static size_t child_count(const struct serve_pool *p)
{
    return p->program_count * p->slots;
}

static struct serve_child *child_at(const struct serve_pool *p, size_t index)
{
    return &p->programs[index / p->slots].children[index % p->slots];
}

/* ---- assignment; call with the lock held ---- */

static void take(struct serve_child *c)
{
    list_remove(&c->link);
    c->idle = false;
}

static void give(struct serve_child *c)
{
    struct serve_program *program = c->program;

    list_push_front(c->up && !c->ending ? &program->up : &program->down, &c->link);
    c->idle = true;
    pthread_cond_broadcast(&program->pool->given);
}

/* A process that is down can be started at once; one that is still ending must exit first. */
static bool starts_sooner(const struct serve_child *a, const struct serve_child *b)
{
    return a->up != b->up ? b->up : serve_child_due(a) < serve_child_due(b);
}

/* Returns the one that can be started first, or NULL. */
static struct serve_child *first_down(struct serve_program *program)
{
    struct serve_child *best = NULL;

    LIST_FOREACH (it, &program->down) {
        struct serve_child *c = child_of(it);
        if (!best || starts_sooner(c, best))
            best = c;
    }
    return best;
}

struct serve_child *serve_pool_take(struct serve_program *program)
{
    struct serve_pool *p = program->pool;
    struct serve_child *c;

    pthread_mutex_lock(&p->lock);
    while (!(c = list_empty(&program->up) ? first_down(program) : child_of(program->up.next)))
        pthread_cond_wait(&p->given, &p->lock);
    take(c);
    pthread_mutex_unlock(&p->lock);
    return c;
}

void serve_pool_give(struct serve_child *c)
{
    struct serve_pool *p = c->program->pool;
    bool asleep;

    c->idle_ms = clock_ms();
    pthread_mutex_lock(&p->lock);
    give(c);
    asleep = p->asleep;
    p->asleep = false;
    pthread_mutex_unlock(&p->lock);
    if (asleep)
        (void)thread_wake(p->wake_fd);
}

/* ---- the keeper ---- */

/* Fills in items and watched with the idle processes. Returns their number, that of the items, and
 * when to check again. Those that are down have no items: poll() accepts only as many as there can
 * be descriptors. */
static size_t watch(struct serve_pool *p, uint64_t now, nfds_t *ret_items, uint64_t *ret_due)
{
    static const struct pollfd none[SERVE_FDS];
    size_t n = 0;

    *ret_items = 1;
    *ret_due = UINT64_MAX;
    for (size_t i = 0; i < child_count(p); i++) {
        struct serve_child *c = child_at(p, i);
        uint64_t due;
        if (!c->idle)
            continue; /* taken by another thread */
        due = serve_child_due(c);
        if (c->up && !c->ending && now < c->idle_ms + IDLE_MS) {
            due = c->idle_ms + IDLE_MS;
        } else if (c->up) {
            serve_child_items(c, &p->items[*ret_items]);
            p->watched[n++] = (struct watched){c, &p->items[*ret_items]};
            *ret_items += SERVE_FDS;
        } else {
            p->watched[n++] = (struct watched){c, none};
        }
        *ret_due = due < *ret_due ? due : *ret_due;
    }
    return n;
}

static bool needs_attention(const struct serve_child *c, const struct pollfd *items, uint64_t now)
{
    return items[SERVE_CONTROL].revents || items[SERVE_OUT].revents || items[SERVE_ERR].revents ||
           now >= serve_child_due(c);
}

/* Leaves out those that were taken meanwhile. Runs without the lock. */
static void tend(struct serve_pool *p, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct serve_child *c = p->watched[i].child;
        const struct pollfd *items = p->watched[i].items;
        uint64_t now = clock_ms();

        if (p->closing || !c->idle || !needs_attention(c, items, now))
            continue;
        take(c);
        pthread_mutex_unlock(&p->lock);
        serve_child_tend(c, items, now);
        pthread_mutex_lock(&p->lock);
        give(c);
    }
}

/* Waits a while for anything else than output and ends, which cannot be watched now. */
static void rest(struct serve_pool *p, int error)
{
    const struct command_host *host = p->programs->children->command->host;
    char text[200];

    snprintf(text, sizeof text, "cannot monitor idle --serve processes, trying again: %s",
             strerror(error));
    if (!p->complained)
        host->on_log(host->user, true, text);
    p->complained = true;
    (void)poll(p->items, 1, RETRY_MS);
}

static void *keeper_main(void *arg)
{
    struct serve_pool *p = arg;
    uint64_t due;
    nfds_t items;

    p->items[0] = (struct pollfd){p->wake_fd, POLLIN, 0};
    pthread_mutex_lock(&p->lock);
    while (!p->closing) {
        uint64_t now = clock_ms();
        size_t n = watch(p, now, &items, &due);
        int wait = poll_timeout_ms(due, now);

        p->asleep = wait < 0 || wait > (int)IDLE_MS;
        pthread_mutex_unlock(&p->lock);
        if (poll(p->items, items, wait) < 0 && errno != EINTR)
            rest(p, errno);
        if (p->items[0].revents)
            (void)thread_clear_wakeup(p->wake_fd);
        pthread_mutex_lock(&p->lock);
        p->asleep = false;
        tend(p, n);
    }
    pthread_mutex_unlock(&p->lock);
    return NULL;
}

static int start_keeper(struct serve_pool *p)
{
    p->has_keeper = thread_start(&p->keeper, NULL, keeper_main, p) == 0;
    return p->has_keeper ? 0 : MUSTER_EIO;
}

/* ---- all of them ---- */

/* How many processes of each command can be started before jobs want them, and still leave the
 * worker the descriptors to connect and to run jobs. */
static uint64_t room_for_each(size_t commands)
{
    struct rlimit limit;

    if (getrlimit(RLIMIT_NOFILE, &limit))
        return UINT64_MAX;
    return limit.rlim_cur > OTHER_FDS ? (limit.rlim_cur - OTHER_FDS) / fds_per_slot(commands) : 0;
}

static int make_program(struct serve_pool *p, struct command *command, uint64_t room)
{
    struct serve_program *program = &p->programs[p->program_count];

    program->pool = p;
    list_init(&program->up);
    list_init(&program->down);
    program->children = calloc(p->slots, sizeof *program->children);
    if (!program->children)
        return MUSTER_ENOMEM;
    p->program_count++;
    for (uint32_t i = 0; i < p->slots; i++) {
        struct serve_child *c = &program->children[i];
        serve_child_init(c, command, i + 1, &p->reloads);
        c->program = program;
        if (i >= room)
            c->start_ms = WHEN_WANTED;
        give(c);
    }
    return 0;
}

int serve_pool_new(struct command *const *commands, size_t count, uint32_t slots,
                   struct serve_pool **ret)
{
    struct serve_pool *p = calloc(1, sizeof *p);
    int err = MUSTER_ENOMEM;

    *ret = NULL;
    if (!p)
        return err;
    p->slots = slots;
    pthread_mutex_init(&p->lock, NULL);
    pthread_cond_init(&p->given, NULL);
    p->wake_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    p->programs = calloc(count, sizeof *p->programs);
    p->items = calloc(1 + count * slots * SERVE_FDS, sizeof *p->items);
    p->watched = calloc(count * slots, sizeof *p->watched);
    if (p->programs && p->items && p->watched)
        err = p->wake_fd < 0 ? MUSTER_EIO : 0;
    for (size_t i = 0; !err && i < count; i++)
        err = make_program(p, commands[i], room_for_each(count));
    if (!err)
        err = start_keeper(p);
    if (err) {
        serve_pool_free(p, 0);
        return err;
    }
    *ret = p;
    return 0;
}

struct serve_program *serve_pool_program(struct serve_pool *p, size_t index)
{
    return &p->programs[index];
}

void serve_pool_reload(struct serve_pool *p)
{
    atomic_fetch_add(&p->reloads, 1);
    (void)thread_wake(p->wake_fd);
}

/* Closes the input of the processes, and kills them after grace_ms. Returns the number of those
 * that are left, with their items filled in. */
static size_t stop_children(struct serve_pool *p, bool kill)
{
    size_t n = 0;

    for (size_t i = 0; i < child_count(p); i++) {
        struct serve_child *c = child_at(p, i);
        if (!c->up)
            continue;
        serve_child_leave(c);
        if (kill)
            serve_child_end(c, clock_ms(), 0);
        serve_child_items(c, &p->items[n * SERVE_FDS]);
        p->watched[n] = (struct watched){c, &p->items[n * SERVE_FDS]};
        n++;
    }
    return n;
}

static void end_children(struct serve_pool *p, uint32_t grace_ms)
{
    uint64_t now = clock_ms(), kill = now + grace_ms, until = kill + KILLED_MS;
    size_t n;

    while (now < until && (n = stop_children(p, now >= kill))) {
        uint64_t next = now >= kill ? until : kill;
        if (poll(p->items, (nfds_t)(n * SERVE_FDS), (int)(next - now)) < 0 && errno != EINTR)
            return; /* the supervisor will end them */
        now = clock_ms();
        for (size_t i = 0; i < n; i++)
            serve_child_tend(p->watched[i].child, p->watched[i].items, now);
    }
}

void serve_pool_free(struct serve_pool *p, uint32_t grace_ms)
{
    if (!p)
        return;
    pthread_mutex_lock(&p->lock);
    p->closing = true;
    pthread_mutex_unlock(&p->lock);
    if (p->has_keeper) {
        (void)thread_wake(p->wake_fd);
        pthread_join(p->keeper, NULL);
        end_children(p, grace_ms);
    }
    for (size_t i = 0; i < child_count(p); i++)
        serve_child_fini(child_at(p, i));
    for (size_t i = 0; i < p->program_count; i++)
        free(p->programs[i].children);
    if (p->wake_fd >= 0)
        close(p->wake_fd);
    pthread_cond_destroy(&p->given);
    pthread_mutex_destroy(&p->lock);
    free(p->programs);
    free(p->items);
    free(p->watched);
    free(p);
}
