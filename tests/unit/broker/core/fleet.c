/* fleet.c: the workers take their jobs in order, and ask for more in advance the quicker their runs
 * end, as real ones do. */
#include "tests/unit/broker/core/fleet.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "broker/core/jobs/jobs.h"
#include "proto/base/compare.h"
#include "proto/base/rng.h"
#include "tests/lib/events.h"
#include "tests/lib/harness.h"

#define CLIENT_ROUTE 1
#define FIRST_ROUTE  2
#define SLOTS_MOST   4
#define JOBS_MOST    1000
#define PREFETCH_MS  20 /* a worker asks for the jobs of this much time in advance */
#define DAY_MS       86400000u

struct fleet_job {
    uint64_t id, end_ms;
    uint32_t run, input, attempt, took_ms;
    bool fails;
};

struct fleet_worker {
    route_t route;
    bool is_broken;
    struct fleet_job running[SLOTS_MOST], waiting[JOBS_MOST]; /* `waiting` is a ring */
    uint32_t busy, started, received, credit;
    uint64_t results, full_ms;
    double mean_ms;
};

static struct {
    const struct fleet_plan *plan;
    struct harness h;
    struct rng rng;
    struct fleet_worker workers[FLEET_WORKERS_MOST];
    uint64_t began_ms, submits;
    uint32_t submitted, handed_out, parked;
    struct fleet_outcome outcome;
} fleet;

struct fleet_plan fleet_plan_default(void)
{
    return (struct fleet_plan){.workers = FLEET_WORKERS_MOST,
                               .slots = 2,
                               .jobs = 401,
                               .attempts = 1,
                               .kinds = 1,
                               .set_aside_after = CORE_OPTIONS_DEFAULT.set_aside_after,
                               .run_ms = 1000,
                               .failure_ms = 5,
                               .broken_ms = {0, UINT64_MAX}};
}

static uint64_t elapsed_ms(void)
{
    return fleet.h.now_ms - fleet.began_ms;
}

static bool is_within(struct fleet_span span, uint64_t value)
{
    return value >= span.from && value < span.until;
}

static void step(struct event e)
{
    harness_step(&fleet.h, &e);
    event_release(&e);
}

/* ---- workers ---- */

/* Chance depends only on the job and its attempt, so that runs of one seed can be compared. */
static void decide_run(const struct fleet_worker *w, struct fleet_job *job)
{
    const struct fleet_plan *p = fleet.plan;
    struct rng dice = {fleet.rng.state ^ ((uint64_t)job->input << 32 | job->attempt)};
    dice.state = rng_u64(&dice);
    job->fails = rng_u64(&dice) % 100 < p->failure_percent ||
                 (w->is_broken && is_within(p->broken_ms, elapsed_ms())) ||
                 is_within(p->outage_ms, elapsed_ms()) || is_within(p->bad_inputs, job->input);
    uint64_t usual_ms = job->fails ? p->failure_ms : p->run_ms;
    job->took_ms = (uint32_t)(usual_ms * (800 + rng_u64(&dice) % 401) / 1000);
    job->end_ms = fleet.h.now_ms + job->took_ms;
}

static void start_waiting_jobs(struct fleet_worker *w)
{
    while (w->busy < fleet.plan->slots && w->started < w->received) {
        struct fleet_job *job = &w->running[w->busy++];
        *job = w->waiting[w->started++ % JOBS_MOST];
        decide_run(w, job);
    }
}

static bool on_jobs(void *ctx, const struct action *a)
{
    struct fleet_worker *w = &fleet.workers[a->route - FIRST_ROUTE];
    (void)ctx;
    for (uint32_t i = 0; i < a->jobs.count; i++) {
        struct job_grant grant;
        char input[16];
        core_job_grant(fleet.h.core, a->jobs.jobs[i], &grant);
        (void)snprintf(input, sizeof input, "%.*s", SLICE_FMT(grant.args));
        fleet.handed_out += grant.attempt == 1;
        w->waiting[w->received++ % JOBS_MOST] =
            (struct fleet_job){.id = grant.id,
                               .run = grant.run,
                               .attempt = grant.attempt,
                               .input = (uint32_t)strtoul(input, NULL, 10)};
    }
    start_waiting_jobs(w);
    return true;
}

