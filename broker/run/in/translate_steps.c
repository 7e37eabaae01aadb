/* translate_steps.c: checks STEPS, STEP and SIGNAL, and converts them to events. */
#include "broker/run/in/translate_parts.h"
#include "proto/wire/wire.h"

static void fill_step_event(struct translation *r, const struct step_request *request,
                            const struct strs *queues)
{
    uint32_t payload = r->translator->max_payload;
    r->event->step.request = *request;
    r->event->step.request.max_bytes = payload > STEPS_MAX_BYTES ? payload : STEPS_MAX_BYTES;
    r->event->step.frame = r->frame;
    if (queues->count)
        narrow_access(r, queues);
}

static int check_run_number(struct translation *r, uint64_t run)
{
    return run > 0 ? 0 : record_refusal(r, MUSTER_EINVAL, "run: must be at least 1");
}

/* Returns what is wrong with the step's outcome or signals, or NULL. */
static const char *find_problem(const struct step_request *step)
{
    bool has_error = step->code.len || step->message.len;
    if (step->value.len && wire_value_check(step->value))
        return "its value is not exactly one msgpack value";
    if (step->state == STEP_DONE ? has_error : step->value.len > 0)
        return "a step that is done cannot have an error, and other steps cannot have a value";
    if (step->signals.len && (step->type != STEP_WAIT || step->state != STEP_OPEN))
        return "only an open wait can have signals";
    if (step->signals.len && !step_signals_valid(step->signals))
        return "signals must be " STEP_SIGNALS_RULE;
    if (step_signals_include(step->signals, step->name))
        return "the wait has the same name as its signal; rename the wait";
    return NULL;
}

static int check_step_content(struct translation *r, const struct step_request *step)
{
    uint32_t max = r->translator->max_payload;
    if (!step_name_valid(step->name))
        return record_refusal(r, MUSTER_EINVAL, "name: a step name must be " STEP_NAME_RULE);
    if (slice_is(step->name, STEP_KEYS_NAME))
        return record_refusal(r, MUSTER_EINVAL,
                              "name: " STEP_KEYS_NAME " is reserved; use another");
    if (step->value.len > max)
        return record_refusal(r, MUSTER_ETOOBIG,
                              "step %.*s: its value is %zu bytes; the limit is %u (max-payload)",
                              SLICE_FMT(step->name), step->value.len, max);
    const char *why = find_problem(step);
    return why ? record_refusal(r, MUSTER_EINVAL, "step %.*s: %s", SLICE_FMT(step->name), why) : 0;
}

int translate_steps(struct translation *r)
{
    const struct msg_steps *m = &r->msg->steps;
    fill_step_event(r, &(struct step_request){.id = m->id, .run = (uint32_t)m->run}, &m->queues);
    return check_run_number(r, m->run);
}

int translate_step(struct translation *r)
{
    const struct msg_step *m = &r->msg->step;
    const struct step_request step = {.id = m->id,
                                      .run = (uint32_t)m->run,
                                      .name = m->name,
                                      .value = m->value,
                                      .code = m->code,
                                      .message = m->message,
                                      .type = (uint8_t)m->type,
                                      .state = (uint8_t)m->state,
                                      .timeout_ms = MSG_OR(step, m, timeout_ms, STEP_NO_TIMEOUT),
                                      .took_ms = m->took_ms,
                                      .signals = m->signals};
    fill_step_event(r, &step, &m->queues);
    int error = check_run_number(r, m->run);
    return error ? error : check_step_content(r, &step);
}

int translate_signal(struct translation *r)
{
    static const uint8_t msgpack_true = 0xc3;
    const struct msg_signal *m = &r->msg->signal;
    bool fails = m->code.len || m->message.len;
    const struct step_request step = {.id = m->id,
                                      .name = m->name,
                                      .value = fails || m->value.len ? m->value
                                                                     : slice_of(&msgpack_true, 1),
                                      .code = m->code,
                                      .message = m->message,
                                      .origin = m->origin,
                                      .type = STEP_WAIT,
                                      .state = fails ? STEP_FAILED : STEP_DONE,
                                      .timeout_ms = STEP_NO_TIMEOUT};
    char id[JOB_ID_TEXT_BYTES];
    job_id_format(m->id, id);
    set_audit_text(r, "signal %s %.*s", id, SLICE_FMT(m->name));
    r->translator->by_ids = true;
    fill_step_event(r, &step, &m->queues);
    return check_step_content(r, &step);
}
