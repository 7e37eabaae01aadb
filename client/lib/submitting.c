/* submitting.c: the callers' side of submitting: adds jobs to the outbox, and waits for the
 * result. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/lib/client.h"
#include "client/lib/placement/rendezvous_hash.h"
#include "proto/base/os/clock.h"
#include "proto/base/text/utf8.h"
#include "proto/wire/wire.h"

/* Returns the broker that the job's idempotency key belongs to; NULL: any can have the job. */
static struct route *owner_of(const struct client *c, const struct new_job *job)
{
    struct route *best = NULL;
    const struct job_value *own = &job->options.values[JOB_OPTION_idempotency_key];
    const struct job_value *queue = &job->options.values[JOB_OPTION_queue];
    struct slice key = slice_of(own->text, own->number);
    if (c->route_count == 1 || key.len == 0)
        return NULL;
    uint64_t hash = rendezvous_hash_queue_and_key(slice_of(queue->text, queue->number), key),
             most = 0;
    for (size_t i = 0; i < c->route_count; i++) {
        uint64_t weight = rendezvous_endpoint_weight(c->routes[i].endpoint_hash, hash);
        if (best && weight <= most)
            continue;
        best = &c->routes[i];
        most = weight;
    }
    return best;
}

/* Whether the job needs the broker that has all groups, unique keys and batches, of several. */
static bool is_for_lowest(const struct client *c, const struct new_job *job)
{
    return job->options.flow && c->route_count > 1;
}

/* Returns the only broker that can have the job, of several; NULL: any can. */
static const struct route *bound_route(const struct client *c, const struct new_job *job)
{
    return is_for_lowest(c, job) ? client_lowest_route(c) : owner_of(c, job);
}

/* Whether a route without a connection has lost it, or has tried in vain to make its first. */
static bool is_away(const struct route *r)
{
    return r->welcomed || r->failed || *r->why ||
           clock_ms() >= r->client->made_ms + CLIENT_GREET_MS;
}

int client_check_shard(muster_client_t *handle, const struct new_job *job)
{
    struct client *c;
    int error = client_enter(handle, &c);
    if (error)
        return error;
    const struct route *r = bound_route(c, job);
    if (r && !r->connected && client_connected(c))
        error = is_away(r) ? MUSTER_ESHARD_AWAY : MUSTER_EFULL;
    if (error == MUSTER_EFULL)
        c->wants_room = c->own_loop; /* so that its WELCOME wakes the caller */
    client_unlock(c);
    return error;
}

/* Returns the outbox that collects jobs like this one. */
static struct outbox *outbox_for(struct client *c, const struct new_job *job)
{
    if (is_for_lowest(c, job))
        return &c->grouped;
    struct route *owner = owner_of(c, job);
    return owner ? &owner->keyed : &c->outbox;
}

bool client_has_room(const struct client *c)
{
    bool elsewhere = c->grouped.wanted; /* the job without room belongs to one broker */
    if (c->welcomed && elsewhere && outbox_has_room(&c->grouped))
        return true;
    for (size_t i = 0; c->welcomed && i < c->route_count; i++) {
        const struct outbox *o = &c->routes[i].keyed;
        if (o->wanted && outbox_has_room(o))
            return true;
        elsewhere = elsewhere || o->wanted;
    }
    return c->welcomed && (!elsewhere || c->outbox.wanted) && outbox_has_room(&c->outbox);
}

static void count_added(struct client *c, struct outbox *o, const struct new_job *job)
{
    c->added++;
    o->unanswered++;
    if (c->asleep && (!o->stuck || job->awaited) && outbox_peek(o))
        client_wake(c);
}

/* Adds the job if there is room, and a broker has said how much. Call with the lock held. */
static int try_add(struct client *c, const struct new_job *job)
{
    struct outbox *o = outbox_for(c, job);
    int error = MUSTER_EFULL;
    if (c->failed)
        return c->failed;
    if (c->welcomed && job->args.len > c->max_payload)
        return MUSTER_ETOOBIG;
    if (c->welcomed)
        error = outbox_add(o, job);
    if (error == MUSTER_EFULL) {
        o->wanted = true;
        c->wants_room = c->own_loop;
    } else if (!error) {
        o->wanted = false;
        count_added(c, o, job);
    }
    return error;
}

/* Checks what each job has for itself, because a broker refuses a whole message for one of them.
 * `why` is only written for options that contradict each other. */
