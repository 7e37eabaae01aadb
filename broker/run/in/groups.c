/* groups.c: handles GROUPS, which returns a page of a queue's groups. */
#include "broker/run/in/translate_parts.h"
#include "broker/run/out/apply.h"
#include "broker/run/out/pairs.h"

static void put_group(struct buf *out, struct slice queue, const struct group_view *g)
{
    struct map_writer map = wire_map_begin(out);
    put_text(&map, "queue", queue);
    put_text(&map, "group_key", g->name);
    put_number(&map, "active", g->state.active);
    put_number(&map, "blocked", g->state.blocked);
    put_id(put_key(&map, "owner"), g->state.owner);
    put_bool(&map, "own_limits", limit_is_set(&g->state.own));
    put_limit_and_hold(&map, &g->limit, &g->state.hold);
    wire_map_end(&map);
}

static void reply_to_groups(struct broker *b, const struct action *a)
{
    const struct op *read = a->answer.read;
    struct msg msg = {.type = MSG_REPLY};
    msg.reply.more = read->groups.last.len > 0;
    msg.reply.after_name = read->groups.last;
    buf_reset(&b->body);
    wire_array(&b->body, read->groups.count);
    for (uint32_t i = 0; i < read->groups.count; i++)
        put_group(&b->body, read->groups.queue, &read->groups.views[i]);
    apply_body(b, a->route, a->request, &msg);
}

int translate_groups(struct translation *r)
{
    const struct msg_groups *m = &r->msg->groups;
    int error = check_name(r, "queue", m->queue);
    if (!error)
        error = check_queue_access(r, m->queue);
    if (error)
        return error;
    uint32_t limit = m->limit ? (uint32_t)m->limit : LIST_DEFAULT;
    struct op *read =
        set_answer_fn_and_op(r, reply_to_groups, OP_GROUPS, m->limited ? LOOK_MAX : limit);
    read->groups.queue = m->queue;
    read->groups.after = m->after;
    read->groups.only = m->group_key;
    read->groups.limited = m->limited != 0;
    read->groups.limit = limit;
    return 0;
}
