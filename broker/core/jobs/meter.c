/* meter.c: snapshots of counters, from which rates are computed, and rotating histograms. */
#include "broker/core/jobs/meter.h"

#include <stdlib.h>

#include "broker/core/jobs/inner.h"

static uint32_t second_of(const struct core *core)
{
    return (uint32_t)(core->now_ms / 1000);
}

static void take_latencies(struct core *core, struct meter *m)
{
    struct latencies *own = core->meter_count < METER_QUEUES ? calloc(1, sizeof *own) : NULL;
    m->latencies = own ? own : &core->shared_latencies;
    core->meter_count += own != NULL;
}

static void close_meter(struct core *core, struct meter *m)
{
    if (m->latencies != &core->shared_latencies) {
        free(m->latencies);
        core->meter_count--;
    }
    m->queue->meter = NULL;
    list_remove(&m->link);
    free(m);
}

struct meter *meter_open(struct core *core, struct queue *queue)
{
    if (queue->meter)
        return queue->meter;
    struct meter *m = calloc(1, sizeof *m);
    if (!m) {
        core_fail(core, "out of memory for a queue's figures");
        core->nobodys_meter.latencies = &core->shared_latencies;
        return &core->nobodys_meter;
    }
    m->queue = queue;
    m->idle_since = second_of(core);
    take_latencies(core, m);
    list_push_back(&core->meters, &m->link);
    queue->meter = m;
    return m;
}

static struct span *span_of(struct core *core, struct queue *queue, enum latency latency)
{
    if (!queue->spans && !(queue->spans = calloc(1, sizeof *queue->spans)))
        core_fail(core, "out of memory for a queue's figures");
    return &(queue->spans ? queue->spans : &core->nobodys_spans)->latency[latency];
}

void meter_look(struct core *core, struct queue *queue, enum latency latency, uint64_t us)
{
    struct histogram *h = &meter_of(core, queue)->latencies->slots[core->meter_slot][latency];
    struct span *span = span_of(core, queue, latency);
    uint32_t bucket = histogram_bucket(us), bound = 0;
    while (bound < SPAN_BOUNDS && us > (uint64_t)span_bounds_ms[bound] * 1000)
        bound++;
    core->memos[latency] = (struct meter_memo){
        queue, us, bucket, bound, &h->counts[bucket], &span->counts[bound], &span->sum_us};
}

void meter_forget(struct core *core, struct queue *queue)
{
    if (queue->meter)
        close_meter(core, queue->meter);
    free(queue->spans);
    queue->spans = NULL;
    memset(core->memos, 0, sizeof core->memos);
}

void meters_fini(struct core *core)
{
    LIST_FOREACH_SAFE (it, &core->meters) {
        close_meter(core, CONTAINER_OF(it, struct meter, link));
    }
}

void rates_mark(struct rates *rates, uint32_t from, uint32_t to)
{
    uint32_t first = to - from > METER_TENS * 10 ? to - METER_TENS * 10 : from;
    for (uint32_t s = first + 1; s <= to; s++) {
        for (int r = 0; r < RATE_COUNT; r++) {
            rates->seconds[s % METER_SECONDS][r] = (uint32_t)rates->counts[r];
            if (s % 10 == 0)
                rates->tens[s / 10 % METER_TENS][r] = (uint32_t)rates->counts[r];
        }
    }
}

void meter_clear_slots(void *slots, size_t slot_bytes, uint32_t from, uint32_t to)
{
    uint32_t turn = to / METER_SLOT_S, begun = turn - from / METER_SLOT_S;
    for (uint32_t i = 0; i < begun && i < METER_SLOTS; i++)
        memset((char *)slots + (turn - i) % METER_SLOTS * slot_bytes, 0, slot_bytes);
}

static void clear_latencies(struct latencies *l, uint32_t from, uint32_t to)
{
    meter_clear_slots(l->slots, sizeof l->slots[0], from, to);
}

