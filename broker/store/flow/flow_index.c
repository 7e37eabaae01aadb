/* flow_index.c: the flow index (table TURN), which lists each group under what its first job waits
 * for. Each commit reports its changes to the core. */
#include "broker/store/flow/inner.h"

#define BAND_KEY_BYTES    5
#define ACTIVE_COUNTS_MAX 16

int line_seek(struct store *s, const struct group_record *group, const struct line_record *from,
              struct line_record *ret)
{
    struct key start, k;
    struct dec d;
    if (!group->state.blocked)
        return MUSTER_ENOTFOUND;
    int error = row_first(s, TABLE_LINE, key_line(&start, group->line, from), 8, &k, &d);
    if (error || (k.len == KEY_LINE_BYTES && k.bytes[8] == LINE_OF_JOB_BATCH))
        return error ? error : MUSTER_ENOTFOUND; /* a job batch's line may have the same number */
    bool good = line_decode(&d, key_slice(&k), ret) && k.bytes[8] == line_sort_priority(ret);
    return good ? 0 : store_damaged(s, TABLE_LINE, key_slice(&k));
}

int line_first(struct store *s, const struct group_record *group, struct line_record *ret)
{
    uint64_t owner = group->state.owner;
    int error = line_seek(s, group, &(struct line_record){.id = owner, .ordered = true}, ret);
    return !error && owner && ret->id != owner ? MUSTER_ENOTFOUND : error;
}

/* ---- writing ---- */

int flow_index_mark_band_changed(struct store *s, uint64_t band)
{
    return idmap_put(&s->flow.bands, band, s) != 0 ? store_nomem(s) : 0;
}

/* Call when a row of the index is added or removed, so that the commit reports its band. */
static int mark_key_band_changed(struct store *s, struct slice key)
{
    uint32_t lane = key_u32_at(key, 0);
    return flow_index_mark_band_changed(s, lane ? pack_lane_and_priority(lane, key.data[4]) : 0);
}

int flow_index_put(struct store *s, struct slice key, const struct flow_index_record *record)
{
    struct enc e;
    int error = mark_key_band_changed(s, key);
    if (!error)
        error = row_begin(s, FLOW_INDEX_BOUND, &e);
    if (error)
        return error;
    if (record)
        flow_index_encode(&e, record);
    return row_put(s, &e, TABLE_TURN, key, PUT_SET);
}

int flow_index_drop(struct store *s, struct slice key)
{
    int error = mark_key_band_changed(s, key);
    return error ? error : row_drop(s, TABLE_TURN, key);
}

/* Replaces the group's row in the index. An empty `key` only removes the row. */
static int move_index_row(struct store *s, struct group_edit *g, struct slice key,
                          const struct flow_index_record *record)
{
    struct key k;
    struct slice old = group_current_index_key(&k, &g->record, g->key);
    if (slice_eq(old, key))
        return 0;
    uint8_t kept_bytes = record ? KEY_BAND_INDEX_BYTES : KEY_AGENDA_BYTES;
    if (key.len && key.len < kept_bytes)
        return store_misuse(s, "a key of the flow index is too short", key.len);
    int error = old.len ? flow_index_drop(s, old) : 0;
    g->record.index_key_len = key.len ? kept_bytes : 0;
    if (error || !key.len)
        return error;
    memcpy(g->record.index_key, key.data, g->record.index_key_len);
    return flow_index_put(s, key, record);
}

/* A group without jobs stays on the agenda until its hold is over and its rate has recovered. */
static int reindex_group_with_empty_line(struct store *s, struct group_edit *g)
{
    struct key k;
    const struct group_state *state = &g->record.state;
    uint64_t paid_ms = (state->paid_ns + NS_PER_MS - 1) / NS_PER_MS;
    uint64_t over_ms = paid_ms > state->hold.until_ms ? paid_ms : state->hold.until_ms;
    bool lingers = !state->active && !state->owner && over_ms > s->smooth_ms;
    g->record.free_ms = 0;
    return move_index_row(s, g, lingers ? key_agenda(&k, over_ms, g->key) : SLICE_EMPTY, NULL);
}

