/* access.c: patterns of queue names. */
#include "proto/model/access.h"

#include <stdlib.h>

#include "proto/base/text/text.h"

static const struct slice nothing = {NULL, 0};
const struct access access_none = {.patterns = &nothing, .count = 1};

/* One allocation has the slices, then their bytes. */
int access_set(struct access *access, const struct slice *patterns, uint32_t count)
{
    size_t bytes = count * sizeof *patterns;
    for (uint32_t i = 0; i < count; i++)
        bytes += patterns[i].len;
    if (count == 0)
        return 0;
    struct slice *copy = malloc(bytes);
    if (!copy)
        return MUSTER_ENOMEM;
    uint8_t *at = (uint8_t *)(copy + count);
    for (uint32_t i = 0; i < count; i++) {
        memcpy(at, patterns[i].data, patterns[i].len);
        copy[i] = slice_of(at, patterns[i].len);
        at += patterns[i].len;
    }
    access->patterns = copy;
    access->count = count;
    return 0;
}

void access_fini(struct access *access)
{
    if (access->count)
        free((void *)(uintptr_t)access->patterns);
    access->patterns = NULL;
    access->count = 0;
}

bool access_same(const struct access *a, const struct access *b)
{
    if (a->count != b->count)
        return false;
    for (uint32_t i = 0; i < a->count; i++)
        if (!slice_eq(a->patterns[i], b->patterns[i]))
            return false;
    return true;
}

static bool has_star(struct slice pattern)
{
    return pattern.len > 0 && pattern.data[pattern.len - 1] == '*';
}

bool access_pattern_valid(struct slice pattern)
{
    if (has_star(pattern))
        pattern.len--;
    return pattern.len == 0 || name_valid(pattern);
}

static bool covers(struct slice pattern, struct slice queue)
{
    size_t len = pattern.len - 1;
    if (!has_star(pattern))
        return slice_eq(pattern, queue);
    return queue.len >= len && slice_eq(slice_of(pattern.data, len), slice_of(queue.data, len));
}

bool access_covers(const struct access *access, struct slice queue)
{
    if (access_is_whole(access))
        return true;
    for (uint32_t i = 0; i < access->count; i++)
        if (covers(access->patterns[i], queue))
            return true;
    return false;
}

bool access_selects(const struct access *access, struct slice wanted_queue,
                    struct slice wanted_kind, struct slice queue, struct slice kind)
{
    return access_covers(access, queue) && (!wanted_queue.len || slice_eq(wanted_queue, queue)) &&
           (!wanted_kind.len || slice_eq(wanted_kind, kind));
}
