/* kind_meter.h: rates and run times of lanes, which people know as kinds, and of workers.
 *
 * A lane has a meter while something happens in it. Only some meters have the two costly parts:
 * histograms for percentiles, and a span for metrics. The last third of both is reserved for busy
 * kinds, so that thousands of rare ones cannot crowd them out. */
#ifndef BROKER_CORE_JOBS_KIND_METER_H
#define BROKER_CORE_JOBS_KIND_METER_H

#include "broker/core/jobs/meter.h"

#define KINDS_WITH_PERCENTILES 1500
#define KINDS_WITH_METRICS     300

struct job;
struct lane;

struct kind_meter {
    struct list link; /* in core->kind_meters.all */
    struct lane *lane;
    struct rates rates;
    struct histogram *run_times; /* METER_SLOTS of them, in microseconds; may be NULL */
    struct span *span;           /* may be NULL; with it, the meter lasts as long as its lane */
    uint32_t used_second;
};

struct kind_meters {
    struct list all;
    uint32_t with_percentiles, with_metrics;
    struct kind_meter nobodys; /* used when out of memory */
};

/* Creates the meter of a lane that has none. Never NULL, like meter_open(). */
struct kind_meter *kind_meter_open(struct core *core, struct lane *lane);
/* Frees the lane's meter, if it has one. */
void kind_meter_close(struct core *core, struct lane *lane);
/* Gives metrics to a lane with this many stored jobs, if there is room. Returns whether it has
 * them. */
bool kind_meter_offer_metrics(struct core *core, struct lane *lane, uint64_t jobs);
/* Counts a run that took `us` for its queue, its kind, and the worker that reported it. Call this
 * before the job changes its place. */
void meters_count_run(struct core *core, const struct job *job, struct session *s, uint64_t us);
/* Counts a failed attempt for the job's queue, its kind, and its worker if it still has one. */
void meters_count_failure(struct core *core, const struct job *job);
/* Advances from the second `before` to the current one. */
void kind_meters_tick(struct core *core, uint32_t before);
void kind_meters_fini(struct core *core);
/* Reads the rates and run times of a lane. All 0 without a meter. */
void kind_meter_read(const struct core *core, const struct lane *lane, struct figures *ret);

#endif
