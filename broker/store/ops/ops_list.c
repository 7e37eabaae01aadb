/* ops_list.c: lists or counts jobs by ascending or descending id. Merges three sources: rows by id,
 * plain jobs in each lane, and history. Running jobs are those that the core has named.
 *
 * Each source is a stream of ids, and a heap orders the streams by their next id. A stream may only
 * know a bound for its next id, and continues its search when it reaches the top. So a call can
 * stop after any number of rows, and `last` is an id up to which nothing was missed. */
#include <stdlib.h>

#include "broker/store/flow/flow.h"
#include "broker/store/ops/id_walk.h"
#include "broker/store/ops/job_map_walk.h"
#include "broker/store/ops/list_filter.h"
#include "broker/store/ops/view.h"
#include "proto/base/heap.h"
#include "proto/base/list.h"

#define SEARCH_MAX      (1u << 20) /* bytes searched for words per call: takes some milliseconds */
#define LOOK_BYTES      32768 /* of a large row, which cost as much as looking at a small one */
#define ENTRIES_AT_ONCE 512   /* skipping so many finished jobs does, too */
#define REFS_AT_ONCE    256   /* references that a stream skips before others get their turn */
#define VIEW_BYTES      (8u << 20) /* per page */
#define ROW_SPREAD_MS   10000 /* a history row's jobs may have ended this much after its time */

enum stream_kind { STREAM_LANE, STREAM_BY_ID, STREAM_HISTORY, STREAM_RUNNING };

struct stream {
    struct heap_node node;
    enum stream_kind kind;
    bool exact, over;
    uint64_t id;       /* of its next job; if not exact, only a bound */
    struct lane *lane; /* STREAM_LANE */
    uint8_t priority;
    struct history_part part; /* STREAM_HISTORY */
    size_t at;                /* index in `part`, or among the running jobs; wraps around below 0 */
};

struct listing {
    struct store *s;
    struct op *op;
    bool falling;
    uint64_t end; /* only lists ids below this one */
    struct page *page;
    struct cursor ready;
    struct id_walk by_id;
    struct stream *streams;
    size_t stream_count, stream_cap;
    struct heap heap;
    uint32_t looks, view_cap;
    uint64_t failing_left; /* failing jobs that this call has not come across */
    size_t ordered_bytes;  /* of the rows that the core will rewrite */
    bool *wanted_labels;   /* by number, for those that existed when the list began */
    struct job_map_walk map;
    struct list_filter filter;
};

static struct stream *stream_of(struct heap_node *node)
{
    return CONTAINER_OF(node, struct stream, node);
}

static bool earlier(const struct heap_node *a, const struct heap_node *b)
{
    const struct stream *l = CONTAINER_OF(a, const struct stream, node);
    const struct stream *r = CONTAINER_OF(b, const struct stream, node);
    return l->id < r->id;
}

static bool later(const struct heap_node *a, const struct heap_node *b)
{
    return earlier(b, a);
}

/* The next and the previous id, or index, in list order. */
static uint64_t next_in_order(const struct listing *l, uint64_t id)
{
    return l->falling ? id - 1 : id + 1;
}

static uint64_t previous_in_order(const struct listing *l, uint64_t id)
{
    return l->falling ? id + 1 : id - 1;
}

/* ---- streams: each looks for its next id, starting with stream->id ---- */

static int lane_from(struct listing *l, const struct stream *x)
{
    struct key k;
    uint64_t id = l->falling ? x->id + 1 : x->id;
    struct slice key = key_ready(&k, x->lane->number, x->priority, id);
    return l->falling ? cursor_before(&l->ready, key) : cursor_seek(&l->ready, key);
}

static int seek_lane(struct listing *l, struct stream *x)
{
    struct key k;
    int error = lane_from(l, x);
    (void)key_ready(&k, x->lane->number, x->priority, 0);
    for (int refs = 0; !error; refs++) {
        struct slice key = l->ready.key;
        if (key.len != KEY_READY_BYTES || memcmp(key.data, k.bytes, 5) != 0)
            break;
        x->id = key_u64_at(key, 5);
        x->exact = row_kind(l->ready.value) != ROW_REF;
        if (x->exact || refs == REFS_AT_ONCE)
            return 0;
        l->looks++;
        x->id = next_in_order(l, x->id);
        error = l->falling ? lane_from(l, x) : cursor_next(&l->ready);
    }
    x->over = true;
    return !error || error == MUSTER_ENOTFOUND ? 0 : store_failed(l->s, error);
}

