/* apply_steps.c: answers STEPS, STEP and SIGNAL with what the store has done. */
#include <stdio.h>

#include "broker/run/out/apply.h"
#include "broker/run/out/reply.h"

/* A run that is not the job's current one gets the same text as from the core, without the step's
 * name. Otherwise the difference would reveal whether a job of another queue is in memory. */
static void reply_refusal(struct broker *b, const struct action *a, const struct op *op)
{
    char text[STEP_NAME_MAX_BYTES + WHY_BYTES];
    struct slice name = op->step.request->name;
    const char *why = op->step.why;
    bool not_running = op->result == MUSTER_ESTATE && op->step.request->run > 0;
    if (why && !not_running) {
        (void)snprintf(text, sizeof text, "step %.*s: %s", SLICE_FMT(name), why);
        why = text;
    }
    apply_reply(b, a->route, a->request, op->result, why);
}

void apply_reply_steps(struct broker *b, const struct action *a)
{
    const struct op *op = a->answer.read;
    struct msg msg = {.type = MSG_REPLY};
    buf_reset(&b->body);
    if (op->result) {
        reply_refusal(b, a, op);
        return;
    }
    if (op->type == OP_STEPS) {
        put_step_list(&b->body, &op->step.list);
    } else if (op->step.request->run > 0) {
        put_step(&b->body, op->step.list.steps);
    } else {
        struct map_writer map = wire_map_begin(&b->body);
        put_bool(&map, "duplicate", op->step.duplicate);
        wire_map_end(&map);
    }
    apply_body(b, a->route, a->request, &msg);
}
