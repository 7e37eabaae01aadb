/* applied.c: handles APPLIED. Only `muster up` understands the records, so the core has no part in
 * it. */
#include "broker/run/in/translate_parts.h"
#include "broker/run/out/apply.h"
#include "proto/wire/wire.h"

static void reply_with_record(struct broker *b, const struct action *a)
{
    struct msg msg = {.type = MSG_REPLY};
    buf_reset(&b->body);
    wire_bin(&b->body, a->answer.read->applied.record);
    apply_body(b, a->route, a->request, &msg);
}

int translate_applied(struct translation *r)
{
    const struct msg_applied *m = &r->msg->applied;
    struct op *op = set_answer_fn_and_op(r, reply_with_record, OP_APPLIED, LOOK_MAX);
    op->applied.of_limits = m->section == APPLIED_LIMITS;
    op->applied.replacement = m->record;
    return 0;
}
