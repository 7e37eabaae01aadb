/* flight.c: adapts the limit of bytes in flight to the time that probes take. The limit should keep
 * the link busy, and queue little more: if a fast link suddenly becomes much slower, that queue
 * should still drain within a lease. */
#include "broker/core/jobs/flight.h"

#include "broker/core/jobs/inner.h"
#include "proto/base/compare.h"

#define LIMIT_INITIAL    (64u << 10)
#define LIMIT_LOW        (16u << 10)
#define LIMIT_MIN        (1u << 10)
#define LIMIT_MAX        (8u << 20)
#define PROBES_PER_LIMIT 4
#define QUEUE_MS         60 /* how much longer than the quickest probe one may take */
/* Below this, the grace after a run's time limit covers the time that its job has travelled. */
#define LONG_DELAY_MS 2000

void flight_reset(struct session *s)
{
    struct flight *f = &s->flight;
    f->confirmed = f->sent;
    f->probe_count = 0;
    f->base_delay_ms = UINT64_MAX;
    f->limit = s->shows_logs ? LIMIT_INITIAL : UINT64_MAX;
}

/* ---- probes ---- */

/* The offset up to which everything is confirmed, or has a probe behind it. */
static uint64_t probed_offset(const struct flight *f)
{
    return f->probe_count ? f->probes[f->probe_count - 1].offset : f->confirmed;
}

static void send_latest_probe(struct core *core, const struct session *s)
{
    uint64_t request = PROBE_REQUEST_BASE + probed_offset(&s->flight);
    core_emit(core, ACT_ASK_LOG, s->route, request)->log.id = UINT64_MAX;
}

/* Sends a probe if at least `min_bytes` have none behind them, and returns whether it did. */
static bool add_probe(struct core *core, struct session *s, uint64_t min_bytes)
{
    struct flight *f = &s->flight;
    uint64_t unprobed = f->sent - probed_offset(f);
    if (unprobed < min_bytes || !s->shows_logs || f->probe_count == FLIGHT_PROBES_MAX)
        return false;
    f->probes[f->probe_count++] = (struct flight_probe){.offset = f->sent,
                                                        .sent_ms = core_serving_ms(core),
                                                        .in_flight = f->sent - f->confirmed,
                                                        .limit = f->limit};
    send_latest_probe(core, s);
    return true;
}

void flight_probe(struct core *core, struct session *s)
{
    (void)add_probe(core, s, s->flight.limit / PROBES_PER_LIMIT);
}

void flight_on_heartbeat(struct core *core, struct session *s)
{
    if (!add_probe(core, s, LIMIT_LOW / PROBES_PER_LIMIT) && s->flight.probe_count > 0)
        send_latest_probe(core, s);
}

void flight_on_receiving(struct core *core, struct session *s)
{
    (void)add_probe(core, s, 1);
}

/* ---- confirmations ---- */

/* The extra half of the base delay is for the bytes that have arrived, but have no probe yet. */
static uint64_t target_delay_ms(const struct core *core, const struct flight *f)
{
    return min_u64(f->base_delay_ms * 3 / 2 + QUEUE_MS, core->options.lease_ms / 4);
}

/* If even LIMIT_LOW took a lease to arrive, no answer to a heartbeat would come in time, and the
 * worker would return every job. */
static uint64_t lowest_limit(const struct core *core, const struct flight *f)
{
    return f->delay_ms > core->options.lease_ms / 2 ? LIMIT_MIN : LIMIT_LOW;
}

/* Scales the bytes by how far the probe's delay was from the target. They at most double in a round
 * trip, since a link may let a short burst through faster than its rate. */
static void adapt_limit(const struct core *core, struct flight *f, const struct flight_probe *probe)
{
    /* At so low a limit, a longer delay is not our queue: the link itself has changed. */
    if (f->delay_ms < f->base_delay_ms || probe->limit <= LIMIT_LOW)
        f->base_delay_ms = f->delay_ms;
    uint64_t target_ms = target_delay_ms(core, f);
    if (f->delay_ms > target_ms) {
        uint64_t fitting = probe->limit * target_ms / f->delay_ms;
        f->limit = min_u64(f->limit, max_u64(fitting, lowest_limit(core, f)));
    } else {
        uint64_t fitting = probe->in_flight * target_ms / max_u64(f->delay_ms, target_ms / 2 + 1);
        f->limit = min_u64(max_u64(f->limit, fitting), LIMIT_MAX);
    }
}

/* A run's time limit counts from its start at the worker. */
static void add_travel_time(struct core *core, struct session *s, uint64_t offset)
{
    LIST_FOREACH (it, &s->jobs) {
        struct job *job = CONTAINER_OF(it, struct job, link);
        if (job->flight_offset > s->flight.confirmed && job->flight_offset <= offset)
            run_clock_extend(core, job, min_u64(s->flight.delay_ms, TRANSFER_MAX_MS));
    }
}

static void complete_oldest_probe(struct core *core, struct session *s)
{
    struct flight *f = &s->flight;
    const struct flight_probe *probe = &f->probes[0];
    f->delay_ms = core_serving_ms(core) - probe->sent_ms;
    adapt_limit(core, f, probe);
    if (f->delay_ms >= LONG_DELAY_MS) {
        add_travel_time(core, s, probe->offset);
        session_expect_results(core, s); /* a RESULTS_ACK may have waited as long */
    }
    f->confirmed = probe->offset;
    f->probe_count--;
    memmove(f->probes, f->probes + 1, f->probe_count * sizeof *f->probes);
}

void flight_confirm(struct core *core, struct session *s, uint64_t offset)
{
    struct flight *f = &s->flight;
    if (offset <= f->confirmed || offset > f->sent)
        return;
    if (flight_is_full(f))
        core->dispatch_wanted = true;
    while (f->probe_count > 0 && f->probes[0].offset <= offset)
        complete_oldest_probe(core, s);
    f->confirmed = offset;
    flight_probe(core, s); /* bytes without a probe may fill a lower limit */
}