static int check_own(const struct new_job *job, char why[JOB_OPTIONS_CONFLICT_SIZE])
{
    const struct job_value *key = &job->options.values[JOB_OPTION_idempotency_key];
    if (job->args.data && wire_value_check(job->args))
        return MUSTER_EINVAL;
    if (job_options_check_conflicts(&job->options, false, why))
        return MUSTER_EINVAL;
    return utf8_is_text(slice_of(key->text, key->number)) ? 0 : MUSTER_EINVAL;
}

/* Whether the caller has to process answers first, which take up the room. Call with the lock
 * held. */
static bool must_process(const struct client *c)
{
    return c->told_count >= CLIENT_UNPROCESSED_MAX;
}

/* Like client_wait_until(), but the progress of the job (NULL: of all) may extend the deadline. */
static bool wait_with_progress(struct client *c, const struct new_job *job,
                               struct deadline *deadline)
{
    if (client_wait_until(c, deadline->until_ms))
        return true;
    const struct route *r = job ? bound_route(c, job) : NULL;
    return deadline_extend(deadline, r ? r->submit_progress_ms : c->submit_progress_ms);
}

/* The same, but client_progressed() ends it, too. */
static bool follow_until(struct client *c, const struct new_job *job, struct deadline *deadline)
{
    c->following++;
    bool in_time = wait_with_progress(c, job, deadline);
    c->following--;
    return in_time;
}

/* Waits for room. Call with the lock held. */
static int add_later(struct client *c, const struct new_job *job, struct deadline *deadline)
{
    int error = MUSTER_EFULL;
    c->inside++;
    while (error == MUSTER_EFULL && !must_process(c) && follow_until(c, job, deadline))
        error = c->stop ? MUSTER_ECLOSED : try_add(c, job);
    if (--c->inside == 0 && c->stop)
        client_changed(c);
    return error;
}

int client_submit(muster_client_t *handle, const struct new_job *job)
{
    struct client *c;
    char why[JOB_OPTIONS_CONFLICT_SIZE];
    int error = check_own(job, why);
    error = error ? error : client_enter(handle, &c);
    if (error)
        return error;
    error = try_add(c, job);
    if (error == MUSTER_EFULL && !job->nonblocking && !c->own_loop &&
        !pthread_equal(pthread_self(), c->thread))
        error = add_later(c, job, &(struct deadline){.until_ms = UINT64_MAX});
    client_unlock(c);
    return error;
}

bool client_take_back(muster_client_t *handle, muster_ack_fn *on_ack, const void *user)
{
    struct client *c;
    if (client_enter(handle, &c))
        return false;
    struct outbox *o = &c->outbox;
    bool removed = outbox_remove(o, on_ack, user);
    for (size_t i = 0; i < c->route_count && !removed; i++) {
        o = &c->routes[i].keyed;
        removed = outbox_remove(o, on_ack, user);
    }
    if (!removed) {
        o = &c->grouped;
        removed = outbox_remove(o, on_ack, user);
    }
    if (removed) {
        assert(o->unanswered > 0 && c->settled < c->added);
        c->settled++;
        o->unanswered--;
        client_changed(c);
        told_room(c);
    }
    client_unlock(c);
    return removed;
}

uint64_t client_submit_progress_ms(muster_client_t *handle)
{
    struct client *c;
    if (client_enter(handle, &c))
        return 0;
    uint64_t progress_ms = c->submit_progress_ms;
    client_unlock(c);
    return progress_ms;
}

uint32_t client_max_payload(muster_client_t *handle)
{
    struct client *c;
    if (client_enter(handle, &c))
        return 0;
    uint32_t max_payload = c->max_payload;
    client_unlock(c);
    return max_payload;
}

int muster_submit(muster_client_t *client, const struct muster_job *job)
{
    struct new_job own;
    int error = new_job_from_public(job, &own);
    return error ? error : client_submit(client, &own);
}

int muster_job_submit(muster_client_t *client, const muster_job_t *job, bool nonblocking)
{
    if (!job)
        return MUSTER_EINVAL;
    struct new_job own = job->job;
    own.nonblocking = nonblocking;
    return client_submit(client, &own);
}

int muster_client_flush(muster_client_t *client, uint64_t timeout_ms, uint64_t *ret_left)
{
    struct deadline deadline = client_deadline(timeout_ms);
    struct client *c;
    if (ret_left)
        *ret_left = 0;
    int error = client_enter_to_wait(client, &c);
    if (error)
        return error;
    while (c->added != c->settled && !c->stop && !must_process(c) &&
           follow_until(c, NULL, &deadline))
        ;
    if (c->stop) /* even if all are refused by now */
        error = MUSTER_ECLOSED;
    else if (c->added != c->settled)
        error = must_process(c) ? MUSTER_EFULL : MUSTER_ETIMEOUT;
    if (ret_left)
        *ret_left = c->added - c->settled;
    client_leave(c);
    return error;
}

