/* ops_list.c: lists jobs by ascending or descending id. Merges three sources: rows by id, plain
 * jobs in each lane, and history.
 *
 * Each source is a stream of ids, and a heap orders the streams by their next id. A stream may only
 * know a bound for its next id, and continues its search when it reaches the top. So a call can
 * stop after any number of rows, and `last` is an id up to which nothing was missed. */
#include <stdlib.h>

#include "broker/store/flow/flow.h"
#include "broker/store/ops/id_walk.h"
#include "broker/store/ops/view.h"
#include "proto/base/compare.h"
#include "proto/base/heap.h"
#include "proto/base/list.h"
#include "proto/base/text/search.h"

#define SEARCH_MAX    (1u << 20) /* bytes searched for words per call: takes some milliseconds */
#define SEARCH_JOB    100        /* the cost of each job, in bytes */
#define REFS_AT_ONCE  256        /* references that a stream skips before others get their turn */
#define VIEW_BYTES    (8u << 20) /* per page */
#define ROW_SPREAD_MS 10000      /* a history row's jobs may have ended this much after its time */

enum stream_kind { STREAM_LANE, STREAM_BY_ID, STREAM_HISTORY };

struct stream {
    struct heap_node node;
    enum stream_kind kind;
    bool exact, over;
    uint64_t id;       /* of its next job; if not exact, only a bound */
    struct lane *lane; /* STREAM_LANE */
    uint8_t priority;
    struct history_entry entry; /* STREAM_HISTORY */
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
    size_t searched;
    struct text_search words;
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

/* The next and the previous id in list order. */
static uint64_t id_behind(const struct listing *l, uint64_t id)
{
    return l->falling ? id - 1 : id + 1;
}

static uint64_t id_ahead(const struct listing *l, uint64_t id)
{
    return l->falling ? id + 1 : id - 1;
}

static bool has_ended(enum job_state state)
{
    return state != JOB_SCHEDULED && state != JOB_READY && state != JOB_RUNNING;
}

/* Failed jobs are scheduled or parked, and all of these have rows by id. */
static bool wants_state(const struct op *op, enum job_state state)
{
    if (has_ended(state) ? op->list.search.failing : op->list.search.ended)
        return false;
    if (op->list.state == LIST_PENDING)
        return !has_ended(state);
    if (op->list.state == LIST_WITH_FAILURES)
        return state == JOB_SCHEDULED || state == JOB_PARKED;
    int wanted = op->list.state == LIST_FAILED ? JOB_SCHEDULED : op->list.state;
    return wanted == LIST_ANY || wanted == (int)state;
}

/* Running jobs are stored as ready; only the core knows which ones are running. */
static bool state_fits(const struct op *op, uint8_t state)
{
    return op->list.state == LIST_ANY || op->list.state == state ||
           (op->list.state == JOB_RUNNING && state == JOB_READY);
}

static bool end_fits(const struct op *op, uint64_t ended_ms)
{
    const struct job_search *search = &op->list.search;
    return !(search->ended || search->failing) ||
           (ended_ms >= search->since_ms && (!search->until_ms || ended_ms < search->until_ms));
}

static bool head_fits(const struct op *op, const struct job_head *head)
{
    if (op->list.search.ended && (!has_ended(head->state) || !end_fits(op, head->due_ms)))
        return false; /* parked since then */
    if (op->list.state == LIST_WITH_FAILURES)
        return head->state == JOB_PARKED || job_is_failing(head);
    if (op->list.state == LIST_FAILED)
        return job_has_failed(head);
    return op->list.state == LIST_PENDING ? !has_ended(head->state) : state_fits(op, head->state);
}

static int failure_fits(struct listing *l, const struct job_head *head, bool *ret)
{
    struct key k;
    struct dec d;
    struct attempt last;
    const struct job_search *search = &l->op->list.search;
    *ret = !search->failing || (job_is_failing(head) && head->failures >= search->failing);
    if (!*ret || !search->failing || !(search->since_ms || search->until_ms))
        return 0;
    struct slice key = key_pair(&k, head->id, head->attempts);
    int error = row_get(l->s, TABLE_ATTEMPT, key, &d);
    if (error)
        return error == MUSTER_ENOTFOUND ? 0 : error;
    if (!attempt_decode(&d, &last))
        return store_damaged(l->s, TABLE_ATTEMPT, key);
    *ret = end_fits(l->op, last.ended_ms);
    return 0;
}

/* NULL: it does not run, or the core was not to tell. */
static const struct running_job *running(const struct op *op, uint64_t id)
{
    if (!op->list.running_count)
        return NULL;
    return bsearch(&id, op->list.running, op->list.running_count, sizeof *op->list.running,
                   compare_u64);
}

static bool names_fit(const struct op *op, struct slice queue, struct slice kind,
                      struct slice group)
{
    return access_selects(op->access, op->list.queue, op->list.kind, queue, kind) &&
           access_covers(op->list.search.within, queue) &&
           group_filter_matches(op->list.search.group, group);
}

/* ---- words ---- */

static void search_job(struct listing *l)
{
    l->searched += SEARCH_JOB;
    text_search_reset(&l->words);
}

static bool in_job(struct listing *l, struct text_search_job job)
{
    if (l->op->list.search.no_values)
        job.args = job.result = SLICE_EMPTY;
    l->searched += job.kind.len + job.code.len + job.message.len + job.meta.len + job.args.len +
                   job.result.len;
    return text_search_in_job(&l->words, &job);
}

/* Includes the last attempt, which has the error that users see. */
static int record_has_words(struct listing *l, const struct record *r, const struct lane *lane,
                            bool *ret)
{
    struct key k;
    struct dec d;
    struct attempt last;
    *ret = !l->words.count;
    if (*ret)
        return 0;
    search_job(l);
    const struct running_job *run = running(l->op, r->head.id);
    *ret = in_job(l, (struct text_search_job){.kind = lane->kind,
                                              .meta = r->spec.meta,
                                              .worker = run ? run->worker : SLICE_EMPTY,
                                              .schedule = r->spec.schedule,
                                              .group = r->spec.group_key,
                                              .batch = r->spec.batch,
                                              .args = r->args});
    if (*ret || !r->head.attempts)
        return 0;
    struct slice key = key_pair(&k, r->head.id, r->head.attempts);
    int error = row_get(l->s, TABLE_ATTEMPT, key, &d);
    if (error)
        return error == MUSTER_ENOTFOUND ? 0 : error;
    if (!attempt_decode(&d, &last))
        return store_damaged(l->s, TABLE_ATTEMPT, key);
    *ret = in_job(l, (struct text_search_job){.code = last.code,
                                              .message = last.message,
                                              .worker = run ? SLICE_EMPTY : last.worker});
    return 0;
}

static bool history_has_words(struct listing *l, const struct history_peek *job)
{
    if (!l->words.count)
        return true;
    search_job(l);
    return in_job(l, (struct text_search_job){.kind = job->kind,
                                              .code = job->code,
                                              .message = job->message,
                                              .meta = job->meta,
                                              .worker = job->worker,
                                              .schedule = job->schedule,
                                              .group = job->group,
                                              .batch = job->batch,
                                              .args = job->args,
                                              .result = job->result});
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
        x->id = id_behind(l, x->id);
        error = l->falling ? lane_from(l, x) : cursor_next(&l->ready);
    }
    x->over = true;
    return !error || error == MUSTER_ENOTFOUND ? 0 : store_failed(l->s, error);
}

