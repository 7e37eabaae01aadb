/* model_peers.h: the names and types that the simulated peers share with the model. They are not in
 * model.h because the headers of broker and worker have some names in common. */
#ifndef TESTS_SIM_MODEL_MODEL_PEERS_H
#define TESTS_SIM_MODEL_MODEL_PEERS_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/limits.h"

#define MODEL_WORKERS 4
#define NAMES         3           /* queues q0.. and kinds k0.. */
#define GROUP_NAMES   (2 * NAMES) /* in each queue: g0.., and u0.. for unique keys */

extern const char *const queue_names[NAMES], *const kind_names[NAMES];
extern const char *const group_names[GROUP_NAMES];

struct known_worker {
    bool runs;
    uint8_t session[SESSION_ID_BYTES];
    bool queues[NAMES], kinds[NAMES];
};

typedef void model_visit_fn(uint64_t id, uint32_t run, void *ctx);
/* Visits the runs that a worker has not ended, and those on their way to it. */
typedef void model_runs_fn(unsigned worker, model_visit_fn *visit, void *ctx);

/* Returns the value that a handler writes as a checkpoint. It rises with each checkpoint of a job,
 * also from run to run. */
static inline uint32_t model_checkpoint_value(uint32_t run, uint32_t number)
{
    return run * 1000 + number;
}

#endif
