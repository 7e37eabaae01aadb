/* option_fields.c: the table, and the rules for `none`. */
#include "proto/wire/option_fields.h"

#include "proto/model/backoff.h"
#include "proto/wire/msg.h"

#define PLACE(message, member)                                                                     \
    {                                                                                              \
        offsetof(struct msg_##message, member), MSG_BIT(message, member)                           \
    }

#define NAME_AT(message, member)     PLACE(message, member)
#define NUMBER_AT(message, member)   PLACE(message, member)
#define DURATION_AT(message, member) PLACE(message, member)
#define TIME_AT(message, member)     PLACE(message, member)
#define BACKOFF_AT(message, member)  PLACE(message, member##_kind)
#define KEY_AT(message, member)      PLACE(message, keys)
#define META_AT(message, member)     PLACE(message, member)
#define TRACE_AT(message, member)    PLACE(message, member)

#define SCHEDULE_KEPT(KIND, member) KIND##_AT(schedule, member)
#define SCHEDULE_BOTH(KIND, member) KIND##_AT(schedule, member)
#define SCHEDULE_SUBMIT(KIND, member)                                                              \
    {                                                                                              \
        0                                                                                          \
    }
#define SCHEDULE_ALONE SCHEDULE_SUBMIT

/* Options that differ from job to job have no default, and neither has the queue, since queues have
 * defaults themselves. */
#define NOWHERE                                                                                    \
    {                                                                                              \
        0                                                                                          \
    }
#define NAME_DEFAULTED(member)        NOWHERE
#define NUMBER_DEFAULTED(member)      NUMBER_AT(defaults_set, member)
#define DURATION_DEFAULTED(member)    DURATION_AT(defaults_set, member)
#define BACKOFF_DEFAULTED(member)     BACKOFF_AT(defaults_set, member)
#define META_DEFAULTED(member)        META_AT(defaults_set, member)
#define DEFAULTS_KEPT(KIND, member)   KIND##_DEFAULTED(member)
#define DEFAULTS_BOTH(KIND, member)   KIND##_DEFAULTED(member)
#define DEFAULTS_SUBMIT(KIND, member) NOWHERE
#define DEFAULTS_ALONE(KIND, member)  NOWHERE

const struct job_option_row job_option_rows[JOB_OPTIONS] = {
#define JOB_OPTION(key, flag, KIND, member, place, unsaid, least, most, argument, about)           \
    [JOB_OPTION_##key] = {#key,                                                                    \
                          JOB_OPTION_IS_##KIND,                                                    \
                          unsaid,                                                                  \
                          least,                                                                   \
                          most,                                                                    \
                          KIND##_AT(submit, member),                                               \
                          SCHEDULE_##place(KIND, member),                                          \
                          DEFAULTS_##place(KIND, member)},
#include "proto/model/job_options.def"
};

enum job_option job_option_of(struct slice key)
{
    unsigned i = 0;
    while (i < JOB_OPTIONS && !slice_is(key, job_option_rows[i].key))
        i++;
    return (enum job_option)i;
}

/* For names that people choose, muster has no value of its own. */
static bool is_name(const struct job_option_row *row)
{
    return row->kind == JOB_OPTION_IS_NAME || row->kind == JOB_OPTION_IS_KEY;
}

bool job_option_is_none(enum job_option option, struct slice text)
{
    const struct job_option_row *row = &job_option_rows[option];
    return !is_name(row) && row->kind != JOB_OPTION_IS_META && slice_is(text, "none");
}

bool job_option_is_own(enum job_option option, uint64_t value)
{
    const struct job_option_row *row = &job_option_rows[option];
    return !is_name(row) && value == row->unsaid;
}

void job_option_put_backoff(struct msg_submit *ret, const struct backoff *b)
{
    ret->backoff_kind = b->kind;
    ret->backoff_base_ms = b->base_ms;
    ret->backoff_cap_ms = b->cap_ms;
    ret->backoff_jitter_permille = b->jitter_permille;
    ret->has |= MSG_BIT(submit, backoff_kind) | MSG_BIT(submit, backoff_base_ms) |
                MSG_BIT(submit, backoff_cap_ms) | MSG_BIT(submit, backoff_jitter_permille);
}
