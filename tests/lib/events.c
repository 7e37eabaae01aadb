/* events.c: columns and blobs of the events that tests create. Data that is only used during the
 * step is in static memory; data that the core may keep is in the event's blob. */
#include "tests/lib/events.h"

#include <assert.h>
#include <stddef.h>

#include "proto/base/buf.h"
#include "proto/base/limits.h"

#define COLUMNS_MAX (64u << 20)

/* Columns that are written one after the other and become slices of one blob. */
struct columns {
    struct buf bytes;
    struct slice *targets[8];
    size_t ends[8];
    uint32_t count;
};

static void columns_init(struct columns *c)
{
    buf_init(&c->bytes, COLUMNS_MAX);
    c->count = 0;
}

static void column_end(struct columns *c, struct slice *target)
{
    c->targets[c->count] = target;
    c->ends[c->count++] = c->bytes.len;
}

static struct blob *columns_blob(struct columns *c)
{
    assert(!c->bytes.error);
    struct blob *blob = blob_copy(buf_slice(&c->bytes));
    assert(blob);
    size_t at = 0;
    for (uint32_t i = 0; i < c->count; i++) {
        *c->targets[i] = slice_of(blob->bytes.data + at, c->ends[i] - at);
        at = c->ends[i];
    }
    buf_fini(&c->bytes);
    return blob;
}

static void add_text(struct columns *c, const char *text)
{
    buf_append(&c->bytes, text, text ? strlen(text) : 0);
}

static struct slice key_of(const struct job_text *job, size_t member)
{
    return slice_str(*(const char *const *)(const void *)((const char *)job + member));
}

/* The two columns for a member of struct job_text; empty if no job has it. */
static void add_keys(struct columns *c, const struct submit_text *t, size_t member,
                     struct slice *lengths, struct slice *keys)
{
    bool any = false;
    for (uint32_t i = 0; i < t->count; i++)
        any = any || key_of(&t->jobs[i], member).len > 0;
    for (uint32_t i = 0; any && i < t->count; i++)
        buf_u32(&c->bytes, (uint32_t)key_of(&t->jobs[i], member).len);
    column_end(c, lengths);
    for (uint32_t i = 0; i < t->count; i++)
        add_text(c, (const char *)key_of(&t->jobs[i], member).data);
    column_end(c, keys);
}

struct event event_submit(route_t route, const struct submit_text *t)
{
    struct event e = {.type = EV_SUBMIT, .route = route};
    struct columns c;
    columns_init(&c);
    e.submit.number = t->number;
    e.submit.confirmed = t->confirmed;
    e.submit.queue = slice_str(t->queue);
    e.submit.kind = slice_str(t->kind);
    e.submit.asked.priority = t->priority;
    e.submit.asked.delay_ms = t->delay_ms;
    e.submit.at_ms = t->at_ms;
    e.submit.asked.expires_in_ms = t->expires_in_ms;
    e.submit.notify = t->notify;
    e.submit.in_order = t->in_order;
    e.submit.asked.spec = t->spec;
    e.submit.terms = t->terms;
    e.submit.asked.said = job_request_non_default_bits(&e.submit.asked);
    e.submit.count = t->count;
    for (uint32_t i = 0; i < t->count; i++)
        buf_u32(&c.bytes, (uint32_t)strlen(t->jobs[i].args));
    struct slice *lengths = &e.submit.arg_lengths, *args = &e.submit.args;
    struct job_keys *keys = &e.submit.job_keys;
    column_end(&c, lengths);
    for (uint32_t i = 0; i < t->count; i++)
        add_text(&c, t->jobs[i].args);
    column_end(&c, args);
    add_keys(&c, t, offsetof(struct job_text, key), &e.submit.key_lengths, &e.submit.keys);
    add_keys(&c, t, offsetof(struct job_text, group), &keys->group_lengths, &keys->group_keys);
    add_keys(&c, t, offsetof(struct job_text, unique), &keys->unique_lengths, &keys->unique_keys);
    e.submit.frame = columns_blob(&c);
    return e;
}

static void add_details(struct columns *c, struct detail *details, const struct result_text *texts,
                        uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        details[i] = (struct detail){
            .exit_status = -1, .has_delay = texts[i].has_delay, .delay_ms = texts[i].delay_ms};
        details[i].hold = texts[i].hold;
        details[i].failed = texts[i].failed;
        details[i].log = slice_str(texts[i].log);
        details[i].log_bytes = texts[i].log_bytes;
        details[i].code = slice_of(NULL, texts[i].code ? strlen(texts[i].code) : 0);
        add_text(c, texts[i].code);
    }
}

struct event event_results(route_t route, uint64_t hello, uint64_t number,
                           const struct result_text *texts, uint32_t count)
{
    static struct detail details[BATCH_JOBS_MAX];
    struct event e = {.type = EV_RESULTS, .route = route};
    struct columns c;
    struct slice codes;
    assert(count <= BATCH_JOBS_MAX);
    columns_init(&c);
    e.results.hello = hello;
    e.results.number = number;
    e.results.jobs.count = count;
    for (uint32_t i = 0; i < count; i++)
        buf_u64(&c.bytes, texts[i].id);
    column_end(&c, &e.results.jobs.ids);
    for (uint32_t i = 0; i < count; i++)
        buf_u32(&c.bytes, texts[i].run);
    column_end(&c, &e.results.jobs.runs);
    for (uint32_t i = 0; i < count; i++)
        buf_append(&c.bytes, &texts[i].outcome, 1);
    column_end(&c, &e.results.outcomes);
    for (uint32_t i = 0; i < count; i++)
        buf_u32(&c.bytes, texts[i].result ? (uint32_t)strlen(texts[i].result) : 0);
    column_end(&c, &e.results.result_lengths);
    for (uint32_t i = 0; i < count; i++)
        add_text(&c, texts[i].result);
    column_end(&c, &e.results.results);
    add_details(&c, details, texts, count);
    column_end(&c, &codes);
    e.results.frame = columns_blob(&c);
    for (uint32_t i = 0; i < count; i++) {
        details[i].code.data = codes.data;
        codes.data += details[i].code.len;
    }
    e.results.details = details;
    return e;
}

