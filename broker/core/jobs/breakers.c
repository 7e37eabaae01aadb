/* breakers.c: keeps each session's circuit breakers, counts the open ones in their lanes, and tells
 * people about them. */
#include "broker/core/jobs/breakers.h"

#include <stdlib.h>

#include "broker/core/jobs/inner.h"

/* Most trials end within seconds, and are of no interest. */
#define ON_TRIAL_LISTED_MS 10000u

/* The most kinds that are recorded for a session that handles all kinds. A pick passes over only
 * 256 bands, which is enough for 25 kinds with all their priorities. An application has many more
 * kinds that a broken host fails, but those seldom use more than one priority. */
static const uint32_t any_kind_max[BREAKER_TYPES] = {[BREAKER_RUNS] = 250, [BREAKER_STARTS] = 25};

struct breaker *breaker_find(const struct session *s, enum breaker_type type, struct slice kind)
{
    return s->breakers[type].count ? strmap_get(&s->breakers[type], kind) : NULL;
}

bool breaker_is_open(const struct session *s, enum breaker_type type, struct slice kind)
{
    const struct breaker *b = breaker_find(s, type, kind);
    return b && b->state != BREAKER_CLOSED;
}

bool breakers_any_open(const struct session *s, struct slice kind)
{
    return breaker_is_open(s, BREAKER_RUNS, kind) || breaker_is_open(s, BREAKER_STARTS, kind);
}

bool breaker_has_failed_job(const struct breaker *b, uint64_t id)
{
    for (uint32_t i = 0; i < BREAKER_JOBS; i++)
        if (b->jobs[i] == id)
            return true;
    return false;
}

/* ---- opening and closing ---- */

/* Whether worker.failing has been published for the breaker. */
static bool is_announced(const struct breaker *b)
{
    return b->state == BREAKER_SET_ASIDE || b->state == BREAKER_SHUNS;
}

static const char *status_of(const struct breaker *b)
{
    if (b->type == BREAKER_STARTS)
        return "cannot_start";
    return b->state == BREAKER_SET_ASIDE ? "set_aside" : "on_trial";
}

static void publish(struct core *core, enum topic topic, const struct session *s,
                    const struct breaker *b)
{
    bool failing = topic == TOPIC_WORKER_FAILING;
    uint64_t after = core_batch(core)->number;
    struct slice kind = core_copy(core, after, b->kind);
    struct slice code = core_copy(core, after, failing ? b->code : SLICE_EMPTY);
    struct slice message = core_copy(core, after, failing ? b->message : SLICE_EMPTY);
    struct action *a = publish_worker(core, topic, after, s->name);
    a->event.kind = kind;
    a->event.code = code;
    a->event.text = message;
    a->event.status = failing ? slice_str(status_of(b)) : SLICE_EMPTY;
}

/* `change` is 1 or -1. */
static void count_open_in_lanes(struct core *core, const struct session *s, const struct breaker *b,
                                int change)
{
    for (uint32_t i = 0; s->serving && i < s->queue_count; i++) {
        struct lane *lane = lane_find(core, s->queues[i].queue->name, b->kind);
        if (lane && session_handles(s, lane))
            lane->open_breakers[b->type] += (uint32_t)change;
    }
    core->dispatch_wanted = true; /* it may change who is the last able worker */
}

void breakers_count_in_lane(const struct session *s, struct lane *lane, int change)
{
    for (enum breaker_type type = 0; type < BREAKER_TYPES; type++)
        if (breaker_is_open(s, type, lane->kind))
            lane->open_breakers[type] += (uint32_t)change;
}

void breaker_open(struct core *core, const struct session *s, struct breaker *b,
                  enum breaker_state state)
{
    if (b->state == BREAKER_CLOSED)
        count_open_in_lanes(core, s, b, 1);
    b->state = state;
    if (is_announced(b))
        publish(core, TOPIC_WORKER_FAILING, s, b);
}

static void breaker_free(struct breaker *b)
{
    slice_free_copy(b->kind);
    slice_free_copy(b->code);
    slice_free_copy(b->message);
    free(b);
}

