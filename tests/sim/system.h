/* system.h: what the product gets instead of the system's clocks, threads and descriptors. */
#ifndef TESTS_SIM_SYSTEM_H
#define TESTS_SIM_SYSTEM_H

#include <stdint.h>

/* The linker sends the product's calls of `name` to this function; see CMakeLists.txt. */
#define INSTEAD_OF(name) __wrap_##name
#define REAL(name)       __real_##name

struct client;

/* The client for which the library last called pthread_create(). */
extern struct client *system_new_client;
/* The replaced poll() calls this with its timeout. A process sets it at the start of its turn. */
extern void (*system_wait)(uint64_t ms);

#endif
