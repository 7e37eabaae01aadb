/* inner.h: this folder's functions: what people ask and order. */
#ifndef BROKER_CORE_REQUESTS_INNER_H
#define BROKER_CORE_REQUESTS_INNER_H

#include "broker/core/schedules/inner.h"

/* ---- requests.c: requests of people ---- */
/* Answers an ASK, with what the store has read for it. */
void core_answer(struct core *core, const struct op *read);

/* ---- job_control.c ---- */
/* Carries out a request on one job. Returns false if there was nothing to do. */
bool order_job(struct core *core, const struct request *request, const struct job_view *view);

/* ---- figures.c ---- */
void figures_tick(struct core *core);
uint64_t figures_deadline(const struct core *core);

/* ---- logs.c: logs of jobs, for people ---- */
/* The store has read the job for a LOG. */
void log_found(struct core *core, const struct request *request, struct job_view *view);
void logs_tick(struct core *core); /* once a second */
void logs_fini(struct core *core);

#endif