void breaker_close(struct core *core, const struct session *s, struct breaker *b)
{
    if (b->state != BREAKER_CLOSED)
        count_open_in_lanes(core, s, b, -1);
    b->state = BREAKER_CLOSED;
    core->dispatch_wanted = true;
}

static void forget(struct core *core, struct session *s, struct breaker *b)
{
    breaker_close(core, s, b);
    strmap_remove(&s->breakers[b->type], b->kind);
    breaker_free(b);
}

void breaker_remove(struct core *core, struct session *s, struct breaker *b)
{
    if (is_announced(b))
        publish(core, TOPIC_WORKER_RECOVERED, s, b);
    forget(core, s, b);
}

void breakers_clear(struct core *core, struct session *s)
{
    for (enum breaker_type type = 0; type < BREAKER_TYPES; type++)
        for (size_t at = 0; s->breakers[type].count > 0; at = 0)
            forget(core, s, strmap_next(&s->breakers[type], &at));
}

/* ---- failures ---- */

static struct breaker *oldest_of(const struct strmap *breakers)
{
    size_t at = 0;
    struct breaker *oldest = strmap_next(breakers, &at);
    for (struct breaker *b; (b = strmap_next(breakers, &at));)
        if (b->failed_ms < oldest->failed_ms)
            oldest = b;
    return oldest;
}

static struct breaker *breaker_new(struct core *core, struct session *s, enum breaker_type type,
                                   struct slice kind)
{
    if (s->breakers[type].count >= (s->all_kinds ? any_kind_max[type] : KINDS_PER_WORKER))
        breaker_remove(core, s, oldest_of(&s->breakers[type]));
    struct breaker *b = malloc(sizeof *b);
    if (!b)
        return NULL;
    *b = (struct breaker){.type = type, .kind = slice_copy(kind), .since_ms = core->wall_ms};
    if (b->kind.data && strmap_put(&s->breakers[type], b->kind, b) == 0)
        return b;
    breaker_free(b);
    return NULL;
}

struct breaker *breaker_on_failure(struct core *core, struct session *s, enum breaker_type type,
                                   struct slice kind, const struct run_end *end)
{
    struct breaker *b = breaker_find(s, type, kind);
    if (!b)
        b = breaker_new(core, s, type, kind);
    if (!b) {
        core_fail(core, "out of memory for a session");
        return NULL;
    }
    slice_free_copy(b->code);
    slice_free_copy(b->message);
    b->code = core_own(core, end->code);
    b->message = core_own(core, end->message);
    b->failed_ms = core_serving_ms(core);
    return b;
}

bool breaker_add_job(struct breaker *b, uint64_t id)
{
    if (breaker_has_failed_job(b, id))
        return false;
    memmove(b->jobs + 1, b->jobs, sizeof b->jobs - sizeof *b->jobs);
    b->jobs[0] = id;
    return true;
}

/* ---- what people see ---- */

static bool is_listed(const struct core *core, const struct breaker *b)
{
    if (b->state == BREAKER_ON_TRIAL)
        return core_serving_ms(core) - b->runs.opened_ms >= ON_TRIAL_LISTED_MS;
    return b->type == BREAKER_STARTS || b->state == BREAKER_SET_ASIDE;
}

static struct failing_view view_of(const struct core *core, const struct breaker *b)
{
    uint64_t now = core_serving_ms(core);
    uint64_t retry_ms = core->wall_ms + (b->retry_ms > now ? b->retry_ms - now : 0);
    return (struct failing_view){.kind = b->kind,
                                 .code = b->code,
                                 .message = b->message,
                                 .status = status_of(b),
                                 .since_ms = b->since_ms,
                                 .retry_ms = is_announced(b) ? retry_ms : 0};
}

bool core_next_failing(const struct core *core, const void *worker, struct failing_cursor *cursor,
                       struct failing_view *ret)
{
    const struct session *s = worker;
    while (cursor->type < BREAKER_TYPES) {
        const struct breaker *b = strmap_next(&s->breakers[cursor->type], &cursor->at);
        if (!b) {
            *cursor = (struct failing_cursor){.type = cursor->type + 1};
        } else if (is_listed(core, b)) {
            *ret = view_of(core, b);
            return true;
        }
    }
    return false;
}
