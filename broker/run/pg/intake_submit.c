/* intake_submit.c: makes a SUBMIT of rows of the inbox, and checks only their size and types. The
 * values are checked when the message is translated, like those of a client. */
#include "broker/run/pg/intake_submit.h"

#include <stdio.h>

#include "broker/model/arrived_expired.h"
#include "proto/base/compare.h"
#include "proto/base/limits.h"
#include "proto/json/json.h"
#include "proto/model/backoff.h"
#include "proto/wire/option_fields.h"

#define VALUE_MAX (1u << 30) /* PostgreSQL's limit */
#define KEPT_MAX  (1u << 20) /* larger buffers are freed after use */
#define BUFFERS   13

/* The most bytes of JSON for a byte of msgpack: PostgreSQL writes "false, " for one byte. */
#define JSON_PER_BYTE 8
/* How much of max-memory a byte of JSON needs. Several copies exist at once, beside all else in the
 * broker. */
#define MEMORY_PER_BYTE 16
#define WAITED_STEP_MS  10 /* jobs submitted within this time share a SUBMIT and its delay */

static struct buf *const *list_draft_buffers(struct draft *d, struct buf *ret[BUFFERS])
{
    struct buf *all[] = {&d->kind,        &d->options,       &d->arg_lengths, &d->args,
                         &d->key_lengths, &d->keys,          &d->one,         &d->frame,
                         &d->packed,      &d->group_lengths, &d->group_keys,  &d->unique_lengths,
                         &d->unique_keys};
    memcpy(ret, all, sizeof all);
    return ret;
}

void draft_init(struct draft *d, uint64_t max_payload, uint64_t max_memory)
{
    struct buf *all[BUFFERS];
    uint64_t args_max = min_u64(max_payload * JSON_PER_BYTE, max_memory / MEMORY_PER_BYTE);
    *d = (struct draft){.args_max = (uint32_t)args_max};
    for (int i = 0; i < BUFFERS; i++)
        buf_init(list_draft_buffers(d, all)[i], VALUE_MAX);
}

void draft_fini(struct draft *d)
{
    struct buf *all[BUFFERS];
    for (int i = 0; i < BUFFERS; i++)
        buf_fini(list_draft_buffers(d, all)[i]);
}

void draft_reset(struct draft *d)
{
    struct buf *all[BUFFERS];
    for (int i = 0; i < BUFFERS; i++)
        buf_clear(list_draft_buffers(d, all)[i], KEPT_MAX);
    d->count = 0;
}

/* ---- options ---- */

static int parse_backoff_option(struct slice text, struct msg_submit *ret, char *why,
                                size_t why_size)
{
    char copy[128], problem[BACKOFF_WHY_SIZE];
    struct backoff b;
    snprintf(copy, sizeof copy, "%.*s", SLICE_FMT(text));
    int error = backoff_read(copy, &b, problem);
    if (error)
        snprintf(why, why_size, "backoff: %s", problem);
    else
        job_option_put_backoff(ret, &b);
    return error;
}

static void put_number_option(struct msg_submit *m, enum job_option option, uint64_t value)
{
    const struct job_option_row *row = &job_option_rows[option];
    memcpy((char *)m + row->submit.at, &value, sizeof value);
    m->has |= row->submit.bit;
    m->no_default &= ~row->submit.bit;
}

/* A delay and `expires_in` count from the submit, so this subtracts the time that the job has
 * waited for its transaction or for a broker. */
static void set_number_option(struct draft *d, enum job_option option, uint64_t value)
{
    const struct job_option_row *row = &job_option_rows[option];
    if (option == JOB_OPTION_expires_in)
        d->expires_in_ms = value;
    if (value && (option == JOB_OPTION_delay || option == JOB_OPTION_expires_in)) {
        value = value > d->waited_ms + row->least ? value - d->waited_ms : row->least;
        d->timed = true;
    }
    if (job_option_is_builtin_default(option, value))
        d->asked.no_default |= row->submit.bit;
    else
        put_number_option(&d->asked, option, value);
}

