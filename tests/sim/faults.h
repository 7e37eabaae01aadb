/* faults.h: makes the things of faults.def go wrong. */
#ifndef TESTS_SIM_FAULTS_H
#define TESTS_SIM_FAULTS_H

#include "tests/sim/world.h"

/* One of the seed's faults, if there is a victim for it now. */
void inject_fault(void);
/* Sets the broker's wall clock, and tells the judges. */
void set_wall_clock(int64_t by_ms);

#endif
