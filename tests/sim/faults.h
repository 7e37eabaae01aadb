/* faults.h: injects the faults that faults.def lists. */
#ifndef TESTS_SIM_FAULTS_H
#define TESTS_SIM_FAULTS_H

#include "tests/sim/world.h"

/* Injects one of the seed's faults at random, or does nothing if that fault cannot happen now. */
void inject_fault(void);
/* Moves the broker's wall clock by `by_ms`, and tells the judges that it was set. */
void shift_broker_wall_clock(int64_t by_ms);

#endif
