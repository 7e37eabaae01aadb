/* client.c: creates and destroys handles, and answers questions that need no broker. */
#include "client/lib/client.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>
#include <zmq.h>

#include "proto/base/map.h"
#include "proto/base/os/clock.h"
#include "proto/base/os/cond.h"
#include "proto/base/os/thread.h"
#include "proto/base/text/text.h"
#include "proto/conn/endpoints.h"
#include "proto/conn/transport.h"

/* Higher than the numbers of HELLOs, so that an ERROR shows which of them it answers. */
#define FIRST_REQUEST (1u << 20)

/* ---- functions without a handle ---- */

const char *muster_version(void)
{
    return MUSTER_VERSION;
}

const char *muster_error_code(int error)
{
    return err_code(error);
}

const char *muster_error_text(int error)
{
    return err_text(error);
}

void muster_id_format(uint64_t id, char out[MUSTER_ID_TEXT_BYTES])
{
    _Static_assert(MUSTER_ID_TEXT_BYTES == JOB_ID_TEXT_BYTES, "one size of id texts");
    if (out)
        job_id_format(id, out);
}

int muster_id_parse(const char *text, uint64_t *ret_id)
{
    return text && ret_id ? job_id_parse(text, ret_id) : MUSTER_EINVAL;
}

/* ---- entering, waiting, waking ---- */

int client_enter(muster_client_t *handle, struct client **ret)
{
    struct handle *h;
    int error = handle_lock(handle, HANDLE_CLIENT, &h);
    if (!error)
        *ret = h->object;
    return error;
}

int client_enter_to_wait(muster_client_t *handle, struct client **ret)
{
    struct client *c;
    int error = client_enter(handle, &c);
    if (error)
        return error;
    if (pthread_equal(pthread_self(), c->thread)) {
        client_unlock(c);
        return MUSTER_ESTATE;
    }
    c->inside++;
    *ret = c;
    return 0;
}

void client_leave(struct client *c)
{
    if (--c->inside == 0 && c->stop)
        client_changed(c);
    client_unlock(c);
}

int client_begin(muster_client_t *handle, struct client **ret)
{
    int error = client_enter_to_wait(handle, ret);
    if (!error)
        client_unlock(*ret);
    return error;
}

int client_finish(struct client *c, int error)
{
    client_lock(c);
    client_leave(c);
    return error;
}

uint64_t client_until(uint64_t timeout_ms)
{
    uint64_t now_ms = clock_ms();
    if (timeout_ms == MUSTER_DEFAULT_TIMEOUT)
        return now_ms + CLIENT_TIMEOUT_MS;
    return timeout_ms > UINT64_MAX / 4 ? UINT64_MAX : now_ms + timeout_ms;
}

struct deadline client_deadline(uint64_t timeout_ms)
{
    return (struct deadline){
        .until_ms = client_until(timeout_ms),
        .extend_until_ms = timeout_ms == MUSTER_DEFAULT_TIMEOUT ? UINT64_MAX : 0,
    };
}

void client_wake(struct client *c)
{
    if (!c->asleep)
        return;
    c->asleep = false;
    (void)thread_wake(c->wake_fd);
}

bool client_wait_until(struct client *c, uint64_t until_ms)
{
    struct handle *h = c->handle;
    if (c->changed)
        (void)pthread_cond_broadcast(&h->changed);
    c->changed = false;
    return cond_wait_until(&h->changed, &h->lock, until_ms);
}

bool client_connected(const struct client *c)
{
    for (size_t i = 0; i < c->route_count; i++)
        if (c->routes[i].connected)
            return true;
    return false;
}

int client_absence(const struct client *c)
{
    for (size_t i = 0; i < c->route_count; i++)
        if (route_absence(&c->routes[i]) != MUSTER_ENOBROKER)
            return route_absence(&c->routes[i]);
    return MUSTER_ENOBROKER;
}

/* Whether the caller is a callback, or the thread that calls muster_client_process(). */
static bool is_own_thread(const struct client *c)
{
    pthread_t self = pthread_self();
    return pthread_equal(self, c->thread) || (c->processing && pthread_equal(self, c->processor));
}

/* ---- options ---- */

static int add_route(struct client *c, char *endpoint)
{
    struct route *r = &c->routes[c->route_count++]; /* from now on, it is freed with the others */
    r->endpoint = endpoint;
    r->endpoint_hash = hash_bytes(slice_str(endpoint));
    outbox_init(&r->keyed);
    r->keyed.batch_max = c->outbox.batch_max;
    ends_init(&r->ends, told_end, c);
    return route_init(r, c, c->route_count - 1);
}

