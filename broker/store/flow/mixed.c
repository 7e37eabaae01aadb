/* mixed.c: groups with jobs of several kinds. A kind that cannot start must not hold up the others.
 *
 * In the flow index, a group waits only for the band of its first job. Here it also waits for the
 * other bands: a *subline* says where in the group's line the jobs of one band are. Also, a group's
 * ready jobs that no worker has are *idle*. The core says which jobs run; the others stop counting
 * against the group's limits, and the store has to confirm their starts.
 *
 * All of this is in memory only. After a start, the lines of such groups are read a part at a
 * time. */
#include <stdlib.h>

#include "broker/store/flow/inner.h"
#include "proto/base/compare.h"

/* One operation reads this many rows to rebuild sublines, and recounts half as many groups. */
#define ROWS_PER_OP 4096

struct mixed_group {
    struct slice key; /* owned */
    struct list sublines;
    uint64_t active;               /* active jobs that are not idle, at the last reindexing */
    uint64_t idle;                 /* a copy of `idle` in the group's state */
    uint64_t idle_below;           /* all idle jobs have sequence numbers below this */
    uint64_t fresh;                /* jobs that became ready since then, too recently to be idle */
    uint8_t counts_due;            /* how many more times the idle jobs have to be counted */
    struct list opening, counting; /* links in the lists of struct mixed_groups */
};

struct subline {
    struct list link;      /* in the group's list of sublines */
    struct heap_node node; /* in the band's heap, while the group's limits allow a job */
    struct mixed_group *group;
    struct line_record first; /* the subline's band, and the lowest ID that its jobs can have */
    uint64_t last_id;         /* the highest ID that the subline's jobs can have */
};

static struct mixed_group *find_mixed_group(const struct store *s, struct slice key)
{
    return strmap_get(&s->mixed.by_key, key);
}

static struct heap *find_band_heap(const struct store *s, uint32_t lane, uint8_t priority)
{
    return idmap_get(&s->mixed.heaps, pack_lane_and_priority(lane, priority));
}

/* Sublines have the same order as rows of the flow index: by active jobs, and then by first job. */
static bool subline_is_before(const struct heap_node *a, const struct heap_node *b)
{
    const struct subline *x = CONTAINER_OF(a, const struct subline, node);
    const struct subline *y = CONTAINER_OF(b, const struct subline, node);
    return x->group->active != y->group->active ? x->group->active < y->group->active
                                                : x->first.id < y->first.id;
}

/* ---- sublines ---- */

static int subline_enqueue(struct store *s, struct subline *sub)
{
    uint64_t band = pack_lane_and_priority(sub->first.lane, sub->first.priority);
    struct heap *heap = idmap_get(&s->mixed.heaps, band);
    if (!heap) {
        heap = malloc(sizeof *heap);
        if (!heap || idmap_put(&s->mixed.heaps, band, heap) != 0) {
            free(heap);
            return store_nomem(s);
        }
        heap_init(heap, subline_is_before);
    }
    return heap_push(heap, &sub->node) != 0 ? store_nomem(s)
                                            : flow_index_mark_band_changed(s, band);
}

static int subline_dequeue(struct store *s, struct subline *sub)
{
    if (!heap_has(&sub->node))
        return 0;
    struct heap *heap = find_band_heap(s, sub->first.lane, sub->first.priority);
    if (!heap)
        return store_misuse(s, "a subline waits for a band without a heap", sub->first.lane);
    heap_remove(heap, &sub->node);
    return flow_index_mark_band_changed(
        s, pack_lane_and_priority(sub->first.lane, sub->first.priority));
}

static void subline_reorder(const struct store *s, struct subline *sub)
{
    if (heap_has(&sub->node))
        heap_update(find_band_heap(s, sub->first.lane, sub->first.priority), &sub->node);
}

static int subline_drop(struct store *s, struct subline *sub)
{
    int error = subline_dequeue(s, sub);
    list_remove(&sub->link);
    free(sub);
    return error;
}

