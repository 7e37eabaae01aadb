/* strs_at.h: indexes an array of strings in a message. Only tests need this; the programs
 * iterate. */
#ifndef TESTS_LIB_STRS_AT_H
#define TESTS_LIB_STRS_AT_H

#include "proto/wire/wire.h"

/* Returns the entry at `index`, or an empty slice if there is none. */
static inline struct slice strs_at(const struct strs *strs, uint32_t index)
{
    size_t cursor = 0;
    struct slice entry = SLICE_EMPTY;
    for (uint32_t i = 0; i <= index; i++)
        if (!strs_next(strs, &cursor, &entry))
            return SLICE_EMPTY;
    return entry;
}

#endif