_Static_assert(ENDPOINTS_MAX <= CLIENT_ROUTES_MAX, "a route for each");

/* Takes over the endpoints' texts. */
static int add_routes(struct client *c, struct endpoints *e)
{
    int error = 0;
    c->routes = calloc(e->count, sizeof *c->routes);
    c->items = calloc(CONN_ITEMS * e->count + 1, sizeof *c->items);
    if (!c->routes || !c->items)
        return MUSTER_ENOMEM;
    for (size_t i = 0; !error && i < e->count; i++) {
        error = add_route(c, e->list[i]);
        e->list[i] = NULL;
    }
    return error;
}

static int take_brokers(struct client *c, const struct muster_client_options *o, char *why,
                        size_t why_bytes)
{
    struct endpoints e = {0};
    int error = endpoints_add_or_default(&e, o->brokers, o->broker_count, "MUSTER_BROKER",
                                         MUSTER_DEFAULT_BROKER, why, why_bytes);
    if (!error)
        error = add_routes(c, &e);
    endpoints_fini(&e);
    return error;
}

static int take_options(struct client *c, const struct muster_client_options *o, char *why,
                        size_t why_bytes)
{
    const char *name = o->name ? o->name : "";
    if (*name && !name_valid(slice_str(name))) {
        (void)snprintf(why, why_bytes, "invalid client name \"%s\"", name);
        return MUSTER_EINVAL;
    }
    if (o->batch > BATCH_JOBS_MAX) {
        (void)snprintf(why, why_bytes, "invalid batch size: %" PRIu32 " is not between 1 and %d",
                       o->batch, BATCH_JOBS_MAX);
        return MUSTER_EINVAL;
    }
    if (o->batch)
        c->outbox.batch_max = c->grouped.batch_max = o->batch;
    int error = curve_client_read(o->key, o->server_key, &c->curve, &c->secured, why, why_bytes);
    if (error)
        return error;
    c->own_loop = o->own_loop;
    c->name = strdup(name);
    c->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    c->loop_fd = c->own_loop ? eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK) : -1;
    if (c->wake_fd < 0 || (c->own_loop && c->loop_fd < 0))
        return MUSTER_EIO;
    c->context = transport_context();
    if (!c->context)
        return MUSTER_EIO;
    if (!c->name)
        return MUSTER_ENOMEM;
    if (gethostname(c->host, sizeof c->host - 1))
        c->host[0] = '\0';
    return take_brokers(c, o, why, why_bytes);
}

/* ---- creating and destroying ---- */

static void free_inside(struct client *c)
{
    for (size_t i = 0; i < c->route_count; i++)
        route_fini(&c->routes[i]);
    outbox_fini(&c->outbox);
    outbox_fini(&c->grouped);
    buf_fini(&c->scratch);
    if (c->context)
        (void)zmq_ctx_term(c->context);
    if (c->wake_fd >= 0)
        (void)close(c->wake_fd);
    if (c->loop_fd >= 0)
        (void)close(c->loop_fd);
    free(c->routes);
    free(c->items);
    free(c->name);
    explicit_bzero(&c->curve, sizeof c->curve);
    free(c);
}

static int start(struct client *c, const struct muster_client_options *options,
                 muster_client_t **ret_client, char *why, size_t why_bytes)
{
    int error = take_options(c, options, why, why_bytes);
    if (error)
        return error;
    error = handle_new(HANDLE_CLIENT, c, &c->handle);
    if (error)
        return error;
    client_lock(c); /* so that nobody sees c->thread before it is set */
    error = thread_start(&c->thread, NULL, client_io_main, c) ? MUSTER_ENOMEM : 0;
    uintptr_t value = atomic_load(&c->handle->value);
    client_unlock(c);
    if (error) {
        handle_retire(c->handle);
        handle_free(c->handle);
        return error;
    }
    *ret_client = (muster_client_t *)value;
    return 0;
}

