/* may_start.h: whether a job may start. Every reason that can hold back a job is here, from those
 * that concern most jobs to those that concern few; add new ones to one of these functions. Waiting
 * jobs are not checked again and again, so whatever changes a condition must call the function
 * named with it. */
#ifndef BROKER_CORE_JOBS_MAY_START_H
#define BROKER_CORE_JOBS_MAY_START_H

#include "broker/core/jobs/limiter.h"
#include "broker/core/jobs/suspects.h"

/* A lane is open if it has a worker and its queue is not paused. Jobs of a closed lane are neither
 * handed out nor kept in memory. After a change, call lane_changed(). */
static inline bool lane_is_open(const struct lane *lane)
{
    return lane->servers > 0 && !lane->queue->paused;
}

/* Whether the limiter, which may be NULL, lets no job start. Windows stay in memory meanwhile. A
 * queue's limiter is checked at each pick; a kind's keeps its bands out of their queues' `open`.
 * limiter.c notices all changes. */
static inline bool limiter_is_closed(const struct limiter *l)
{
    return l && l->closed;
}

/* Jobs of a lane with a rate go only to free slots, because a prefetched job could start at any
 * time. */
static inline bool lane_has_rate(const struct lane *lane)
{
    const struct limiter *a = lane->queue->limiter, *b = lane->limiter;
    return (a && a->row.limit.rate_count) || (b && b->row.limit.rate_count);
}

/* Returns how many jobs the limits of the lane's queue and kind let start now; UINT32_MAX: any
 * number. */
uint32_t lane_starts_allowed_now(const struct lane *lane);
/* Returns how many jobs of the lane could start at once if none were running and a whole burst were
 * saved up; 0 during a hold. */
uint32_t lane_max_burst(const struct lane *lane);

/* Whether a message that starts a job may be sent to the session. After a change of what this
 * function or the next two test, call session_refresh(). */
static inline bool session_can_receive_jobs(const struct session *s)
{
    return s->welcomed && !s->drained && !s->full;
}

/* Whether the session counts as a server of its lanes. */
static inline bool session_counts_as_serving(const struct session *s)
{
    return s->welcomed && !s->drained && (s->state == SESSION_ALIVE || s->state == SESSION_SUSPECT);
}

/* Whether the session can be given a job now. */
static inline bool session_can_take_job_now(const struct session *s)
{
    return session_can_receive_jobs(s) && s->state == SESSION_ALIVE && s->out < s->credit &&
           !s->uploading && !session_is_reserved_for_suspect(s);
}

/* Whether the session's bytes in flight, the queue's limit, and the slots that the queue has at
 * this session allow another job. This is checked at each pick. */
static inline bool queue_may_start_at_session(const struct session *s, const struct queue *q)
{
    return !flight_is_full(&s->flight) && !limiter_is_closed(q->limiter) &&
           (!s->queue_slots || session_queue_room(s, q) > 0);
}

/* Whether the session may get the band's next job, considering the job's kind, the session's
 * breakers and suspects, and whether the job may be prefetched. This is checked before each job is
 * handed out; set core->dispatch_wanted to check again. */
bool may_start(struct core *core, struct session *s, const struct band *band, bool prefetch);

/* Whether the job's expiry time has passed. */
bool is_expired(const struct core *core, const struct job_head *head, const struct job_spec *spec);
/* Whether the job has expired, has exceeded its total_timeout, or is to be cancelled because of its
 * batches. Such a job goes to change_overdue() instead of a worker. */
bool is_overdue(const struct core *core, const struct job_head *head, const struct job_spec *spec);
/* Whether the job is overdue and waiting, so that it can be ended now. A job in doubt cannot, since
 * it may be running. */
bool is_waiting_and_overdue(const struct core *core, const struct job *job);

/* Returns what holds back the ready jobs of the lane, to be shown to people. */
enum waits_reason lane_wait_reason(const struct core *core, const struct lane *lane);

#endif
