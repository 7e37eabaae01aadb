/* strs_at.h: one entry of an array of strings in a message. The programs only iterate. */
#ifndef TESTS_LIB_STRS_AT_H
#define TESTS_LIB_STRS_AT_H

#include "proto/wire/wire.h"

/* Empty if it does not exist. */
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
