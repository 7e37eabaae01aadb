/* slice.c: copies of slices in memory of their own. */
#include "proto/base/slice.h"

struct slice slice_copy(struct slice text)
{
    uint8_t *copy = malloc(text.len + 1);
    if (!copy)
        return SLICE_EMPTY;
    if (text.len)
        memcpy(copy, text.data, text.len);
    copy[text.len] = 0;
    return slice_of(copy, text.len);
}

void slice_free_copy(struct slice text)
{
    free((void *)(uintptr_t)text.data);
}
