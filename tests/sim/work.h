/* work.h: what programs and people ask of the cluster, as far as the seed's features say. They know
 * only what they were told, so a run is the same whoever judges it. `client` is awake. */
#ifndef TESTS_SIM_WORK_H
#define TESTS_SIM_WORK_H

#include "tests/sim/replay.h"
#include "tests/sim/world.h"

#define PADDING_BYTES    4000
#define BATCH_NAME_BYTES 4

/* work_submits.c */
void submits_init(void);
void submit_some(struct process *client);
/* A new job is stored. `batch`: of which it is a member, or NO_NAME. */
void submits_acknowledged(uint64_t id, int batch);
/* One of the last jobs; 0: there is none. */
uint64_t submits_some_job(void);
/* A recent batch, or a pattern for several; mostly nothing. Valid until the next call. */
struct slice submits_some_batch(void);

/* work_requests.c */
void requests_init(void);
void ask_something(struct process *client);
void order_something(struct process *client);
void pause_something(struct process *client);
void limit_something(struct process *client);
/* In the calm: ends pauses, drains and limits of 0, retries or deletes parked jobs that may hold up
 * others, and asks what is left. */
void requests_tidy(struct process *client);
/* By the answer to that: no job is left, unless it is parked and holds up nothing. */
bool requests_found_nothing(void);

/* work_signals.c */
void signal_something(struct process *client);
/* A handler is about to wait for this step. One without a timeout surely gets a signal. */
void signals_expect(uint64_t id, struct coded_step step);

/* work_schedules.c */
void schedules_work_init(void);
void schedule_something(struct process *client);
/* In the calm: resumes all. */
void schedules_tidy(struct process *client);

#endif
