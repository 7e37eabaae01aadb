/* seed.h: one run of the cluster. */
#ifndef TESTS_SIM_SEED_H
#define TESTS_SIM_SEED_H

#include "tests/sim/world.h"

/* Returns if all promises were kept, with the run's tally and digest in `world`. */
void seed_run(uint64_t seed, struct scrutiny scrutiny);

#endif
