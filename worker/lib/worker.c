/* worker.c: creates a worker, registers handlers, and accepts orders from outside. run.c has the
 * other half of muster/worker.h. */
#include "worker/lib/worker.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/random.h>
#include <unistd.h>

#include "proto/base/err.h"
#include "proto/base/os/thread.h"
#include "proto/base/text/text.h"
#include "worker/lib/cpu_count.h"
#include "worker/lib/handler/run.h"

#define DRAIN_DEFAULT_MS 25000u
#define HOST_BYTES       256

static int refuse(char *why, size_t why_bytes, const char *what, const char *value)
{
    snprintf(why, why_bytes, "%s%s%s%s", what, value ? ": \"" : "", value ? value : "",
             value ? "\"" : "");
    return MUSTER_EINVAL;
}

/* ---- options ---- */

static int take_queues(struct worker *w, const struct muster_worker_options *o, char *why,
                       size_t why_bytes)
{
    static const struct muster_worker_queue one = {"default", 1};
    const struct muster_worker_queue *queues = o->queue_count ? o->queues : &one;
    size_t count = o->queue_count ? o->queue_count : 1;

    if (!queues)
        return refuse(why, why_bytes, "queues must not be NULL", NULL);
    if (count > QUEUES_PER_WORKER)
        return refuse(why, why_bytes, "too many queues (the maximum is 256)", NULL);
    w->queues = calloc(count, sizeof *w->queues);
    w->weights = calloc(count, sizeof *w->weights);
    if (!w->queues || !w->weights)
        return MUSTER_ENOMEM;
    w->queue_count = w->who.queue_count = (uint32_t)count;
    for (size_t i = 0; i < count; i++) {
        if (!name_valid(slice_str(queues[i].name)))
            return refuse(why, why_bytes, "invalid queue name",
                          queues[i].name ? queues[i].name : "NULL");
        if (queues[i].weight > WEIGHT_MAX)
            return refuse(why, why_bytes, "queue weight exceeds 1000000", queues[i].name);
        char *copy = strdup(queues[i].name);
        if (!copy)
            return MUSTER_ENOMEM;
        w->queues[i] = slice_str(copy);
        w->weights[i] = queues[i].weight ? queues[i].weight : 1;
    }
    return 0;
}

/* Host name and process ID, with '-' for characters that names cannot have. */
static char *default_name(const char *host)
{
    char name[NAME_MAX_BYTES + 1];
    int n = snprintf(name, sizeof name, "%.100s-%ld", *host ? host : "worker", (long)getpid());

    for (int i = 0; i < n; i++)
        if (!name_valid(slice_of(name, (size_t)i + 1)))
            name[i] = i ? '-' : 'w';
    return strdup(name);
}

static int take_name(struct worker *w, const struct muster_worker_options *o, char *why,
                     size_t why_bytes)
{
    char host[HOST_BYTES] = "";

    gethostname(host, sizeof host - 1);
    if (o->name && !name_valid(slice_str(o->name)))
        return refuse(why, why_bytes, "invalid worker name", o->name);
    w->host = strdup(host);
    w->name = o->name ? strdup(o->name) : default_name(host);
    return w->host && w->name ? 0 : MUSTER_ENOMEM;
}

static int take_session(struct worker *w)
{
    uint8_t *id = w->who.session;

    if (getrandom(id, SESSION_ID_BYTES, 0) != SESSION_ID_BYTES)
        return MUSTER_EIO;
    hex_format(slice_of(id, SESSION_ID_BYTES / 2), w->session_text);
    return 0;
}