/* A group without an active job does not wait for a free worker. So a new group never queues behind
 * groups with backlogs, and a job whose kind has no worker shows up as ready. */
int group_reindex(struct store *s, struct group_edit *g)
{
    struct key k;
    struct line_record first;
    struct group_record *r = &g->record;
    int error = line_first(s, r, &first);
    if (error == MUSTER_ENOTFOUND && r->state.blocked && !r->state.owner)
        group_report_miscount(s, g, "blocked jobs");
    if (r->state.reserved > r->state.active)
        group_report_miscount(s, g, "reserved starts");
    if (error == MUSTER_ENOTFOUND) {
        error = mixed_update_sublines(s, g, GROUP_OWNED);
        return error ? error : reindex_group_with_empty_line(s, g);
    }
    if (error)
        return error;
    struct group_verdict v = group_verdict(s, g, first.id, first.ordered);
    error = mixed_update_sublines(s, g, first.ordered ? GROUP_OWNED : v.obstacle);
    if (error)
        return error;
    if (v.obstacle != GROUP_FREE) {
        r->free_ms = 0;
        bool timed = v.until_ms != UINT64_MAX;
        return move_index_row(s, g, timed ? key_agenda(&k, v.until_ms, g->key) : SLICE_EMPTY, NULL);
    }
    if (!r->free_ms)
        r->free_ms = s->now_ms;
    if (!r->state.active)
        return move_index_row(s, g, key_agenda(&k, s->smooth_ms, g->key), NULL);
    struct flow_index_record row = {.since_ms = group_waiting_since(g, &first), .group = g->key};
    return move_index_row(s, g, key_band_index(&k, &first, r->state.active), &row);
}

int agenda_put_queue_sweep(struct store *s, struct slice queue, struct slice after)
{
    struct key k;
    return flow_index_put(s, key_queue_sweep(&k, queue),
                          &(struct flow_index_record){.group = after});
}

/* ---- reading ---- */

/* Reads the first row at or after the key `from` that has the same band. */
static int read_band_row(struct store *s, struct slice from, struct key *ret_key,
                         struct flow_index_record *ret)
{
    struct dec d;
    int error = row_first(s, TABLE_TURN, from, BAND_KEY_BYTES, ret_key, &d);
    if (!error && (ret_key->len != KEY_BAND_INDEX_BYTES || !flow_index_decode(&d, ret)))
        return store_damaged(s, TABLE_TURN, key_slice(ret_key));
    return error;
}

int flow_index_first_in_band(struct store *s, uint32_t lane, uint8_t priority, struct key *ret_key,
                             struct flow_index_record *ret)
{
    struct key from;
    return read_band_row(s, key_mark(&from, lane, priority), ret_key, ret);
}

int agenda_seek(struct store *s, uint64_t from_ms, struct key *ret_key, struct dec *ret)
{
    struct key from;
    int error = row_first(s, TABLE_TURN, key_agenda(&from, from_ms, SLICE_EMPTY), 4, ret_key, ret);
    if (!error && ret_key->len <= KEY_AGENDA_BYTES)
        return store_damaged(s, TABLE_TURN, key_slice(ret_key));
    return error;
}

/* Among groups with the same number of active jobs, the first one has the oldest job. */
int flow_index_waiting_since(struct store *s, uint32_t lane, uint8_t priority, uint64_t *ret_ms)
{
    struct key from, k;
    struct flow_index_record row = {0};
    const struct line_record band = {.lane = lane, .priority = priority};
    uint64_t active = 0;
    int error = flow_flush(s);
    *ret_ms = 0;
    for (int n = 0; n < ACTIVE_COUNTS_MAX && !error; n++) {
        error = read_band_row(s, key_band_index(&from, &band, active), &k, &row);
        if (error)
            break;
        if (!*ret_ms || row.since_ms < *ret_ms)
            *ret_ms = row.since_ms;
        active = (uint64_t)key_u32_at(key_slice(&k), BAND_KEY_BYTES) + 1;
    }
    return error == MUSTER_ENOTFOUND ? 0 : error;
}