static struct mixed_group *find_or_add_mixed_group(struct store *s, struct slice key)
{
    struct mixed_group *m = find_mixed_group(s, key);
    if (m)
        return m;
    m = calloc(1, sizeof *m + key.len);
    if (!m)
        return NULL;
    m->key = slice_of(memcpy(m + 1, key.data, key.len), key.len);
    list_init(&m->sublines);
    list_init(&m->opening);
    list_init(&m->counting);
    if (strmap_put(&s->mixed.by_key, m->key, m) == 0)
        return m;
    free(m);
    return NULL;
}

/* Extends or creates the subline for the band of `first`, so that it covers the jobs from `first`
 * to `last_id`. */
static int extend_or_create_subline(struct store *s, const struct group_edit *g,
                                    const struct line_record *first, uint64_t last_id)
{
    struct mixed_group *m = find_or_add_mixed_group(s, g->key);
    if (!m)
        return store_nomem(s);
    LIST_FOREACH (it, &m->sublines) {
        struct subline *sub = CONTAINER_OF(it, struct subline, link);
        if (sub->first.lane != first->lane || sub->first.priority != first->priority)
            continue;
        sub->first.id = min_u64(sub->first.id, first->id);
        sub->last_id = last_id > sub->last_id ? last_id : sub->last_id;
        subline_reorder(s, sub);
        return 0;
    }
    struct subline *sub = malloc(sizeof *sub);
    if (!sub)
        return store_nomem(s);
    *sub = (struct subline){.group = m, .first = *first, .last_id = last_id};
    list_push_back(&m->sublines, &sub->link);
    return 0;
}

/* Creates the sublines of a group that is getting a second kind. So far, all jobs in its line have
 * the same lane, so only the first job of each priority has to be read. */
static int create_initial_sublines(struct store *s, const struct group_edit *g)
{
    int error = 0;
    for (struct line_record at = {0}; g->record.state.blocked && !error; at.priority++) {
        error = line_seek(s, &g->record, &(struct line_record){.priority = at.priority}, &at);
        if (!error && at.ordered)
            at.priority = 0;
        else if (!error)
            error = extend_or_create_subline(s, g, &at, s->id_high_new);
    }
    return error == MUSTER_ENOTFOUND ? 0 : error;
}

int mixed_detect_and_extend_sublines(struct store *s, struct group_edit *g,
                                     const struct line_record *job, bool blocked)
{
    struct group_record *r = &g->record;
    int error = 0;
    if (!r->state.active && !r->state.blocked) {
        r->lane = job->lane;
    } else if (r->lane && r->lane != job->lane) {
        r->lane = 0;
        error = create_initial_sublines(s, g);
    }
    bool needs_subline = !r->lane && blocked && !job->ordered;
    return !error && needs_subline ? extend_or_create_subline(s, g, job, job->id) : error;
}

/* ---- reindexing ---- */

static void free_group(struct mixed_group *m)
{
    LIST_FOREACH_SAFE (it, &m->sublines) {
        free(CONTAINER_OF(it, struct subline, link));
    }
    list_remove(&m->opening);
    list_remove(&m->counting);
    free(m);
}

/* A group's idle jobs are counted twice, because the first count leaves out fresh jobs and starts
 * that the store has just refused. */
static void schedule_or_cancel_idle_recount(struct store *s, const struct group_edit *g,
                                            struct mixed_group *m, bool wanted)
{
    if (!wanted)
        m->counts_due = 0;
    else if (!g->counted)
        m->counts_due = 2;
    if (!m->counts_due)
        list_remove(&m->counting);
    else if (list_empty(&m->counting))
        list_push_back(&s->mixed.counting, &m->counting);
}

/* The group's sublines join their heaps only at the end of the transaction. The core then asks for
 * all of their bands at once, so the band that has freed a slot of the group does not always get
 * it. */
