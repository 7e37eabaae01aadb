/* store_mem.h: a store that keeps everything in memory. */
#ifndef TESTS_LIB_STORE_MEM_H
#define TESTS_LIB_STORE_MEM_H

#include "broker/store/store.h"

/* Creates an empty engine in memory with at most `capacity` bytes; 0: unlimited. */
int engine_mem(struct engine **ret, uint64_t capacity) MUSTER_MUSTCHECK;
int store_open_mem(struct store **ret, const struct store_options *options) MUSTER_MUSTCHECK;

#endif
