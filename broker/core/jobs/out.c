/* out.c: the core's output: actions, and batches of operations for the store. */
#include <stdlib.h>

#include "broker/core/jobs/inner.h"
#include "proto/base/text/text.h"

void core_fail(struct core *core, const char *text)
{
    if (!core->failed)
        core->failure = text;
    core->failed = true;
}

/* The last place of core->actions is kept for this. */
void core_tell_failure(struct core *core, uint32_t kept)
{
    if (!core->failure)
        return;
    core->actions.items[kept] = (struct action){
        .type = ACT_FATAL, .failure = {.error = MUSTER_ENOMEM, .text = core->failure}};
    core->actions.count = kept + 1;
    core->failure = NULL;
}

static struct batch *take_batch(struct core *core)
{
    struct batch *b = core->spare;
    if (b) {
        core->spare = b->next;
        b->next = NULL;
        return b;
    }
    return batch_new();
}

struct batch *core_batch(struct core *core)
{
    if (core->open)
        return core->open;
    struct batch *b = take_batch(core);
    if (!b) {
        core_fail(core, "out of memory for a batch");
        return core->scratch;
    }
    b->number = ++core->batch_last;
    core->open = b;
    core->open_urgent = core->open_asks = false;
    core->open_since_ms = core->now_ms;
    return b;
}

struct op *core_op(struct core *core, enum op_type type)
{
    static struct op lost;
    static const bool lazy[OP_TYPE_COUNT] = {[OP_DONE_TAKEN] = true, [OP_CLIENT_DROP] = true};
    struct op *op = batch_op(core_batch(core), type);
    core->open_urgent = core->open_urgent || !lazy[type];
    if (op)
        return op;
    core_fail(core, "out of memory for an operation");
    lost = (struct op){0};
    return &lost;
}

void core_start_end_delay(struct core *core)
{
    bool watched = core_watches(core, TOPIC_JOB_COMPLETED);
    uint64_t delay_ms = watched ? WATCHED_END_DELAY_MS : core->options.end_delay_ms;
    core->ends_due_ms = core->now_ms + delay_ms;
}

struct op *core_op_delayed_end(struct core *core)
{
    (void)core_batch(core);
    bool urgent = core->open_urgent || !core->options.end_delay_ms;
    struct op *op = core_op(core, OP_END);
    core->open_urgent = urgent;
    if (!core->ends_due_ms)
        core_start_end_delay(core);
    return op;
}

bool core_delays_ends(const struct core *core)
{
    return core->ends_due_ms && !core->open_urgent;
}

void core_hurry_ends(struct core *core)
{
    if (core->ends_due_ms)
        core->open_urgent = true;
}

void core_add_read_cost(struct core *core, uint64_t read_cost)
{
    core_batch(core)->read_cost += read_cost;
    core->read_cost += read_cost;
}

static struct batch *batch_by_number(struct core *core, uint64_t number)
{
    if (core->open && core->open->number == number)
        return core->open;
    for (uint32_t i = 0; i < core->in_flight_count; i++)
        if (core->in_flight[i]->number == number)
            return core->in_flight[i];
    return NULL;
}

/* Leaves one place free for core_tell_failure(). */
static bool has_room(struct held_actions *list)
{
    if (list->count + 1 < list->cap)
        return true;
    uint32_t cap = list->cap ? list->cap * 2 : ACTIONS_FIRST;
    struct action *items = realloc(list->items, cap * sizeof *items);
    if (!items)
        return false;
    list->items = items;
    list->cap = cap;
    return true;
}

/* Once the core has failed, nothing more is sent: it could report what will never be stored. */
static struct action *push_action(struct core *core, struct held_actions *list)
{
    static struct action lost;
    if (!core->failed && !has_room(list))
        core_fail(core, "out of memory for an action");
    struct action *a = core->failed ? &lost : &list->items[list->count++];
    memset(a, 0, sizeof *a);
    return a;
}

