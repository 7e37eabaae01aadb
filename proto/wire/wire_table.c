/* wire_table.c: rows generated from messages.def. */
#include "proto/wire/wire_table.h"

#define NEED_REQ 1
#define NEED_OPT 0

#define MESSAGE(symbol, type, name) static const struct wire_field fields_##name[] = {
#define NESTED(symbol, name)        MESSAGE(symbol, 0, name)
#define FIELD(name, key, kind, field, need, max, about)                                            \
    {#field, max, offsetof(struct msg_##name, field), key, FIELD_##kind, NEED_##need},
/* The last row prevents the array of a message without fields from being empty; it does not
 * count. */
#define MESSAGE_END(name)                                                                          \
    {                                                                                              \
        0                                                                                          \
    }                                                                                              \
    }                                                                                              \
    ;
#include "proto/wire/messages.def"

#define NO_BYTES                                                                                   \
    {                                                                                              \
        (const uint8_t *)"", 0                                                                     \
    }
#define BLANK_NUM 0
#define BLANK_STR NO_BYTES
#define BLANK_BIN NO_BYTES
#define BLANK_STRS                                                                                 \
    {                                                                                              \
        .raw = NO_BYTES                                                                            \
    }
#define BLANK_COL8  NO_BYTES
#define BLANK_COL32 NO_BYTES
#define BLANK_COL64 NO_BYTES

#define MESSAGE(symbol, type, name) static const struct msg_##name blank_##name = {.has = 0,
#define NESTED(symbol, name)        MESSAGE(symbol, 0, name)

#define FIELD(name, key, kind, field, need, max, about) .field = BLANK_##kind,
#define MESSAGE_END(name)                                                                          \
    }                                                                                              \
    ;
#include "proto/wire/messages.def"

#define ROW(symbol, name)                                                                          \
    {                                                                                              \
#symbol, fields_##name, sizeof(fields_##name) / sizeof(fields_##name[0]) - 1,              \
            &blank_##name, sizeof(struct msg_##name), 0
#define MESSAGE(symbol, type, name)                     [MSG_##symbol] = ROW(symbol, name)
#define NESTED(symbol, name)                            [WIRE_NESTED_##symbol] = ROW(symbol, name)
#define FIELD(name, key, kind, field, need, max, about) | NEED_##need *MSG_KEY_BIT(key)
#define MESSAGE_END(name)                                                                          \
    }                                                                                              \
    ,
const struct wire_desc wire_descs[WIRE_DESC_COUNT] = {
#include "proto/wire/messages.def"
};

/* Checks that no two keys have the same bit in `has`. */
#define MESSAGE(symbol, type, name)                                                                \
    _Static_assert((type) > 0 && (type) < MSG_TYPE_MAX, "type of " #symbol);
#define FIELD(name, key, kind, field, need, max, about)                                            \
    _Static_assert(((key) > 0 && (key) < 44) || ((key) >= 64 && (key) < 85),                       \
                   "key of " #name "." #field);
#include "proto/wire/messages.def"

/* What the senders fill up to a constant of limits.h has to be accepted. */
#define ACCEPTED(constant, message, field)                                                         \
    _Static_assert((constant) <= MAX_##message##_##field, #message "." #field);
ACCEPTED(BATCH_JOBS_MAX, submit, arg_lengths)
ACCEPTED(BATCH_JOBS_MAX, submit_ack, ids)
ACCEPTED(BATCH_JOBS_MAX, jobs, ids)
ACCEPTED(BATCH_JOBS_MAX, results, ids)
ACCEPTED(BATCH_JOBS_MAX, checkpoint, ids)
ACCEPTED(BATCH_JOBS_MAX, done, ids)
ACCEPTED(HELLO_HELD_MAX, hello, held_ids)
ACCEPTED(HELLO_HELD_MAX, abandon, ids)
ACCEPTED(IDS_PER_REQUEST, get, ids)
ACCEPTED(IDS_PER_REQUEST, wait, ids)
ACCEPTED(IDS_PER_REQUEST, cancel, ids)
ACCEPTED(IDS_PER_REQUEST, parked, ids)
ACCEPTED(SCHEDULES_PER_PUT, schedule_put, lengths)
ACCEPTED(SCHEDULES_PER_PUT, schedule_act, names)
ACCEPTED(FIRE_MAX, fire, revisions)

size_t wire_column_width(uint8_t kind)
{
    static const uint8_t widths[FIELD_KIND_COUNT] = {
        [FIELD_COL8] = 1, [FIELD_COL32] = 4, [FIELD_COL64] = 8};
    return kind < FIELD_KIND_COUNT ? widths[kind] : 0;
}
