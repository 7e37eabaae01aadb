/* id_walk.c: walks the IDs of the jobs that a list may want. Failing jobs are found by their
 * recorded attempts, which a job that only waits does not have. Recently parked jobs are found at
 * the end of the index by time, and then sorted by ID. */
#include "broker/store/ops/id_walk.h"

#include <stdlib.h>

#include "proto/base/compare.h"

/* Sorting the recently parked jobs for each page pays only after a list has rejected this many. */
#define MISSES_MAX 256

static int open_table_cursor(struct id_walk *w, enum table table)
{
    return cursor_open(&w->cursors[w->cursor_count++], w->s->engine, table);
}

int id_walk_open(struct id_walk *w, struct store *s, const struct op *op, bool only_parked)
{
    const struct job_search *search = &op->list.search;
    *w = (struct id_walk){.s = s, .descending = op->list.before};
    if (only_parked) {
        w->since_ms = search->ended ? search->since_ms : 0;
        return open_table_cursor(w, TABLE_PARKED);
    }
    if (!search->failing && op->list.state != LIST_WITH_FAILURES)
        return open_table_cursor(w, TABLE_JOB);
    int error = open_table_cursor(w, TABLE_ATTEMPT);
    return error || search->failing ? error : open_table_cursor(w, TABLE_PARKED);
}

void id_walk_close(struct id_walk *w)
{
    for (size_t i = 0; i < w->cursor_count; i++)
        cursor_close(&w->cursors[i]);
    free(w->recent);
}

static bool comes_before(const struct id_walk *w, uint64_t a, uint64_t b)
{
    return w->descending ? a > b : a < b;
}

static int seek_id_in_tables(struct id_walk *w, uint64_t *id)
{
    struct key k;
    struct slice from = key_u64(&k, w->descending ? *id + 1 : *id);
    bool found = false;
    for (struct cursor *c = w->cursors; c < w->cursors + w->cursor_count; c++) {
        int error = w->descending ? cursor_before(c, from) : cursor_seek(c, from);
        if (error == MUSTER_ENOTFOUND)
            continue;
        if (error)
            return error;
        if (c->key.len != (c->table == TABLE_ATTEMPT ? 16 : 8))
            return store_damaged(w->s, c->table, c->key);
        if (!found || comes_before(w, key_u64_at(c->key, 0), *id))
            *id = key_u64_at(c->key, 0);
        found = true;
    }
    return found ? 0 : MUSTER_ENOTFOUND;
}

/* Reads the IDs of recently parked jobs into w->recent, unless there are too many. The index has
 * the time of a job's last update, which may be later than its parking, so the search's `until_ms`
 * cannot limit the range. */
static int load_recently_parked(struct id_walk *w)
{
    struct key k;
    struct cursor c;
    uint64_t *ids = malloc(LOOK_MAX * sizeof *ids);
    if (!ids)
        return store_nomem(w->s);
    int error = cursor_open(&c, w->s->engine, TABLE_PARKED_AT);
    error = error ? error : cursor_seek(&c, key_pair(&k, w->since_ms, 0));
    while (!error && c.key.len == 16 && w->recent_end < LOOK_MAX) {
        ids[w->recent_end++] = key_u64_at(c.key, 8);
        error = cursor_next(&c);
    }
    cursor_close(&c);
    w->since_ms = 0;
    if (error != MUSTER_ENOTFOUND) {
        free(ids);
        return error;
    }
    qsort(ids, w->recent_end, sizeof *ids, compare_u64);
    w->recent = ids;
    return 0;
}

static int seek_recently_parked(struct id_walk *w, uint64_t *id)
{
    while (w->recent_from < w->recent_end) {
        uint64_t next;
        if (w->descending)
            next = w->recent[--w->recent_end];
        else
            next = w->recent[w->recent_from++];
        if (!comes_before(w, next, *id)) {
            *id = next;
            return 0;
        }
    }
    return MUSTER_ENOTFOUND;
}

int id_walk_seek(struct id_walk *w, uint32_t misses, uint64_t *id)
{
    int error = w->since_ms && misses >= MISSES_MAX ? load_recently_parked(w) : 0;
    if (error)
        return error;
    return w->recent ? seek_recently_parked(w, id) : seek_id_in_tables(w, id);
}
