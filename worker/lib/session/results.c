/* results.c: collects results as columns in frames. One frame is being filled; the others are full,
 * sent or waiting to be sent. */
#include "worker/lib/session/results.h"

#include <assert.h>
#include <stdlib.h>

#include "proto/wire/wire.h"

#define SPARE_MAX    4u
#define FRAME_FIXED  512u        /* header and field headers of a RESULTS frame */
#define ENTRY_BYTES  25u         /* id, run, outcome, two lengths, running time */
#define FRAME_MAX    (64u << 20) /* maximum size of a frame's payload columns */
#define EAGER_FRAMES 8u
#define NOTE_ROOM    2048u /* size of a DETAIL without its log */
/* Bounds what piles up while the broker's disk hangs: each frame takes 13 KB here, and its
 * acknowledgement takes a place in the broker's send queue. */
#define IMMEDIATE_FRAMES 1024u

/* Columns ready to be sent. Frames are reused, so that a typical result needs no allocation. */
struct result_frame {
    struct list link;
    uint64_t number;
    uint32_t count;
    bool sent;
    bool row;      /* the IDs are first, first + 256, ... */
    bool any_run;  /* some run is not 1 */
    bool any_code; /* some outcome is not completed */
    uint64_t ids[BATCH_JOBS_MAX];
    uint32_t runs[BATCH_JOBS_MAX], run_us[BATCH_JOBS_MAX];
    uint32_t result_lengths[BATCH_JOBS_MAX], detail_lengths[BATCH_JOBS_MAX];
    uint8_t outcomes[BATCH_JOBS_MAX];
    struct buf results, details;
};

_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__,
               "columns go out as they lie in memory: little-endian");

void results_init(struct results *o)
{
    memset(o, 0, sizeof *o);
    list_init(&o->frames);
    list_init(&o->spare);
    o->next_number = 1;
    o->window = BATCH_BYTES_TARGET;
    o->payload_max = MAX_PAYLOAD_DEFAULT;
}

static struct result_frame *frame_of(struct list *link)
{
    return CONTAINER_OF(link, struct result_frame, link);
}

static void frame_free(struct result_frame *f)
{
    list_remove(&f->link);
    buf_fini(&f->results);
    buf_fini(&f->details);
    free(f);
}

void results_fini(struct results *o)
{
    LIST_FOREACH_SAFE (it, &o->frames)
        frame_free(frame_of(it));
    LIST_FOREACH_SAFE (it, &o->spare)
        frame_free(frame_of(it));
    if (o->open)
        frame_free(o->open);
    o->open = NULL;
}

static struct result_frame *frame_new(struct results *o)
{
    struct result_frame *f;

    if (!list_empty(&o->spare)) {
        assert(o->spare_count > 0);
        f = frame_of(o->spare.next);
        list_remove(&f->link);
        o->spare_count--;
        buf_reset(&f->results);
        buf_reset(&f->details);
    } else {
        f = malloc(sizeof *f);
        if (!f)
            return NULL;
        list_init(&f->link);
        buf_init(&f->results, FRAME_MAX);
        buf_init(&f->details, FRAME_MAX);
    }
    f->number = 0;
    f->count = 0;
    f->sent = f->any_run = f->any_code = false;
    f->row = true;
    return f;
}

static void frame_recycle(struct results *o, struct result_frame *f)
{
    if (o->spare_count >= SPARE_MAX || f->results.cap + f->details.cap > 4 * BATCH_BYTES_TARGET) {
        frame_free(f);
        return;
    }
    list_remove(&f->link);
    list_push_back(&o->spare, &f->link);
    o->spare_count++;
}

static size_t frame_bytes(const struct result_frame *f)
{
    return FRAME_FIXED + f->count * ENTRY_BYTES + f->results.len + f->details.len;
}

static void close_open(struct results *o)
{
    assert(o->open->count > 0);
    assert(list_empty(&o->frames) || frame_of(o->frames.prev)->number + 1 == o->next_number);
    o->open->number = o->next_number++;
    list_push_back(&o->frames, &o->open->link);
    o->open = NULL;
}

