/* cpu_count.h: how many jobs this process can really run at the same time. */
#ifndef WORKER_LIB_CPU_COUNT_H
#define WORKER_LIB_CPU_COUNT_H

#include <stdint.h>

/* Returns the number of CPUs in the affinity mask, or the quota of its control groups if that is
 * less; at least 1. */
uint32_t cpu_count_usable(void);

/* Returns only the quota, in CPUs, rounded up: the smallest one of its control group and the
 * visible ones above it. UINT32_MAX: none. `root` precedes each path that is read, for tests;
 * otherwise "". */
uint32_t cpu_count_quota(const char *root);

#endif
