/* inner.h: this folder's functions: what can be seen of the core. */
#ifndef BROKER_CORE_INSPECT_INNER_H
#define BROKER_CORE_INSPECT_INNER_H

#include "broker/core/jobs/inner.h"

/* ---- health.c: records what the decision needs ---- */
void health_note_clock(struct core *core, uint64_t now_ms, uint64_t wall_ms);
void health_tick(struct core *core); /* once a second */
/* `wrote`: it changed something, instead of only answering questions. */
void health_note_commit(struct core *core, const struct batch *batch, bool wrote);
/* When the store's current work will have taken too long; UINT64_MAX: it is idle. */
uint64_t store_stalls_at(const struct core *core);
bool store_stalled(const struct core *core);

/* ---- view.c: combines stored views with what is in memory ---- */
void view_overlay(struct core *core, struct job_view *view);
/* Loads the job of a view into memory; NULL if it has ended. Call job_seen() afterwards. */
struct job *job_from_view(struct core *core, const struct job_view *view);
/* It was loaded to be looked at: removes it from memory, unless a change is being stored. */
void job_seen(struct core *core, struct job *job);
bool view_ended(const struct job_view *view);

/* ---- waits.c ---- */
/* After view_overlay(): says if a limit, a hold or its group keeps the job back. `whole`: the
 * reader may see all queues. */
void view_explain(struct core *core, struct job_view *view, bool whole);
/* If no worker has the lane: some queues in which workers handle its kind, as "a, b", in memory of
 * this step. Otherwise, or if there are none, it is empty. */
struct slice queues_serving(struct core *core, const struct lane *lane);

#endif