/* ---- for the core ---- */

/* The caller has allocated ret->bands with room for all noted bands. */
static int report_agenda_and_changed_bands(struct store *s, struct flow_report *ret)
{
    struct key k;
    struct dec d;
    struct flow_index_record row;
    int error = agenda_seek(s, 0, &k, &d);
    ret->agenda_ms = error ? UINT64_MAX : agenda_key_time_ms(key_slice(&k));
    if (s->mixed.surveying)
        ret->agenda_ms = 0;
    ret->wants_runs = !list_empty(&s->mixed.counting);
    size_t at = 0;
    uint64_t noted;
    while ((!error || error == MUSTER_ENOTFOUND) && idmap_next(&s->flow.bands, &at, &noted)) {
        struct band_turns band = {.lane = (uint32_t)(noted >> 8), .priority = (uint8_t)noted};
        if (!band.lane)
            continue;
        error = flow_index_first_in_band(s, band.lane, band.priority, &k, &row);
        band.waiting = !error || subline_first(s, band.lane, band.priority, &k, &row.group);
        ret->bands[ret->band_count++] = band;
    }
    return error == MUSTER_ENOTFOUND ? 0 : error;
}

int flow_index_report(struct store *s, struct batch *b)
{
    b->flow = NULL;
    if (s->flow.first || s->flow.edits)
        return store_misuse(s, "the flow index was reported before it was written",
                            s->flow.edited.count);
    int error = s->mixed.surveying ? flow_index_mark_band_changed(s, 0) : 0;
    if (error || !s->flow.bands.count)
        return error;
    error = mixed_enqueue_all_startable_sublines(s);
    if (error)
        return error;
    struct flow_report *r = batch_alloc(b, sizeof(*r));
    if (r)
        r->bands = batch_alloc(b, s->flow.bands.count * sizeof(*r->bands));
    if (!r || !r->bands)
        return store_nomem(s);
    b->flow = r;
    return report_agenda_and_changed_bands(s, r);
}

void flow_index_forget_changes(struct store *s)
{
    idmap_fini(&s->flow.bands);
    idmap_init(&s->flow.bands);
}

/* Skips from band to band, so that the time does not depend on the number of groups. */
static int mark_indexed_bands_changed(struct store *s)
{
    struct key from, k;
    struct dec d;
    key_mark(&from, 1, 0);
    for (;;) {
        int error = row_first(s, TABLE_TURN, key_slice(&from), 0, &k, &d);
        if (error)
            return error == MUSTER_ENOTFOUND ? 0 : error;
        if (k.len != KEY_BAND_INDEX_BYTES || k.bytes[4] >= PRIORITY_COUNT)
            return store_damaged(s, TABLE_TURN, key_slice(&k));
        error = mark_key_band_changed(s, key_slice(&k));
        if (error)
            return error;
        key_mark(&from, key_u32_at(key_slice(&k), 0), k.bytes[4] + 1);
    }
}

int flow_index_boot(struct store *s, struct page *page, struct boot *boot)
{
    struct key k;
    struct dec d;
    mixed_reset(s); /* the new core learns of the sublines' bands as they are rebuilt */
    int error = row_first(s, TABLE_STOPPING, SLICE_EMPTY, 0, &k, &d);
    boot->stopping = error == 0;
    if (!error || error == MUSTER_ENOTFOUND)
        error = mark_indexed_bands_changed(s);
    if (error)
        return error;
    boot->flow.bands = page_alloc(page, s->flow.bands.count * sizeof(*boot->flow.bands));
    error = boot->flow.bands ? report_agenda_and_changed_bands(s, &boot->flow) : store_nomem(s);
    flow_discard_edits(s);
    flow_index_forget_changes(s);
    return error;
}