static int seek_by_id(struct listing *l, struct stream *x)
{
    int error = id_walk_seek(&l->by_id, l->looks - l->op->list.count, &x->id);
    x->over = error == MUSTER_ENOTFOUND;
    x->exact = true;
    return x->over ? 0 : error;
}

static int seek_history(struct listing *l, struct stream *x)
{
    x->exact = true;
    x->over = !(l->falling ? history_before(l->s, x->id + 1, &x->entry)
                           : history_after(l->s, x->id - 1, &x->entry));
    x->id = x->over ? 0 : x->entry.id;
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
    x.id = id_behind(l, l->op->list.last);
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
        /* Plain jobs have no group. */
        if (lane->dropped || !names_fit(l->op, lane->queue_name, lane->kind, SLICE_EMPTY))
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

static int add_streams(struct listing *l)
{
    const struct op *op = l->op;
    int error = 0;
    size_t at = 0, lanes = 0;
    for (struct lane *lane; (lane = idmap_next(&l->s->lanes, &at, NULL)) != NULL;)
        lanes += (size_t)__builtin_popcount(lane->priorities);
    at = 0;
    for (const struct queue *queue; (queue = strmap_next(&l->s->queues, &at)) != NULL;)
        l->failing_left += queue->record.counters.failing;
    l->stream_cap = lanes + 3;
    l->streams = calloc(l->stream_cap, sizeof(*l->streams));
    if (!l->streams)
        return store_nomem(l->s);
    bool waiting = wants_state(op, JOB_READY) || wants_state(op, JOB_RUNNING);
    if (waiting && !op->list.search.failing) /* plain jobs have never failed */
        error = add_lanes(l);
    bool pending = waiting || wants_state(op, JOB_SCHEDULED);
    if (!error && (pending || wants_state(op, JOB_PARKED)))
        error = add_by_id(l, !pending);
    bool finished = wants_state(op, JOB_COMPLETED) || wants_state(op, JOB_CANCELLED) ||
                    wants_state(op, JOB_EXPIRED);
    if (!error && finished)
        error = add_stream(l, (struct stream){.kind = STREAM_HISTORY});
    return error;
}

/* ---- the current job of a stream ---- */

static int place_for_view(struct listing *l, struct job_view **ret)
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
    *ret = &op->list.views[op->list.count];
    return 0;
}

