/* sequence.c: remembers the batches, groups and unique keys of withdrawn jobs. */
#include "client/lib/placement/sequence.h"

#include <stdlib.h>

#include "client/lib/outbox.h"
#include "proto/model/job_batch_names.h"

#define GAPS_MAX 65536 /* bounds the memory; a further gap counts for all jobs */
#define KEYS_MAX 2     /* of a job: its group key and its unique key */

void sequence_init(struct sequence *s, bool strict)
{
    *s = (struct sequence){.strict = strict};
    idmap_init(&s->gaps);
}

void sequence_fini(struct sequence *s)
{
    size_t cursor = 0;
    uint64_t hash;
    for (struct sequence_gap *gap; (gap = idmap_next(&s->gaps, &cursor, &hash));)
        free(gap);
    idmap_fini(&s->gaps);
}

/* Hashes the job's keys together with its queue, and returns how many it has. */
static size_t hash_keys(const struct outbox_batch *b, uint32_t index, uint64_t ret[KEYS_MAX])
{
    uint64_t queue = hash_bytes(job_option_text(&b->template.options, JOB_OPTION_queue));
    size_t count = 0;
    for (size_t c = OUTBOX_GROUP_KEYS; c <= OUTBOX_UNIQUE_KEYS; c++)
        if (b->columns[c].lengths.len)
            ret[count++] = 31 * queue + hash_bytes(outbox_value(&b->columns[c], index));
    return count;
}

static struct sequence_gap *find_or_add_gap(struct sequence *s, uint64_t hash)
{
    struct sequence_gap *gap = idmap_get(&s->gaps, hash);
    if (gap)
        return gap;
    gap = s->gaps.count < GAPS_MAX ? calloc(1, sizeof *gap) : NULL;
    if (gap && !idmap_put(&s->gaps, hash, gap))
        return gap;
    free(gap);
    return &s->for_all;
}

static void keep_earlier(struct sequence_gap *gap, struct sequence_gap other)
{
    if (!gap->error || other.order < gap->order)
        *gap = other;
}

static void record_gap(const struct outbox_batch *b, uint32_t index, int error)
{
    const struct sequence_gap gap = {.order = b->submit.order, .error = error};
    struct sequence *s = b->jobs[index].sequence;
    if (s->strict) {
        keep_earlier(&s->for_all, gap);
        return;
    }
    uint64_t hashes[KEYS_MAX + 1];
    size_t count = b->template.in_order ? hash_keys(b, index, hashes) : 0;
    struct slice batch = job_option_text(&b->template.options, JOB_OPTION_batch);
    if (batch.len)
        hashes[count++] = hash_bytes(batch);
    for (size_t i = 0; i < count; i++)
        keep_earlier(find_or_add_gap(s, hashes[i]), gap);
}

void sequence_record_gaps(const struct outbox_batch *b, int error)
{
    for (uint32_t i = 0; i < b->count; i++)
        if (b->jobs[i].sequence)
            record_gap(b, i, error);
}

static int error_unless_later(const struct sequence_gap *gap, const struct outbox_batch *b)
{
    return gap && gap->order <= b->submit.order ? gap->error : 0;
}

/* Returns the error of a withdrawn job that this one must follow, or 0. */
static int check_job(const struct outbox_batch *b, uint32_t index)
{
    const struct sequence *s = b->jobs[index].sequence;
    int error = error_unless_later(&s->for_all, b);
    if (error || s->gaps.count == 0)
        return error;
    uint64_t hashes[KEYS_MAX + AFTER_NAMES_MAX];
    size_t count = hash_keys(b, index, hashes);
    struct slice after = job_option_text(&b->template.options, JOB_OPTION_after);
    while (after.len)
        hashes[count++] = hash_bytes(job_batch_names_shift(&after));
    for (size_t i = 0; i < count && !error; i++)
        error = error_unless_later(idmap_get(&s->gaps, hashes[i]), b);
    return error;
}

uint32_t sequence_mark_followers(const struct outbox_batch *b, bool ret[BATCH_JOBS_MAX],
                                 int *ret_error)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < b->count; i++) {
        int error = b->jobs[i].sequence ? check_job(b, i) : 0;
        ret[i] = error != 0;
        if (!error)
            continue;
        record_gap(b, i, error);
        *ret_error = error;
        count++;
    }
    return count;
}
