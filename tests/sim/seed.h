/* seed.h: one run of the cluster. */
#ifndef TESTS_SIM_SEED_H
#define TESTS_SIM_SEED_H

#include "tests/sim/world.h"

/* Runs one seed, and leaves its tally and digest in `world`. Exits the program if a promise is
 * broken. */
void seed_run(uint64_t seed, struct checks checks);

#endif