static bool uses_job_map(const struct op *op)
{
    return op->list.queue.len || op->list.kind.len || op->access || op->list.search.within ||
           op->list.search.blocked;
}

static int seek_by_id(struct listing *l, struct stream *x)
{
    int error = id_walk_seek(&l->by_id, l->looks - l->op->list.count, &x->id);
    uint64_t found = x->id;
    if (!error && uses_job_map(l->op))
        error = job_map_skip(&l->map, &x->id);
    x->over = error == MUSTER_ENOTFOUND;
    x->exact = x->id == found;
    return x->over ? 0 : error;
}

static int seek_running(struct listing *l, struct stream *x)
{
    for (; x->at < l->op->list.running_count; x->at = next_in_order(l, x->at)) {
        const struct running_job *job = &l->op->list.running[x->at];
        const struct lane *lane = lane_row_find(l->s, job->lane);
        bool passed = l->falling ? job->id > x->id : job->id < x->id;
        x->exact = !passed && lane && list_wants_names(l->op, lane->queue_name, lane->kind);
        if (x->exact) {
            x->id = job->id;
            break;
        }
    }
    x->over = !x->exact;
    return 0;
}

/* As far as that is known without its row. */
static bool may_want_entry(const struct listing *l, const struct history_entry *entry)
{
    const struct job_search *search = &l->op->list.search;
    return l->wanted_labels[entry->label] &&
           !history_row_gone(entry->row, (uint32_t)l->s->history.first_new) &&
           (!search->ended ||
            history_row_of(l->s, entry)->newest_ms + ROW_SPREAD_MS >= search->since_ms);
}

static int seek_history(struct listing *l, struct stream *x)
{
    const struct history_part part = x->part;
    size_t at = x->at, left = ENTRIES_AT_ONCE;
    for (; left && at < part.count && !may_want_entry(l, &part.entries[at]); left--)
        at = next_in_order(l, at);
    x->at = at;
    x->over = at >= part.count;
    x->exact = left > 0;
    x->id = x->over ? 0 : part.entries[at].id;
    return 0;
}

static int seek_any(struct listing *l, struct stream *x)
{
    switch (x->kind) {
    case STREAM_LANE:
        return seek_lane(l, x);
    case STREAM_BY_ID:
        return seek_by_id(l, x);
    case STREAM_HISTORY:
        return seek_history(l, x);
    case STREAM_RUNNING:
        return seek_running(l, x);
    }
    return 0;
}

static int stream_seek(struct listing *l, struct stream *x)
{
    x->over = x->exact = false;
    int error = seek_any(l, x);
    x->over = x->over || (l->op->list.search.failing && !l->failing_left);
    x->over = x->over || (l->falling ? x->id <= l->op->list.after : x->id >= l->end);
    return error;
}

static int add_stream(struct listing *l, struct stream x)
{
    if (l->stream_count == l->stream_cap)
        return store_misuse(l->s, "more streams than counted", l->stream_cap);
    x.id = next_in_order(l, l->op->list.last);
    int error = stream_seek(l, &x);
    if (error || x.over)
        return error;
    struct stream *kept = &l->streams[l->stream_count++];
    *kept = x;
    return heap_push(&l->heap, &kept->node) == 0 ? 0 : store_nomem(l->s);
}

static int add_lanes(struct listing *l)
{
    int error = 0;
    size_t at = 0;
    for (struct lane *lane; !error && (lane = idmap_next(&l->s->lanes, &at, NULL)) != NULL;) {
        if (lane->dropped || !list_wants_names(l->op, lane->queue_name, lane->kind))
            continue;
        for (uint8_t p = 0; p < PRIORITY_COUNT && !error; p++)
            if (lane->priorities & 1u << p)
                error = add_stream(
                    l, (struct stream){.kind = STREAM_LANE, .lane = lane, .priority = p});
    }
    return error;
}

static int add_by_id(struct listing *l, bool only_parked)
{
    int error = id_walk_open(&l->by_id, l->s, l->op, only_parked);
    return error ? error : add_stream(l, (struct stream){.kind = STREAM_BY_ID});
}

