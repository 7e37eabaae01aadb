/* unresponsive_processes.h: the application processes of a worker that have stopped reading their
 * jobs, as reported in CREDIT. */
#ifndef PROTO_MODEL_UNRESPONSIVE_PROCESSES_H
#define PROTO_MODEL_UNRESPONSIVE_PROCESSES_H

#include <stdint.h>

struct unresponsive_processes {
    uint32_t count;
    uint32_t pid; /* of one of them; 0: unknown */
};

#endif
