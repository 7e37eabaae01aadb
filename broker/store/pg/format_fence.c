/* format_fence.c: keeps standbys from following data that they cannot serve. */
#include "broker/store/pg/format_fence.h"

#include "broker/store/tables/meta.h"
#include "broker/store/tables/record.h"

_Static_assert(STORE_FORMAT == STORE_FORMAT_STEPS,
               "a newer format needs a fence in a table that 0.2.0 does not know");

/* Returns 0 if the format cannot be read, which the store reports when it is opened. */
static uint64_t read_format(struct engine *e)
{
    struct slice key = slice_str(META_FORMAT), value;
    struct dec d;
    if (engine_get(e, TABLE_META, key, &value) || !frame_open(TABLE_META, key, value, &d))
        return 0;
    return dec_u64(&d);
}

int format_fence_check(struct engine *e)
{
    return read_format(e) > STORE_FORMAT ? MUSTER_ENEWER : 0;
}

void format_fence_append(struct engine *e, struct buf *changes)
{
    if (read_format(e) >= STORE_FORMAT_MAX_WAITING)
        (void)write_set_delete(changes, TABLE_STEP, slice_str("-")); /* no step has this key */
}
