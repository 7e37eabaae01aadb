/* kind_meter.c: counts runs by kind and by worker, within the bounds of kind_meter.h. */
#include "broker/core/jobs/kind_meter.h"

#include <stdlib.h>

#include "broker/core/jobs/inner.h"

/* A kind is busy once it has had this many jobs, or has occupied slots for this long. */
#define BUSY_JOBS 100
#define BUSY_MS   60000

#define SECOND_US 1000000ull

static bool has_room(uint32_t used, uint32_t max, const struct kind_meter *m, uint64_t stored_jobs)
{
    bool is_busy = stored_jobs >= BUSY_JOBS || (m && (m->rates.counts[RATE_RUNS] >= BUSY_JOBS ||
                                                      m->rates.counts[RATE_BUSY_MS] >= BUSY_MS));
    return used < (is_busy ? max : max / 3 * 2);
}

static void offer_percentiles(struct kind_meters *meters, struct kind_meter *m)
{
    if (m->run_times || !has_room(meters->with_percentiles, KINDS_WITH_PERCENTILES, m, 0))
        return;
    m->run_times = calloc(METER_SLOTS, sizeof *m->run_times);
    meters->with_percentiles += m->run_times != NULL;
}

static void offer_span(struct kind_meters *meters, struct kind_meter *m, uint64_t stored_jobs)
{
    if (m->span || !has_room(meters->with_metrics, KINDS_WITH_METRICS, m, stored_jobs))
        return;
    m->span = calloc(1, sizeof *m->span);
    meters->with_metrics += m->span != NULL;
}

struct kind_meter *kind_meter_open(struct core *core, struct lane *lane)
{
    struct kind_meter *m = calloc(1, sizeof *m);
    if (!m) {
        core_fail(core, "out of memory for a kind's figures");
        return &core->kind_meters.nobodys;
    }
    m->lane = lane;
    m->used_second = core->meter_second;
    list_push_back(&core->kind_meters.all, &m->link);
    lane->meter = m;
    offer_span(&core->kind_meters, m, 0);
    return m;
}

void kind_meter_close(struct core *core, struct lane *lane)
{
    struct kind_meter *m = lane->meter;
    if (!m)
        return;
    core->kind_meters.with_percentiles -= m->run_times != NULL;
    core->kind_meters.with_metrics -= m->span != NULL;
    list_remove(&m->link);
    free(m->run_times);
    free(m->span);
    free(m);
    lane->meter = NULL;
}

void kind_meters_fini(struct core *core)
{
    LIST_FOREACH_SAFE (it, &core->kind_meters.all) {
        kind_meter_close(core, CONTAINER_OF(it, struct kind_meter, link)->lane);
    }
    free(core->kind_meters.nobodys.run_times);
    free(core->kind_meters.nobodys.span);
}

bool kind_meter_offer_metrics(struct core *core, struct lane *lane, uint64_t jobs)
{
    if (has_room(core->kind_meters.with_metrics, KINDS_WITH_METRICS, lane->meter, jobs))
        offer_span(&core->kind_meters, kind_meter_of(core, lane), jobs);
    return lane->meter && lane->meter->span;
}

/* ---- counting ---- */

void meters_count_run(struct core *core, const struct job *job, struct session *s, uint64_t us)
{
    struct lane *lane = lane_at(core, job->head.lane);
    struct kind_meter *m = kind_meter_of(core, lane);
    uint64_t counted_us = job->ticks_running > 1 ? (job->ticks_running - 1) * SECOND_US : 0;
    uint64_t rest_us = us > counted_us ? us - counted_us : 0;
    m->rates.counts[RATE_RUNS]++;
    rates_add_busy_time(&m->rates, rest_us);
    s->rates.counts[RATE_RUNS]++;
    rates_add_busy_time(&s->rates, rest_us);
    s->run_us += us;

    meter_latency(core, lane->queue, LATENCY_RUN, us);
    const struct meter_memo *memo = &core->memos[LATENCY_RUN];
    offer_percentiles(&core->kind_meters, m);
    if (m->run_times)
        m->run_times[core->meter_slot].counts[memo->bucket]++;
    if (m->span) {
        m->span->counts[memo->bound]++;
        m->span->sum_us += us;
    }
}

void meters_count_failure(struct core *core, const struct job *job)
{
    meter_count(core, lane_at(core, job->head.lane), RATE_FAILED, 1);
    if (job->session)
        job->session->rates.counts[RATE_FAILED]++;
}

/* ---- time ---- */

/* A run that lasts from one tick to the next has occupied a slot for that second. Counting it now
 * makes long runs show before they end. A worker runs its oldest jobs; the rest are prefetched. */
static void count_runs_in_progress(struct core *core, struct session *s)
{
    uint32_t slots = s->slots;
    for (struct list *at = s->jobs.next; at != &s->jobs && slots > 0; at = at->next, slots--) {
        struct job *job = CONTAINER_OF(at, struct job, link);
        if (job->ticks_running++ == 0)
            continue;
        rates_add_busy_time(&kind_meter_of(core, lane_at(core, job->head.lane))->rates, SECOND_US);
        rates_add_busy_time(&s->rates, SECOND_US);
    }
}

void kind_meters_tick(struct core *core, uint32_t before)
{
    uint32_t now = core->meter_second;
    LIST_FOREACH (it, &core->sessions) {
        struct session *s = CONTAINER_OF(it, struct session, link);
        count_runs_in_progress(core, s);
        rates_mark(&s->rates, before, now);
    }
    LIST_FOREACH (it, &core->lapsed)
        rates_mark(&CONTAINER_OF(it, struct session, link)->rates, before, now);
    LIST_FOREACH_SAFE (it, &core->kind_meters.all) {
        struct kind_meter *m = CONTAINER_OF(it, struct kind_meter, link);
        rates_mark(&m->rates, before, now);
        if (m->run_times)
            meter_clear_slots(m->run_times, sizeof *m->run_times, before, now);
        offer_span(&core->kind_meters, m, 0);
        if (!m->span && now - m->used_second > METER_IDLE_S)
            kind_meter_close(core, m->lane);
    }
}

/* ---- reading ---- */

void kind_meter_read(const struct core *core, const struct lane *lane, struct figures *ret)
{
    const struct kind_meter *m = lane->meter;
    *ret = (struct figures){0};
    if (m)
        rates_read(core, &m->rates, ret);
    if (!m || !m->run_times)
        return;
    struct histogram sum = {0};
    for (int slot = 0; slot < METER_SLOTS; slot++)
        histogram_add(&sum, &m->run_times[slot]);
    ret->latency[LATENCY_RUN] = meter_quantiles(&sum);
}
