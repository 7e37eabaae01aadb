/* system.h: what the product gets instead of the system's clocks, threads and descriptors. */
#ifndef TESTS_SIM_SYSTEM_H
#define TESTS_SIM_SYSTEM_H

#include <stdint.h>

/* The linker sends the product's calls of `name` to this function; see CMakeLists.txt. */
#define INSTEAD_OF(name) __wrap_##name
#define REAL(name)       __real_##name

struct client;

/* The client handle for which the library wanted a thread last. */
extern struct client *system_new_client;
/* What poll() does with its timeout in this turn. */
extern void (*system_wait)(uint64_t ms);

#endif
