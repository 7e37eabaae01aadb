/* rows.c: reads and writes records through the engine, and keeps the reasons for errors. */
#include <stdio.h>

#include "broker/model/bug.h"
#include "broker/store/inner.h"
#include "proto/base/text/text.h"
#include "proto/model/job_batch_names.h"

#define GATE_FLAGS (JOB_GROUPED | JOB_BLOCKED | JOB_RESERVED | JOB_CHARGED | JOB_AWAITS)

/* Keeps the first reason, since later errors are its consequences. */
static void reason(struct store *s, const char *text)
{
    if (!s->why[0])
        snprintf(s->why, sizeof(s->why), "%s", text);
}

int store_damaged(struct store *s, enum table table, struct slice key)
{
    char text[STORE_WHY_BYTES], hex[65];
    hex_format(slice_of(key.data, key.len < 32 ? key.len : 32), hex);
    snprintf(text, sizeof(text), "table %s, key %s: the record is damaged", table_name(table), hex);
    reason(s, text);
    return MUSTER_EDAMAGED;
}

int store_nomem(struct store *s)
{
    reason(s, "out of memory");
    return MUSTER_ENOMEM;
}

int store_misuse(struct store *s, const char *what, uint64_t number)
{
    char text[STORE_WHY_BYTES];
    snprintf(text, sizeof(text), BUG_TEXT("%s (%llu)"), what, (unsigned long long)number);
    reason(s, text);
    return MUSTER_EINVAL;
}

int store_failed(struct store *s, int error)
{
    reason(s, s->engine->error[0] ? s->engine->error : err_text(error));
    return error;
}

int row_begin(struct store *s, size_t bound, struct enc *ret)
{
    int error = frame_begin(&s->scratch, bound, ret);
    return error ? store_nomem(s) : 0;
}

static int put(struct store *s, enum table table, struct slice key, enum put_mode mode)
{
    s->wrote = true;
    s->written_bytes += s->scratch.len;
    int error = engine_put(s->engine, table, key, buf_slice(&s->scratch), mode);
    if (error == MUSTER_EINVAL)
        return store_misuse(s, "a row is there already",
                            key.len >= 8 ? key_u64_at(key, key.len - 8) : 0);
    return error ? store_failed(s, error) : 0;
}

int row_put(struct store *s, const struct enc *e, enum table table, struct slice key,
            enum put_mode mode)
{
    frame_end(&s->scratch, e, table, key);
    return put(s, table, key, mode);
}

int row_put_empty(struct store *s, enum table table, struct slice key)
{
    struct enc e;
    int error = row_begin(s, 0, &e);
    return error ? error : row_put(s, &e, table, key, PUT_SET);
}

int row_get(struct store *s, enum table table, struct slice key, struct dec *ret)
{
    struct slice value;
    int error = engine_get(s->engine, table, key, &value);
    if (error)
        return error == MUSTER_ENOTFOUND ? error : store_failed(s, error);
    return frame_open(table, key, value, ret) ? 0 : store_damaged(s, table, key);
}

int row_first(struct store *s, enum table table, struct slice from, size_t same,
              struct key *ret_key, struct dec *ret)
{
    struct cursor c;
    int error = cursor_open(&c, s->engine, table);
    if (!error)
        error = cursor_seek(&c, from);
    struct slice key = c.key, value = c.value;
    cursor_close(&c);
    if (error)
        return error == MUSTER_ENOTFOUND ? error : store_failed(s, error);
    if (same && !key_starts(key, from.data, same))
        return MUSTER_ENOTFOUND;
    if (key.len >= KEY_BYTES_MAX || !frame_open(table, key, value, ret))
        return store_damaged(s, table, key);
    key_copy(ret_key, key);
    return 0;
}

int row_del(struct store *s, enum table table, struct slice key)
{
    int error = engine_del(s->engine, table, key);
    if (error == MUSTER_ENOTFOUND)
        return error;
    s->wrote = true;
    return error ? store_failed(s, error) : 0;
}