static int add_history(struct listing *l)
{
    struct history_part parts[HISTORY_PARTS];
    const struct strmap *labels = &l->s->history.labels.by_key;
    size_t at = 0;
    int error = 0;
    history_labels_recycle(l->s);
    l->wanted_labels = calloc(labels->count + 1, sizeof *l->wanted_labels);
    if (!l->wanted_labels)
        return store_nomem(l->s);
    l->wanted_labels[0] = true;
    for (const struct history_label *label; (label = strmap_next(labels, &at)) != NULL;)
        l->wanted_labels[label->number] = list_wants_label(l->op, label);
    history_get_parts(l->s, parts);
    for (size_t i = 0; i < HISTORY_PARTS && !error; i++) {
        struct stream x = {.kind = STREAM_HISTORY, .part = parts[i]};
        uint64_t last = l->op->list.last;
        x.at = l->falling ? history_place(x.part.entries, x.part.count, last) - 1
                          : history_place(x.part.entries, x.part.count, last + 1);
        error = add_stream(l, x);
    }
    return error;
}

static int add_streams(struct listing *l)
{
    const struct op *op = l->op;
    const struct job_search *search = &op->list.search;
    int error = 0;
    size_t at = 0, lanes = 0;
    for (struct lane *lane; (lane = idmap_next(&l->s->lanes, &at, NULL)) != NULL;)
        lanes += (size_t)__builtin_popcount(lane->priorities);
    at = 0;
    for (const struct queue *queue; (queue = strmap_next(&l->s->queues, &at)) != NULL;)
        l->failing_left += queue->record.counters.failing;
    l->stream_cap = lanes + 1 + HISTORY_PARTS;
    l->streams = calloc(l->stream_cap, sizeof(*l->streams));
    if (!l->streams)
        return store_nomem(l->s);
    if (op->list.state == JOB_RUNNING) {
        at = l->falling ? (size_t)op->list.running_count - 1 : 0;
        return add_stream(l, (struct stream){.kind = STREAM_RUNNING, .at = at});
    }
    bool waiting = list_wants_state(op, JOB_READY);
    /* Plain jobs have never failed, have no group, and are not blocked. */
    if (waiting && !search->failing && !search->group.len && list_wants_blocked(op, false))
        error = add_lanes(l);
    bool pending = waiting || list_wants_state(op, JOB_SCHEDULED);
    if (!error && (pending || list_wants_state(op, JOB_PARKED)))
        error = add_by_id(l, !pending);
    bool finished = list_wants_state(op, JOB_COMPLETED) || list_wants_state(op, JOB_CANCELLED) ||
                    list_wants_state(op, JOB_EXPIRED);
    return !error && finished ? add_history(l) : error;
}

/* ---- the current job of a stream ---- */

static int make_room_for_view(struct listing *l)
{
    struct op *op = l->op;
    if (op->list.count == l->view_cap) {
        uint32_t cap = l->view_cap ? l->view_cap * 2 : 16;
        struct job_view *bigger = page_alloc(l->page, cap * sizeof(*bigger));
        if (!bigger)
            return store_nomem(l->s);
        if (op->list.count)
            memcpy(bigger, op->list.views, op->list.count * sizeof(*bigger));
        op->list.views = bigger;
        l->view_cap = cap;
    }
    return 0;
}

/* Adds a job to the answer: the record `r`, or else the finished job `entry`. */
static int add_job(struct listing *l, const struct record *r, const struct history_entry *entry)
{
    if (l->op->list.only_counts) {
        l->op->list.count++;
        return 0;
    }
    int error = make_room_for_view(l);
    if (error)
        return error;
    struct job_view *view = &l->op->list.views[l->op->list.count++];
    uint32_t preview = l->op->list.preview;
    return r ? view_of_record(l->s, r, preview, l->page, view)
             : history_view(l->s, entry, preview, l->page, view);
}

/* Applies the filters to a finished job's row, and labels the job. MUSTER_ENOTFOUND: not wanted. */
static int examine_finished(struct listing *l, struct history_entry *entry)
{
    struct history_peek job;
    int error = history_learn_lapse(l->s, entry);
    error = error ? error : history_peek(l->s, entry, &job);
    if (error)
        return error;
    const struct history_label label = {.queue = job.queue,
                                        .kind = job.kind,
                                        .retain_for_ms = job.retain_for_ms,
                                        .state = job.state};
    if (!entry->label)
        error = history_label_like(l->s, &label, &entry->label);
    bool wanted = list_wants_label(l->op, &label) && list_wants_details(&l->filter, &job);
    return error || wanted ? error : MUSTER_ENOTFOUND;
}

