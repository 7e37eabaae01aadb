/* kill.h: the promise that a max silence does not delay the replacement of a killed worker. */
#ifndef TESTS_SIM_SLOW_KILL_H
#define TESTS_SIM_SLOW_KILL_H

/* Kills a worker that has a job, and checks that its session lapses within the lease. Call it
 * before the faults, which could hide the close of its connection from the broker. */
void kill_worker_and_check_lapse(void);

#endif
