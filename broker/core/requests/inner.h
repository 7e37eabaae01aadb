/* inner.h: the functions of core/requests/, which answer the questions of clients and carry out
 * their orders. */
#ifndef BROKER_CORE_REQUESTS_INNER_H
#define BROKER_CORE_REQUESTS_INNER_H

#include "broker/core/schedules/inner.h"

/* ---- requests.c: requests of people ---- */
/* Answers an ASK, with what the store has read for it. */
void core_answer(struct core *core, const struct op *read);

/* ---- job_control.c ---- */
/* Cancels, retries, runs or deletes one job, as the request says. Returns false if nothing
 * changed. */
bool apply_order_to_job(struct core *core, const struct request *request,
                        const struct job_view *view);

/* ---- figures.c ---- */
void figures_tick(struct core *core);
uint64_t figures_deadline(const struct core *core);

/* ---- kinds.c ---- */
void census_tick(struct core *core);
uint64_t census_deadline(const struct core *core);

/* ---- logs.c: logs of jobs, for people ---- */
/* Replies to a LOG, after the store has read the job. */
void reply_with_stored_log(struct core *core, const struct request *request, struct job_view *view);
void logs_expire_questions(struct core *core); /* once a second */
void logs_fini(struct core *core);

#endif
