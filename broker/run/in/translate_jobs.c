/* translate_jobs.c: the two messages with jobs, SUBMIT and RESULTS. If a column is absent, its
 * checks do not look at each job. */
#include <inttypes.h>

#include "broker/run/in/translate_parts.h"
#include "proto/base/text/utf8.h"
#include "proto/wire/option_fields.h"
#include "proto/wire/wire.h"

/* Each job's part of the field must be within the limit, and one msgpack value. */
static int check_values(struct translation *r, const char *field, struct slice lengths,
                        struct slice values, bool may_be_empty)
{
    const uint8_t *at = values.data;
    uint32_t max = r->translator->max_payload;
    for (uint32_t i = 0; i < lengths.len / sizeof(uint32_t); i++) {
        uint32_t len = slice_u32_at(lengths, i);
        if (len > max)
            return record_refusal(
                r, MUSTER_ETOOBIG,
                "%s: job %u of the message is %u bytes; the limit is %u (max-payload)", field, i,
                len, max);
        if ((len || !may_be_empty) && wire_value_check(slice_of(at, len)))
            return record_refusal(r, MUSTER_EINVAL,
                                  "%s: job %u of the message is not exactly one msgpack value",
                                  field, i);
        at += len;
    }
    return 0;
}

/* ---- SUBMIT ---- */

static int check_keys(struct translation *r, const char *field, struct slice lengths,
                      struct slice keys)
{
    for (uint32_t i = 0; lengths.len; i++) {
        struct slice key = column_shift(&lengths, &keys);
        if (key.len && !utf8_is_text(key))
            return record_refusal(r, MUSTER_EINVAL,
                                  "%s: the key of job %u must be UTF-8 without NUL", field, i);
    }
    return 0;
}

#define GIVEN(option, value) ((value) ? JOB_OPTION_BIT(JOB_OPTION_##option) : 0)

/* Each job is checked, since some may have keys and others not. */
static int check_conflicts(struct translation *r, const struct msg_submit *m, struct job_keys rest)
{
    char why[JOB_OPTIONS_CONFLICT_SIZE];
    struct job_options_given given = {.debounce_ms = m->debounce_ms,
                                      .debounce_max_ms = m->debounce_max_ms,
                                      .batch = m->batch,
                                      .after = m->after};
    uint32_t shared = GIVEN(ordered, m->ordered) | GIVEN(skip_parked, m->skip_parked) |
                      GIVEN(unique_until, m->unique_until) | GIVEN(debounce, m->debounce_ms) |
                      GIVEN(debounce_max, m->debounce_max_ms) | GIVEN(batch, m->batch.len) |
                      GIVEN(after, m->after.len) | GIVEN(run_if, m->run_if) |
                      GIVEN(keep_result, m->keep_result) |
                      GIVEN(idempotency_until, m->idempotency_until) |
                      GIVEN(expect, r->event->submit.terms.expect != 1);
    if (!shared)
        return 0;
    shared |= GIVEN(delay, m->delay_ms) | GIVEN(at, m->at_ms);
    struct slice key_lengths = m->key_lengths, keys = m->keys;
    bool differ = job_keys_exist(&rest) || m->idempotency_until;
    for (uint32_t i = 0; i < (differ ? m->count : 1); i++) {
        struct slice key = column_shift(&key_lengths, &keys);
        struct slice group = column_shift(&rest.group_lengths, &rest.group_keys);
        struct slice unique = column_shift(&rest.unique_lengths, &rest.unique_keys);
        given.options = shared | GIVEN(group_key, group.len) | GIVEN(unique_key, unique.len) |
                        GIVEN(idempotency_key, key.len);
        if (job_options_check_given(given, false, why))
            return record_refusal(r, MUSTER_EINVAL, "%s", why);
    }
    return 0;
}

static int take_batch_options(struct translation *r, const struct msg_submit *m)
{
    char why[JOB_BATCH_WHY_SIZE];
    struct job_spec *spec = &r->event->submit.asked.spec;
    spec->batch = m->batch;
    spec->after = m->after;
    spec->run_if = (uint32_t)m->run_if;
    spec->keep_result = (uint32_t)m->keep_result;
    r->event->submit.terms =
        (struct job_batch_terms){.expect = m->has & MSG_BIT(submit, expect) ? m->expect : 1,
                                 .source = m->source,
                                 .position = m->position,
                                 .seal = m->seal != 0};
    if (m->queues.count)
        narrow_access(r, &m->queues);
    if (m->batch.len && job_batch_name_check(m->batch, why))
        return record_refusal(r, MUSTER_EINVAL, "batch: %s", why);
    if (m->after.len && job_batch_names_check(m->after, why))
        return record_refusal(r, MUSTER_EINVAL, "after: %s", why);
    if (m->source && !m->batch.len && job_batch_names_count(m->after) != 1)
        return record_refusal(r, MUSTER_EINVAL,
                              "source requires batch, or exactly one name in after");
    if (m->position && !m->source)
        return record_refusal(r, MUSTER_EINVAL, "position requires source");
    return m->seal && !m->batch.len ? record_refusal(r, MUSTER_EINVAL, "seal requires batch") : 0;
}

