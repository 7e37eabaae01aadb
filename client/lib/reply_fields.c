/* reply_fields.c: looks up single keys directly in the msgpack. */
#include "client/lib/reply_fields.h"

#include "client/lib/reply.h"
#include "proto/base/err.h"
#include "proto/base/text/text.h"
#include "proto/wire/wire.h"

struct packed_list packed_list_of(const muster_reply_t *reply)
{
    struct wire_reader r = {reply_body(reply)};
    struct wire_token array;
    if (wire_read(&r, &array) || array.kind != WIRE_ARRAY)
        return (struct packed_list){SLICE_EMPTY, 0};
    return (struct packed_list){r.left, array.count};
}

bool packed_list_next(struct packed_list *entries, struct slice *ret_entry)
{
    struct wire_reader r = {entries->left};
    if (entries->count == 0 || wire_skip(&r, ret_entry))
        return false;
    entries->left = r.left;
    entries->count--;
    return true;
}

struct slice packed_first(const muster_reply_t *reply)
{
    struct packed_list entries = packed_list_of(reply);
    struct slice entry;
    return packed_list_next(&entries, &entry) ? entry : SLICE_EMPTY;
}

struct slice packed_value(struct slice map, const char *name)
{
    struct wire_reader r = {map};
    struct wire_token token;
    if (wire_read(&r, &token) || token.kind != WIRE_MAP)
        return SLICE_EMPTY;
    for (uint32_t pairs = token.count; pairs > 0; pairs--) {
        struct slice value;
        if (wire_read(&r, &token) || token.kind != WIRE_STR || wire_skip(&r, &value))
            return SLICE_EMPTY;
        if (slice_is(token.bytes, name))
            return value;
    }
    return SLICE_EMPTY;
}

struct slice packed_text(struct slice entry, const char *name)
{
    struct wire_reader r = {packed_value(entry, name)};
    struct wire_token token;
    return wire_read(&r, &token) || token.kind != WIRE_STR ? SLICE_EMPTY : token.bytes;
}

uint64_t packed_id(struct slice job)
{
    struct slice id = packed_text(job, "id");
    char text[JOB_ID_TEXT_BYTES] = "";
    uint64_t number;
    if (id.len == sizeof text - 1)
        memcpy(text, id.data, id.len);
    return job_id_parse(text, &number) ? 0 : number;
}

uint64_t packed_number(struct slice map, const char *name)
{
    struct wire_reader r = {packed_value(map, name)};
    struct wire_token token;
    return wire_read(&r, &token) || token.kind != WIRE_UINT ? 0 : token.uint;
}

bool packed_bool(struct slice entry, const char *name, bool absent)
{
    struct wire_reader r = {packed_value(entry, name)};
    struct wire_token token;
    return wire_read(&r, &token) || token.kind != WIRE_BOOL ? absent : token.boolean;
}

bool packed_job_check(struct slice entry, const muster_reply_t *reply, int *ret_error)
{
    if (packed_text(entry, "state").len)
        return true;
    struct slice code = packed_text(packed_value(entry, "error"), "code");
    if (code.len == 0)
        code = slice_str(muster_reply_code(reply));
    *ret_error = code.len ? err_parse(code) : MUSTER_ENOTFOUND;
    return false;
}

bool packed_job_gone(struct slice entry, const muster_reply_t *reply)
{
    int error;
    return !packed_job_check(entry, reply, &error) &&
           (error == MUSTER_EGONE || error == MUSTER_ENOTFOUND);
}

enum job_state packed_job_state(struct slice entry)
{
    enum job_state state;
    return job_state_parse(packed_text(entry, "state"), &state) ? JOB_STATE_COUNT : state;
}
