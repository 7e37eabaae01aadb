/* format_fence.c: keeps standbys from following data that they cannot serve. */
#include "broker/store/pg/format_fence.h"

#include "broker/store/tables/meta.h"
#include "broker/store/tables/record.h"

_Static_assert(STORE_FORMAT == STORE_FORMAT_STEPS,
               "a newer format needs a fence in a table that 0.2.0 does not know");

/* An unreadable format passes here; the store reports it when it is opened. */
int format_fence_check(struct engine *e)
{
    return meta_peek_number(e, META_FORMAT) > STORE_FORMAT ? MUSTER_ENEWER : 0;
}

void format_fence_append(struct engine *e, struct buf *changes)
{
    if (meta_peek_number(e, META_FORMAT) >= STORE_FORMAT_MAX_WAITING)
        (void)write_set_delete(changes, TABLE_STEP, slice_str("-")); /* no step has this key */
}