static int list_history(struct listing *l, const struct stream *x)
{
    const struct op *op = l->op;
    const struct job_search *search = &op->list.search;
    struct job_view *view;
    struct history_peek job;
    if (search->failing)
        return 0;
    if (search->ended && history_newest_ms(l->s, &x->entry) + ROW_SPREAD_MS < search->since_ms)
        return 0;
    int error = history_check_kept(l->s, &x->entry);
    if (error)
        return error == MUSTER_ENOTFOUND ? 0 : error;
    if (op->list.state != LIST_ANY || op->list.queue.len || op->list.kind.len || op->access ||
        search->within || search->ended || search->group.len || search->batch.len ||
        l->words.count) {
        error = history_peek(l->s, &x->entry, &job);
        if (error || !state_fits(op, job.state) || !names_fit(op, job.queue, job.kind, job.group) ||
            !job_batch_filter_matches(search->batch, job.batch) || !end_fits(op, job.finished_ms) ||
            !history_has_words(l, &job))
            return error;
    }
    error = place_for_view(l, &view);
    if (!error)
        error = history_view(l->s, &x->entry, l->page, view);
    l->op->list.count += !error;
    return error;
}

static int list_record(struct listing *l, const struct record *r)
{
    struct key k;
    struct lane *lane;
    struct job_view *view;
    bool wanted;
    int error = lane_of_record(l->s, r->head.lane, TABLE_JOB, key_u64(&k, r->head.id), &lane);
    l->failing_left -= l->failing_left && job_is_failing(&r->head);
    if (error || !head_fits(l->op, &r->head) ||
        (l->op->list.state == JOB_READY && running(l->op, r->head.id)) ||
        !names_fit(l->op, lane->queue_name, lane->kind, r->spec.group_key) ||
        !job_batch_filter_matches(l->op->list.search.batch, r->spec.batch))
        return error;
    error = failure_fits(l, &r->head, &wanted);
    if (!error && wanted)
        error = record_has_words(l, r, lane, &wanted);
    if (error || !wanted)
        return error;
    error = place_for_view(l, &view);
    if (!error)
        error = view_of_record(l->s, r, l->page, view);
    l->op->list.count += !error;
    return error;
}

static int list_lane(struct listing *l, const struct stream *x)
{
    struct key k;
    struct slice value;
    struct record r;
    bool ref;
    struct slice key = key_ready(&k, x->lane->number, x->priority, x->id);
    int error = engine_get(l->s->engine, TABLE_READY, key, &value);
    if (error)
        return store_failed(l->s, error);
    error = ready_decode(l->s, key, value, &r, &ref);
    return error ? error : list_record(l, &r);
}

static int list_one(struct listing *l, const struct stream *x)
{
    struct record r;
    if (x->kind == STREAM_HISTORY)
        return list_history(l, x);
    if (x->kind == STREAM_LANE)
        return list_lane(l, x);
    int error = job_get(l->s, x->id, &r);
    if (error == MUSTER_ENOTFOUND) {
        struct key k;
        return store_damaged(l->s, TABLE_JOB, key_u64(&k, x->id));
    }
    return error ? error : list_record(l, &r);
}

static bool enough(const struct listing *l)
{
    return l->op->list.count >= l->op->list.limit || l->looks >= LOOK_MAX ||
           l->searched >= SEARCH_MAX || page_used(l->page) >= VIEW_BYTES;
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
            x->id = id_behind(l, x->id);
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
        pass_to(l, id_ahead(l, stream_of(top)->id));
    return error;
}

/* Lists the job that holds a key; 0: none. */
static int list_holder(struct listing *l, uint64_t id)
{
    struct record r;
    struct stream x = {.kind = STREAM_HISTORY};
    if (id <= l->op->list.after || id >= l->end || (l->falling && id >= l->op->list.before) ||
        (l->op->list.state == JOB_RUNNING && !running(l->op, id)))
        return 0;
    int error = job_get(l->s, id, &r);
    if (!error)
        return list_record(l, &r);
    return error == MUSTER_ENOTFOUND && history_find(l->s, id, &x.entry) ? list_history(l, &x)
                                                                         : error;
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
    if (!text_search_begin(&l->words, l->op->list.search.text))
        return store_misuse(l->s, "more to look for than there can be", 0);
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
    struct listing l = {.s = s, .op = op, .falling = op->list.before, .page = page_new()};
    if (!l.page)
        return store_nomem(s);
    l.end = op->list.search.end ? op->list.search.end : UINT64_MAX;
    heap_init(&l.heap, l.falling ? later : earlier);
    int error = list(&l);
    cursor_close(&l.ready);
    id_walk_close(&l.by_id);
    heap_fini(&l.heap);
    free(l.streams);
    return page_answer(l.page, op, error ? store_failed(s, error) : 0);
}
