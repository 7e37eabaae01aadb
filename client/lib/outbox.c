/* outbox.c: collects jobs with the same options in batches. */
#include "client/lib/outbox.h"

#include <assert.h>
#include <stdlib.h>

#include "proto/base/err.h"

/* Spare batches, enough for a window of small ones. The first keep more in each buffer. */
#define SPARE_MAX         CLIENT_WINDOW_SUBMITS
#define SPARE_LARGE_MAX   256
#define SPARE_LARGE_BYTES (4 * BATCH_BYTES_TARGET)
#define SPARE_SMALL_BYTES 1024
#define BATCH_BUFFER_MAX  (1u << 30) /* far above any broker's limit */
#define STR_HEADER_BYTES  2          /* in msgpack, of a name */
#define TEMPLATE_BYTES    2048       /* of a SUBMIT without its columns, `after` and `queues` */

static const uint8_t empty_map[] = {0x80};

static struct outbox_batch *batch_of(struct list *link)
{
    return CONTAINER_OF(link, struct outbox_batch, link);
}

void outbox_init(struct outbox *o)
{
    *o = (struct outbox){.batch_max = BATCH_JOBS_MAX};
    list_init(&o->open);
    list_init(&o->closed);
    list_init(&o->spare);
    idmap_init(&o->by_hash);
}

static void batch_free(struct outbox_batch *b)
{
    list_remove(&b->link);
    for (size_t i = 0; i < OUTBOX_COLUMNS; i++) {
        buf_fini(&b->columns[i].lengths);
        buf_fini(&b->columns[i].values);
    }
    buf_fini(&b->template.texts);
    access_fini(&b->template.within);
    buf_fini(&b->frame);
    free(b->jobs);
    free(b);
}

void outbox_fini(struct outbox *o)
{
    struct list *lists[] = {&o->open, &o->closed, &o->spare};
    for (size_t i = 0; i < 3; i++)
        LIST_FOREACH_SAFE (it, lists[i])
            batch_free(batch_of(it));
    idmap_fini(&o->by_hash);
}

/* ---- templates ---- */

static bool template_fits(const struct outbox_template *t, const struct new_job *job)
{
    return t->notify == (job->on_end != NULL) && t->temporary_keys == job->temporary_key &&
           t->withdrawable == job->withdrawable && (t->in_order || !job->in_order) &&
           t->source.hash == job->source.hash && strcmp(t->kind, job->kind) == 0 &&
           job_options_equal(&t->options, &job->options) &&
           (job->within ? access_same(&t->within, job->within) : !t->within.count);
}

static int set_within(struct outbox_template *t, const struct access *within)
{
    access_fini(&t->within);
    t->within_bytes = 0;
    for (uint32_t i = 0; within && i < within->count; i++)
        t->within_bytes += within->patterns[i].len + STR_HEADER_BYTES;
    return within ? access_set(&t->within, within->patterns, within->count) : 0;
}

/* Checks what the jobs of a batch have in common, once per batch. */
static int template_set(struct outbox_template *t, const struct new_job *job)
{
    int error = name_valid(slice_str(job->kind)) ? job_options_check(&job->options) : MUSTER_EINVAL;
    if (!error)
        error = job_options_copy_without_keys(&t->options, &job->options, &t->texts);
    if (!error && (job->within || t->within.count))
        error = set_within(t, job->within);
    if (error)
        return error;
    memcpy(t->kind, job->kind, strlen(job->kind) + 1);
    t->notify = job->on_end != NULL;
    t->temporary_keys = job->temporary_key;
    t->source = job->source;
    t->in_order = job->in_order || job->source.hash || job_options_need_submit_order(&job->options);
    t->withdrawable = job->withdrawable;
    return 0;
}

/* ---- batches ---- */