/* Makes the jobs expire before they are due. They also lose their unique keys, in append_row(), so
 * that they cannot merge with live jobs. */
static void set_expired_options(struct msg_submit *m)
{
    static const enum job_option dropped[] = {JOB_OPTION_at,          JOB_OPTION_ordered,
                                              JOB_OPTION_skip_parked, JOB_OPTION_unique_until,
                                              JOB_OPTION_debounce,    JOB_OPTION_debounce_max};
    for (size_t i = 0; i < sizeof dropped / sizeof *dropped; i++) {
        put_number_option(m, dropped[i], 0);
        m->has &= ~job_option_rows[dropped[i]].submit.bit;
    }
    put_number_option(m, JOB_OPTION_expires_in, ARRIVED_EXPIRED_EXPIRY_MS);
    put_number_option(m, JOB_OPTION_delay, ARRIVED_EXPIRED_DELAY_MS);
}

static int set_submit_option(struct draft *d, struct slice key, const struct wire_token *value,
                             char *why, size_t why_size)
{
    enum job_option option = job_option_find(key);
    if (slice_is(key, "temporary_keys") && value->kind == WIRE_UINT) {
        d->asked.temporary_keys = value->uint;
        d->asked.has |= MSG_BIT(submit, temporary_keys);
        return 0;
    }
    if (option == JOB_OPTIONS || job_option_rows[option].kind == JOB_OPTION_IS_KEY) {
        snprintf(why, why_size, "options: unknown option \"%.*s\"", SLICE_FMT(key));
        return MUSTER_EINVAL;
    }
    const struct job_option_row *row = &job_option_rows[option];
    bool text = JOB_OPTION_HAS_TEXT(row->kind);
    if (value->kind != (text ? WIRE_STR : WIRE_UINT)) {
        snprintf(why, why_size, "%s: must be %s", row->key, text ? "a string" : "a whole number");
        return MUSTER_EINVAL;
    }
    if (row->kind == JOB_OPTION_IS_BACKOFF)
        return parse_backoff_option(value->bytes, &d->asked, why, why_size);
    if (!text)
        set_number_option(d, option, value->uint);
    else if (job_option_is_builtin_default(option, value->bytes.len))
        d->asked.no_default |= row->submit.bit;
    else
        memcpy((char *)&d->asked + row->submit.at, &value->bytes, sizeof value->bytes);
    return 0;
}

static int parse_json_options(struct draft *d, struct slice json, char *why, size_t why_size)
{
    struct wire_token map, key, value;
    buf_reset(&d->packed);
    int error = json_to_msgpack((const char *)json.data, json.len, &d->packed, why, why_size);
    if (error)
        return error;
    struct wire_reader r = {buf_slice(&d->packed)};
    bool well_formed = !wire_read(&r, &map) && map.kind == WIRE_MAP;
    for (uint32_t i = 0; well_formed && !error && i < map.count; i++) {
        well_formed = !wire_read(&r, &key) && !wire_read(&r, &value);
        error = well_formed ? set_submit_option(d, key.bytes, &value, why, why_size) : 0;
    }
    if (!well_formed)
        snprintf(why, why_size, "options: must be an object");
    return well_formed ? error : MUSTER_EINVAL;
}

/* ---- rows ---- */

static int append_slice(struct buf *b, struct slice bytes)
{
    return buf_append(b, bytes.data, bytes.len);
}

static bool append_to_column(struct buf *lengths, struct buf *values, struct slice value)
{
    return buf_u32(lengths, (uint32_t)value.len) == 0 && append_slice(values, value) == 0;
}

/* A column is left out if all of its values are empty. */
static struct slice lengths_unless_values_empty(const struct buf *lengths, const struct buf *values)
{
    return values->len ? buf_slice(lengths) : SLICE_EMPTY;
}

/* The time that the row has waited is rounded down, so that no job starts early. */
static uint64_t waited_ms_rounded_down(const struct inbox_row *row)
{
    return row->waited_ms / WAITED_STEP_MS * WAITED_STEP_MS;
}

