/* may_start.h: whether a job may start. Every reason that can hold back a job is here, from those
 * that concern most jobs to those that concern few; add new ones to one of these functions. Waiting
 * jobs are not checked again and again, so whatever changes a condition must call the function
 * named with it. */
#ifndef BROKER_CORE_JOBS_MAY_START_H
#define BROKER_CORE_JOBS_MAY_START_H

#include "broker/core/jobs/limiter.h"
#include "broker/core/jobs/suspects.h"

/* The lane: jobs of a closed one are neither handed out nor kept in memory. After a change, call
 * lane_changed(). */
static inline bool lane_open(const struct lane *lane)
{
    return lane->servers > 0 && !lane->queue->paused;
}

/* The limit or hold of a queue or kind, or NULL. While it is closed, windows stay. A queue's is
 * asked at each pick; a kind's keeps its bands out of their queues' `open`. limiter.c notices all
 * changes. */
static inline bool limiter_closed(const struct limiter *l)
{
    return l && l->closed;
}

/* Its jobs go only to free slots, because the start of a prefetched one could be at any time. */
static inline bool lane_has_rate(const struct lane *lane)
{
    const struct limiter *a = lane->queue->limiter, *b = lane->limiter;
    return (a && a->row.limit.rate_count) || (b && b->row.limit.rate_count);
}

/* The most jobs that the limits of the lane's queue and kind allow now; UINT32_MAX: any number. */
uint32_t lane_room(const struct lane *lane);
/* The same once its running jobs have ended and its rates have rested; 0 during a hold. */
uint32_t lane_at_once(const struct lane *lane);

/* The session: whether any message that starts a job may be sent to it, whether it counts as a
 * server of its lanes, and whether it gets jobs now. After a change, call session_refresh(). */
static inline bool session_takes(const struct session *s)
{
    return s->welcomed && !s->drained && !s->full;
}

static inline bool session_serves(const struct session *s)
{
    return s->welcomed && !s->drained && (s->state == SESSION_ALIVE || s->state == SESSION_SUSPECT);
}

static inline bool session_hungers(const struct session *s)
{
    return session_takes(s) && s->state == SESSION_ALIVE && s->out < s->credit &&
           !session_is_reserved(s);
}

/* The queue, at this session: its limit, and the slots that it has there. Asked at each pick. */
static inline bool queue_open_at(const struct session *s, const struct queue *q)
{
    return !limiter_closed(q->limiter) && (!s->queue_slots || session_queue_room(s, q) > 0);
}

/* The next job in the band, at this session: its kind, what the host fails to start, its suspects,
 * and what may wait there. This is checked before each job is handed out; set core->dispatch_wanted
 * to check again. */
bool may_start(struct core *core, struct session *s, const struct band *band, bool prefetch);

/* Whether it has expired or is unwanted; then change_overdue() ends it instead. */
bool is_expired(const struct core *core, const struct job_head *head, const struct job_spec *spec);
bool is_overdue(const struct core *core, const struct job_head *head, const struct job_spec *spec);
/* Whether it can be ended for that now: it waits, and is not in doubt, where it may be running. */
bool waits_overdue(const struct core *core, const struct job *job);

/* For people: what holds back the ready jobs of the lane. */
enum waits_reason lane_waits(const struct core *core, const struct lane *lane);

#endif