static struct outbox_batch *batch_new(struct outbox *o)
{
    if (!list_empty(&o->spare)) {
        struct outbox_batch *b = batch_of(o->spare.next);
        assert(o->spare_count > 0 && b->count == 0 && b->bytes == 0);
        list_remove(&b->link);
        o->spare_count--;
        return b;
    }
    struct outbox_batch *b = calloc(1, sizeof *b);
    if (!b)
        return NULL;
    b->outbox = o;
    list_init(&b->link);
    list_init(&b->submit.link);
    for (size_t i = 0; i < OUTBOX_COLUMNS; i++) {
        buf_init(&b->columns[i].lengths, BATCH_JOBS_MAX * sizeof(uint32_t));
        buf_init(&b->columns[i].values, BATCH_BUFFER_MAX);
    }
    buf_init(&b->template.texts, BATCH_BUFFER_MAX);
    buf_init(&b->frame, BATCH_BUFFER_MAX + FRAME_OVERHEAD_BYTES);
    return b;
}

/* Takes it out of the open ones. */
static void unopen(struct outbox *o, struct outbox_batch *b)
{
    const struct outbox_batch *indexed = idmap_remove(&o->by_hash, b->hash);
    assert(indexed == b && o->open_count > 0);
    if (o->last == b)
        o->last = NULL;
    if (o->in_order == b)
        o->in_order = NULL;
    list_remove(&b->link);
    o->open_count--;
}

static void close_batch(struct outbox *o, struct outbox_batch *b)
{
    assert(b->count > 0);
    unopen(o, b);
    list_push_back(&o->closed, &b->link);
    o->closed_count++;
}

void outbox_give_back(struct outbox_batch *b)
{
    struct outbox *o = b->outbox;
    assert(list_empty(&b->link));
    assert(o->spare_count <= SPARE_MAX);
    if (o->spare_count == SPARE_MAX) {
        batch_free(b);
        return;
    }
    size_t kept = o->spare_count < SPARE_LARGE_MAX ? SPARE_LARGE_BYTES : SPARE_SMALL_BYTES;
    for (size_t i = 0; i < OUTBOX_COLUMNS; i++) {
        buf_clear(&b->columns[i].lengths, kept);
        buf_clear(&b->columns[i].values, kept);
    }
    buf_clear(&b->frame, kept);
    b->count = b->awaited = b->unanswered_copies = b->routes_passed = 0;
    b->bytes = 0;
    b->listening = false;
    list_push_front(&o->spare, &b->link);
    o->spare_count++;
}

size_t outbox_batch_bytes(const struct outbox_batch *b)
{
    return TEMPLATE_BYTES + b->template.options.values[JOB_OPTION_after].number +
           b->template.within_bytes + b->bytes;
}

/* Hashes what template_fits() compares, except for fields that are rarely the only difference. */
static uint64_t hash_of(const struct new_job *job)
{
    uint64_t flags = (job->on_end ? 2u : 0u) | (job->temporary_key ? 1u : 0u);
    return (hash_bytes(slice_str(job->kind)) + job->source.hash + flags) ^
           job_options_hash(&job->options);
}

/* The open batch for the job's options; or NULL, and their hash. The last used is the likeliest. */
static struct outbox_batch *find_open(struct outbox *o, const struct new_job *job,
                                      uint64_t *ret_hash)
{
    if (o->last && template_fits(&o->last->template, job))
        return o->last;
    *ret_hash = hash_of(job);
    struct outbox_batch *b = idmap_get(&o->by_hash, *ret_hash);
    return b && template_fits(&b->template, job) ? b : NULL;
}

bool outbox_has_room(const struct outbox *o)
{
    bool small = o->batch_max < BATCH_JOBS_MAX;
    return o->bytes < OUTBOX_BYTES_MAX &&
           o->closed_count < (small ? OUTBOX_CLOSED_SMALL_MAX : OUTBOX_CLOSED_MAX);
}

/* Whether the job waits for others, and so must not overtake any earlier job. */
static bool is_waiter(const struct new_job *job)
{
    return job->options.values[JOB_OPTION_after].number > 0;
}

