/* events.h: events as peers would cause them. Their bytes are in a blob to which the event has the
 * only reference; call event_release after the step. */
#ifndef TESTS_LIB_EVENTS_H
#define TESTS_LIB_EVENTS_H

#include "broker/core/event.h"

struct job_text {
    const char *args;
    const char *key, *group, *unique; /* NULL or empty: none */
};

struct submit_text {
    uint64_t number, confirmed;
    const char *queue, *kind;
    uint8_t priority;
    uint64_t delay_ms, at_ms, expires_in_ms;
    bool notify, in_order;
    struct job_spec spec;
    struct job_batch_terms terms;
    const struct job_text *jobs;
    uint32_t count;
};
struct event event_submit(route_t route, const struct submit_text *text);

struct result_text {
    uint64_t id;
    uint32_t run;
    uint8_t outcome;           /* enum outcome */
    const char *result, *code; /* NULL: none */
    const char *log;           /* NULL: none; must outlive the event */
    uint64_t log_bytes;
    bool has_delay;
    uint8_t hold; /* as in DETAIL */
    bool failed;  /* as in DETAIL */
    uint64_t delay_ms;
};
struct event event_results(route_t route, uint64_t hello, uint64_t number,
                           const struct result_text *texts, uint32_t count);

/* What a running job reports. */
struct report_text {
    uint64_t id;
    uint32_t run, number; /* number: of a checkpoint */
    uint64_t done, total;
    const char *text; /* with the progress, or the checkpoint */
};
struct event event_progress(route_t route, const struct report_text *text);
struct event event_checkpoint(route_t route, const struct report_text *text);

struct held_text {
    uint64_t id;
    uint32_t run, ms;
};

struct hello_text {
    const uint8_t *session;
    uint64_t number, results_next;
    uint32_t part, parts, slots;
    bool strict, draining;
    const char *name;
    const struct slice *queues, *kinds;
    uint32_t queue_count, kind_count;
    const uint32_t *weights, *queue_slots; /* one per queue, or NULL */
    const struct held_text *held;
    uint32_t held_count;
};
struct event event_hello(route_t route, const struct hello_text *text);

/* GET, WAIT, CANCEL. */
struct event event_ids(enum event_type type, route_t route, const uint64_t *ids, uint32_t count);
/* PARKED by ids. */
struct event event_parked(route_t route, enum parked_action action, const uint64_t *ids,
                          uint32_t count);

/* Releases what the event holds. */
void event_release(struct event *e);

#endif