static struct held_actions *held_by(struct core *core, uint64_t after)
{
    if (after <= core->batch_stored)
        return &core->actions;
    struct batch *b = batch_by_number(core, after);
    if (!b)
        return &core->actions;
    if (!b->held)
        b->held = calloc(1, sizeof(struct held_actions));
    if (!b->held)
        core_fail(core, "out of memory for an answer");
    return b->held ? b->held : &core->actions;
}

struct action *core_emit_after(struct core *core, uint64_t after, enum action_type type,
                               route_t route, uint64_t request)
{
    if (after == core->batch_last && type != ACT_RESULTS_ACK && type != ACT_PUBLISH)
        core_hurry_ends(core);
    struct action *a = push_action(core, held_by(core, after));
    a->type = type;
    a->route = route;
    a->request = request;
    return a;
}

/* Returns the last action that waits for the same batch, if the reference can be added to it. */
static struct action *open_refs(struct core *core, uint64_t after, enum action_type type,
                                route_t route)
{
    const struct held_actions *list = held_by(core, after);
    struct action *last = list->count ? &list->items[list->count - 1] : NULL;
    uint32_t most = type == ACT_ABANDON ? HELLO_HELD_MAX : STOP_REFS_MAX;
    if (last && last->type == type && last->route == route && last->refs.count < most)
        return last;
    return core_emit_after(core, after, type, route, 0);
}

void core_emit_ref(struct core *core, uint64_t after, enum action_type type, route_t route,
                   const struct job_ref *ref)
{
    struct action *a = open_refs(core, after, type, route);
    uint32_t count = a->refs.count;
    if ((count & (count - 1)) == 0) { /* a power of two: the columns are full */
        uint64_t *ids = core_memory(core, after, (count ? count * 2 : 1) * sizeof *ids);
        uint32_t *runs = core_memory(core, after, (count ? count * 2 : 1) * sizeof *runs);
        if (!ids || !runs)
            return;
        if (count) {
            memcpy(ids, a->refs.ids, count * sizeof *ids);
            memcpy(runs, a->refs.runs, count * sizeof *runs);
        }
        a->refs.ids = ids;
        a->refs.runs = runs;
    }
    ((uint64_t *)(uintptr_t)a->refs.ids)[count] = ref->id;
    ((uint32_t *)(uintptr_t)a->refs.runs)[count] = ref->run;
    a->refs.count++;
}

void *core_memory(struct core *core, uint64_t after, size_t size)
{
    /* A sealed batch belongs to the store. The open one is valid for longer, so its memory can be
     * used instead. */
    struct batch *b = after <= core->batch_stored ? core->scratch : core_batch(core);
    void *memory = batch_alloc(b, size);
    if (!memory)
        core_fail(core, "out of memory for an answer");
    return memory;
}

uint64_t core_seal_ms(const struct core *core)
{
    if (!core->open || core->open->op_count == 0 || core->in_flight_count == IN_FLIGHT_MAX)
        return UINT64_MAX;
    if (core->open_urgent)
        return 0;
    if (core->ends_due_ms)
        return core->in_flight_count == 0 ? core->ends_due_ms : UINT64_MAX;
    return core->open_since_ms + LAZY_MS;
}

bool core_sealable(const struct core *core)
{
    return core->now_ms >= core_seal_ms(core);
}

/* Questions about the queues' figures go to the end, so that the figures include the whole batch.
 * Then the events of the batch come before the answer, and later events are not included in it. */
static void asks_last(struct core *core, struct batch *b)
{
    uint32_t kept = 0, asks = 0;
    struct op *last = core_memory(core, b->number, b->op_count * sizeof *last);
    for (uint32_t i = 0; last && i < b->op_count; i++) {
        if (op_reads_figures(&b->ops[i]))
            last[asks++] = b->ops[i];
        else
            b->ops[kept++] = b->ops[i];
    }
    if (asks)
        memcpy(&b->ops[kept], last, asks * sizeof *last);
}