int muster_client_new(const struct muster_client_options *options, muster_client_t **ret_client,
                      char *why, size_t why_bytes)
{
    static const struct muster_client_options defaults;

    why_bytes = why ? why_bytes : 0;
    if (why_bytes)
        *why = '\0';
    if (!ret_client)
        return MUSTER_EINVAL;
    *ret_client = NULL;
    struct client *c = calloc(1, sizeof *c);
    if (!c)
        return MUSTER_ENOMEM;
    c->wake_fd = c->loop_fd = -1;
    outbox_init(&c->outbox);
    outbox_init(&c->grouped);
    list_init(&c->calls);
    list_init(&c->abandoned);
    list_init(&c->told_batches);
    list_init(&c->told_ends);
    list_init(&c->told_questions);
    list_init(&c->loose_ends);
    buf_init(&c->scratch, CLIENT_CALL_MAX_BYTES);
    c->next_request = FIRST_REQUEST;
    c->made_ms = clock_ms();
    int error = start(c, options ? options : &defaults, ret_client, why, why_bytes);
    if (error)
        free_inside(c);
    return error;
}

int muster_client_destroy(muster_client_t **client)
{
    struct client *c;
    if (!client || !*client)
        return 0;
    int error = client_enter(*client, &c);
    if (!error && is_own_thread(c)) {
        client_unlock(c);
        return MUSTER_ESTATE;
    }
    *client = NULL;
    if (error)
        return error;
    struct handle *h = c->handle;
    handle_retire(h);
    c->stop = true;
    c->asleep = true; /* wake it in any case */
    client_wake(c);
    client_changed(c);
    while (c->inside > 0)
        (void)client_wait_until(c, UINT64_MAX);
    client_unlock(c);
    (void)pthread_join(c->thread, NULL);
    (void)told_process(c);
    free_inside(c);
    handle_free(h);
    return 0;
}

/* ---- information ---- */

/* Returns that of the first connected broker, otherwise of the first one that has ever answered.
 * Call with the lock held. */
static const struct muster_broker_info *some_broker(const struct client *c)
{
    const struct muster_broker_info *info = NULL;
    for (size_t i = c->route_count; i-- > 0;)
        if (c->routes[i].welcomed && (c->routes[i].connected || !info))
            info = &c->routes[i].broker;
    return info;
}

int muster_client_ready(muster_client_t *client, uint64_t timeout_ms,
                        struct muster_broker_info *ret_info)
{
    uint64_t until_ms = client_until(timeout_ms);
    struct client *c;
    int error = client_enter_to_wait(client, &c);
    if (error)
        return error;
    while (!c->welcomed && !c->failed && !c->stop && client_wait_until(c, until_ms))
        ;
    if (!c->welcomed)
        error = c->failed ? c->failed : c->stop ? MUSTER_ECLOSED : client_absence(c);
    else if (c->failed)
        error = c->failed;
    if (!error && ret_info)
        *ret_info = *some_broker(c);
    client_leave(c);
    return error;
}

void client_fail_if_stranger(muster_client_t *handle)
{
    struct client *c;
    if (client_enter(handle, &c))
        return;
    c->stranger_fails = true;
    client_wake(c);
    client_unlock(c);
}

bool client_reached_broker(muster_client_t *handle)
{
    struct client *c;
    bool reached = false;
    if (client_enter(handle, &c))
        return false;
    for (size_t i = 0; i < c->route_count; i++)
        reached = reached || c->routes[i].reached;
    client_unlock(c);
    return reached;
}

int muster_client_status(muster_client_t *client, struct muster_client_status *ret_status)
{
    struct client *c;
    if (!ret_status)
        return MUSTER_EINVAL;
    *ret_status = (struct muster_client_status){0};
    int error = client_enter(client, &c);
    if (error)
        return error;
    ret_status->brokers = (uint32_t)c->route_count;
    for (size_t i = 0; i < c->route_count; i++)
        ret_status->connected += c->routes[i].connected;
    ret_status->error = c->failed ? c->failed : c->putting_off;
    ret_status->pending = c->added - c->settled;
    client_unlock(c);
    return 0;
}

/* ---- the caller's own event loop ---- */

int muster_client_fd(muster_client_t *client)
{
    struct client *c;
    int error = client_enter(client, &c);
    if (error)
        return error;
    int fd = c->own_loop ? c->loop_fd : MUSTER_ESTATE;
    client_unlock(c);
    return fd;
}

int muster_client_process(muster_client_t *client)
{
    struct client *c;
    int result = client_enter_to_wait(client, &c);
    if (result)
        return result;
    if (!c->own_loop || c->processing) {
        client_leave(c);
        return MUSTER_ESTATE;
    }
    c->processing = true;
    c->processor = pthread_self();
    client_unlock(c);
    result = told_process(c);
    client_lock(c);
    c->processing = false;
    client_leave(c);
    return result;
}
