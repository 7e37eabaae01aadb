/* job_map.c: segments are run-length encoded, so jobs that were submitted together take almost no
 * memory, and others 16 bytes each. */
#include "broker/store/job_map.h"

#include <stdlib.h>
#include <string.h>

static size_t segment_bytes(size_t stretches)
{
    return sizeof(struct job_segment) + stretches * sizeof(struct stretch);
}

bool job_segment_covers(const struct job_segment *segment, uint64_t id)
{
    return segment && segment->stretches[0].first_id <= id && id <= segment->last_id;
}

struct job_segment *job_map_at(const struct job_map *map, size_t at)
{
    return at < map->count ? map->segments[at] : NULL;
}

size_t job_map_find(const struct job_map *map, uint64_t id)
{
    size_t low = 0, high = map->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (map->segments[middle]->last_id < id)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

void job_map_clear(struct job_map *map)
{
    for (size_t i = 0; i < map->count; i++)
        free(map->segments[i]);
    free(map->segments);
    *map = (struct job_map){0};
}

void job_map_forget(struct job_map *map, uint64_t id)
{
    size_t at = job_map_find(map, id);
    if (!job_segment_covers(job_map_at(map, at), id))
        return;
    map->bytes -= segment_bytes(map->segments[at]->count);
    free(map->segments[at]);
    map->count--;
    memmove(map->segments + at, map->segments + at + 1, (map->count - at) * sizeof(void *));
}

bool job_map_insert(struct job_map *map, size_t at, struct job_segment *segment)
{
    struct job_segment **segments = realloc(map->segments, (map->count + 1) * sizeof(void *));
    if (!segments)
        return false;
    memmove(segments + at + 1, segments + at, (map->count - at) * sizeof(void *));
    segments[at] = segment;
    map->segments = segments;
    map->count++;
    map->bytes += segment_bytes(segment->count);
    return true;
}

struct job_segment *job_segment_new(struct stretch *jobs, size_t job_count)
{
    uint64_t last_id = jobs[job_count - 1].first_id;
    struct stretch *last = jobs;
    for (const struct stretch *job = jobs + 1; job < jobs + job_count; job++)
        if (job->lane != last->lane || job->state != last->state || job->blocked != last->blocked)
            *++last = *job;
    size_t count = (size_t)(last - jobs) + 1;
    struct job_segment *segment = malloc(segment_bytes(count));
    if (segment) {
        segment->last_id = last_id;
        segment->count = count;
        memcpy(segment->stretches, jobs, count * sizeof *jobs);
    }
    return segment;
}