static int open_batch(struct outbox *o, const struct new_job *job, uint64_t hash,
                      struct outbox_batch **ret)
{
    if (!outbox_has_room(o))
        return MUSTER_EFULL;
    struct outbox_batch *b = batch_new(o);
    if (!b)
        return MUSTER_ENOMEM;
    int error = template_set(&b->template, job);
    struct outbox_batch *same_hash = idmap_get(&o->by_hash, hash);
    if (!error && same_hash)
        close_batch(o, same_hash);
    if (!error)
        error = idmap_put(&o->by_hash, hash, b);
    if (error) {
        outbox_give_back(b);
        return error;
    }
    if (is_waiter(job))
        outbox_close_all(o);
    if (b->template.in_order) { /* closed batches go in their order, and before this one */
        if (o->in_order)
            close_batch(o, o->in_order);
        o->in_order = b;
    }
    if (o->open_count == OUTBOX_OPEN_MAX)
        close_batch(o, batch_of(o->open.next));
    b->opened_after = o->taken;
    b->hash = hash;
    list_push_back(&o->open, &b->link);
    o->open_count++;
    *ret = b;
    return 0;
}

/* Returns how many columns a job can have values in. */
static size_t columns_of(const struct job_options *options)
{
    return options->flow ? OUTBOX_COLUMNS : OUTBOX_GROUP_KEYS;
}

static size_t lengths_bytes(const struct job_options *options)
{
    return columns_of(options) * sizeof(uint32_t);
}

static bool is_used(const struct outbox_column *column, struct slice value)
{
    return value.len || column->lengths.len;
}

/* When a column gets its first value, the `count` earlier jobs get empty ones: all of them or none,
 * since the batch is also sent after a failure here. */
static bool reserve_value(struct outbox_column *column, uint32_t count, struct slice value)
{
    if (!buf_reserve(&column->lengths, (count + 1) * sizeof(uint32_t) - column->lengths.len))
        return false;
    while (column->lengths.len < count * sizeof(uint32_t))
        (void)buf_u32(&column->lengths, 0);
    return !value.len || buf_reserve(&column->values, value.len);
}

static bool reserve_job(struct outbox_batch *b)
{
    if (b->count < b->jobs_cap)
        return true;
    uint32_t cap = b->jobs_cap ? b->jobs_cap * 2 : 8;
    struct outbox_job *jobs = realloc(b->jobs, cap * sizeof *jobs);
    if (!jobs)
        return false;
    b->jobs = jobs;
    b->jobs_cap = cap;
    return true;
}

/* All room first, so that a job is in with all its parts or not at all. */
static int append(struct outbox_batch *b, const struct new_job *job,
                  const struct slice values[OUTBOX_COLUMNS])
{
    size_t columns = columns_of(&job->options);
    if (!reserve_job(b))
        return MUSTER_ENOMEM;
    for (size_t i = 0; i < columns; i++)
        if (is_used(&b->columns[i], values[i]) &&
            !reserve_value(&b->columns[i], b->count, values[i]))
            return MUSTER_ENOMEM;
    for (size_t i = 0; i < columns; i++) {
        if (!is_used(&b->columns[i], values[i]))
            continue;
        (void)buf_u32(&b->columns[i].lengths, (uint32_t)values[i].len);
        (void)buf_append(&b->columns[i].values, values[i].data, values[i].len);
    }
    b->jobs[b->count++] = (struct outbox_job){job->on_ack, job->on_end, job->user, job->sequence};
    b->listening = b->listening || job->on_ack || job->on_end;
    return 0;
}

