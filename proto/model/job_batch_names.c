/* job_batch_names.c: parses and checks the names of job batches, and explains why a job batch
 * refuses a job. */
#include "proto/model/job_batch_names.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#define SHOWN(text)                                                                                \
    (int)((text).len < JOB_BATCH_SHOWN_BYTES ? (text).len : JOB_BATCH_SHOWN_BYTES), (text).data

struct slice job_batch_names_shift(struct slice *names)
{
    const uint8_t *comma = names->len ? memchr(names->data, ',', names->len) : NULL;
    struct slice first = slice_of(names->data, comma ? (size_t)(comma - names->data) : names->len);
    *names = comma ? slice_of(comma + 1, names->len - first.len - 1) : SLICE_EMPTY;
    return first;
}

uint32_t job_batch_names_count(struct slice names)
{
    uint32_t count = 0;
    for (; names.len; count++)
        (void)job_batch_names_shift(&names);
    return count;
}

bool job_batch_names_contain(struct slice names, struct slice name)
{
    while (names.len)
        if (slice_eq(job_batch_names_shift(&names), name))
            return true;
    return false;
}

__attribute__((format(printf, 3, 4))) static int format_error(char *why, int error,
                                                              const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(why, JOB_BATCH_WHY_SIZE, format, args);
    va_end(args);
    return error;
}

/* Matches only IDs of the years 2022 to 2057, written exactly as muster prints them, so that no
 * word or date is taken for one. */
static bool is_job_id(struct slice name)
{
    char text[JOB_ID_TEXT_BYTES];
    uint64_t id;
    if (name.len != sizeof text - 1 || name.data[0] < '6' || name.data[0] > '9')
        return false;
    (void)snprintf(text, sizeof text, "%.*s", SLICE_FMT(name));
    if (job_id_parse(text, &id))
        return false;
    job_id_format(id, text);
    return slice_is(name, text);
}

int job_batch_name_check(struct slice name, char why[JOB_BATCH_WHY_SIZE])
{
    if (!name.len)
        return format_error(why, MUSTER_EINVAL, "a name must not be empty");
    if (!name_valid(name))
        return format_error(why, MUSTER_EINVAL, "\"%.*s\" is not a valid name: use " NAME_RULE,
                            SHOWN(name));
    if (is_job_id(name))
        return format_error(
            why, MUSTER_EINVAL,
            "%.*s is a job ID, but jobs can only wait for batches: add the first job to a batch, "
            "such as order-17/pay, and use that name in the next job's \"after\"",
            SHOWN(name));
    return 0;
}

int job_batch_names_check(struct slice names, char why[JOB_BATCH_WHY_SIZE])
{
    if (!names.len || names.data[names.len - 1] == ',')
        return job_batch_name_check(SLICE_EMPTY, why);
    for (unsigned count = 0; names.len; count++) {
        if (count == AFTER_NAMES_MAX)
            return format_error(why, MUSTER_EINVAL, AFTER_TOO_MANY);
        struct slice name = job_batch_names_shift(&names);
        if (job_batch_name_check(name, why))
            return MUSTER_EINVAL;
        if (job_batch_names_contain(names, name))
            return format_error(why, MUSTER_EINVAL, "%.*s is listed twice", SHOWN(name));
    }
    return 0;
}

static int explain_too_few_members(struct slice after, uint64_t expect, char *why)
{
    const char *which = job_batch_names_count(after) > 1 ? "one of the batches" : "batch";
    if (expect > 1)
        return format_error(why, MUSTER_EEXPECT,
                            "%s %.*s has fewer than the expected %" PRIu64
                            " members; submit the missing ones first",
                            which, SHOWN(after), expect);
    return format_error(why, MUSTER_EEXPECT,
                        "%s %.*s has no members; check the name and submit its jobs first, or set "
                        "expect to 0 if it may be empty",
                        which, SHOWN(after));
}

int job_batch_explain_refusal(enum submit_outcome outcome, struct slice batch, struct slice after,
                              uint64_t expect, char why[JOB_BATCH_WHY_SIZE])
{
    struct slice named = batch.len ? batch : after;
    switch (outcome) {
    case SUBMIT_BATCH_ENDED:
        return format_error(why, MUSTER_EBATCH_ENDED,
                            "batch %.*s has ended and accepts no more members; use a new name, "
                            "such as one that includes the date",
                            SHOWN(named));
    case SUBMIT_TOO_FEW_MEMBERS:
        return explain_too_few_members(after, expect, why);
    case SUBMIT_BATCH_CYCLE:
        return format_error(why, MUSTER_EBATCH_CYCLE,
                            "a job is already waiting for batch %.*s, so its new members can wait "
                            "only for completed or newer batches; put this job into a new batch",
                            SHOWN(named));
    case SUBMIT_BATCH_CONFLICT:
        return format_error(why, MUSTER_EBATCH_CONFLICT,
                            "batch %.*s was created from different input; use a new name",
                            SHOWN(named));
    case SUBMIT_DENIED:
        return format_error(why, MUSTER_EDENIED,
                            "one of the job's batches belongs to a queue that you have no access "
                            "to; use different batch names");
    default:
        return 0;
    }
}
