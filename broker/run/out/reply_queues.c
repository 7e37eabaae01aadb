/* reply_queues.c: writes queues, kinds and their figures as people see them. */
#include "broker/run/out/pairs.h"
#include "broker/run/out/reply.h"

static void put_quantiles(struct map_writer *map, const char *key, const struct quantiles *q)
{
    struct buf *out = put_key(map, key);
    if (q->count == 0) {
        wire_nil(out);
        return;
    }
    struct map_writer inner = wire_map_begin(out);
    put_float(&inner, "p50", (double)q->us_p50 / 1000);
    put_float(&inner, "p95", (double)q->us_p95 / 1000);
    put_float(&inner, "p99", (double)q->us_p99 / 1000);
    wire_map_end(&inner);
}

/* Rounded to a thousandth; more digits would be meaningless. */
static void put_rate(struct map_writer *map, const char *key, double value)
{
    put_float(map, key, (double)(uint64_t)(value * 1000 + 0.5) / 1000);
}

void reply_figures(struct map_writer *map, const struct figures *f)
{
    put_rate(map, "submitted_per_s", f->per_s[RATE_SUBMITTED]);
    put_rate(map, "completed_per_s", f->per_s[RATE_COMPLETED]);
    put_rate(map, "failed_per_s", f->per_s[RATE_FAILED]);
    put_rate(map, "parked_per_s", f->per_s[RATE_PARKED]);
    put_rate(map, "submitted_per_s_1m", f->per_s_1m[RATE_SUBMITTED]);
    put_rate(map, "completed_per_s_1m", f->per_s_1m[RATE_COMPLETED]);
    put_rate(map, "failed_per_s_1m", f->per_s_1m[RATE_FAILED]);
    put_rate(map, "parked_per_s_1m", f->per_s_1m[RATE_PARKED]);
    put_quantiles(map, "wait_ms", &f->latency[LATENCY_WAIT]);
    put_quantiles(map, "run_ms", &f->latency[LATENCY_RUN]);
    put_quantiles(map, "total_ms", &f->latency[LATENCY_TOTAL]);
}

/* Cumulative, as in Prometheus: how many took up to each bound. */
static void put_span(struct map_writer *map, const char *key, const struct span *s)
{
    uint64_t count = 0;
    struct buf *out = put_key(map, key);
    struct map_writer inner = wire_map_begin(out);
    wire_array(put_key(&inner, "buckets"), SPAN_BOUNDS);
    for (size_t i = 0; i < SPAN_BOUNDS; i++) {
        count += s->counts[i];
        wire_array(out, 2);
        wire_float(out, (double)span_bounds_ms[i] / 1000);
        wire_uint(out, count);
    }
    put_number(&inner, "count", count + s->counts[SPAN_BOUNDS]);
    put_float(&inner, "sum", (double)s->sum_us / 1e6);
    wire_map_end(&inner);
}

static void put_metrics(struct map_writer *map, const struct queue_view *q)
{
    put_number(map, "submitted", q->info.counters.submitted);
    put_number(map, "parked_ever", q->info.counters.parked_total);
    put_number(map, "trimmed", q->info.counters.trimmed);
    put_span(map, "wait_histogram", &q->spans->latency[LATENCY_WAIT]);
    put_span(map, "run_histogram", &q->spans->latency[LATENCY_RUN]);
    put_span(map, "total_histogram", &q->spans->latency[LATENCY_TOTAL]);
    struct buf *out = put_key(map, "waiting");
    wire_array(out, q->waiting_count);
    for (uint32_t i = 0; i < q->waiting_count; i++) {
        struct map_writer inner = wire_map_begin(out);
        put_text(&inner, "kind", q->waiting[i].kind);
        put_float(&inner, "oldest_waiting_s", (double)q->waiting[i].oldest_ms / 1000);
        put_bool(&inner, "no_worker", q->waiting[i].no_worker);
        wire_map_end(&inner);
    }
}

static void put_queue(struct buf *out, const struct queue_view *q)
{
    const struct queue_counters *c = &q->info.counters;
    struct map_writer map = wire_map_begin(out);
    put_text(&map, "queue", q->info.name);
    put_bool(&map, "paused", q->info.paused);
    put_number(&map, "ready", c->ready);
    put_number(&map, "running", q->running);
    put_number(&map, "scheduled", c->scheduled);
    put_number(&map, "blocked", c->blocked);
    put_number(&map, "failing", c->failing);
    put_number(&map, "parked", c->parked);
    put_number(&map, "completed", c->completed);
    put_number(&map, "failed", c->failed);
    put_number(&map, "lost", c->lost);
    put_number(&map, "cancelled", c->cancelled);
    put_number(&map, "expired", c->expired);
    put_float(&map, "oldest_ready_s", (double)q->oldest_ready_ms / 1000);
    put_float(&map, "oldest_waiting_s", (double)q->oldest_waiting_ms / 1000);
    put_number(&map, "holds", q->holds);
    reply_figures(&map, &q->figures);
    if (q->spans)
        put_metrics(&map, q);
    wire_map_end(&map);
}

void reply_queues(struct buf *out, const struct queue_view *queues, uint32_t count)
{
    wire_array(out, count);
    for (uint32_t i = 0; i < count; i++)
        put_queue(out, &queues[i]);
}

/* ---- kinds ---- */

void reply_work_rates(struct map_writer *map, const struct figures *f)
{
    put_rate(map, "completed_per_s", f->per_s[RATE_COMPLETED]);
    put_rate(map, "failed_per_s", f->per_s[RATE_FAILED]);
    put_rate(map, "completed_per_s_1m", f->per_s_1m[RATE_COMPLETED]);
    put_rate(map, "failed_per_s_1m", f->per_s_1m[RATE_FAILED]);
    put_rate(map, "runs_per_s_1m", f->per_s_1m[RATE_RUNS]);
    put_rate(map, "busy_slots_1m", f->per_s_1m[RATE_BUSY_MS] / 1000);
}

static void put_kind(struct buf *out, const struct kind_list *list, const struct kind_view *k)
{
    struct map_writer map = wire_map_begin(out);
    put_text(&map, "queue", k->queue);
    put_text(&map, "kind", k->kind);
    put_number(&map, "ready", k->counts.ready);
    put_number(&map, "running", k->running);
    put_number(&map, "scheduled", k->counts.scheduled);
    put_number(&map, "blocked", k->counts.blocked);
    put_number(&map, "failing", k->counts.failing);
    put_number(&map, "parked", k->counts.parked);
    put_bool(&map, "counting", list->counting);
    put_number(&map, "omitted", list->omitted);
    put_rate(&map, "submitted_per_s", k->figures.per_s[RATE_SUBMITTED]);
    reply_work_rates(&map, &k->figures);
    put_quantiles(&map, "run_ms", &k->figures.latency[LATENCY_RUN]);
    if (k->span) {
        put_number(&map, "completed", k->completed);
        put_number(&map, "failed", k->failed);
        put_span(&map, "run_histogram", k->span);
    }
    wire_map_end(&map);
}

void reply_kinds(struct buf *out, const struct kind_list *kinds)
{
    wire_array(out, kinds->count);
    for (uint32_t i = 0; i < kinds->count; i++)
        put_kind(out, kinds, &kinds->views[i]);
}
