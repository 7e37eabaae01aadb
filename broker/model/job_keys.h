/* job_keys.h: the group and the unique key of each job of a SUBMIT. All other options are the same
 * for the whole message. */
#ifndef BROKER_MODEL_JOB_KEYS_H
#define BROKER_MODEL_JOB_KEYS_H

#include "broker/model/job_spec.h"
#include "proto/base/text/text.h"

struct job_keys {
    struct slice group_lengths, group_keys;   /* COL32 and bytes; empty: no job has a group */
    struct slice unique_lengths, unique_keys; /* COL32 and bytes; empty: no unique keys */
};

static inline bool job_keys_exist(const struct job_keys *keys)
{
    return keys->group_lengths.len || keys->unique_lengths.len;
}

/* Removes the first value from a column and returns it. An absent column has empty values. */
static inline struct slice column_shift(struct slice *lengths, struct slice *bytes)
{
    if (!lengths->len)
        return SLICE_EMPTY;
    struct slice first = slice_of(bytes->data, slice_u32_at(*lengths, 0));
    *lengths = slice_of(lengths->data + 4, lengths->len - 4);
    if (first.len)
        *bytes = slice_of(bytes->data + first.len, bytes->len - first.len);
    return first;
}

/* Removes the first job's keys from `rest`, and returns that job's spec, which borrows from both
 * arguments. A unique key is also the group of a job that has none, so that two runs for one key
 * never overlap. */
static inline struct job_spec job_keys_pop_into_spec(struct job_keys *rest,
                                                     const struct job_spec *shared)
{
    struct job_spec spec = *shared;
    spec.group_key = column_shift(&rest->group_lengths, &rest->group_keys);
    spec.unique_key = column_shift(&rest->unique_lengths, &rest->unique_keys);
    if (spec.unique_key.len && !spec.group_key.len) {
        spec.group_key = spec.unique_key;
        spec.ordered = spec.skip_parked = 1;
    }
    return spec;
}

/* Whether the job's group is only the one that job_keys_pop_into_spec() derives from its unique
 * key. */
static inline bool job_group_is_unique_key(const struct job_spec *spec)
{
    return spec->ordered && spec->skip_parked && spec->unique_key.len &&
           slice_eq(spec->group_key, spec->unique_key);
}

#define HANDLER_GROUP_PREFIX "cancelled/"
#define HANDLER_GROUP_BYTES  (sizeof HANDLER_GROUP_PREFIX - 1 + JOB_ID_TEXT_BYTES)

/* Names the ordered group in which a failure handler waits behind the cancelled run of job `id`. */
static inline struct slice handler_group_name(uint64_t id, char out[HANDLER_GROUP_BYTES])
{
    memcpy(out, HANDLER_GROUP_PREFIX, sizeof HANDLER_GROUP_PREFIX);
    job_id_format(id, out + strlen(out));
    return slice_str(out);
}

#endif
