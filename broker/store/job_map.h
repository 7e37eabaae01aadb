/* job_map.h: a cache of the lanes and states of the jobs with a row by ID, with which lists skip
 * the jobs of other queues. Lists fill it, one *segment* of neighbouring jobs at a time. A change
 * of a job discards its segment. */
#ifndef BROKER_STORE_JOB_MAP_H
#define BROKER_STORE_JOB_MAP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Jobs that are alike, up to the next stretch. */
struct stretch {
    uint64_t first_id;
    uint32_t lane;
    uint8_t state;
    bool blocked;
};

struct job_segment {
    uint64_t last_id;
    size_t count;
    struct stretch stretches[];
};

struct job_map {
    struct job_segment **segments; /* by rising ID; they do not overlap */
    size_t count, bytes;
};

void job_map_clear(struct job_map *map);
/* Call when a row by ID is written or deleted. */
void job_map_forget(struct job_map *map, uint64_t id);
/* The index of the first segment that does not end before `id`. */
size_t job_map_find(const struct job_map *map, uint64_t id);
/* Returns the segment at this index, or NULL if the index is out of range. */
struct job_segment *job_map_at(const struct job_map *map, size_t at);
/* Takes the segment, or returns false if out of memory. */
bool job_map_insert(struct job_map *map, size_t at, struct job_segment *segment);

/* Makes a segment of stretches of one job each, which it overwrites. NULL: out of memory. */
struct job_segment *job_segment_new(struct stretch *jobs, size_t job_count);
/* `segment` may be NULL. */
bool job_segment_covers(const struct job_segment *segment, uint64_t id);

#endif
