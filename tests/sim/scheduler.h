/* scheduler.h: schedulers, which run in seeds with schedules. */
#ifndef TESTS_SIM_SCHEDULER_H
#define TESTS_SIM_SCHEDULER_H

void schedulers_init(void);

#endif