void meters_tick(struct core *core)
{
    uint32_t before = core->meter_second, now = second_of(core);
    core->meter_second = now;
    core->meter_slot = now / METER_SLOT_S % METER_SLOTS;
    core->meter_due_ms = (uint64_t)now * 1000 + 1000;
    memset(core->memos, 0, sizeof core->memos);
    clear_latencies(&core->shared_latencies, before, now);
    LIST_FOREACH_SAFE (it, &core->meters) {
        struct meter *m = CONTAINER_OF(it, struct meter, link);
        rates_mark(&m->rates, before, now);
        if (m->latencies != &core->shared_latencies)
            clear_latencies(m->latencies, before, now);
        else if (core->meter_count < METER_QUEUES)
            take_latencies(core, m);
        if (m->used)
            m->idle_since = before;
        m->used = false;
        if (now - m->idle_since > METER_IDLE_S)
            close_meter(core, m);
    }
    kind_meters_tick(core, before);
}

/* ---- reading ---- */

static double rate(const struct core *core, uint64_t count, uint32_t mark, uint64_t since_ms)
{
    uint64_t elapsed_ms = core->now_ms > since_ms ? core->now_ms - since_ms : 1;
    return (double)((uint32_t)count - mark) * 1000.0 / (double)elapsed_ms;
}

/* The oldest second that has a snapshot. */
static uint64_t recent_second(const struct core *core)
{
    return core->meter_second >= METER_SECONDS - 1 ? core->meter_second - (METER_SECONDS - 1) : 0;
}

uint32_t meter_recent_count(struct core *core, struct queue *queue, enum rate rate)
{
    const struct rates *r = &meter_of(core, queue)->rates;
    return (uint32_t)r->counts[rate] - r->seconds[recent_second(core) % METER_SECONDS][rate];
}

void rates_read(const struct core *core, const struct rates *rates, struct figures *ret)
{
    uint64_t recent = recent_second(core), ten = core->meter_second / 10;
    uint64_t minute = ten >= METER_TENS - 1 ? ten - (METER_TENS - 1) : 0;
    for (int r = 0; r < RATE_COUNT; r++) {
        ret->per_s[r] +=
            rate(core, rates->counts[r], rates->seconds[recent % METER_SECONDS][r], recent * 1000);
        ret->per_s_1m[r] +=
            rate(core, rates->counts[r], rates->tens[minute % METER_TENS][r], minute * 10000);
    }
}

static void add_latencies(const struct latencies *from, struct histogram to[LATENCY_COUNT])
{
    for (int slot = 0; slot < METER_SLOTS; slot++)
        for (int l = 0; l < LATENCY_COUNT; l++)
            histogram_add(&to[l], &from->slots[slot][l]);
}

struct quantiles meter_quantiles(const struct histogram *h)
{
    return (struct quantiles){.count = histogram_total(h),
                              .us_p50 = histogram_quantile(h, 500),
                              .us_p95 = histogram_quantile(h, 950),
                              .us_p99 = histogram_quantile(h, 990)};
}

static void read_latencies(const struct histogram from[LATENCY_COUNT], struct figures *ret)
{
    for (int l = 0; l < LATENCY_COUNT; l++)
        ret->latency[l] = meter_quantiles(&from[l]);
}

void meter_read(const struct core *core, const struct queue *queue, struct figures *ret)
{
    struct histogram sum[LATENCY_COUNT] = {0};
    const struct meter *m = queue->meter;
    *ret = (struct figures){0};
    if (!m)
        return;
    rates_read(core, &m->rates, ret);
    if (m->latencies == &core->shared_latencies)
        return;
    add_latencies(m->latencies, sum);
    read_latencies(sum, ret);
}

void core_get_figures(const struct core *core, struct figures *ret)
{
    struct histogram sum[LATENCY_COUNT] = {0};
    *ret = (struct figures){0};
    add_latencies(&core->shared_latencies, sum);
    LIST_FOREACH (it, &core->meters) {
        const struct meter *m = CONTAINER_OF(it, const struct meter, link);
        rates_read(core, &m->rates, ret);
        if (m->latencies != &core->shared_latencies)
            add_latencies(m->latencies, sum);
    }
    read_latencies(sum, ret);
}