int row_drop(struct store *s, enum table table, struct slice key)
{
    int error = row_del(s, table, key);
    return error == MUSTER_ENOTFOUND ? 0 : error;
}

/* The gate relies on these flags, and builds keys of these names. Only a group clears its flags, so
 * without one, the core would requeue the job for ever. */
static bool fits_gate(const struct job_head *head, const struct job_spec *spec)
{
    bool ready = head->state == JOB_READY;
    uint32_t needed = spec->group_key.len ? JOB_GROUPED : 0, allowed = needed;
    if (needed)
        allowed |= JOB_CHARGED | (ready ? JOB_RESERVED : 0);
    if (spec->after.len && !ready)
        allowed |= JOB_AWAITS;
    if ((needed || head->flags & JOB_AWAITS) && head->state == JOB_SCHEDULED)
        allowed |= JOB_BLOCKED;
    char why[JOB_BATCH_WHY_SIZE];
    return (head->flags & needed) == needed && !(head->flags & GATE_FLAGS & ~allowed) &&
           spec->group_key.len <= KEY_MAX_BYTES && spec->unique_key.len <= KEY_MAX_BYTES &&
           spec->batch.len <= NAME_MAX_BYTES && spec->ordered <= 1 &&
           (!spec->after.len || job_batch_names_check(spec->after, why) == 0);
}

static inline bool job_read(struct dec *d, struct record *ret)
{
    const struct job_spec *spec = &ret->spec;
    if (!job_decode(d, ret))
        return false;
    bool gated =
        (ret->head.flags & GATE_FLAGS) | spec->group_key.len | spec->batch.len | spec->after.len;
    return !gated || fits_gate(&ret->head, spec);
}

int job_row_decode(struct store *s, struct slice key, struct slice value, struct record *ret)
{
    struct dec d;
    const struct job_head *h = &ret->head;
    bool good = key.len == 8 && frame_open(TABLE_JOB, key, value, &d) && job_read(&d, ret) &&
                h->id == key_u64_at(key, 0) &&
                (h->state == JOB_READY || h->state == JOB_SCHEDULED || h->state == JOB_PARKED);
    return good ? 0 : store_damaged(s, TABLE_JOB, key);
}

/* Decodes a large row without its checksum. Returns false if the row is small or looks wrong. */
static bool skim_large_row(struct slice key, struct slice value, struct record *ret)
{
    if (value.len <= SKIM_BYTES || key.len < sizeof ret->head.id)
        return false;
    struct dec d = dec_of(slice_of(value.data + FRAME_OVERHEAD, value.len - FRAME_OVERHEAD));
    return job_read(&d, ret) && ret->head.id == key_u64_at(key, key.len - sizeof ret->head.id);
}

static int read_job_by_id(struct store *s, uint64_t id, bool skim, struct record *ret)
{
    struct key k;
    struct slice key = key_u64(&k, id), value;
    int error = engine_get(s->engine, TABLE_JOB, key, &value);
    if (error)
        return error == MUSTER_ENOTFOUND ? error : store_failed(s, error);
    return skim && skim_large_row(key, value, ret) ? 0 : job_row_decode(s, key, value, ret);
}

int job_get(struct store *s, uint64_t id, struct record *ret)
{
    return read_job_by_id(s, id, false, ret);
}

int job_hold(struct store *s, struct record *r)
{
    struct slice *slices[1 + JOB_SPEC_SLICES] = {&r->args};
    const size_t count = sizeof(slices) / sizeof(slices[0]);
    job_spec_slice_pointers(&r->spec, slices + 1);
    buf_reset(&s->gather);
    for (size_t i = 0; i < count; i++)
        if (buf_append(&s->gather, slices[i]->data, slices[i]->len) != 0)
            return store_nomem(s);
    size_t at = 0;
    for (size_t i = 0; i < count; at += slices[i]->len, i++)
        slices[i]->data = slices[i]->len ? s->gather.data + at : NULL;
    return 0;
}