static int take_options(struct worker *w, const struct muster_worker_options *o, char *why,
                        size_t why_bytes)
{
    int err;

    if (o->slots > SLOTS_MAX)
        return refuse(why, why_bytes, "slots must be from 1 to 65536", NULL);
    if ((err = curve_client_read(o->key, o->server_key, &w->curve, &w->secured, why, why_bytes)) ||
        (err = endpoints_add_or_default(&w->brokers, o->brokers, o->broker_count, "MUSTER_BACKEND",
                                        MUSTER_DEFAULT_BACKEND, why, why_bytes)) ||
        (err = take_queues(w, o, why, why_bytes)) || (err = take_name(w, o, why, why_bytes)) ||
        (err = take_session(w)))
        return err;
    w->who.name = slice_str(w->name);
    w->who.host = slice_str(w->host);
    w->who.pid = (uint32_t)getpid();
    w->who.slots = o->slots ? o->slots : cpu_count_usable();
    w->who.queues = w->queues;
    w->who.weights = w->weights;
    w->who.strict = o->strict;
    w->drain_ms = o->drain_ms ? o->drain_ms : DRAIN_DEFAULT_MS;
    w->on_ready = o->on_ready;
    w->on_log = o->on_log;
    w->user = o->user;
    return 0;
}

static void free_inside(struct worker *w)
{
    if (w->pool)
        w->pool->ops->free(w->pool);
    for (size_t i = 0; i < w->link_count; i++)
        link_fini(&w->links[i]);
    for (size_t i = 0; i < w->handler_count; i++)
        free(w->handlers[i].kind);
    endpoints_fini(&w->brokers);
    for (size_t i = 0; i < w->queue_count; i++)
        free((void *)(uintptr_t)w->queues[i].data);
    if (w->zmq)
        zmq_ctx_term(w->zmq);
    if (w->order_fd >= 0)
        close(w->order_fd);
    free(w->links);
    free(w->handlers);
    free(w->queues);
    free(w->weights);
    free(w->kinds);
    free(w->name);
    free(w->host);
    explicit_bzero(&w->curve, sizeof w->curve);
    free(w);
}

int muster_worker_new(const struct muster_worker_options *options, muster_worker_t **ret_worker,
                      char *why, size_t why_bytes)
{
    static const struct muster_worker_options defaults;
    struct worker *w;
    int err;

    why_bytes = why ? why_bytes : 0;
    if (why_bytes)
        *why = 0;
    if (!ret_worker)
        return MUSTER_EINVAL;
    *ret_worker = NULL;
    w = calloc(1, sizeof *w);
    if (!w)
        return MUSTER_ENOMEM;
    w->order_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    err = w->order_fd < 0 ? MUSTER_EIO
                          : take_options(w, options ? options : &defaults, why, why_bytes);
    if (!err)
        err = handle_new(HANDLE_WORKER, w, &w->handle);
    if (err) {
        free_inside(w);
        return err;
    }
    *ret_worker = (muster_worker_t *)atomic_load(&w->handle->value);
    return 0;
}

/* Finds the worker behind a handle and locks it. */
static int enter(muster_worker_t *worker, struct worker **ret)
{
    struct handle *h;
    int err = handle_lock(worker, HANDLE_WORKER, &h);

    if (!err)
        *ret = h->object;
    return err;
}

static void leave(struct worker *w)
{
    pthread_mutex_unlock(&w->handle->lock);
}

int worker_begin(muster_worker_t *worker, struct worker **ret)
{
    int err = enter(worker, ret);
    struct worker *w = *ret;

    if (err)
        return err;
    if (w->has_run)
        err = MUSTER_ESTATE;
    else if (!w->handler_count && !w->pool)
        err = MUSTER_EINVAL;
    else
        w->has_run = w->running = true;
    leave(w);
    return err;
}

void worker_end(struct worker *w)
{
    pthread_mutex_lock(&w->handle->lock);
    w->running = false;
    leave(w);
}

void worker_serve(struct worker_identity *who, const struct queue_list *queues, uint32_t slots)
{
    who->slots = slots;
    who->queues = queues->names;
    who->queue_count = queues->count;
    who->weights = queues->weights;
    who->queue_slots = queue_list_total_slots(queues, 0) ? queues->slots : NULL;
}

int worker_extend(muster_worker_t *worker, const struct worker_extras *extras)
{
    struct worker *w;
    int err = enter(worker, &w);

    if (err)
        return err;
    w->on_drain = extras->on_drain;
    w->on_reload = extras->on_reload;
    w->pool = extras->pool;
    if (extras->queues)
        worker_serve(&w->who, extras->queues, w->who.slots);
    leave(w);
    return 0;
}

