/* group_rig.h: helpers for tests of groups and limits. They drive a core and its store through
 * crowd.h, in virtual time. */
#ifndef TESTS_UNIT_BROKER_CORE_JOBS_GROUP_RIG_H
#define TESTS_UNIT_BROKER_CORE_JOBS_GROUP_RIG_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>

#include "tests/unit/broker/core/crowd.h"

#define CLIENT   1
#define WORKER   2
#define LEASE_MS 100000000

static struct crowd crowd;
static uint32_t commits;

static inline void count_writing_commit(const struct batch *b)
{
    bool writes = false;
    for (uint32_t i = 0; i < b->op_count; i++)
        writes = writes || op_writes(&b->ops[i]);
    commits += writes;
}

static inline int set_up(void **state)
{
    (void)state;
    struct core_options options = CORE_OPTIONS_DEFAULT;
    options.lease_ms = options.heartbeat_ms = LEASE_MS;
    crowd_start(&crowd, &options);
    crowd.on_committed = count_writing_commit;
    return 0;
}

static inline int tear_down(void **state)
{
    (void)state;
    crowd_stop(&crowd);
    return 0;
}

static inline void step_and_settle(struct event e)
{
    harness_step(&crowd.h, &e);
    event_release(&e);
    harness_settle(&crowd.h);
}

static inline void advance_ms(uint64_t ms)
{
    harness_advance(&crowd.h, ms, true);
}

static inline void crash_and_restart(void)
{
    harness_crash(&crowd.h);
    harness_settle(&crowd.h);
    crowd_greet(&crowd);
}

struct jobs {
    const char *group, *kind, *unique, *args, *on_failure;
    uint32_t count;
    bool ordered, skip_parked, urgent, discard_failed;
    uint64_t expires_in_ms, debounce_ms, total_timeout_ms;
};

/* Submits the jobs, and returns the first one's ID. The others follow in steps of 256. */
static inline uint64_t submit(struct jobs j)
{
    static struct job_text jobs[BATCH_JOBS_MAX];
    struct submit_text text = {.confirmed = crowd.submitted,
                               .number = crowd.submitted + 1,
                               .queue = "q",
                               .kind = j.kind ? j.kind : "a",
                               .priority = j.urgent ? 0 : PRIORITY_DEFAULT,
                               .delay_ms = j.debounce_ms,
                               .expires_in_ms = j.expires_in_ms,
                               .spec = job_spec_default,
                               .jobs = jobs,
                               .count = j.count ? j.count : 1};
    text.spec.ordered = j.ordered;
    text.spec.total_timeout_ms = j.total_timeout_ms;
    text.spec.skip_parked = j.skip_parked;
    text.spec.on_failure = slice_str(j.on_failure);
    text.spec.discard_failed = j.discard_failed;
    text.spec.debounce_ms = j.debounce_ms;
    text.spec.debounce_max_ms = 10 * j.debounce_ms;
    for (uint32_t i = 0; i < text.count; i++)
        jobs[i] = (struct job_text){j.args ? j.args : "x", .group = j.group, .unique = j.unique};
    crowd.submitted++;
    struct event e = event_submit(CLIENT, &text);
    harness_step(&crowd.h, &e);
    event_release(&e);
    harness_settle(&crowd.h);
    return crowd.first_id;
}

/* Sets the group's own limit or, if `group` is NULL, the limit for each group of the queue. */
static inline void set_group_limit(const char *group, struct limit limit)
{
    struct limit_row to = {.scope = group ? LIMIT_OF_GROUP : LIMIT_OF_EACH_GROUP,
                           .name = slice_str("q"),
                           .group = slice_str(group),
                           .limit = limit};
    step_and_settle((struct event){
        .type = EV_LIMIT_SET, .route = CLIENT, .limit_set = {LIMIT_CONCURRENCY | LIMIT_RATE, to}});
}

/* Replaces the limit and the hold of a kind or a group. */
static inline void set_limit_and_hold(enum limit_scope scope, const char *name, struct limit limit,
                                      uint64_t hold_ms)
{
    struct limit_row to = {.scope = (uint8_t)scope,
                           .name = slice_str(scope == LIMIT_OF_GROUP ? "q" : name),
                           .group = slice_str(scope == LIMIT_OF_GROUP ? name : NULL),
                           .limit = limit,
                           .hold.until_ms = hold_ms};
    step_and_settle((struct event){.type = EV_LIMIT_SET,
                                   .route = CLIENT,
                                   .limit_set = {LIMIT_CONCURRENCY | LIMIT_RATE | LIMIT_HOLD, to}});
}

static inline struct limit concurrency_limit(uint32_t concurrency)
{
    return (struct limit){.capped = true, .concurrency = concurrency};
}

static inline struct limit rate_per_second(uint32_t count)
{
    return (struct limit){.rate_count = count, .rate_period_ms = 1000};
}

static inline uint64_t last_held_id(void)
{
    assert_true(crowd.held_count > 0);
    return crowd.held[crowd.held_count - 1];
}

/* The worker reports on the job that it got last. */
static inline void report_last_job(enum outcome outcome, uint64_t delay_ms, uint8_t hold)
{
    struct result_text text = {
        .id = last_held_id(), .run = crowd.runs[crowd.held_count - 1], .outcome = (uint8_t)outcome};
    struct detail detail = {
        .exit_status = -1, .delay_ms = delay_ms, .has_delay = true, .hold = hold};
    struct event e = event_results(WORKER, crowd.hello, ++crowd.results, &text, 1);
    e.results.details = &detail;
    crowd.held_count--;
    step_and_settle(e);
}

static inline void cancel_job(uint64_t id)
{
    step_and_settle(event_ids(EV_CANCEL, CLIENT, &id, 1));
}

static inline void send_order(enum parked_action action, uint64_t id)
{
    step_and_settle(event_parked(CLIENT, action, &id, 1));
}

static inline uint32_t count_held_from_id(uint64_t first_id)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < crowd.held_count; i++)
        count += crowd.held[i] >= first_id;
    return count;
}

#endif