/* Groups, order and unique keys. */
static int take_flow(struct translation *r, const struct msg_submit *m)
{
    struct job_spec *spec = &r->event->submit.asked.spec;
    spec->ordered = (uint32_t)m->ordered;
    spec->skip_parked = (uint32_t)m->skip_parked;
    spec->unique_until = (uint32_t)m->unique_until;
    spec->debounce_ms = m->debounce_ms;
    spec->debounce_max_ms = m->debounce_max_ms;
    r->event->submit.in_order = m->in_order || m->after.len || m->source;
    r->event->submit.job_keys =
        (struct job_keys){m->group_lengths, m->group_keys, m->unique_lengths, m->unique_keys};
    int error = check_keys(r, "group_keys", m->group_lengths, m->group_keys);
    if (!error)
        error = check_keys(r, "unique_keys", m->unique_lengths, m->unique_keys);
    return error ? error : check_conflicts(r, m, r->event->submit.job_keys);
}

static int take_when(struct translation *r, const struct msg_submit *submit)
{
    if (submit->delay_ms && submit->at_ms)
        return record_refusal(r, MUSTER_EINVAL, "use either delay or at, not both");
    if (submit->at_ms > AT_MAX_MS)
        return record_refusal(r, MUSTER_EINVAL, "at: %" PRIu64 " is beyond the year 9999",
                              submit->at_ms);
    r->event->submit.at_ms = submit->at_ms;
    return 0;
}

static int check_template(struct translation *r, const struct msg_submit *submit)
{
    if (submit->number == 0)
        return record_refusal(r, MUSTER_EINVAL, "number: must be at least 1");
    if (submit->group.len)
        return record_refusal(r, MUSTER_EINVAL, "group: this field is reserved; use group_keys");
    int error = check_name(r, "queue", submit->queue);
    return error ? error : check_name(r, "kind", submit->kind);
}

int take_submit(struct translation *r)
{
    const struct msg_submit *submit = &r->msg->submit;
    struct event *event = r->event;
    event->submit.number = submit->number;
    event->submit.confirmed = submit->confirmed;
    event->submit.rows = SLICE_EMPTY;
    event->submit.queue = submit->queue;
    event->submit.kind = submit->kind;
    event->submit.notify = submit->notify != 0;
    event->submit.count = (uint32_t)submit->count;
    event->submit.arg_lengths = submit->arg_lengths;
    event->submit.args = submit->args;
    event->submit.key_lengths = submit->key_lengths;
    event->submit.keys = submit->keys;
    event->submit.temporary_keys = submit->temporary_keys != 0;
    event->submit.key_until = (uint8_t)submit->idempotency_until;
    event->submit.frame = r->frame;
    int error = check_template(r, submit);
    if (!error)
        error = check_queue_access(r, submit->queue);
    if (!error)
        error = parse_submit_options(r, submit, &event->submit.asked);
    if (!error)
        error = take_when(r, submit);
    if (!error)
        error = take_batch_options(r, submit);
    if (!error)
        error = take_flow(r, submit);
    if (!error)
        error = check_keys(r, "keys", submit->key_lengths, submit->keys);
    return error ? error : check_values(r, "args", submit->arg_lengths, submit->args, false);
}

/* ---- RESULTS ---- */

static void take_detail(const struct msg_detail *from, struct detail *to)
{
    *to = (struct detail){
        .code = from->code,
        .message = from->message,
        .log = from->log,
        .log_bytes = from->log_bytes,
        .signal = from->signal,
        .exit_status = from->has & MSG_BIT(detail, exit_status) ? (int16_t)from->exit_status : -1,
        .delay_ms = from->delay_ms,
        .hold = (uint8_t)from->hold,
        .discard = from->discard,
        .handled = from->handled,
        .requeue = from->requeue,
        .failed = from->failed,
        .has_delay = (from->has & MSG_BIT(detail, delay_ms)) != 0};
}

static int take_details(struct translation *r, const struct msg_results *results)
{
    const uint8_t *at = results->details.data;
    struct detail *details = r->translator->details;
    for (uint32_t i = 0; i < results->count; i++) {
        uint32_t len = slice_u32_at(results->detail_lengths, i);
        struct msg_detail detail = {0};
        if (len && wire_decode_detail(slice_of(at, len), &detail))
            return record_refusal(r, MUSTER_EPROTO, "details: the entry for job %u is malformed",
                                  i);
        take_detail(&detail, &details[i]);
        at += len;
    }
    r->event->results.details = details;
    return 0;
}

int take_results(struct translation *r)
{
    const struct msg_results *results = &r->msg->results;
    struct event *event = r->event;
    event->results.hello = results->hello;
    event->results.number = results->number;
    event->results.jobs = (struct job_refs){.count = (uint32_t)results->count,
                                            .first_id = results->first_id,
                                            .ids = results->ids,
                                            .runs = results->runs};
    event->results.outcomes = results->outcomes;
    event->results.result_lengths = results->result_lengths;
    event->results.results = results->results;
    event->results.details = NULL;
    event->results.run_us = results->run_us;
    event->results.frame = r->frame;
    int error = check_values(r, "results", results->result_lengths, results->results, true);
    if (!error && results->detail_lengths.len)
        error = take_details(r, results);
    return error;
}
