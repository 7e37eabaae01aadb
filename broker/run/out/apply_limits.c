/* apply_limits.c: writes and sends the replies to LIMIT_SET and LIMITS. */
#include "broker/run/out/apply.h"
#include "broker/run/out/pairs.h"

static void write_limit(struct buf *out, const struct limit_view *view)
{
    const struct limit_row *row = &view->row;
    bool of_kind = row->scope == LIMIT_OF_KIND, each_group = row->scope == LIMIT_OF_EACH_GROUP;
    struct map_writer map = wire_map_begin(out);
    put_text(&map, "queue", of_kind ? SLICE_EMPTY : row->name);
    put_text(&map, "kind", of_kind ? row->name : SLICE_EMPTY);
    put_text(&map, "group_key", row->group);
    put_bool(&map, "each_group", each_group);
    put_number_or_nil(&map, "used", !each_group, view->used);
    put_limit_and_hold(&map, &row->limit, &row->hold);
    put_nonzero(&map, "max_waiting", row->limit.max_waiting);
    wire_map_end(&map);
}

void apply_reply_limits(struct broker *b, const struct action *a)
{
    struct msg msg = {.type = MSG_REPLY};
    buf_reset(&b->body);
    if (!a->limits.one)
        wire_array(&b->body, a->limits.count);
    for (uint32_t i = 0; i < a->limits.count; i++)
        write_limit(&b->body, &a->limits.views[i]);
    apply_body(b, a->route, a->request, &msg);
}
