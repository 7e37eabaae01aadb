/* suspects.h: a suspect is a job that has lost its worker twice. Any job that ran there may have
 * been the cause, so suspects are kept apart, further with each loss, until one is lost alone. */
#ifndef BROKER_CORE_JOBS_SUSPECTS_H
#define BROKER_CORE_JOBS_SUSPECTS_H

#include "broker/core/jobs/sessions.h"

/* The first loss has no effect, because most are due to a host or a deploy. */
static inline bool job_is_suspect(const struct job *job)
{
    return job->head.losses >= MAX_LOSSES - 1;
}

/* Whether it runs a suspect that must have no new neighbours. */
static inline bool session_is_reserved(const struct session *s)
{
    return s->suspects > 0 && s->suspects_max == 0;
}

/* Whether the session's suspects let this job run beside them. */
bool suspects_admit(const struct session *s, const struct job *job);
/* Call when a suspect is granted to its session, and when it leaves that. */
void suspects_add(struct core *core, struct job *job);
void suspects_remove(struct job *job);

/* Takes a suspect that no session admits out of its band, so that later jobs can pass. */
void suspects_set_aside(struct core *core, struct job *job);
/* Puts those back that a session would admit to a free slot. */
void suspects_recall(struct core *core);
/* Whether the session would admit one that is set aside. Then it must not prefetch. */
bool suspects_await(const struct core *core, struct session *s);
/* Whether all servers of the lane are reserved. */
bool suspects_occupy(const struct core *core, const struct lane *lane);

#endif