void core_seal(struct core *core)
{
    struct batch *b = core->open;
    if (!core_sealable(core))
        return;
    if (core->open_asks)
        asks_last(core, b);
    b->wall_ms = core->wall_ms;
    b->smooth_ahead_ms = (int64_t)(core_smooth_ms(core) - core->wall_ms);
    b->id_high = core->id_counter << 8 | core->options.shard;
    if (core->in_flight_count == 0)
        core->health.answered_ms = core_serving_ms(core);
    core->in_flight[core->in_flight_count++] = b;
    core->open = NULL;
    core->rewritten = (struct rewritten){0};
    core->ends_due_ms = 0;
    core->stats.batches++;
    core_emit(core, ACT_STORE, 0, 0)->batch = b;
}

uint64_t core_draw_ids(struct core *core, uint32_t count)
{
    uint64_t clock = job_id_at(core->wall_ms) >> 8;
    uint64_t first = core->id_counter + 1;
    if (first < clock)
        first = clock;
    core->id_counter = first + count - 1;
    return first << 8 | core->options.shard;
}

struct slice core_copy(struct core *core, uint64_t after, struct slice bytes)
{
    if (bytes.len == 0)
        return SLICE_EMPTY;
    uint8_t *copy = core_memory(core, after, bytes.len);
    if (!copy)
        return SLICE_EMPTY;
    memcpy(copy, bytes.data, bytes.len);
    return slice_of(copy, bytes.len);
}

struct slice core_keep(struct core *core, struct slice bytes)
{
    if (bytes.len == 0)
        return SLICE_EMPTY;
    struct slice copy = batch_copy(core_batch(core), bytes);
    if (copy.len == 0) /* an empty filter would select all jobs */
        core_fail(core, "out of memory for an operation");
    return copy;
}

struct slice core_own(struct core *core, struct slice text)
{
    struct slice copy = slice_copy(text);
    if (!copy.data)
        core_fail(core, "out of memory for a name");
    return copy;
}

struct action *publish_job(struct core *core, enum topic topic, uint64_t after,
                           const struct job_head *head, struct slice worker, struct slice code)
{
    const struct lane *lane = core_watches(core, topic) ? lane_at(core, head->lane) : NULL;
    if (!lane)
        return NULL;
    worker = core_copy(core, after, worker);
    code = core_copy(core, after, code);
    struct action *a = core_emit_after(core, after, ACT_PUBLISH, 0, 0);
    a->event.topic = topic;
    a->event.id = head->id;
    a->event.attempt = head->failures + 1;
    a->event.run = head->run;
    a->event.wall_ms = core->wall_ms;
    a->event.queue = lane->queue->name; /* a lane outlives the events of its last job */
    a->event.kind = lane->kind;
    a->event.worker = worker;
    a->event.code = code;
    return a;
}

struct action *publish_worker(struct core *core, enum topic topic, uint64_t after,
                              struct slice name)
{
    name = core_copy(core, after, name);
    struct action *a = core_emit_after(core, after, ACT_PUBLISH, 0, 0);
    a->event.topic = topic;
    a->event.wall_ms = core->wall_ms;
    a->event.worker = name;
    return a;
}

int store_refusal(struct core *core)
{
    if (core->store_refuses)
        (void)core_op(core, OP_IDLE); /* any commit says whether there is room by now */
    return core->store_refuses;
}

struct request *request_new(struct core *core, const struct event *event)
{
    struct request *r = batch_alloc(core_batch(core), sizeof *r);
    if (!r) {
        core_fail(core, "out of memory for a request");
        return NULL;
    }
    r->type = (uint8_t)event->type;
    r->route = event->route;
    r->request = event->request;
    r->preview = event->preview;
    r->whole = access_is_whole(event->access);
    return r;
}
