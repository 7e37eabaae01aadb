/* format_fence.c: keeps standbys from following data that they cannot serve. */
#include "broker/store/pg/format_fence.h"

#include "broker/store/tables/meta.h"
#include "broker/store/tables/record.h"

/* An unreadable format passes here; the store reports it when it is opened. */
int format_fence_check(struct engine *e)
{
    return meta_peek_number(e, META_FORMAT) > STORE_FORMAT ? MUSTER_ENEWER : 0;
}

void format_fence_append(struct engine *e, struct buf *changes)
{
    uint64_t format = meta_peek_number(e, META_FORMAT);
    if (format >= STORE_FORMAT_SAGAS)
        (void)write_set_delete(changes, (enum table)WRITE_SET_NO_TABLE, slice_str("-"));
    else if (format >= STORE_FORMAT_MAX_WAITING)
        (void)write_set_delete(changes, TABLE_STEP, slice_str("-")); /* no step has this key */
}