int muster_worker_set_max_silence(muster_worker_t *worker, uint64_t ms)
{
    struct worker *w;
    int err = enter(worker, &w);

    if (err)
        return err;
    if (w->has_run)
        err = MUSTER_ESTATE;
    else if (ms > MAX_SILENCE_MAX_MS)
        err = MUSTER_EINVAL;
    else
        w->who.max_silence_ms = (uint32_t)ms;
    leave(w);
    return err;
}

int muster_worker_slots(muster_worker_t *worker)
{
    struct worker *w;
    int err = enter(worker, &w);

    if (err)
        return err;
    int slots = (int)w->who.slots;
    leave(w);
    return slots;
}

/* Whether the caller is one of this worker's handlers. */
static bool in_handler(const struct worker *w)
{
    const struct job *job = run_current();

    return job && job->bundle->owner && ((const struct link *)job->bundle->owner)->worker == w;
}

int muster_worker_destroy(muster_worker_t **worker)
{
    struct worker *w;
    int err;

    if (!worker || !*worker)
        return 0;
    err = enter(*worker, &w);
    if (!err && (w->running || in_handler(w))) {
        leave(w);
        return MUSTER_ESTATE;
    }
    *worker = NULL;
    if (err)
        return err;
    struct handle *h = w->handle;
    handle_retire(h);
    leave(w);
    free_inside(w);
    handle_free(h);
    return 0;
}

/* ---- handlers ---- */

const struct handler *worker_handler(const struct worker *w, struct slice kind)
{
    const struct handler *any = NULL;

    for (size_t i = 0; i < w->handler_count; i++) {
        if (slice_is(kind, w->handlers[i].kind))
            return &w->handlers[i];
        if (!strcmp(w->handlers[i].kind, "*"))
            any = &w->handlers[i];
    }
    return any;
}

static int add_handler(struct worker *w, const char *kind, muster_handler_fn *fn, void *user)
{
    struct handler *grown;

    if (w->has_run)
        return MUSTER_ESTATE;
    for (size_t i = 0; i < w->handler_count; i++)
        if (!strcmp(w->handlers[i].kind, kind))
            return MUSTER_EINVAL;
    if (w->handler_count == KINDS_PER_WORKER)
        return MUSTER_EFULL;
    grown = realloc(w->handlers, (w->handler_count + 1) * sizeof *grown);
    if (!grown)
        return MUSTER_ENOMEM;
    w->handlers = grown;
    grown[w->handler_count] = (struct handler){strdup(kind), fn, user};
    if (!grown[w->handler_count].kind)
        return MUSTER_ENOMEM;
    w->handler_count++;
    return 0;
}

int muster_worker_handle(muster_worker_t *worker, const char *kind, muster_handler_fn *fn,
                         void *user)
{
    struct worker *w;
    int err;

    if (!kind || !fn || (strcmp(kind, "*") != 0 && !name_valid(slice_str(kind))))
        return MUSTER_EINVAL;
    err = enter(worker, &w);
    if (err)
        return err;
    err = add_handler(w, kind, fn, user);
    leave(w);
    return err;
}

void worker_run_job(struct job *job)
{
    const struct handler *h = job->lane->handler;
    muster_run_t *run = run_of(job);

    if (h)
        h->fn(run, h->user);
    else
        (void)muster_run_fail(run, "no_handler", "this worker has no handler for this kind", 0);
    run_conclude(job);
}

/* ---- orders ---- */

/* No lock, because this may be a signal handler. */
static int order(muster_worker_t *worker, enum worker_order what)
{
    struct handle *h;
    int err = handle_hold(worker, HANDLE_WORKER, &h), saved = errno;

    if (err)
        return err;
    struct worker *w = h->object;
    int before = atomic_load(&w->order);
    while (before < (int)what && !atomic_compare_exchange_weak(&w->order, &before, (int)what))
        continue;
    (void)thread_wake(w->order_fd);
    handle_drop(h);
    errno = saved;
    return 0;
}

int worker_reload(muster_worker_t *worker)
{
    return order(worker, ORDER_RELOAD);
}

int muster_worker_drain(muster_worker_t *worker)
{
    return order(worker, ORDER_DRAIN);
}

int muster_worker_stop(muster_worker_t *worker)
{
    return order(worker, ORDER_STOP);
}