/* Appends the DETAIL. If there is not enough room for its log, the end of the log is kept. */
static int add_detail(const struct results *o, struct result_frame *f, const struct result_entry *e)
{
    const struct job_note *n = e->note;
    size_t limit = o->payload_max + FRAME_OVERHEAD_BYTES;
    size_t used = FRAME_FIXED + ENTRY_BYTES + NOTE_ROOM + e->result.len;
    size_t room = used < limit ? limit - used : 0;
    size_t log_len = n->log_len < room ? n->log_len : room;
    struct msg_detail d = {
        .code = slice_str(n->code),
        .message = slice_str(n->message),
        .log = slice_of(log_len ? n->log + (n->log_len - log_len) : NULL, log_len),
        .signal = slice_str(n->signal),
        .delay_ms = n->delay_ms,
        .log_bytes = n->log_bytes,
        .hold = n->hold,
        .discard = n->discard,
        .handled = n->handled,
        .requeue = n->requeue,
        .failed = n->failed,
    };

    if (n->exit_status >= 0) {
        d.exit_status = (uint64_t)n->exit_status;
        d.has = MSG_BIT(detail, exit_status); /* also send 0 */
    }
    return wire_encode_detail(&f->details, &d);
}

static int frame_add(struct results *o, struct result_frame *f, const struct result_entry *e)
{
    size_t results_before = f->results.len, details_before = f->details.len;
    uint32_t i = f->count;
    int err = 0;

    if (e->result.len)
        err = buf_append(&f->results, e->result.data, e->result.len);
    if (!err && e->note)
        err = add_detail(o, f, e);
    if (err) {
        f->results.len = results_before;
        f->details.len = details_before;
        f->results.error = f->details.error = 0;
        return MUSTER_ENOMEM;
    }
    f->ids[i] = e->id;
    f->runs[i] = e->run;
    f->run_us[i] = e->run_us;
    f->outcomes[i] = e->outcome;
    f->result_lengths[i] = (uint32_t)(f->results.len - results_before);
    f->detail_lengths[i] = (uint32_t)(f->details.len - details_before);
    f->row = f->row && e->id == f->ids[0] + ((uint64_t)i << 8);
    f->any_run = f->any_run || e->run != 1;
    f->any_code = f->any_code || e->outcome != OUTCOME_COMPLETED;
    f->count++;
    return 0;
}

static int add(struct results *o, const struct result_entry *e)
{
    size_t more = ENTRY_BYTES + e->result.len + (e->note ? NOTE_ROOM / 8 + e->note->log_len : 0);
    size_t before;
    int err;

    if (o->open &&
        (o->open->count == BATCH_JOBS_MAX || frame_bytes(o->open) + more > BATCH_BYTES_TARGET))
        close_open(o);
    if (!o->open && !(o->open = frame_new(o)))
        return MUSTER_ENOMEM;
    before = o->open->count ? frame_bytes(o->open) : 0;
    err = frame_add(o, o->open, e);
    if (err) {
        if (!o->open->count) {
            frame_recycle(o, o->open);
            o->open = NULL;
        }
        return err;
    }
    o->bytes += frame_bytes(o->open) - before;
    o->jobs++;
    return 0;
}

static void count_cut(struct results *o, uint64_t id)
{
    o->cut++;
    o->cut_id = id;
}

int results_add(struct results *o, const struct result_entry *entry)
{
    struct result_entry fitting = *entry;

    if (fitting.result.len > o->payload_max) {
        fitting.result = SLICE_EMPTY;
        count_cut(o, entry->id);
    }
    return add(o, &fitting);
}

static void frame_message(const struct result_frame *f, struct msg_results *ret)
{
    uint32_t n = f->count;

    memset(ret, 0, sizeof *ret);
    ret->number = f->number;
    ret->count = n;
    if (f->row)
        ret->first_id = f->ids[0];
    else
        ret->ids = slice_of(f->ids, n * 8u);
    if (f->any_run)
        ret->runs = slice_of(f->runs, n * 4u);
    if (f->any_code)
        ret->outcomes = slice_of(f->outcomes, n);
    if (f->results.len) {
        ret->result_lengths = slice_of(f->result_lengths, n * 4u);
        ret->results = buf_slice(&f->results);
    }
    if (f->details.len) {
        ret->detail_lengths = slice_of(f->detail_lengths, n * 4u);
        ret->details = buf_slice(&f->details);
    }
    ret->run_us = slice_of(f->run_us, n * 4u);
}

static struct result_frame *first_unsent(const struct results *o)
{
    struct list *it = o->frames.prev;