int outbox_add(struct outbox *o, const struct new_job *job)
{
    struct slice args = job->args.data ? job->args : slice_of(empty_map, sizeof empty_map);
    struct slice key = job_option_text(&job->options, JOB_OPTION_idempotency_key);
    const struct slice values[OUTBOX_COLUMNS] = {
        args, key, job_option_text(&job->options, JOB_OPTION_group_key),
        job_option_text(&job->options, JOB_OPTION_unique_key)};
    if (!job->kind || args.len == 0)
        return MUSTER_EINVAL;
    if (key.len > KEY_MAX_BYTES || args.len > BATCH_BUFFER_MAX / 2)
        return MUSTER_ETOOBIG;

    if (o->bytes >= OUTBOX_BYTES_MAX)
        return MUSTER_EFULL;
    uint64_t hash = 0;
    struct outbox_batch *b = find_open(o, job, &hash);
    size_t more = args.len + key.len + values[OUTBOX_GROUP_KEYS].len +
                  values[OUTBOX_UNIQUE_KEYS].len + lengths_bytes(&job->options);
    if (b &&
        (outbox_batch_bytes(b) + more > OUTBOX_BATCH_BYTES || (b != o->last && is_waiter(job)))) {
        if (!outbox_has_room(o))
            return MUSTER_EFULL;
        close_batch(o, b);
        hash = b->hash;
        b = NULL;
    }
    if (!b) {
        int error = open_batch(o, job, hash, &b);
        if (error)
            return error;
    }
    int error = append(b, job, values);
    if (error && b->count == 0) {
        unopen(o, b);
        outbox_give_back(b);
    }
    if (error)
        return error;
    b->awaited += job->awaited;
    o->awaited += job->awaited;
    b->bytes += more;
    o->bytes += more;
    o->last = b;
    b->template.source.seal = job->source.seal;
    if (b->count >= o->batch_max)
        close_batch(o, b);
    return 0;
}

/* ---- what is taken back ---- */

static void cut(struct buf *column, size_t at, size_t bytes)
{
    memmove(column->data + at, column->data + at + bytes, column->len - at - bytes);
    column->len -= bytes;
}

struct slice outbox_value(const struct outbox_column *column, uint32_t index)
{
    struct slice lengths = buf_slice(&column->lengths);
    size_t at = 0, len = slice_u32_at(lengths, index);
    for (uint32_t i = 0; i < index; i++)
        at += slice_u32_at(lengths, i);
    return len ? slice_of(column->values.data + at, len) : SLICE_EMPTY;
}

/* Cuts one job's value out of a column, and returns its length. */
static size_t cut_value(struct outbox_column *column, uint32_t index)
{
    struct slice value = outbox_value(column, index);
    if (value.len)
        cut(&column->values, (size_t)(value.data - column->values.data), value.len);
    cut(&column->lengths, index * sizeof(uint32_t), sizeof(uint32_t));
    return value.len;
}

/* Returns the bytes that the job took. */
static size_t remove_job(struct outbox_batch *b, uint32_t index)
{
    size_t less = lengths_bytes(&b->template.options);
    for (size_t i = 0; i < OUTBOX_COLUMNS; i++)
        if (b->columns[i].lengths.len)
            less += cut_value(&b->columns[i], index);
    assert(less <= b->bytes);
    b->count--;
    memmove(b->jobs + index, b->jobs + index + 1, (b->count - index) * sizeof *b->jobs);
    b->bytes -= less;
    return less;
}

struct outbox_batch *outbox_split(struct outbox_batch *b, const bool selected[BATCH_JOBS_MAX])
{
    struct outbox_batch *part = batch_new(b->outbox);
    if (!part)
        return NULL;
    for (uint32_t i = 0; i < b->count; i++) {
        if (!reserve_job(part)) {
            outbox_give_back(part);
            return NULL;
        }
        if (selected[i])
            part->jobs[part->count++] = b->jobs[i];
    }
    part->listening = b->listening;
    part->template.notify = false;
    for (uint32_t i = b->count; i-- > 0;)
        if (selected[i])
            (void)remove_job(b, i);
    b->submit.count = b->count;
    return part;
}

static struct outbox_batch *remove_from(struct list *batches, muster_ack_fn *on_ack,
                                        const void *user)
{
    LIST_FOREACH (it, batches) {
        struct outbox_batch *b = batch_of(it);
        for (uint32_t i = 0; i < b->count; i++) {
            if (b->jobs[i].user != user || b->jobs[i].on_ack != on_ack)
                continue;
            assert(b->bytes <= b->outbox->bytes);
            b->outbox->bytes -= remove_job(b, i);
            return b;
        }
    }
    return NULL;
}