int mixed_update_sublines(struct store *s, const struct group_edit *g, enum group_obstacle obstacle)
{
    const struct group_state *state = &g->record.state;
    struct mixed_group *m = find_mixed_group(s, g->key);
    if (!m)
        return 0;
    int error = flow_index_mark_band_changed(s, 0);
    m->active = state->active - state->idle;
    m->idle = state->idle;
    LIST_FOREACH_SAFE (it, &m->sublines) {
        struct subline *sub = CONTAINER_OF(it, struct subline, link);
        if (!error && !state->blocked)
            error = subline_drop(s, sub);
        else if (!error && obstacle != GROUP_FREE)
            error = subline_dequeue(s, sub);
        else
            subline_reorder(s, sub);
    }
    list_remove(&m->opening);
    if (obstacle == GROUP_FREE)
        list_push_back(&s->mixed.opening, &m->opening);
    bool ready_jobs_hinder =
        (obstacle == GROUP_FULL && state->active) || (obstacle == GROUP_RATE && state->reserved);
    /* An idle job's start would be refused for a ready one that has not been counted yet. */
    bool partly_idle = state->idle && state->idle < state->active;
    schedule_or_cancel_idle_recount(s, g, m, ready_jobs_hinder || partly_idle);
    if (list_empty(&m->sublines) && !m->idle)
        free_group(strmap_remove(&s->mixed.by_key, m->key));
    return error;
}

int mixed_enqueue_all_startable_sublines(struct store *s)
{
    int error = 0;
    LIST_FOREACH_SAFE (at, &s->mixed.opening) {
        list_remove(at);
        LIST_FOREACH (it, &CONTAINER_OF(at, struct mixed_group, opening)->sublines) {
            struct subline *sub = CONTAINER_OF(it, struct subline, link);
            if (!error && !heap_has(&sub->node))
                error = subline_enqueue(s, sub);
        }
    }
    return error;
}

/* ---- finding the next job ---- */

struct subline *subline_first(const struct store *s, uint32_t lane, uint8_t priority,
                              struct key *ret_key, struct slice *ret_group)
{
    const struct heap *heap = find_band_heap(s, lane, priority);
    if (!heap || !heap_top(heap))
        return NULL;
    struct subline *sub = CONTAINER_OF(heap_top(heap), struct subline, node);
    key_band_index(ret_key, &sub->first, sub->group->active);
    *ret_group = sub->group->key;
    return sub;
}

int subline_seek(struct store *s, const struct group_edit *g, struct subline *sub,
                 uint32_t *reads_left, struct line_record *ret)
{
    int error = 0;
    if (!slice_eq(sub->group->key, g->key))
        return store_misuse(s, "a subline belongs to another group", sub->first.id);
    for (; *reads_left > 0; sub->first.id = ret->id + 1) {
        --*reads_left;
        error = line_seek(s, &g->record, &sub->first, ret);
        if (!error && (line_sort_priority(ret) != sub->first.priority || ret->id > sub->last_id))
            error = MUSTER_ENOTFOUND;
        if (error == MUSTER_ENOTFOUND) {
            error = subline_drop(s, sub);
            return error ? error : MUSTER_ENOTFOUND;
        }
        if (error)
            return error;
        if (ret->lane == sub->first.lane && !ret->ordered) {
            sub->first.id = ret->id;
            subline_reorder(s, sub);
            return 0;
        }
    }
    subline_reorder(s, sub);
    return MUSTER_ENOTFOUND;
}

/* ---- idle jobs ---- */

uint64_t mixed_idle_count(const struct store *s, struct slice key)
{
    const struct mixed_group *m = find_mixed_group(s, key);
    return m ? m->idle : 0;
}

void mixed_count_newly_ready_job(const struct store *s, const struct group_edit *g)
{
    struct mixed_group *m = find_mixed_group(s, g->key);
    if (m)
        m->fresh++;
}

/* Counting too few idle jobs is safe, and the next count corrects it. */
void mixed_uncount_fresh_or_idle(const struct store *s, struct group_edit *g,
                                 const struct job_head *old, bool ran)
{
    struct mixed_group *m = old->state == JOB_READY ? find_mixed_group(s, g->key) : NULL;
    if (!m)
        return;
    bool is_fresh = old->seq >= m->idle_below;
    if (is_fresh && m->fresh > 0)
        m->fresh--;
    else if (!is_fresh && !ran && g->record.state.idle > 0)
        g->record.state.idle--;
}

/* Returns how many jobs of the group are running. The hashes in `op` must be sorted. */
static uint64_t count_group_runs(const struct op *op, struct slice key)
{
    struct slice queue, name;
    const uint64_t *runs = op->unblock.runs, *end = runs + op->unblock.run_count;
    uint64_t hash = key_group_split(key, &queue, &name) ? group_hash(queue, name) : 0;
    const uint64_t *first = bsearch(&hash, runs, op->unblock.run_count, sizeof hash, compare_u64);
    if (!first)
        return 0;
    const uint64_t *last = first;
    while (first > runs && first[-1] == hash)
        first--;
    while (last < end && *last == hash)
        last++;
    return (uint64_t)(last - first);
}

