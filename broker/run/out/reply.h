/* reply.h: writes jobs, queues, workers and figures as msgpack maps, with the names that people see
 * in JSON. The buffer keeps the first error. */
#ifndef BROKER_RUN_OUT_REPLY_H
#define BROKER_RUN_OUT_REPLY_H

#include "broker/run/broker.h"
#include "proto/wire/map_writer.h"

/* nil for a job that was not found; {id, error} if only an error is known. */
void reply_job(struct buf *out, const struct job_view *view);
void reply_jobs(struct buf *out, const struct job_view *views, uint32_t count);
void put_step(struct buf *out, const struct step *step);
void put_step_list(struct buf *out, const struct step_list *list);
/* The item of a `progress` event. */
void reply_progress_event(struct buf *out, const struct action *a, const char *topic);
void reply_log(struct buf *out, const struct action *a);
/* {cancelled, running} */
void reply_cancelled(struct buf *out, uint64_t count, uint64_t running);
void reply_queues(struct buf *out, const struct queue_view *queues, uint32_t count);
void reply_kinds(struct buf *out, const struct kind_list *kinds);
/* The workers that match `who`, as for core_worker_next(). */
void reply_workers(struct buf *out, const struct core *core, struct slice who);
/* If queues is NULL, the store hangs, and figures that only it knows are nil. Warnings about
 * workers are included only with `sees_workers`. */
void reply_stats(struct buf *out, struct broker *b, const struct queue_view *queues, uint32_t count,
                 bool sees_workers);
/* Pairs of a map: rates and latencies. */
void reply_figures(struct map_writer *map, const struct figures *figures);
/* Pairs of a map: the rates of a kind or a worker. All of them can be added across brokers. */
void reply_work_rates(struct map_writer *map, const struct figures *figures);
/* {queues, workers} */
void reply_snapshot(struct buf *out, const struct core *core, const struct queue_view *queues,
                    uint32_t count);
/* {kind or queue, and each option that has a default} */
void reply_defaults(struct buf *out, const struct defaults *d);

#endif