int job_copy_with_args(struct store *s, const struct record *job, uint64_t max_bytes,
                       struct page *page, struct record *ret)
{
    uint64_t checkpoint;
    *ret = page_record(page, job);
    int error = checkpoint_bytes(s, job->head.id, &checkpoint);
    if (error || job->args.len + checkpoint > max_bytes)
        return error;
    ret->has_args = true;
    ret->args = page_copy(page, job->args);
    return checkpoint ? checkpoint_copy_value(s, job->head.id, page, &ret->checkpoint) : 0;
}

/* Stores a complete job; the key depends on the table. */
static int put_whole(struct store *s, enum table table, struct slice key, enum put_mode mode,
                     const struct job_head *head, const struct job_spec *spec, struct slice args)
{
    struct enc e;
    int error = row_begin(s, job_bound(spec) + args.len, &e);
    if (error)
        return error;
    job_encode(&e, head, spec);
    enc_raw(&e, args);
    return row_put(s, &e, table, key, mode);
}

int job_put(struct store *s, const struct job_head *head, const struct job_spec *spec,
            struct slice args)
{
    struct key k;
    job_map_forget(&s->job_map, head->id);
    return put_whole(s, TABLE_JOB, key_u64(&k, head->id), PUT_SET, head, spec, args);
}

int ready_put_inline(struct store *s, const struct job_head *head, const struct job_spec *spec,
                     struct slice args)
{
    struct key k;
    return put_whole(s, TABLE_READY, key_ready(&k, head->lane, head->priority, head->seq), PUT_NEW,
                     head, spec, args);
}

static bool ready_key_is_of(struct slice key, const struct job_head *h)
{
    return h->state == JOB_READY && h->lane == key_u32_at(key, 0) && h->priority == key.data[4] &&
           h->seq == key_u64_at(key, 5);
}

int ready_decode(struct store *s, struct slice key, struct slice value, struct record *ret,
                 bool *ret_ref)
{
    struct dec d;
    if (key.len != KEY_READY_BYTES || !frame_open(TABLE_READY, key, value, &d))
        return store_damaged(s, TABLE_READY, key);
    *ret_ref = row_kind(value) == ROW_REF;
    if (*ret_ref) {
        dec_u8(&d);
        ret->head.id = dec_u64(&d);
        return d.bad ? store_damaged(s, TABLE_READY, key) : 0;
    }
    return job_read(&d, ret) && ready_key_is_of(key, &ret->head)
               ? 0
               : store_damaged(s, TABLE_READY, key);
}

static int read_ready_job(struct store *s, struct slice key, struct slice value, bool skim,
                          struct record *ret)
{
    bool ref;
    int error = ready_decode(s, key, value, ret, &ref);
    if (error || !ref)
        return error;
    error = read_job_by_id(s, ret->head.id, skim, ret);
    bool wrong = error ? error == MUSTER_ENOTFOUND : !ready_key_is_of(key, &ret->head);
    return wrong ? store_damaged(s, TABLE_READY, key) : error;
}

int ready_job(struct store *s, struct slice key, struct slice value, struct record *ret)
{
    return read_ready_job(s, key, value, false, ret);
}

int job_skim(struct store *s, enum table table, struct slice key, struct slice value,
             struct record *ret)
{
    if (skim_large_row(key, value, ret))
        return 0;
    return table == TABLE_JOB ? job_row_decode(s, key, value, ret)
                              : read_ready_job(s, key, value, true, ret);
}

int due_job(struct store *s, struct slice key, struct record *ret)
{
    const struct job_head *h = &ret->head;
    int error = key.len == 16 ? job_get(s, key_u64_at(key, 8), ret) : MUSTER_ENOTFOUND;
    bool wrong = error ? error == MUSTER_ENOTFOUND
                       : h->state != JOB_SCHEDULED || h->flags & JOB_BLOCKED ||
                             h->due_ms != key_u64_at(key, 0) || !lane_row_find(s, h->lane);
    return wrong ? store_damaged(s, TABLE_DUE, key) : error;
}
