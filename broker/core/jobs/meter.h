/* meter.h: rates and latencies of queues over the last seconds, for people; only in memory.
 *
 * A queue has a meter while something happens in it. Latencies are computed from the event's time,
 * without reading a clock, and counted in histograms, which takes a few instructions per job. At
 * most METER_QUEUES queues have histograms of their own. The others share one, which only counts
 * for the broker as a whole. Each queue also has its spans: a few coarse buckets, counted since the
 * broker's start. */
#ifndef BROKER_CORE_JOBS_METER_H
#define BROKER_CORE_JOBS_METER_H

#include "broker/core/core.h"
#include "proto/base/histogram.h"
#include "proto/base/list.h"

#define METER_QUEUES  1000
#define METER_SLOTS   3   /* rotating histograms: quantiles are of the last 60 to 90 s */
#define METER_SLOT_S  30  /* how long each is used */
#define METER_SECONDS 11  /* snapshots of the counts, one per second, for rates over 10 s */
#define METER_TENS    7   /* one every ten seconds, for rates over a minute */
#define METER_IDLE_S  100 /* an unused meter is removed after this time */

struct queue;

/* Counters, with the snapshots from which their rates are computed. */
struct rates {
    uint64_t counts[RATE_COUNT];
    uint64_t busy_us; /* counts[RATE_BUSY_MS], not rounded */
    /* the low bits of the counts at the start of each of the last seconds and tens of seconds */
    uint32_t seconds[METER_SECONDS][RATE_COUNT], tens[METER_TENS][RATE_COUNT];
};

struct latencies {
    struct histogram slots[METER_SLOTS][LATENCY_COUNT]; /* microseconds */
};

struct meter {
    struct list link; /* in core->meters */
    struct queue *queue;
    struct latencies *latencies; /* its own, or core->shared_latencies */
    struct rates rates;
    bool used;           /* since the last second */
    uint32_t idle_since; /* second */
};

/* Jobs in the same message usually have the same latency, so this remembers where the last one was
 * counted. */
struct meter_memo {
    const struct queue *queue; /* NULL: none */
    uint64_t us;
    uint32_t bucket, bound; /* its index in a histogram, and in a span */
    uint32_t *count;
    uint64_t *total, *sum_us; /* in the queue's spans */
};

static inline void rates_add_busy_time(struct rates *rates, uint64_t us)
{
    rates->busy_us += us;
    rates->counts[RATE_BUSY_MS] = rates->busy_us / 1000;
}
/* Records the counts as the start of all seconds and tens of seconds after `from`, up to `to`. */
void rates_mark(struct rates *rates, uint32_t from, uint32_t to);
/* Adds the rates to those in *ret. */
void rates_read(const struct core *core, const struct rates *rates, struct figures *ret);
/* Clears those of METER_SLOTS rotating slots whose turn has begun between these two seconds. */
void meter_clear_slots(void *slots, size_t slot_bytes, uint32_t from, uint32_t to);
struct quantiles meter_quantiles(const struct histogram *h);

/* Returns the queue's meter, and creates it if necessary. Never NULL: when out of memory, the core
 * fails, and this returns one that nobody reads. */
struct meter *meter_open(struct core *core, struct queue *queue);
/* Makes core->memos[latency] point to where this latency is counted, until the next tick. */
void meter_look(struct core *core, struct queue *queue, enum latency latency, uint64_t us);
/* Advances to the current second: snapshots, rotating histograms, unused meters. */
void meters_tick(struct core *core);
/* Discards the queue's rates and latencies. */
void meter_forget(struct core *core, struct queue *queue);
void meters_fini(struct core *core);
/* How often this has happened in the queue during the last ten seconds. */
uint32_t meter_recent_count(struct core *core, struct queue *queue, enum rate rate);
/* Reads the queue's meter; all 0 if it has none. */
void meter_read(const struct core *core, const struct queue *queue, struct figures *ret);

#endif
