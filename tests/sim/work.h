/* work.h: the random requests that simulated users send, limited to the seed's features. They use
 * only what the broker has replied, never a judge's knowledge, so a run is the same with any judge.
 * The `client` argument must be awake. */
#ifndef TESTS_SIM_WORK_H
#define TESTS_SIM_WORK_H

#include "tests/sim/replay.h"
#include "tests/sim/world.h"

#define BACKLOG_JOBS     30
#define PADDING_BYTES    4000
#define LARGE_BYTES_MOST 250000

/* work_submits.c */
void submits_init(void);
void submit_random_jobs(struct process *client);
/* Submits BACKLOG_JOBS plain jobs of one queue and kind. */
void submit_backlog(struct process *client);
/* Submits the children and the collector of the call with this origin, mostly to `queue`. Call it
 * in the turn of a client. */
void submit_jobs_of_call(uint64_t id, struct slice origin, const char *queue);
/* Notes that a new job is stored. `batch` is the number of the job's batch, or NO_NAME. */
void submits_on_ack(uint64_t id, int batch);
/* Returns the ID of a recently stored job, or 0 if there is none. */
uint64_t submits_random_job_id(void);
/* Returns the name of a recent batch, a pattern for several, or an empty slice. It is valid until
 * the next call. */
struct slice submits_random_batch_filter(void);

/* work_requests.c */
void requests_init(void);
void send_random_question(struct process *client);
void ask_for_kinds_and_queues(struct process *client);
void send_random_order(struct process *client);
/* Soon asks to retry the job from the start, with or without new keys. */
void requests_schedule_restart(uint64_t id);
void send_random_pause_or_drain(struct process *client);
void send_random_limit(struct process *client);
void send_random_max_waiting(struct process *client);
/* 0 removes the limit. */
void send_max_waiting(struct process *client, const char *queue, uint64_t max);
/* In the calm: ends pauses, drains and limits of 0, retries or deletes parked jobs that may hold up
 * others, and asks what is left. */
void requests_unblock_jobs(struct process *client);
/* Whether the last answer that requests_unblock_jobs() got shows no jobs, apart from parked ones
 * that hold up no others. */
bool last_reply_showed_no_jobs(void);

/* work_signals.c */
void send_random_signal(struct process *client);
/* A handler is about to wait for this step. A wait without a timeout is certain to get a signal. */
void signals_schedule_for_step(uint64_t id, struct coded_step step);

/* work_schedules.c */
void schedules_work_init(void);
void send_random_schedule_request(struct process *client);
/* Resumes all schedules, for the calm phase. */
void schedules_resume_all(struct process *client);

#endif
