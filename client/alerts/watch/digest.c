/* digest.c: groups events by their names, code and normalized message. */
#include "client/alerts/watch/digest.h"

#include "proto/base/compare.h"
#include "proto/base/map.h"
#include "proto/base/text/error_normalize.h"

#define ERROR_MAX 1024 /* bytes of a message that tell groups apart */

static uint64_t hash_combine(uint64_t hash, struct slice text)
{
    uint8_t both[16];
    column_put_u64(both, 0, hash);
    column_put_u64(both, 1, hash_bytes(text));
    return hash_bytes(slice_of(both, sizeof both));
}

uint64_t group_hash_of_names(const struct message_group *g, uint64_t seed)
{
    return hash_combine(hash_combine(hash_combine(seed, g->queue), g->kind), g->name);
}

bool group_copy(struct message_group *ret, const struct message_group *from)
{
    struct slice *texts[] = {&ret->queue, &ret->kind,  &ret->name,
                             &ret->code,  &ret->error, &ret->args};
    bool whole = true;
    *ret = *from;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        *texts[i] = slice_copy(*texts[i]);
        whole = whole && texts[i]->data;
    }
    if (!whole)
        group_free(ret);
    return whole;
}

void group_free(struct message_group *g)
{
    const struct slice texts[] = {g->queue, g->kind, g->name, g->code, g->error, g->args};
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        slice_free_copy(texts[i]);
}

static uint64_t group_hash_with_error(const struct message_group *g)
{
    char text[ERROR_MAX];
    struct slice error = slice_of(g->error.data, min_u64(g->error.len, ERROR_MAX));
    return hash_combine(hash_combine(group_hash_of_names(g, 0), g->code),
                        slice_of(text, error_normalize(error, text).len));
}

/* Frees the place of the rarest group that a message would not show, and returns its index. This is
 * the Space-Saving algorithm, with which a frequent error gets a place however late it appears. */
static size_t evict_rarest_group(struct digest *d)
{
    size_t rarest = MESSAGE_GROUPS;
    for (size_t i = rarest; i < DIGEST_GROUPS; i++)
        if (d->tallies[i].at_most < d->tallies[rarest].at_most)
            rarest = i;
    if (d->replaced < d->tallies[rarest].at_most)
        d->replaced = d->tallies[rarest].at_most;
    group_free(&d->groups[rarest]);
    return rarest;
}

/* Counts events for a group, and moves it ahead of smaller ones. */
static void add_count_and_reorder(struct digest *d, size_t i, uint64_t count)
{
    struct message_group group = d->groups[i];
    struct tally tally = d->tallies[i];
    group.count += count;
    tally.at_most += count;
    for (; i && d->groups[i - 1].count < group.count; i--) {
        d->groups[i] = d->groups[i - 1];
        d->tallies[i] = d->tallies[i - 1];
    }
    d->groups[i] = group;
    d->tallies[i] = tally;
}

void digest_add(struct digest *d, const struct message_group *example, uint64_t at_ms)
{
    uint64_t key = group_hash_with_error(example);
    size_t i = 0;
    d->first_ms = d->count && d->first_ms < at_ms ? d->first_ms : at_ms;
    d->count += example->count;
    d->identity += hash_combine(group_hash_of_names(example, at_ms) + example->job, SLICE_EMPTY);
    while (i < d->group_count && d->tallies[i].key != key)
        i++;
    if (i == d->group_count) {
        struct message_group copy;
        if (!group_copy(&copy, example))
            return;
        i = i < DIGEST_GROUPS ? d->group_count++ : evict_rarest_group(d);
        copy.count = 0;
        d->groups[i] = copy;
        d->tallies[i] = (struct tally){key, d->replaced};
    }
    add_count_and_reorder(d, i, example->count);
}

void digest_clear(struct digest *d)
{
    while (d->group_count)
        group_free(&d->groups[--d->group_count]);
    d->count = d->identity = d->replaced = 0;
}
