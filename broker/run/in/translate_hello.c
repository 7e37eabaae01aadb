/* translate_hello.c: HELLO of workers and clients. */
#include <stdio.h>

#include "broker/run/in/translate_parts.h"
#include "proto/wire/wire.h"

static int check_version(struct translation *r, const struct msg_hello *hello)
{
    if (hello->version_min <= PROTOCOL_VERSION && hello->version_max >= PROTOCOL_VERSION)
        return 0;
    return record_refusal(
        r, MUSTER_EVERSION, "this broker speaks version %d, but the peer speaks %u to %u",
        PROTOCOL_VERSION, (unsigned)hello->version_min, (unsigned)hello->version_max);
}

static int check_common(struct translation *r, const struct msg_hello *hello, uint64_t role,
                        const char *hint)
{
    int error = check_version(r, hello);
    if (error)
        return error;
    if (hello->role != role)
        return record_refusal(r, MUSTER_EDENIED, "%s", hint);
    return hello->name.len ? check_name(r, "name", hello->name) : 0;
}

int take_client_hello(struct translation *r)
{
    const struct msg_hello *hello = &r->msg->hello;
    r->event->client_hello.session = hello->session.data;
    r->event->client_hello.number = hello->number;
    r->event->client_hello.submit_confirmed = hello->submit_confirmed;
    r->event->client_hello.done_confirmed = hello->done_confirmed;
    r->event->client_hello.knows_queue_full = (hello->capabilities & CLIENT_CAN_QUEUE_FULL) != 0;
    return check_common(
        r, hello, ROLE_CLIENT,
        "this is the frontend, where clients connect; workers connect to the backend");
}

/* Reads an array of names into `names`. */
static int take_names(struct translation *r, const char *field, const struct strs *strs,
                      uint32_t max, bool star, struct slice *names)
{
    size_t cursor = 0;
    struct slice name;
    if (strs->count > max)
        return record_refusal(r, MUSTER_ETOOBIG, "%s: %u exceeds the limit of %u", field,
                              strs->count, max);
    for (uint32_t i = 0; strs_next(strs, &cursor, &name); i++) {
        if (!(star && slice_is(name, "*")) && check_name(r, field, name))
            return MUSTER_EINVAL;
        names[i] = name;
    }
    return 0;
}

static int check_weights(struct translation *r, struct slice weights)
{
    for (size_t i = 0; i < weights.len / 4; i++) {
        uint32_t weight = slice_u32_at(weights, i);
        if (weight == 0 || weight > WEIGHT_MAX)
            return record_refusal(r, MUSTER_EINVAL,
                                  "weights: a queue's weight must be 1 to %d, not %u", WEIGHT_MAX,
                                  weight);
    }
    return 0;
}

static int check_queue_slots(struct translation *r, struct slice queue_slots)
{
    uint64_t own = 0;
    bool shares = false;
    for (size_t i = 0; i < queue_slots.len / 4; i++) {
        own += slice_u32_at(queue_slots, i);
        shares = shares || slice_u32_at(queue_slots, i) == 0;
    }
    if (own + shares > r->event->worker_hello.slots)
        return record_refusal(r, MUSTER_EINVAL,
                              "queue_slots: `slots` must be at least their sum, plus one if any "
                              "queue has no slots of its own");
    return 0;
}

static void take_held(struct event *event, const struct msg_hello *hello)
{
    event->worker_hello.held = (struct job_refs){.count = (uint32_t)(hello->held_ids.len / 8),
                                                 .ids = hello->held_ids,
                                                 .runs = hello->held_runs};
    event->worker_hello.held_ms = hello->held_ms;
}

static int take_queues_and_kinds(struct translation *r, const struct msg_hello *hello)
{
    struct translator *t = r->translator;
    int error = take_names(r, "queues", &hello->queues, QUEUES_PER_WORKER, false, t->queues);
    for (uint32_t i = 0; !error && i < hello->queues.count; i++)
        error = check_queue_access(r, t->queues[i]);
    if (!error)
        error = take_names(r, "kinds", &hello->kinds, KINDS_PER_WORKER, true, t->kinds);
    if (!error)
        error = check_weights(r, hello->weights);
    if (!error)
        error = check_queue_slots(r, hello->queue_slots);
    r->event->worker_hello.queues = t->queues;
    r->event->worker_hello.queue_count = hello->queues.count;
    r->event->worker_hello.kinds = t->kinds;
    r->event->worker_hello.kind_count = hello->kinds.count;
    r->event->worker_hello.weights = hello->weights;
    r->event->worker_hello.queue_slots = hello->queue_slots;
    return error;
}

/* Workers choose their names. If keys are used, a name begins with the key's, so that no worker can
 * pass for another key's. */
static struct slice worker_name(const struct translation *r, struct slice name)
{
    char *own = r->translator->name;
    struct slice key = slice_str(r->sender->name);
    bool begins = name.len >= key.len && slice_eq(slice_of(name.data, key.len), key) &&
                  (name.len == key.len || strchr("-._:/", name.data[key.len]));
    if (key.len == 0 || begins)
        return name;
    int size = snprintf(own, NAME_MAX_BYTES + 1, "%s/%.*s", r->sender->name, SLICE_FMT(name));
    return slice_of(own, size < NAME_MAX_BYTES ? (size_t)size : NAME_MAX_BYTES);
}

int take_worker_hello(struct translation *r)
{
    const struct msg_hello *hello = &r->msg->hello;
    struct event *event = r->event;
    event->worker_hello.session = hello->session.data;
    event->worker_hello.number = hello->number;
    event->worker_hello.results_next = hello->results_next;
    event->worker_hello.part = (uint32_t)hello->part;
    event->worker_hello.parts = hello->parts ? (uint32_t)hello->parts : 1;
    event->worker_hello.name = worker_name(r, hello->name);
    event->worker_hello.host = hello->host;
    event->worker_hello.version = hello->version;
    event->worker_hello.commit = hello->commit;
    event->worker_hello.pid = (uint32_t)hello->pid;
    event->worker_hello.max_silence_ms = (uint32_t)hello->max_silence_ms;
    event->worker_hello.max_silence_floor_ms = (uint32_t)hello->max_silence_floor_ms;
    event->worker_hello.slots = hello->slots ? (uint32_t)hello->slots : 1;
    event->worker_hello.strict = hello->strict != 0;
    event->worker_hello.awaits_acks = hello->awaits_acks != 0;
    event->worker_hello.draining = hello->draining != 0;
    event->worker_hello.shows_logs = (hello->capabilities & WORKER_CAN_LOG) != 0;
    event->worker_hello.watches_stall = (hello->capabilities & WORKER_CAN_STALL) != 0;
    take_held(event, hello);
    if (hello->held_ids.len && !hello->held_ms.len)
        return record_refusal(r, MUSTER_EINVAL, "held_ms: required with held_ids");
    int error = check_common(r, hello, ROLE_WORKER,
                             "this is the backend, where workers connect; clients connect to the "
                             "frontend");
    return error ? error : take_queues_and_kinds(r, hello);
}

int take_credit(struct translation *r)
{
    r->event->credit.hello = r->msg->credit.hello;
    r->event->credit.credit = (uint32_t)r->msg->credit.credit;
    r->event->credit.busy = r->msg->credit.busy != 0;
    r->event->credit.unresponsive.count = (uint32_t)r->msg->credit.unresponsive;
    r->event->credit.unresponsive.pid = (uint32_t)r->msg->credit.unresponsive_pid;
    return 0;
}
