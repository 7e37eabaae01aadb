/* inner.h: the functions of core/inspect/, which describe the core's health and its jobs to
 * clients. */
#ifndef BROKER_CORE_INSPECT_INNER_H
#define BROKER_CORE_INSPECT_INNER_H

#include "broker/core/jobs/inner.h"

/* ---- health.c: records the facts from which the broker's health is judged ---- */
void health_note_clock(struct core *core, uint64_t now_ms, uint64_t wall_ms);
void health_tick(struct core *core); /* once a second */
/* `wrote` is true if the batch changed something, and false if it only read. */
void health_note_commit(struct core *core, const struct batch *batch, bool wrote);
/* Returns when the store's current work will have taken too long; UINT64_MAX if the store is
 * idle. */
uint64_t store_stalls_at(const struct core *core);
bool store_stalled(const struct core *core);

/* ---- worker_health.c: records the symptoms of workers ---- */
/* Call this before the session takes over the HELLO's number and route. */
void worker_health_on_hello(const struct core *core, struct session *s, route_t route);
void worker_health_on_credit(struct session *s, const struct event *e);
void worker_health_on_results(const struct core *core, struct session *s, const struct event *e);
void worker_health_on_heartbeat(const struct core *core, struct session *s);
void worker_health_on_receiving(const struct core *core, struct session *s);
/* Results, a log or the answer to a probe have arrived. */
void worker_health_on_transferred(struct session *s);
/* A job that was sent to the worker has come back without having started. */
void worker_health_on_unstarted(const struct core *core, struct session *s);

/* ---- rights.c: the queues that a peer's key includes ---- */
/* Binds a session to the key of its first HELLO. Returns false for a HELLO with another key. */
bool owner_takes(uint64_t *owner, const struct access **access, const struct event *hello);
bool access_reaches(const struct core *core, const struct access *access, const struct job *job);
/* Copies the rights into the open batch, because the keys file may be reloaded while the store
 * works. Returns NULL if they include all queues. */
const struct access *access_for_store(struct core *core, const struct access *access);

/* ---- view.c: combines stored views with what is in memory ---- */
void view_overlay(struct core *core, struct job_view *view);
/* Loads the job of a view into memory; NULL if it has ended. Call job_seen() afterwards. */
struct job *job_from_view(struct core *core, const struct job_view *view);
/* Removes a job from memory that was only loaded to be examined, unless it has a place or a change
 * of it is being stored. */
void job_seen(struct core *core, struct job *job);
bool view_ended(const struct job_view *view);

/* ---- waits.c ---- */
/* Adds to the view a sentence about what holds the job back. Call view_overlay() first. `whole` is
 * true if the reader may see all queues. */
void view_explain_wait(struct core *core, struct job_view *view, bool whole);
/* If no worker serves the lane, returns some other queues in which workers handle its kind, as "a,
 * b". Otherwise, or if there are none, the text is empty. It is valid during this step. */
struct slice format_queues_serving_kind(struct core *core, const struct lane *lane);

#endif
