/* progress.h: checks that work continues on slow links, by comparing the bytes that the network
 * has carried with the useful bytes that programs and handlers have sent or received. */
#ifndef TESTS_SIM_SLOW_PROGRESS_H
#define TESTS_SIM_SLOW_PROGRESS_H

#include "tests/sim/world.h"

enum traffic { TRAFFIC_SUBMITS, TRAFFIC_JOBS, TRAFFIC_RESULTS, TRAFFIC_ANSWERS, TRAFFIC_KINDS };

void progress_init(void);
void progress_count_carried(enum msg_type type, uint64_t bytes);
/* Counts the args or the result of one job, or one reply. */
void progress_count_useful(enum traffic kind, uint64_t bytes);
/* A peer gives up a connection that had reached the broker. */
void progress_on_disconnect(const struct process *peer);
/* A client is told how a job has ended. */
void progress_on_job_end(uint64_t id, enum job_state state);

/* Runs the load: a backlog of large jobs, without faults. Each must run once and complete, while
 * the links are kept busy and carry little else. No peer may reconnect. */
void progress_run_load(void);
/* Forgets the bytes that were carried so far, since faults may waste any number of them. */
void progress_begin_calm(void);
void progress_check_waste(void);

#endif
