/* cancel_cursor.c: version, part, priority, lane, sequence number, highest id; little-endian. */
#include "broker/run/in/cancel_cursor.h"

#include "proto/base/err.h"

#define VERSION      1
#define PART_BATCHES 2

void cancel_cursor_encode(const struct match_at *at, uint64_t upto,
                          uint8_t ret[CANCEL_CURSOR_BYTES])
{
    ret[0] = VERSION;
    ret[1] = at->batches ? PART_BATCHES : at->by_id;
    ret[2] = at->priority;
    column_put_u32(ret + 3, 0, at->lane);
    column_put_u64(ret + 7, 0, at->seq);
    column_put_u64(ret + 15, 0, upto);
}

int cancel_cursor_decode(struct slice bytes, struct match_at *ret_at, uint64_t *ret_upto)
{
    const uint8_t *p = bytes.data;
    if (bytes.len != CANCEL_CURSOR_BYTES || p[0] != VERSION || p[1] > PART_BATCHES ||
        p[2] > PRIORITY_COUNT)
        return MUSTER_EINVAL;
    *ret_at = (struct match_at){.batches = p[1] == PART_BATCHES,
                                .by_id = p[1] == 1,
                                .priority = p[2],
                                .lane = slice_u32_at(slice_of(p + 3, 4), 0),
                                .seq = slice_u64_at(slice_of(p + 7, 8), 0)};
    *ret_upto = slice_u64_at(slice_of(p + 15, 8), 0);
    return *ret_upto ? 0 : MUSTER_EINVAL;
}
