/* apply_limits.c: the answers to LIMIT_SET and LIMITS. */
#include "broker/run/out/apply.h"
#include "broker/run/out/pairs.h"
#include "proto/model/rate.h"

static void write_limit(struct buf *out, const struct limit_view *view)
{
    const struct limit_row *row = &view->row;
    bool of_kind = row->scope == LIMIT_OF_KIND, each_group = row->scope == LIMIT_OF_EACH_GROUP;
    char rate[RATE_TEXT_BYTES] = "";
    if (row->limit.rate_count)
        rate_format(row->limit.rate_count, row->limit.rate_period_ms, rate);
    struct map_writer map = wire_map_begin(out);
    put_text(&map, "queue", of_kind ? SLICE_EMPTY : row->name);
    put_text(&map, "kind", of_kind ? row->name : SLICE_EMPTY);
    put_text(&map, "group_key", row->group);
    put_bool(&map, "each_group", each_group);
    put_known(&map, "concurrency", row->limit.capped, row->limit.concurrency);
    put_text(&map, "rate", slice_str(rate));
    put_some(&map, "burst", row->limit.burst);
    put_known(&map, "used", !each_group, view->used);
    put_time(&map, "held_until", row->hold.until_ms);
    put_id(put_key(&map, "held_by"), row->hold.by);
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
