/* sequence.c: remembers the batches, groups and unique keys of withdrawn jobs. */
#include "client/lib/withdraw/sequence.h"

#include <stdlib.h>

#include "client/lib/outbox.h"
#include "proto/model/job_batch_names.h"

#define GAPS_MAX 65536 /* bounds the memory; a further gap counts for all jobs */
#define KEYS_MAX (2 * BATCH_JOBS_MAX)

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

/* Hashes each group key and unique key together with the queue, and returns how many there are. */
static size_t hash_keys(const struct outbox_batch *b, uint64_t ret[KEYS_MAX])
{
    uint64_t queue = hash_bytes(job_option_text(&b->template.options, JOB_OPTION_queue));
    size_t count = 0;
    for (size_t c = OUTBOX_GROUP_KEYS; c <= OUTBOX_UNIQUE_KEYS; c++) {
        struct slice lengths = buf_slice(&b->columns[c].lengths);
        const uint8_t *at = b->columns[c].values.data;
        for (uint32_t i = 0; lengths.len && i < b->count; i++) {
            struct slice key = slice_of(at, slice_u32_at(lengths, i));
            ret[count++] = 31 * queue + hash_bytes(key);
            at += key.len;
        }
    }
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

void sequence_record_gaps(const struct outbox_batch *b, int error)
{
    const struct sequence_gap gap = {.order = b->submit.order, .error = error};
    struct sequence *s = b->template.sequence;
    if (s && s->strict) {
        keep_earlier(&s->for_all, gap);
        return;
    }
    uint64_t hashes[KEYS_MAX];
    size_t count = s ? hash_keys(b, hashes) : 0;
    for (size_t i = 0; i < count; i++)
        keep_earlier(find_or_add_gap(s, hashes[i]), gap);

    /* Members that keep no order share their SUBMIT with those of other sequences. */
    struct slice batch = job_option_text(&b->template.options, JOB_OPTION_batch);
    for (uint32_t i = 0; batch.len && i < b->count; i++)
        if (b->jobs[i].sequence)
            keep_earlier(find_or_add_gap(b->jobs[i].sequence, hash_bytes(batch)), gap);
}

static int error_if_before(const struct sequence_gap *gap, const struct outbox_batch *b)
{
    return gap && gap->order < b->submit.order ? gap->error : 0;
}

int sequence_check(const struct outbox_batch *b)
{
    const struct sequence *s = b->template.sequence;
    if (!s)
        return 0;
    int error = error_if_before(&s->for_all, b);
    if (error || s->gaps.count == 0)
        return error;
    uint64_t hashes[KEYS_MAX + AFTER_NAMES_MAX];
    size_t count = hash_keys(b, hashes);
    struct slice after = job_option_text(&b->template.options, JOB_OPTION_after);
    while (after.len)
        hashes[count++] = hash_bytes(job_batch_names_shift(&after));
    for (size_t i = 0; i < count && !error; i++)
        error = error_if_before(idmap_get(&s->gaps, hashes[i]), b);
    return error;
}
