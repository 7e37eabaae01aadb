/* suspects.h: a suspect is a job that has lost its worker twice. Any job at that worker may have
 * been the cause. So with each loss fewer suspects may share a worker, until one is lost alone. */
#ifndef BROKER_CORE_JOBS_SUSPECTS_H
#define BROKER_CORE_JOBS_SUSPECTS_H

#include "broker/core/jobs/sessions.h"

/* The first loss has no effect, because most are due to a host or a deploy. */
static inline bool job_is_suspect(const struct job *job)
{
    return job->head.losses >= MAX_LOSSES - 1;
}

/* Whether the session runs a suspect that has to run alone, and so gets no new jobs. */
static inline bool session_is_reserved_for_suspect(const struct session *s)
{
    return s->suspects > 0 && s->suspects_max == 0;
}

/* Whether the session's suspects let this job run beside them. */
bool suspects_allow_job(const struct session *s, const struct job *job);
/* Call these when a suspect is granted to its session, and when it leaves the session. */
void suspects_add_to_session(struct core *core, struct job *job);
void suspects_remove_from_session(struct job *job);

/* Takes a suspect that no session admits out of its band, so that later jobs can pass. */
void suspects_move_apart(struct core *core, struct job *job);
/* Returns to their bands the suspects in core->apart that some session would admit to a free slot.
 */
void suspects_requeue(struct core *core);
/* Whether the session would admit a suspect in core->apart. If so, the session must not
 * prefetch. */
bool suspects_any_fits_session(const struct core *core, struct session *s);
/* Whether all servers of the lane are reserved for suspects. */
bool are_all_servers_reserved(const struct core *core, const struct lane *lane);

#endif
