/* reply_fields.c: looks up single keys of a reply directly in its msgpack bytes. */
#include "client/lib/reply_fields.h"

#include <stdio.h>

#include "client/lib/reply.h"
#include "proto/base/err.h"
#include "proto/base/text/text.h"
#include "proto/wire/wire.h"

static struct field_list begin_array_or_map(enum wire_kind kind, struct slice value)
{
    struct wire_reader r = {value};
    struct wire_token head;
    if (wire_read(&r, &head) || head.kind != kind)
        return (struct field_list){SLICE_EMPTY, 0};
    return (struct field_list){r.left, head.count};
}

struct field_list field_entries_of(struct slice array)
{
    return begin_array_or_map(WIRE_ARRAY, array);
}

struct field_list field_list_of(const muster_reply_t *reply)
{
    return field_entries_of(reply_body(reply));
}

bool field_list_next(struct field_list *entries, struct slice *ret_entry)
{
    struct wire_reader r = {entries->left};
    if (entries->count == 0 || wire_skip(&r, ret_entry))
        return false;
    entries->left = r.left;
    entries->count--;
    return true;
}

struct slice field_first_entry(const muster_reply_t *reply)
{
    struct field_list entries = field_list_of(reply);
    struct slice entry;
    return field_list_next(&entries, &entry) ? entry : SLICE_EMPTY;
}

struct field_list field_pairs_of(struct slice map)
{
    return begin_array_or_map(WIRE_MAP, map);
}

bool field_pair_next(struct field_list *pairs, struct slice *ret_key, struct slice *ret_value)
{
    struct wire_reader r = {pairs->left};
    struct wire_token key;
    if (pairs->count == 0 || wire_read(&r, &key) || key.kind != WIRE_STR ||
        wire_skip(&r, ret_value))
        return false;
    *ret_key = key.bytes;
    *pairs = (struct field_list){r.left, pairs->count - 1};
    return true;
}

int fields_read(struct wire_reader *r, const struct field *fields, size_t count)
{
    struct wire_token map, key, token;
    if (wire_read(r, &map) || map.kind != WIRE_MAP)
        return MUSTER_EPROTO;
    for (uint32_t pairs = map.count; pairs > 0; pairs--) {
        const struct field *f = fields, *end = fields + count;
        if (wire_read(r, &key) || key.kind != WIRE_STR)
            return MUSTER_EPROTO;
        while (f < end && !slice_is(key.bytes, f->key))
            f++;
        struct wire_reader ahead = *r;
        if (wire_read(&ahead, &token))
            return MUSTER_EPROTO;
        if (token.kind == WIRE_ARRAY || token.kind == WIRE_MAP) {
            if (wire_skip(r, &token.bytes))
                return MUSTER_EPROTO;
        } else {
            *r = ahead;
        }
        if (f < end && token.kind == f->kind)
            *f->value = token;
        else if (f < end && f->kind == WIRE_ARRAY)
            return MUSTER_EPROTO;
    }
    return 0;
}

struct slice field_value(struct slice map, const char *name)
{
    struct field_list pairs = field_pairs_of(map);
    struct slice key, value;
    while (field_pair_next(&pairs, &key, &value))
        if (slice_is(key, name))
            return value;
    return SLICE_EMPTY;
}

struct wire_token field_wire_token(struct slice map, const char *name)
{
    struct wire_reader r = {field_value(map, name)};
    struct wire_token token;
    return wire_read(&r, &token) ? (struct wire_token){.kind = WIRE_NIL} : token;
}

struct slice field_text_of(struct slice value)
{
    struct wire_reader r = {value};
    struct wire_token token;
    return !wire_read(&r, &token) && token.kind == WIRE_STR ? token.bytes : SLICE_EMPTY;
}

struct slice field_text(struct slice entry, const char *name)
{
    return field_text_of(field_value(entry, name));
}

uint64_t field_job_id(struct slice job)
{
    struct slice id = field_text(job, "id");
    char text[JOB_ID_TEXT_BYTES] = "";
    uint64_t number;
    if (id.len == sizeof text - 1)
        memcpy(text, id.data, id.len);
    return job_id_parse(text, &number) ? 0 : number;
}

uint64_t field_number(struct slice map, const char *name)
{
    struct wire_token token = field_wire_token(map, name);
    return token.kind == WIRE_UINT ? token.uint : 0;
}

double field_real(struct slice map, const char *name, double absent)
{
    struct wire_token token = field_wire_token(map, name);
    return token.kind == WIRE_FLOAT  ? token.real
           : token.kind == WIRE_UINT ? (double)token.uint
                                     : absent;
}

bool field_bool(struct slice entry, const char *name, bool absent)
{
    struct wire_token token = field_wire_token(entry, name);
    return token.kind == WIRE_BOOL ? token.boolean : absent;
}

bool field_is_job(struct slice entry, const muster_reply_t *reply, int *ret_error)
{
    if (field_text(entry, "state").len)
        return true;
    struct slice code = field_text(field_value(entry, "error"), "code");
    if (code.len == 0)
        code = slice_str(muster_reply_code(reply));
    *ret_error = code.len ? err_parse(code) : MUSTER_ENOTFOUND;
    return false;
}

bool field_job_is_gone(struct slice entry, const muster_reply_t *reply)
{
    int error;
    return !field_is_job(entry, reply, &error) &&
           (error == MUSTER_EGONE || error == MUSTER_ENOTFOUND);
}

enum job_state field_job_state(struct slice entry)
{
    enum job_state state;
    return job_state_parse(field_text(entry, "state"), &state) ? JOB_STATE_COUNT : state;
}

bool field_job_ended_without_args(struct slice job)
{
    enum job_state state = field_job_state(job);
    return (state == JOB_COMPLETED || state == JOB_CANCELLED || state == JOB_EXPIRED) &&
           field_wire_token(job, "args").kind == WIRE_NIL;
}

uint64_t field_time_ms(struct slice map, const char *name)
{
    char text[TIME_TEXT_BYTES];
    uint64_t ms;
    (void)snprintf(text, sizeof text, "%.*s", SLICE_FMT(field_text(map, name)));
    return time_parse(text, &ms) ? 0 : ms;
}

struct slice field_job_last_worker(struct slice job)
{
    struct slice last = SLICE_EMPTY;
    struct field_list attempts = field_entries_of(field_value(job, "attempts"));
    for (struct slice attempt; field_list_next(&attempts, &attempt);)
        last = attempt;
    return field_text(last, "worker");
}

bool field_attempt_failed(struct slice attempt)
{
    struct slice outcome = field_text(attempt, "outcome");
    return slice_is(outcome, "failed") || slice_is(outcome, "timeout");
}

struct slice field_job_last_failure(struct slice job)
{
    struct field_list attempts = field_entries_of(field_value(job, "attempts"));
    struct slice found = SLICE_EMPTY;
    for (struct slice one; field_list_next(&attempts, &one);)
        if (field_attempt_failed(one))
            found = one;
    return found;
}