/* If the job has a label, the list wants that label. */
static int list_history(struct listing *l, struct history_entry *entry)
{
    l->looks += history_row_of(l->s, entry)->bytes / LOOK_BYTES;
    int error = !entry->label || list_needs_details(&l->filter) ? examine_finished(l, entry) : 0;
    error = error ? error : history_check_kept(l->s, entry);
    if (error)
        return error == MUSTER_ENOTFOUND ? 0 : error;
    return add_job(l, NULL, entry);
}

/* Whether the checksum of a wanted job matters: all of its args are returned, or the core may
 * change the job, as it does with those that it finds overdue. */
static bool must_verify(const struct op *op, const struct record *r)
{
    bool is_cut = op->list.preview && r->args.len > op->list.preview;
    bool may_be_overdue =
        r->spec.expires_ms || r->spec.total_timeout_ms || r->head.flags & JOB_UNWANTED;
    return !op->list.only_counts && (!is_cut || op->list.for_order || may_be_overdue);
}

/* Adds the job with this key in JOB or READY to the list, if it matches the filters. Returns
 * MUSTER_ENOTFOUND if the key does not exist. */
static int list_row(struct listing *l, enum table table, struct slice key)
{
    struct slice value;
    struct record r;
    struct dec d;
    bool wanted;
    int error = engine_get(l->s->engine, table, key, &value);
    error = error ? error : job_skim(l->s, table, key, value, &r);
    if (error)
        return error;
    l->looks += (uint32_t)(value.len / LOOK_BYTES);
    l->failing_left -= l->failing_left && job_is_failing(&r.head);
    error = list_wants_record(&l->filter, &r, &wanted);
    if (error || !wanted)
        return error;
    if (value.len > SKIM_BYTES && must_verify(l->op, &r) && !frame_open(table, key, value, &d))
        return store_damaged(l->s, table, key);
    l->ordered_bytes += l->op->list.for_order ? value.len : 0;
    return add_job(l, &r, NULL);
}

static int list_running(struct listing *l, const struct running_job *job)
{
    struct key k;
    int error = list_row(l, TABLE_JOB, key_u64(&k, job->id));
    if (error == MUSTER_ENOTFOUND)
        error = list_row(l, TABLE_READY, key_ready(&k, job->lane, job->priority, job->id));
    return error == MUSTER_ENOTFOUND ? 0 : error;
}

static int list_one(struct listing *l, const struct stream *x)
{
    struct key k;
    if (x->kind == STREAM_HISTORY)
        return list_history(l, &x->part.entries[x->at]);
    if (x->kind == STREAM_RUNNING)
        return list_running(l, &l->op->list.running[x->at]);
    if (x->kind == STREAM_LANE)
        return list_row(l, TABLE_READY, key_ready(&k, x->lane->number, x->priority, x->id));
    int error = list_row(l, TABLE_JOB, key_u64(&k, x->id));
    return error == MUSTER_ENOTFOUND ? store_damaged(l->s, TABLE_JOB, key_slice(&k)) : error;
}

static bool enough(const struct listing *l)
{
    return l->op->list.count >= l->op->list.limit || l->looks >= LOOK_MAX ||
           l->filter.searched >= SEARCH_MAX || page_used(l->page) + l->ordered_bytes >= VIEW_BYTES;
}

/* Never moves backwards: a stream that only knows a bound may be behind. */
static void pass_to(struct listing *l, uint64_t id)
{
    uint64_t *last = &l->op->list.last;
    if (l->falling ? id < *last : id > *last)
        *last = id;
}

static int merge(struct listing *l)
{
    struct heap_node *top;
    int error = 0;
    while (!error && !enough(l) && (top = heap_top(&l->heap)) != NULL) {
        struct stream *x = stream_of(top);
        l->looks++;
        if (x->exact) {
            error = list_one(l, x);
            l->op->list.last = x->id;
            x->id = next_in_order(l, x->id);
            x->at = next_in_order(l, x->at);
        }
        if (!error)
            error = stream_seek(l, x);
        if (x->over)
            heap_remove(&l->heap, top);
        else
            heap_update(&l->heap, top);
    }
    top = heap_top(&l->heap);
    l->op->list.more = top != NULL;
    bool full = l->op->list.count >= l->op->list.limit; /* the next may be none of the asker's */
    if (top && !error && !full)
        pass_to(l, previous_in_order(l, stream_of(top)->id));
    return error;
}

