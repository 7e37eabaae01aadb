/* reply_steps.c: writes the steps of a job, and answers STEPS, STEP and SIGNAL. */
#include <inttypes.h>
#include <stdio.h>

#include "broker/run/out/apply.h"
#include "broker/run/out/pairs.h"
#include "broker/run/out/reply.h"

static void reply_step(struct buf *out, const struct step *step)
{
    char origin[sizeof "4294967295.4294967295"];
    (void)snprintf(origin, sizeof origin, "%" PRIu32 ".%" PRIu32, step->first_run, step->number);
    struct map_writer map = wire_map_begin(out);
    put_text(&map, "name", step->name);
    put_cstr(&map, "type", step_type_names[step->type]);
    put_cstr(&map, "state", step_state_names[step->state]);
    put_cstr(&map, "origin", origin);
    put_number(&map, "tries", step->tries);
    put_time(&map, "started_at", step->started_ms);
    put_time(&map, "ended_at", step->ended_ms);
    put_time(&map, "until", step->deadline_ms);
    put_known(&map, "left_ms", step_is_awaitable(step), step->left_ms);
    put_value(&map, "result", step->value);
    put_number(&map, "result_bytes", step->value_bytes);
    put_error(&map, step->code, step->message);
    wire_map_end(&map);
}

void reply_steps(struct buf *out, const struct step_list *list)
{
    wire_array(out, list->count);
    for (uint32_t i = 0; i < list->count; i++)
        reply_step(out, &list->steps[i]);
}

/* A run that is not going on gets the same text as from the core, which names no step. Otherwise,
 * the difference would reveal whether a job of another queue is in memory. */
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
        reply_steps(&b->body, &op->step.list);
    } else if (op->step.request->run > 0) {
        reply_step(&b->body, op->step.list.steps);
    } else {
        struct map_writer map = wire_map_begin(&b->body);
        put_bool(&map, "duplicate", op->step.duplicate);
        wire_map_end(&map);
    }
    apply_body(b, a->route, a->request, &msg);
}