int muster_client_await_room(muster_client_t *client, uint64_t timeout_ms)
{
    struct deadline deadline = client_deadline(timeout_ms);
    struct client *c;
    int error = client_enter_to_wait(client, &c);
    if (error)
        return error;
    while (!client_has_room(c) && !c->failed && !c->stop && !must_process(c) &&
           follow_until(c, NULL, &deadline))
        ;
    if (c->failed || c->stop)
        error = c->failed ? c->failed : MUSTER_ECLOSED;
    else if (!client_has_room(c))
        error = must_process(c) ? MUSTER_EFULL : MUSTER_ETIMEOUT;
    client_leave(c);
    return error;
}

/* ---- one at a time ---- */

/* A submit that waits. It has a reference count, because the acknowledgement may arrive after the
 * caller has given up. */
struct waiting_submit {
    struct client *client;
    int holders; /* caller and callback; protected by the handle's lock */
    bool done;
    struct muster_ack ack;
    char text[1025];
};

static void leave(struct waiting_submit *w)
{
    if (--w->holders == 0)
        free(w);
}

void client_waited_ack(void *user, const struct muster_ack *ack)
{
    struct waiting_submit *w = user;
    struct client *c = w->client;
    client_lock(c);
    w->done = true;
    w->ack = *ack;
    (void)snprintf(w->text, sizeof w->text, "%s", ack->text ? ack->text : "");
    client_changed(c);
    leave(w);
    client_unlock(c);
}

/* Returns why there is no acknowledgement yet. Call with the lock held. */
static int late_error(const struct client *c, const struct new_job *job)
{
    const struct route *owner = bound_route(c, job);
    if (c->stop)
        return MUSTER_ECLOSED;
    if (owner && !owner->connected)
        return route_absence(owner);
    if (!client_connected(c))
        return client_absence(c);
    return c->putting_off ? c->putting_off : MUSTER_ETIMEOUT;
}

/* Adds the job and waits for its acknowledgement. Call with the lock held. */
static int submit_and_wait(struct client *c, struct waiting_submit *w, const struct new_job *job,
                           struct deadline *deadline)
{
    struct new_job own = *job;
    own.awaited = true;
    own.on_ack = client_waited_ack;
    own.user = w;
    own.on_end = NULL;
    int error = try_add(c, &own);
    if (error == MUSTER_EFULL && !job->nonblocking)
        error = add_later(c, &own, deadline);
    if (error) {
        w->holders = 1;
        bool late = error == MUSTER_EFULL && !job->nonblocking && !must_process(c);
        return late ? late_error(c, job) : error;
    }
    while (!w->done && wait_with_progress(c, job, deadline))
        ;
    return w->done ? w->ack.error : late_error(c, job);
}

/* `error` is what was already found wrong with the job. */
static int submit_wait(muster_client_t *client, const struct new_job *job, int error,
                       uint64_t timeout_ms, struct muster_ack *ret_ack, char *text,
                       size_t text_bytes)
{
    struct deadline deadline = client_deadline(timeout_ms);
    struct waiting_submit *w = calloc(1, sizeof *w);
    struct client *c = NULL;
    error = error ? error : w ? check_own(job, w->text) : MUSTER_ENOMEM;
    error = error ? error : client_enter_to_wait(client, &c);
    bool entered = !error;
    if (entered) {
        w->client = c;
        w->holders = 2;
        error = submit_and_wait(c, w, job, &deadline);
    }
    if (text && text_bytes)
        (void)snprintf(text, text_bytes, "%s", w && w->text[0] ? w->text : err_text(error));
    if (!error && ret_ack) {
        *ret_ack = w->ack;
        ret_ack->text = "";
    }
    if (entered) {
        leave(w);
        client_leave(c);
    } else {
        free(w);
    }
    return error;
}

int muster_submit_wait(muster_client_t *client, const struct muster_job *job, uint64_t timeout_ms,
                       struct muster_ack *ret_ack, char *text, size_t text_bytes)
{
    struct new_job own;
    int error = new_job_from_public(job, &own);
    return submit_wait(client, &own, error, timeout_ms, ret_ack, text, text_bytes);
}

int muster_job_submit_wait(muster_client_t *client, const muster_job_t *job, uint64_t timeout_ms,
                           struct muster_ack *ret_ack, char *text, size_t text_bytes)
{
    return submit_wait(client, job ? &job->job : NULL, job ? 0 : MUSTER_EINVAL, timeout_ms, ret_ack,
                       text, text_bytes);
}
