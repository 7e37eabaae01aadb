/* translate_options.c: checks and copies the job options that SUBMIT, SCHEDULE and DEFAULTS_SET
 * have in common. */
#include <inttypes.h>

#include "broker/run/in/translate_parts.h"
#include "proto/model/traceparent.h"
#include "proto/wire/option_fields.h"

/* Where each option is in struct job_request. `bytes` is 0 for options that are not in it. */
static const struct {
    size_t at, bytes;
} members[JOB_OPTIONS] = {
#define MEMBER(member)                                                                             \
    {                                                                                              \
        offsetof(struct job_request, member), sizeof(((struct job_request *)0)->member)            \
    }
#define IN_KEPT(KIND, member) MEMBER(spec.member)
#define IN_ALONE              IN_KEPT
#define IN_BOTH(KIND, member) IN_##KIND(member)
#define IN_NUMBER(member)     MEMBER(member)
#define IN_DURATION(member)   MEMBER(member)
#define IN_NAME(member)                                                                            \
    {                                                                                              \
        0                                                                                          \
    }
#define IN_SUBMIT(KIND, member) IN_NAME(member)
#define JOB_OPTION(key, flag, KIND, member, place, ...)                                            \
    [JOB_OPTION_##key] = IN_##place(KIND, member),
#include "proto/model/job_options.def"
};

/* A message from which job options are read. */
struct option_source {
    const void *message;
    uint64_t has, no_default; /* bits of the message's fields */
    size_t places;            /* offset of this message's job_option_place in job_option_row */
};

static int parse_number_option(struct translation *r, enum job_option option, uint64_t value,
                               void *ret)
{
    const struct job_option_row *row = &job_option_rows[option];
    uint32_t small = (uint32_t)value;
    if (value < row->least)
        return record_refusal(r, MUSTER_EINVAL, "%s: must be at least %" PRIu64 "%s", row->key,
                              row->least, row->kind == JOB_OPTION_IS_DURATION ? " ms" : "");
    if (members[option].bytes == sizeof small)
        memcpy(ret, &small, sizeof small);
    else
        memcpy(ret, &value, sizeof value);
    return 0;
}

static int parse_traceparent(struct translation *r, enum job_option option,
                             const struct slice *from, void *ret)
{
    const char *fault = from->len ? traceparent_check(*from) : NULL;
    memcpy(ret, from, sizeof *from);
    return fault ? record_refusal(r, MUSTER_EINVAL, "%s: %s", job_option_rows[option].key, fault)
                 : 0;
}

static int parse_failure_handler(struct translation *r, enum job_option option,
                                 const struct slice *from, void *ret)
{
    memcpy(ret, from, sizeof *from);
    return from->len ? check_name(r, job_option_rows[option].key, *from) : 0;
}

/* Reads the four consecutive fields of a backoff; `first` is the bit of the first one in `has`.
 * Absent fields keep their values in *ret. */
static void parse_backoff(const uint64_t *from, uint64_t has, uint64_t first, struct backoff *ret)
{
    ret->kind = (uint8_t)from[0];
    if (has & first << 1)
        ret->base_ms = from[1];
    if (has & first << 2)
        ret->cap_ms = from[2];
    if (has & first << 3)
        ret->jitter_permille = (uint16_t)from[3];
}

/* Returns the bits of the option's fields in the message. A backoff has four. */
static uint64_t option_field_bits(enum job_option option, const struct job_option_place *place)
{
    return job_option_rows[option].kind == JOB_OPTION_IS_BACKOFF ? place->bit * 0xf : place->bit;
}

static int parse_option(struct translation *r, enum job_option option,
                        const struct option_source *a, struct job_request *ret)
{
    const struct job_option_place *place =
        (const void *)((const char *)&job_option_rows[option] + a->places);
    const void *from = (const char *)a->message + place->at;
    void *to = (char *)ret + members[option].at;
    uint64_t bits = members[option].bytes ? option_field_bits(option, place) : 0;
    if (a->no_default & bits || (a->has & bits && job_option_is_given(option, from, true)))
        ret->said |= JOB_OPTION_BIT(option);
    if (!(a->has & bits))
        return 0;
    switch (job_option_rows[option].kind) {
    case JOB_OPTION_IS_NUMBER:
    case JOB_OPTION_IS_DURATION:
    case JOB_OPTION_IS_FLAG:
        return parse_number_option(r, option, *(const uint64_t *)from, to);
    case JOB_OPTION_IS_META:
        memcpy(to, from, members[option].bytes);
        break;
    case JOB_OPTION_IS_HANDLER:
        return parse_failure_handler(r, option, from, to);
    case JOB_OPTION_IS_TRACE:
        return parse_traceparent(r, option, from, to);
    case JOB_OPTION_IS_BACKOFF:
        parse_backoff(from, a->has, place->bit, to);
        break;
    case JOB_OPTION_IS_NAME:
    case JOB_OPTION_IS_TIME:
    case JOB_OPTION_IS_UNTIL:
    case JOB_OPTION_IS_KEY_UNTIL:
    case JOB_OPTION_IS_KEY:
    case JOB_OPTION_IS_RUN_IF:
    case JOB_OPTION_IS_BATCH:
    case JOB_OPTION_IS_BATCHES:
        break; /* the code for each message handles these */
    }
    return 0;
}

static int parse_options(struct translation *r, const struct option_source *a,
                         struct job_request *ret)
{
    int error = 0;
    *ret = job_request_empty();
    for (enum job_option i = 0; i < JOB_OPTIONS && !error; i++)
        error = parse_option(r, i, a, ret);
    return error;
}

int parse_submit_options(struct translation *r, const struct msg_submit *m, struct job_request *ret)
{
    bool usual = m->priority == PRIORITY_DEFAULT; /* the protocol counts it as absent */
    uint64_t has = usual ? m->has & ~MSG_BIT(submit, priority) : m->has;
    return parse_options(
        r, &(struct option_source){m, has, m->no_default, offsetof(struct job_option_row, submit)},
        ret);
}

int parse_schedule_options(struct translation *r, const struct msg_schedule *m,
                           struct job_request *ret)
{
    return parse_options(r,
                         &(struct option_source){m, m->has, m->no_default,
                                                 offsetof(struct job_option_row, schedule)},
                         ret);
}

/* ---- defaults ---- */

static uint32_t fields_to_option_bits(uint64_t fields)
{
    uint32_t options = 0;
    for (enum job_option i = 0; i < JOB_OPTIONS; i++)
        if (fields & option_field_bits(i, &job_option_rows[i].defaults))
            options |= JOB_OPTION_BIT(i);
    return options;
}

int translate_defaults_set(struct translation *r)
{
    const struct msg_defaults_set *m = &r->msg->defaults_set;
    struct defaults *set = &r->event->defaults.set;
    bool of_kind = m->kind.len > 0;
    const char *what = of_kind ? "kind" : "queue";
    struct slice name = of_kind ? m->kind : m->queue;
    set_audit_text(r, "%s defaults %s=%.*s", m->unset ? "unset" : "set", what, SLICE_FMT(name));
    if (m->kind.len && m->queue.len)
        return record_refusal(r, MUSTER_EINVAL, "use either kind or queue, not both");
    int error = check_name(r, what, name);
    /* Every field that is present counts, even with the built-in value, because a kind's default
     * overrides the queue's. */
    struct option_source a = {m, m->has, m->has, offsetof(struct job_option_row, defaults)};
    if (!error)
        error = parse_options(r, &a, &set->asked);
    set->name = name;
    set->of_kind = of_kind;
    r->event->defaults.unset = fields_to_option_bits(m->unset);
    if (!error && !set->asked.said && !r->event->defaults.unset)
        error = record_refusal(r, MUSTER_EINVAL, "nothing to set or unset");
    return error;
}
