/* metrics_overdue.c: finds the most overdue schedule for /metrics. Due times are computed with this
 * machine's time zones, as in `muster schedule list`. */
#include "client/web/api/metrics_overdue.h"

#include "client/lib/reply.h"
#include "client/schedules/status.h"
#include "proto/wire/map_writer.h"

/* Raises o->ms to the longest delay among the page's schedules. Returns false if the page cannot be
 * decoded. */
static bool update_max_overdue(struct overdue *o, struct zones *zones,
                               struct schedules_answer *page)
{
    struct schedule_status status;
    int more;
    while ((more = schedule_status_read_next(page, zones, &status)) == 1) {
        uint64_t since_ms = schedule_first_overdue_ms(&status),
                 ms = since_ms ? status.now_ms - since_ms : 0;
        o->ms = ms > o->ms ? ms : o->ms;
    }
    return more == 0;
}

void overdue_update_and_encode_max(struct overdue *o, struct zones *zones,
                                   const muster_reply_t *reply, struct buf *out)
{
    struct schedules_answer page;
    if (schedules_answer_read(reply_body(reply), &page))
        return;
    if (page.reset)
        o->ms = 0;
    bool whole = update_max_overdue(o, zones, &page);
    uint64_t ms = o->ms > o->before_ms ? o->ms : o->before_ms;
    bool more = whole && muster_reply_more(reply, NULL);
    if (!more || schedules_cursor_advance(&o->cursor, &page, more)) {
        *o = (struct overdue){.before_ms = o->ms};
        ms = o->before_ms;
    }
    struct map_writer map = wire_map_begin(out);
    put_float(&map, "owed_s", (double)ms / 1000);
    wire_map_end(&map);
}
