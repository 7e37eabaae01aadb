/* job_map_walk.h: one list's way through the job map. */
#ifndef BROKER_STORE_OPS_JOB_MAP_WALK_H
#define BROKER_STORE_OPS_JOB_MAP_WALK_H

#include "broker/store/inner.h"

struct job_map_walk {
    struct store *s;
    const struct op *op;
    uint32_t *looks;           /* the list's count of its work */
    struct job_segment *spare; /* the last segment that the map did not keep; free() it */
};

/* *id is that of a job. Leaves it alone if the list may want the job, and otherwise moves it past
 * this job and more that are not wanted. */
int job_map_skip(struct job_map_walk *w, uint64_t *id) MUSTER_MUSTCHECK;

#endif