static bool has_expired(const struct draft *d, const struct inbox_row *row)
{
    return d->expires_in_ms && row->waited_ms >= d->expires_in_ms;
}

static bool has_same_times(const struct draft *d, const struct inbox_row *row)
{
    if (has_expired(d, row) != d->expired)
        return false;
    return d->expired || !d->timed || d->waited_ms == waited_ms_rounded_down(row);
}

static bool fits_in_draft(const struct draft *d, const struct inbox_row *row)
{
    return d->count < BATCH_JOBS_MAX && d->args.len + d->one.len <= BATCH_BYTES_TARGET &&
           has_same_times(d, row) && slice_eq(buf_slice(&d->kind), row->kind) &&
           slice_eq(buf_slice(&d->options), row->options);
}

static int begin_draft(struct draft *d, const struct inbox_row *row, char *why, size_t why_size)
{
    d->waited_ms = waited_ms_rounded_down(row);
    d->expires_in_ms = 0;
    d->timed = false;
    d->asked = (struct msg_submit){.queue = slice_str("default")};
    int error = parse_json_options(d, row->options, why, why_size);
    if (error)
        return error;
    d->expired = has_expired(d, row);
    if (d->expired)
        set_expired_options(&d->asked);
    return append_slice(&d->kind, row->kind) || append_slice(&d->options, row->options)
               ? MUSTER_ENOMEM
               : 0;
}

static int args_to_msgpack(struct draft *d, struct slice json, char *why, size_t why_size)
{
    char problem[200] = "";
    buf_reset(&d->one);
    int error =
        json_to_msgpack_wide((const char *)json.data, json.len, &d->one, problem, sizeof problem);
    if (error)
        snprintf(why, why_size, "args: %s", problem);
    return error;
}

static int append_row(struct draft *d, const struct inbox_row *row)
{
    struct slice group = row->group_key, unique = row->unique_key;
    if (d->expired) {
        group = group.len ? group : unique;
        unique = SLICE_EMPTY;
    }
    d->count++;
    bool added = append_to_column(&d->arg_lengths, &d->args, buf_slice(&d->one)) &&
                 append_to_column(&d->key_lengths, &d->keys, row->key) &&
                 append_to_column(&d->group_lengths, &d->group_keys, group) &&
                 append_to_column(&d->unique_lengths, &d->unique_keys, unique);
    return added ? 0 : MUSTER_ENOMEM;
}

int draft_add_row(struct draft *d, const struct inbox_row *row, char *why, size_t why_size)
{
    int error = args_to_msgpack(d, row->args, why, why_size);
    if (!error && !d->count)
        error = begin_draft(d, row, why, why_size);
    else if (!error && !fits_in_draft(d, row))
        error = MUSTER_EFULL;
    return error ? error : append_row(d, row);
}

struct blob *draft_encode_submit(struct draft *d)
{
    struct msg msg = {.type = MSG_SUBMIT, .submit = d->asked};
    msg.submit.number = 1; /* the loop sets the real one */
    msg.submit.kind = buf_slice(&d->kind);
    msg.submit.count = d->count;
    msg.submit.arg_lengths = buf_slice(&d->arg_lengths);
    msg.submit.args = buf_slice(&d->args);
    msg.submit.key_lengths = buf_slice(&d->key_lengths);
    msg.submit.keys = buf_slice(&d->keys);
    msg.submit.group_lengths = lengths_unless_values_empty(&d->group_lengths, &d->group_keys);
    msg.submit.group_keys = buf_slice(&d->group_keys);
    msg.submit.unique_lengths = lengths_unless_values_empty(&d->unique_lengths, &d->unique_keys);
    msg.submit.unique_keys = buf_slice(&d->unique_keys);
    struct blob *frame = wire_encode(&d->frame, &msg) ? NULL : blob_copy(buf_slice(&d->frame));
    draft_reset(d);
    return frame;
}