    if (it == &o->frames || frame_of(it)->sent)
        return NULL;
    while (it->prev != &o->frames && !frame_of(it->prev)->sent)
        it = it->prev;
    return frame_of(it);
}

/* The broker may delay the acknowledgement of completions. A retry, a failure handler or a sleep
 * must not wait behind those, and its frame makes the broker commit at once. */
static uint32_t unacked_frames_max(const struct result_frame *open, enum results_pace pace)
{
    uint32_t frames = pace == RESULTS_IMMEDIATE ? IMMEDIATE_FRAMES : EAGER_FRAMES;

    if (open->any_code)
        return frames + 1;
    return pace == RESULTS_BATCHED ? 1 : frames;
}

bool results_next(struct results *o, enum results_pace pace, struct msg_results *ret)
{
    struct result_frame *f = first_unsent(o);

    if (!f && o->open && o->unacked_frames < unacked_frames_max(o->open, pace)) {
        f = o->open;
        close_open(o);
    }
    if (!f || (o->unacked_frames && o->unacked_bytes + frame_bytes(f) > o->window))
        return false;
    f->sent = true;
    o->unacked_bytes += frame_bytes(f);
    o->unacked_frames++;
    frame_message(f, ret);
    return true;
}

static void drop_first(struct results *o)
{
    struct result_frame *f = frame_of(o->frames.next);
    size_t bytes = frame_bytes(f);

    assert(o->bytes >= bytes && o->jobs >= f->count);
    o->bytes -= bytes;
    if (f->sent) {
        assert(o->unacked_frames > 0 && o->unacked_bytes >= bytes);
        o->unacked_bytes -= bytes;
        o->unacked_frames--;
    }
    o->jobs -= f->count;
    for (uint32_t i = 0; o->on_stored && i < f->count; i++)
        if (f->run_us[i])
            o->on_stored(o->ctx, f->ids[i], f->runs[i]);
    frame_recycle(o, f);
    if (list_empty(&o->frames) && !o->open)
        assert(o->jobs == 0 && o->bytes == 0 && o->unacked_bytes == 0);
}

void results_ack(struct results *o, uint64_t number)
{
    while (!list_empty(&o->frames)) {
        const struct result_frame *f = frame_of(o->frames.next);
        if (!f->sent || f->number > number)
            return;
        drop_first(o);
    }
}

void results_unsend(struct results *o)
{
    LIST_FOREACH (it, &o->frames)
        frame_of(it)->sent = false;
    o->unacked_bytes = 0;
    o->unacked_frames = 0;
}

/* Removes results above payload_max: the broker would refuse the whole frame, again and again. */
static void frame_cut(struct results *o, struct result_frame *f)
{
    size_t from = 0, to = 0;

    for (uint32_t i = 0; i < f->count; i++) {
        size_t len = f->result_lengths[i];
        if (len > o->payload_max) {
            f->result_lengths[i] = 0;
            count_cut(o, f->ids[i]);
        } else if (len) {
            memmove(f->results.data + to, f->results.data + from, len);
            to += len;
        }
        from += len;
    }
    assert(!f->sent && from == f->results.len);
    o->bytes -= from - to;
    f->results.len = to;
}

void results_rewind(struct results *o, uint64_t expected)
{
    results_unsend(o);
    while (!list_empty(&o->frames) && frame_of(o->frames.next)->number < expected)
        drop_first(o);
    LIST_FOREACH (it, &o->frames)
        frame_cut(o, frame_of(it));
    if (o->open)
        frame_cut(o, o->open);
}

uint64_t results_first(const struct results *o)
{
    return list_empty(&o->frames) ? o->next_number : frame_of(o->frames.next)->number;
}

static uint32_t frame_list(const struct result_frame *f, uint64_t *ids, uint32_t *runs,
                           uint32_t *ms)
{
    for (uint32_t i = 0; i < f->count; i++) {
        ids[i] = f->ids[i];
        runs[i] = f->runs[i];
        ms[i] = f->run_us[i] / 1000;
    }
    return f->count;
}

void results_list(const struct results *o, uint64_t *ids, uint32_t *runs, uint32_t *ms)
{
    uint32_t at = 0;

    LIST_FOREACH (it, &o->frames)
        at += frame_list(frame_of(it), ids + at, runs + at, ms + at);
    if (o->open)
        frame_list(o->open, ids + at, runs + at, ms + at);
}