static void send_credit(struct fleet_worker *w)
{
    double ahead = w->mean_ms > 0 ? fleet.plan->slots * PREFETCH_MS / w->mean_ms : 0;
    uint32_t credit = fleet.plan->slots + (uint32_t)ahead;
    struct event e = {
        .type = EV_CREDIT, .route = w->route, .credit = {.hello = 1, .credit = credit}};
    if (credit != w->credit)
        harness_step(&fleet.h, &e);
    w->credit = credit;
}

static struct result_text end_run(struct fleet_worker *w, const struct fleet_job *job)
{
    enum outcome failure = fleet.plan->parks ? OUTCOME_PARKED : OUTCOME_FAILED;
    fleet.outcome.completed += !job->fails;
    fleet.parked += job->fails && (fleet.plan->parks || job->attempt == fleet.plan->attempts);
    w->mean_ms = w->mean_ms > 0 ? w->mean_ms + (job->took_ms - w->mean_ms) / 16 : job->took_ms;
    return (struct result_text){.id = job->id,
                                .run = job->run,
                                .outcome = (uint8_t)(job->fails ? failure : OUTCOME_COMPLETED),
                                .code = job->fails ? "exit_1" : NULL};
}

static void report_ended_runs(struct fleet_worker *w)
{
    struct result_text results[SLOTS_MOST];
    uint32_t count = 0;
    for (uint32_t i = w->busy; i-- > 0;) {
        if (w->running[i].end_ms > fleet.h.now_ms)
            continue;
        results[count++] = end_run(w, &w->running[i]);
        w->running[i] = w->running[--w->busy];
    }
    if (count == 0)
        return;
    step(event_results(w->route, 1, ++w->results, results, count));
    send_credit(w);
    start_waiting_jobs(w);
}

static void connect_worker(uint32_t number)
{
    struct fleet_worker *w = &fleet.workers[number];
    const uint8_t session[SESSION_ID_BYTES] = {(uint8_t)(number + 1)};
    const struct slice queue = slice_str("q"), kind = slice_str("*");
    w->route = FIRST_ROUTE + number;
    w->is_broken = number < fleet.plan->broken;
    step(event_hello(w->route, &(struct hello_text){.session = session,
                                                    .number = 1,
                                                    .results_next = 1,
                                                    .parts = 1,
                                                    .slots = fleet.plan->slots,
                                                    .name = w->is_broken ? "broken" : "sound",
                                                    .queues = &queue,
                                                    .queue_count = 1,
                                                    .kinds = &kind,
                                                    .kind_count = 1}));
    harness_settle(&fleet.h);
    send_credit(w);
}

/* ---- the client ---- */

static void on_action(void *ctx, const struct action *a)
{
    (void)ctx;
    if (a->type == ACT_PUBLISH && a->event.topic == TOPIC_WORKER_RECOVERED) {
        fleet.outcome.recovered++;
        fleet.outcome.recovered_ms = elapsed_ms();
    }
    if (a->type == ACT_PUBLISH && a->event.topic == TOPIC_WORKER_FAILING) {
        fleet.outcome.broken_named += slice_is(a->event.worker, "broken");
        fleet.outcome.sound_named += slice_is(a->event.worker, "sound");
        fleet.outcome.named_ms = elapsed_ms();
    }
}

static void submit_jobs(uint32_t count)
{
    static char inputs[JOBS_MOST][12], groups[JOBS_MOST][12];
    static struct job_text jobs[JOBS_MOST];
    const struct fleet_plan *p = fleet.plan;
    for (uint32_t i = 0; i < count; i++, fleet.submitted++) {
        (void)snprintf(inputs[i], sizeof *inputs, "%u", fleet.submitted);
        (void)snprintf(groups[i], sizeof *groups, "g%u",
                       p->groups ? fleet.submitted % p->groups : 0);
        jobs[i] = (struct job_text){.args = inputs[i], .group = p->groups ? groups[i] : NULL};
    }
    char kind[16];
    (void)snprintf(kind, sizeof kind, "k%u", fleet.submitted % p->kinds);
    struct submit_text submit = {.number = fleet.submits + 1,
                                 .confirmed = fleet.submits,
                                 .queue = "q",
                                 .kind = kind,
                                 .priority = PRIORITY_DEFAULT,
                                 .in_order = p->groups > 0,
                                 .spec = job_spec_default,
                                 .jobs = jobs,
                                 .count = count};
    submit.spec.max_attempts = p->attempts;
    submit.spec.run_timeout_ms = DAY_MS;
    fleet.submits++;
    step(event_submit(CLIENT_ROUTE, &submit));
}

