/* cpu_count.h: how many jobs this process can really run at the same time. */
#ifndef WORKER_LIB_CPU_COUNT_H
#define WORKER_LIB_CPU_COUNT_H

#include <stdint.h>

/* Returns the number of CPUs in the affinity mask, or the quota of its control groups if that is
 * less; at least 1. */
uint32_t cpu_count_usable(void);

/* Returns the smallest CPU quota of this process's control group and the visible groups above it,
 * in CPUs, rounded up; UINT32_MAX: no limit. `root` is put before each path that is read. It is ""
 * except in tests. */
uint32_t cpu_count_quota(const char *root);

#endif