int mixed_recount_idle_jobs(struct store *s, struct op *op)
{
    struct list *due = &s->mixed.counting;
    if (s->flow.first)
        return store_misuse(s, "idle jobs were counted in unwritten groups", s->flow.edited.count);
    int error = flow_index_mark_band_changed(s, 0);
    qsort(op->unblock.runs, op->unblock.run_count, sizeof *op->unblock.runs, compare_u64);
    for (uint32_t n = 0; n < ROWS_PER_OP / 2 && !error && !list_empty(due); n++) {
        struct mixed_group *m = CONTAINER_OF(due->next, struct mixed_group, counting);
        struct group_edit *g;
        if (m->counts_due == 0)
            return store_misuse(s, "a group's idle jobs were counted too often", m->idle);
        error = group_open_for_edit(s, m->key, &g);
        if (error)
            break;
        struct group_state *state = &g->record.state;
        uint64_t runs = count_group_runs(op, m->key);
        state->idle = state->active - min_u64(runs > m->fresh ? runs : m->fresh, state->active);
        m->fresh = 0;
        g->counted = true;
        m->idle_below = op->unblock.first_seq;
        m->counts_due--;
        list_remove(&m->counting);
    }
    return error;
}

/* ---- after a start ---- */

static int build_sublines_from_line(struct store *s, const struct group_record *r,
                                    uint32_t *rows_left)
{
    struct mixed_groups *all = &s->mixed;
    struct line_record job;
    struct group_edit *g;
    int error = 0;
    for (; *rows_left > 0 && !error; --*rows_left) {
        const struct line_record from = {.id = all->survey_id, .priority = all->survey_priority};
        error = line_seek(s, r, &from, &job);
        if (error)
            break;
        all->survey_id = job.id + 1;
        all->survey_priority = line_sort_priority(&job);
        if (job.ordered)
            continue;
        error = group_open_for_edit(s, key_slice(&all->survey_group), &g);
        if (!error)
            error = extend_or_create_subline(s, g, &job, job.id);
    }
    return error;
}

int mixed_rebuild_more_sublines(struct store *s)
{
    struct mixed_groups *all = &s->mixed;
    struct key k;
    struct dec d;
    struct group_record r;
    int error = flow_index_mark_band_changed(s, 0);
    for (uint32_t rows_left = ROWS_PER_OP; rows_left-- > 0 && !error;) {
        error = row_first(s, TABLE_GROUP, key_slice(&all->survey_group), 0, &k, &d);
        all->surveying = error != MUSTER_ENOTFOUND;
        if (error)
            break;
        if (!group_decode(&d, &r))
            return store_damaged(s, TABLE_GROUP, key_slice(&k));
        if (!slice_eq(key_slice(&k), key_slice(&all->survey_group)))
            all->survey_id = all->survey_priority = 0;
        all->survey_group = k;
        error = r.lane || !r.state.blocked ? MUSTER_ENOTFOUND
                                           : build_sublines_from_line(s, &r, &rows_left);
        if (error != MUSTER_ENOTFOUND)
            break;
        key_after(&all->survey_group, key_slice(&k));
        error = 0;
    }
    return error == MUSTER_ENOTFOUND ? 0 : error;
}

void mixed_reset(struct store *s)
{
    struct mixed_groups *all = &s->mixed;
    size_t at = 0;
    for (struct heap *heap; (heap = idmap_next(&all->heaps, &at, NULL)); free(heap))
        heap_fini(heap);
    at = 0;
    for (struct mixed_group *m; (m = strmap_next(&all->by_key, &at));)
        free_group(m);
    idmap_fini(&all->heaps);
    strmap_fini(&all->by_key);
    *all = (struct mixed_groups){0};
    list_init(&all->opening);
    list_init(&all->counting);
    at = 0;
    for (const struct queue *q; (q = strmap_next(&s->queues, &at));)
        if (q->record.counters.blocked > 0)
            all->surveying = true;
}