bool outbox_remove(struct outbox *o, muster_ack_fn *on_ack, const void *user)
{
    struct outbox_batch *closed = remove_from(&o->closed, on_ack, user);
    struct outbox_batch *b = closed ? closed : remove_from(&o->open, on_ack, user);
    if (!b || b->count)
        return b;
    assert(b->bytes == 0);
    if (closed) {
        assert(o->closed_count > 0);
        o->closed_count--;
        list_remove(&b->link);
    } else {
        unopen(o, b);
    }
    outbox_give_back(b);
    return true;
}

/* ---- batches that go ---- */

/* An open batch that is older than the closed ones goes first, or busy options would starve the
 * rest; that never brings a job before an earlier one of its own options, since those were closed
 * before this batch was opened. */
struct outbox_batch *outbox_peek(const struct outbox *o)
{
    struct outbox_batch *closed = o->closed_count ? batch_of(o->closed.next) : NULL;
    struct outbox_batch *open = o->open_count ? batch_of(o->open.next) : NULL;
    if (open &&
        (open->opened_after > o->gate || (closed && open->opened_after >= closed->opened_after)))
        open = NULL;
    return open ? open : closed;
}

bool outbox_is_closed(const struct outbox *o, const struct outbox_batch *b)
{
    return o->closed_count && o->closed.next == &b->link;
}

void outbox_take(struct outbox *o, struct outbox_batch *b)
{
    assert(b->outbox == o && b->count > 0 && b->bytes <= o->bytes);
    assert(b->columns[OUTBOX_ARGS].lengths.len == b->count * sizeof(uint32_t));
    if (outbox_is_closed(o, b)) {
        o->closed_count--;
        list_remove(&b->link);
    } else {
        unopen(o, b);
    }
    assert(b->awaited <= o->awaited);
    o->awaited -= b->awaited;
    o->bytes -= b->bytes;
    b->submit.bytes = outbox_batch_bytes(b);
    b->submit.count = b->count;
    assert((o->open_count == 0) == list_empty(&o->open));
    assert((o->closed_count == 0) == list_empty(&o->closed));
    assert(o->open_count > 0 || o->closed_count > 0 || o->bytes == 0);
}

void outbox_close_all(struct outbox *o)
{
    while (!list_empty(&o->open))
        close_batch(o, batch_of(o->open.next));
}

static void put_column(const struct outbox_column *column, struct slice *ret_lengths,
                       struct slice *ret_values)
{
    *ret_lengths = buf_slice(&column->lengths);
    *ret_values = buf_slice(&column->values);
}

void outbox_message(const struct outbox_batch *b, uint64_t confirmed, struct msg *ret)
{
    const struct outbox_template *t = &b->template;
    *ret = (struct msg){.type = MSG_SUBMIT, .request = b->submit.request};
    struct msg_submit *m = &ret->submit;
    m->number = b->submit.number;
    m->confirmed = confirmed;
    m->kind = slice_str(t->kind);
    m->count = b->count;
    m->notify = t->notify;
    m->temporary_keys = t->temporary_keys;
    m->in_order = t->in_order;
    m->source = t->source.hash;
    m->position = t->source.position;
    m->seal = t->source.seal;
    m->queues = (struct strs){.items = t->within.patterns, .count = t->within.count};
    job_options_encode(&t->options, m);
    put_column(&b->columns[OUTBOX_ARGS], &m->arg_lengths, &m->args);
    put_column(&b->columns[OUTBOX_KEYS], &m->key_lengths, &m->keys);
    put_column(&b->columns[OUTBOX_GROUP_KEYS], &m->group_lengths, &m->group_keys);
    put_column(&b->columns[OUTBOX_UNIQUE_KEYS], &m->unique_lengths, &m->unique_keys);
}