/* Lists the job that holds a key; 0: none. */
static int list_holder(struct listing *l, uint64_t id)
{
    struct key k;
    struct history_entry entry;
    if (id <= l->op->list.after || id >= l->end || (l->falling && id >= l->op->list.before) ||
        (l->op->list.state == JOB_RUNNING && !list_find_running(l->op, id)))
        return 0;
    int error = list_row(l, TABLE_JOB, key_u64(&k, id));
    if (error != MUSTER_ENOTFOUND || !history_find(l->s, id, &entry))
        return error;
    entry.label = 0; /* no stream has checked it */
    return list_history(l, &entry);
}

/* Advances `queue` to the next name that has idempotency keys, which outlive a deleted queue. */
static int next_keyed_queue(struct store *s, struct key *queue)
{
    struct dec d;
    struct key from = *queue;
    key_add_u8(&from, ' '); /* sorts after the queue's keys, and before all longer names */
    int error = row_first(s, TABLE_KEY, key_slice(&from), 0, queue, &d);
    queue->len = strnlen((const char *)queue->bytes, queue->len);
    return error || queue->len <= NAME_MAX_BYTES ? error
                                                 : store_damaged(s, TABLE_KEY, key_slice(queue));
}

static int list_by_key(struct listing *l)
{
    int error = 0;
    for (struct key queue = {0}; !error && !(error = next_keyed_queue(l->s, &queue));) {
        uint64_t id;
        if (l->op->list.queue.len && !slice_eq(l->op->list.queue, key_slice(&queue)))
            continue;
        error = key_holder(l->s, key_slice(&queue), l->op->list.search.key, &id);
        error = error ? error : list_holder(l, id);
        error = error == MUSTER_ENOTFOUND ? 0 : error;
    }
    return error == MUSTER_ENOTFOUND ? 0 : error;
}

static int list_by_unique_key(struct listing *l)
{
    const struct op *op = l->op;
    const struct job_spec spec = {.unique_key = op->list.search.unique_key, .unique_until = true};
    size_t at = 0;
    for (struct lane *lane; (lane = idmap_next(&l->s->lanes, &at, NULL)) != NULL;) {
        uint64_t id;
        if (lane->dropped || !slice_eq(lane->queue_name, op->list.queue) ||
            !slice_eq(lane->kind, op->list.kind))
            continue;
        int error = unique_holder(l->s, lane->number, &spec, &id);
        return error ? error : list_holder(l, id);
    }
    return 0;
}

static int list(struct listing *l)
{
    l->op->list.views = NULL;
    l->op->list.count = 0;
    l->op->list.more = false;
    int error = history_flush(l->s);
    error = error ? error : flow_flush(l->s);
    error = error ? error
                  : job_batch_skip_earlier_ids(l->s, l->op->list.search.batch, &l->op->list.after);
    l->op->list.last = l->falling ? l->op->list.before : l->op->list.after;
    if (l->falling && l->end < l->op->list.last)
        l->op->list.last = l->end;
    if (error || l->op->list.after == UINT64_MAX)
        return error;
    if (!text_search_begin(&l->filter.words, l->op->list.search.text))
        return store_misuse(l->s, "more to look for than there can be", 0);
    l->filter.words.whole_words = l->op->list.search.whole_words;
    if (l->op->list.search.key.len)
        return list_by_key(l);
    if (l->op->list.search.unique_key.len)
        return list_by_unique_key(l);
    error = cursor_open(&l->ready, l->s->engine, TABLE_READY);
    if (!error)
        error = add_streams(l);
    return error ? error : merge(l);
}

int op_list(struct store *s, struct batch *b, struct op *op)
{
    (void)b;
    if (op->list.may_defer && defer_read_if_full(s, op))
        return 0;
    struct listing l = {.s = s,
                        .op = op,
                        .falling = op->list.before,
                        .page = page_new(),
                        .filter = {.s = s, .op = op}};
    if (!l.page)
        return store_nomem(s);
    l.end = list_end_id(&l.filter);
    l.map = (struct job_map_walk){.s = s, .op = op, .looks = &l.looks};
    heap_init(&l.heap, l.falling ? later : earlier);
    int error = list(&l);
    cursor_close(&l.ready);
    id_walk_close(&l.by_id);
    heap_fini(&l.heap);
    free(l.streams);
    free(l.wanted_labels);
    free(l.map.spare);
    s->view_bytes += page_used(l.page);
    return page_answer(l.page, op, error ? store_failed(s, error) : 0);
}
