/* job_map_walk.c: fills the job map, and skips jobs with it. */
#include "broker/store/ops/job_map_walk.h"

#include <stdlib.h>

#include "broker/store/ops/list_filter.h"

#define SEGMENT_JOBS     256
#define SEGMENT_JOBS_MIN 32 /* smaller ones are not kept, so that they can still grow */
#define MAP_BYTES        (16u << 20)
#define MISSES_MIN       16 /* a list that has rejected fewer jobs does not fill the map */

/* Reads the jobs from `id` on, in the list's order, up to the segment `next`. They are stored by
 * rising ID, so for a falling list at the end of `ret`. */
static int read_jobs(const struct job_map_walk *w, uint64_t id, const struct job_segment *next,
                     struct stretch ret[SEGMENT_JOBS], size_t *count)
{
    struct key k;
    struct cursor c;
    struct record r;
    bool falling = w->op->list.before;
    int error = cursor_open(&c, w->s->engine, TABLE_JOB);
    error = error ? error : cursor_seek(&c, key_u64(&k, id));
    while (!error && *count < SEGMENT_JOBS) {
        error = job_skim(w->s, TABLE_JOB, c.key, c.value, &r);
        if (error || job_segment_covers(next, r.head.id) || (!*count && r.head.id != id))
            break;
        ret[falling ? SEGMENT_JOBS - 1 - *count : *count] =
            (struct stretch){r.head.id, r.head.lane, r.head.state, r.head.flags & JOB_BLOCKED};
        ++*count;
        error = falling ? cursor_before(&c, key_u64(&k, r.head.id)) : cursor_next(&c);
    }
    cursor_close(&c);
    return error == MUSTER_ENOTFOUND ? 0 : error;
}

/* Reads the segment with the job `id`, which belongs at the index `at`. */
static int load_segment(struct job_map_walk *w, size_t at, uint64_t id, struct job_segment **ret)
{
    struct job_map *map = &w->s->job_map;
    struct stretch jobs[SEGMENT_JOBS];
    size_t count = 0;
    bool falling = w->op->list.before;
    int error = read_jobs(w, id, job_map_at(map, falling ? at - 1 : at), jobs, &count);
    if (error || !count)
        return error;
    *w->looks += (uint32_t)count;
    *ret = job_segment_new(falling ? jobs + SEGMENT_JOBS - count : jobs, count);
    if (!*ret)
        return store_nomem(w->s);
    bool keeps = count >= SEGMENT_JOBS_MIN && map->bytes < MAP_BYTES;
    if (keeps && job_map_insert(map, at, *ret))
        return 0;
    free(w->spare);
    w->spare = *ret;
    return keeps ? store_nomem(w->s) : 0;
}

/* A job without a lane is damaged, which the list has to find out. */
static bool may_be_wanted(const struct job_map_walk *w, const struct stretch *jobs)
{
    const struct lane *lane = lane_row_find(w->s, jobs->lane);
    /* A failing job may be ready, too. */
    bool state_fits =
        w->op->list.state == LIST_WITH_FAILURES || list_wants_state(w->op, jobs->state);
    return !lane || (list_wants_names(w->op, lane->queue_name, lane->kind) && state_fits &&
                     list_wants_blocked(w->op, jobs->blocked));
}

static uint64_t skip_in_segment(const struct job_map_walk *w, const struct job_segment *segment,
                                uint64_t id)
{
    const struct stretch *all = segment->stretches;
    size_t at = segment->count - 1;
    while (at && all[at].first_id > id)
        at--;
    while (at < segment->count && !may_be_wanted(w, &all[at])) {
        if (w->op->list.before)
            id = all[at--].first_id - 1;
        else
            id = ++at < segment->count ? all[at].first_id : segment->last_id + 1;
        *w->looks += at % 32 == 1; /* so many stretches cost as much as a row */
    }
    return id;
}

int job_map_skip(struct job_map_walk *w, uint64_t *id)
{
    size_t at = job_map_find(&w->s->job_map, *id);
    struct job_segment *segment =
        job_segment_covers(w->spare, *id) ? w->spare : job_map_at(&w->s->job_map, at);
    bool loads = !job_segment_covers(segment, *id) && *w->looks - w->op->list.count >= MISSES_MIN;
    int error = loads ? load_segment(w, at, *id, &segment) : 0;
    if (!error && job_segment_covers(segment, *id))
        *id = skip_in_segment(w, segment, *id);
    return error;
}
