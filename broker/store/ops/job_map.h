/* job_map.h: a cache of the lanes and states of the jobs with a row by ID, with which lists skip
 * the jobs of other queues. Lists fill it, one *segment* of neighbouring jobs at a time. A change
 * of a job discards its segment. */
#ifndef BROKER_STORE_OPS_JOB_MAP_H
#define BROKER_STORE_OPS_JOB_MAP_H

#include "broker/model/batch.h"

struct store;

struct job_map {
    struct job_segment **segments; /* by rising ID; they do not overlap */
    size_t count, bytes;
};

/* One list's way through the map. */
struct job_map_walk {
    struct store *s;
    const struct op *op;
    uint32_t *looks;           /* the list's count of its work */
    struct job_segment *spare; /* the last segment that the map did not keep; free() it */
};

void job_map_clear(struct job_map *map);
/* Call when a row by ID is written or deleted. */
void job_map_forget(struct job_map *map, uint64_t id);
/* *id is that of a job. Leaves it alone if the list may want the job, and otherwise moves it past
 * this job and more that are not wanted. */
int job_map_skip(struct job_map_walk *w, uint64_t *id) MUSTER_MUSTCHECK;

#endif
