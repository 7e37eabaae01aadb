/* model_peers.h: the names and types that the simulated peers share with the model. They are not in
 * model.h because the headers of broker and worker have some names in common. */
#ifndef TESTS_SIM_MODEL_MODEL_PEERS_H
#define TESTS_SIM_MODEL_MODEL_PEERS_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/limits.h"
#include "proto/base/slice.h"

#define RETRIED_CODE "retried" /* of a snooze that is a failure */

#define MODEL_WORKERS 4
#define NAMES         3           /* queues q0.. and kinds k0.. */
#define GROUP_NAMES   (2 * NAMES) /* in each queue: g0.., and u0.. for unique keys */
#define NO_NAME       (-1)

#define JOB_STEPS_MOST 4 /* s0..: the steps of a handler */
#define SIGNAL_NAMES   3 /* n4..: signals that waits name */
#define KEYS_STEP      (JOB_STEPS_MOST + SIGNAL_NAMES)
#define STEP_NAMES     (KEYS_STEP + 1)

#define JOB_BATCHES      64
#define BATCH_NAME_BYTES 40

extern const char *const queue_names[NAMES], *const kind_names[NAMES];
extern const char *const group_names[GROUP_NAMES], *const step_names[STEP_NAMES];
/* b00.., except that a call renames an unused batch to ID/ORIGIN. */
extern char batch_names[JOB_BATCHES][BATCH_NAME_BYTES];

unsigned step_name_index(struct slice name);
/* Returns NO_NAME if no batch has the name. */
int batch_name_index(struct slice name);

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
