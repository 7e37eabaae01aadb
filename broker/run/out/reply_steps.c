/* reply_steps.c: writes the steps of a job as people see them. */
#include "broker/run/out/pairs.h"
#include "broker/run/out/reply.h"
#include "proto/base/text/words.h"

static void put_signals(struct buf *out, struct slice signals)
{
    struct slice names[STEP_SIGNALS_MAX];
    uint32_t count = 0;
    while (count < STEP_SIGNALS_MAX && line_take(&signals, &names[count]))
        count++;
    wire_array(out, count);
    for (uint32_t i = 0; i < count; i++)
        wire_str(out, names[i]);
}

void put_step(struct buf *out, const struct step *step)
{
    char origin[STEP_ORIGIN_BYTES];
    step_format_run_and_number(step->first_run, step->number, origin);
    struct map_writer map = wire_map_begin(out);
    put_text(&map, "name", step->name);
    put_cstr(&map, "type", step_type_names[step->type]);
    put_cstr(&map, "state", step_state_names[step->state]);
    put_cstr(&map, "origin", origin);
    put_number(&map, "tries", step->tries);
    put_time(&map, "started_at", step->started_ms);
    put_time(&map, "ended_at", step->ended_ms);
    put_time(&map, "until", step->deadline_ms);
    put_number_or_nil(&map, "left_ms", step_is_open_wait(step), step->left_ms);
    put_value(&map, "result", step->value);
    put_number(&map, "result_bytes", step->value_bytes);
    put_error(&map, step->code, step->message);
    if (step->signals.len)
        put_signals(put_key(&map, "signals"), step->signals);
    wire_map_end(&map);
}

void put_step_list(struct buf *out, const struct step_list *list)
{
    wire_array(out, list->count);
    for (uint32_t i = 0; i < list->count; i++)
        put_step(out, &list->steps[i]);
}