static uint64_t next_submit_ms(void)
{
    bool left = fleet.submitted < fleet.plan->jobs;
    uint64_t singly = fleet.submitted - min_u64(fleet.submitted, fleet.plan->burst);
    return left ? fleet.began_ms + singly * fleet.plan->every_ms : UINT64_MAX;
}

/* ---- time ---- */

static void advance_to_next_event(void)
{
    const struct fleet_plan *p = fleet.plan;
    uint64_t next_ms = min_u64(core_next_deadline(fleet.h.core), next_submit_ms());
    if (p->resume_ms > elapsed_ms())
        next_ms = min_u64(next_ms, fleet.began_ms + p->resume_ms);
    for (const struct fleet_worker *w = fleet.workers; w < fleet.workers + p->workers; w++)
        for (uint32_t i = 0; i < w->busy; i++)
            next_ms = min_u64(next_ms, w->running[i].end_ms);
    fleet.h.now_ms = max_u64(next_ms, fleet.h.now_ms + 1);
}

/* A quick failure does not end a slot's idle time. */
static void measure_idle_time(struct fleet_worker *w)
{
    uint32_t useful = 0;
    for (uint32_t i = 0; i < w->busy; i++)
        useful += !w->running[i].fails;
    if (w->is_broken || useful == fleet.plan->slots || fleet.handed_out == fleet.plan->jobs)
        w->full_ms = elapsed_ms();
    fleet.outcome.idle_ms = max_u64(fleet.outcome.idle_ms, elapsed_ms() - w->full_ms);
}

static void start_fleet(const struct fleet_plan *plan, uint64_t seed)
{
    static const struct harness_hooks hooks = {.jobs = on_jobs, .action = on_action};
    static const uint8_t client[SESSION_ID_BYTES] = "client";
    struct core_options options = CORE_OPTIONS_DEFAULT;
    options.set_aside_after = plan->set_aside_after;
    options.seed = seed;
    options.lease_ms = 300ull * DAY_MS; /* the workers send no heartbeats */
    options.heartbeat_ms = options.lease_ms / 3;
    memset(&fleet, 0, sizeof fleet);
    fleet.plan = plan;
    fleet.rng.state = rng_u64(&(struct rng){seed});
    harness_start(&fleet.h, &options, &hooks, NULL);
    fleet.began_ms = fleet.h.now_ms;
    harness_step(&fleet.h, &(struct event){.type = EV_CLIENT_HELLO,
                                           .route = CLIENT_ROUTE,
                                           .client_hello = {.session = client, .number = 1}});
    for (uint32_t i = 0; i < plan->workers; i++)
        connect_worker(i);
}

struct fleet_outcome fleet_run(const struct fleet_plan *plan, uint64_t seed)
{
    assert_true(plan->jobs <= JOBS_MOST && plan->slots <= SLOTS_MOST);
    start_fleet(plan, seed);
    while (fleet.outcome.completed + fleet.parked < plan->jobs) {
        assert_in_range(elapsed_ms(), 0, 3 * DAY_MS);
        while (fleet.h.now_ms >= next_submit_ms()) {
            submit_jobs(plan->every_ms || plan->kinds > 1 ? 1 : plan->jobs);
            harness_settle(&fleet.h);
        }
        if (plan->resume_ms && elapsed_ms() == plan->resume_ms)
            harness_step(&fleet.h, &(struct event){.type = EV_DRAIN, .route = CLIENT_ROUTE});
        harness_settle(&fleet.h);
        advance_to_next_event();
        for (uint32_t i = 0; i < plan->workers; i++) {
            measure_idle_time(&fleet.workers[i]);
            report_ended_runs(&fleet.workers[i]);
        }
    }
    harness_settle(&fleet.h);
    fleet.outcome.ms = elapsed_ms();
    harness_stop(&fleet.h);
    return fleet.outcome;
}