struct event event_progress(route_t route, const struct report_text *t)
{
    static uint8_t room[64];
    struct buf bytes = {.data = room, .cap = sizeof room, .max = sizeof room};
    struct event e = {.type = EV_PROGRESS, .route = route};
    buf_u64(&bytes, t->id);
    buf_u64(&bytes, t->done);
    buf_u64(&bytes, t->total);
    buf_u32(&bytes, t->run);
    buf_u32(&bytes, (uint32_t)strlen(t->text));
    e.progress.jobs =
        (struct job_refs){.count = 1, .ids = slice_of(room, 8), .runs = slice_of(room + 24, 4)};
    e.progress.done = slice_of(room + 8, 8);
    e.progress.totals = slice_of(room + 16, 8);
    e.progress.text_lengths = slice_of(room + 28, 4);
    e.progress.texts = slice_str(t->text);
    return e;
}

struct event event_checkpoint(route_t route, const struct report_text *t)
{
    struct event e = {.type = EV_CHECKPOINT, .route = route};
    struct columns c;
    columns_init(&c);
    e.checkpoint.jobs.count = 1;
    buf_u64(&c.bytes, t->id);
    column_end(&c, &e.checkpoint.jobs.ids);
    buf_u32(&c.bytes, t->run);
    column_end(&c, &e.checkpoint.jobs.runs);
    buf_u32(&c.bytes, t->number);
    column_end(&c, &e.checkpoint.numbers);
    buf_u32(&c.bytes, (uint32_t)strlen(t->text));
    column_end(&c, &e.checkpoint.lengths);
    add_text(&c, t->text);
    column_end(&c, &e.checkpoint.values);
    e.checkpoint.frame = columns_blob(&c);
    return e;
}

struct event event_hello(route_t route, const struct hello_text *t)
{
    static uint8_t room[HELLO_HELD_MAX * 16 + QUEUES_PER_WORKER * 8];
    struct event e = {.type = EV_WORKER_HELLO, .route = route, .request = t->number};
    struct buf bytes = {.data = room, .cap = sizeof room, .max = sizeof room};
    uint32_t n = t->held_count;
    assert(n <= HELLO_HELD_MAX && t->queue_count <= QUEUES_PER_WORKER);
    e.worker_hello.session = t->session;
    e.worker_hello.number = t->number;
    e.worker_hello.results_next = t->results_next;
    e.worker_hello.part = t->part;
    e.worker_hello.parts = t->parts;
    e.worker_hello.name = slice_str(t->name);
    e.worker_hello.slots = t->slots;
    e.worker_hello.strict = t->strict;
    e.worker_hello.draining = t->draining;
    e.worker_hello.queues = t->queues;
    e.worker_hello.kinds = t->kinds;
    e.worker_hello.queue_count = t->queue_count;
    e.worker_hello.kind_count = t->kind_count;
    for (uint32_t i = 0; i < n; i++)
        buf_u64(&bytes, t->held[i].id);
    for (uint32_t i = 0; i < n; i++)
        buf_u32(&bytes, t->held[i].run);
    for (uint32_t i = 0; i < n; i++)
        buf_u32(&bytes, t->held[i].ms);
    for (uint32_t i = 0; t->weights && i < t->queue_count; i++)
        buf_u32(&bytes, t->weights[i]);
    if (t->queue_slots)
        e.worker_hello.queue_slots = slice_of(room + bytes.len, t->queue_count * 4);
    for (uint32_t i = 0; t->queue_slots && i < t->queue_count; i++)
        buf_u32(&bytes, t->queue_slots[i]);
    e.worker_hello.held.count = n;
    e.worker_hello.held.ids = slice_of(room, n * 8);
    e.worker_hello.held.runs = slice_of(room + n * 8, n * 4);
    e.worker_hello.held_ms = slice_of(room + n * 12, n * 4);
    if (t->weights)
        e.worker_hello.weights = slice_of(room + n * 16, t->queue_count * 4);
    return e;
}

static struct slice ids_column(const uint64_t *ids, uint32_t count)
{
    static uint8_t room[IDS_PER_REQUEST * 8];
    struct buf bytes = {.data = room, .cap = sizeof room, .max = sizeof room};
    assert(count <= IDS_PER_REQUEST);
    for (uint32_t i = 0; i < count; i++)
        buf_u64(&bytes, ids[i]);
    return slice_of(room, count * 8);
}

struct event event_ids(enum event_type type, route_t route, const uint64_t *ids, uint32_t count)
{
    struct event e = {.type = type, .route = route};
    e.ids.ids = ids_column(ids, count);
    return e;
}

struct event event_parked(route_t route, enum parked_action action, const uint64_t *ids,
                          uint32_t count)
{
    struct event e = {.type = EV_PARKED, .route = route};
    e.parked.action = (uint8_t)action;
    e.parked.ids = ids_column(ids, count);
    return e;
}

void event_release(struct event *e)
{
    if (e->type == EV_SUBMIT)
        blob_unref(e->submit.frame);
    else if (e->type == EV_RESULTS)
        blob_unref(e->results.frame);
    else if (e->type == EV_CHECKPOINT)
        blob_unref(e->checkpoint.frame);
}
