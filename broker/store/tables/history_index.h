/* history_index.h: finds finished jobs by id, with 16 bytes per job. Jobs finish roughly in the
 * order of their ids, so most new entries belong near the end. The others are collected in a small
 * second array, until it is worth merging it into the large one. */
#ifndef BROKER_STORE_TABLES_HISTORY_INDEX_H
#define BROKER_STORE_TABLES_HISTORY_INDEX_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/err.h"

struct history_entry {
    uint64_t id;
    uint32_t row;   /* lower half of its number */
    uint16_t place; /* its index in the row before any job was erased; UINT16_MAX: or higher */
    uint16_t label; /* see history_labels.h; 0: not known */
};

struct history_index {
    struct history_entry *entries; /* by rising id */
    size_t count, cap;
    struct history_entry *young; /* by rising id */
    size_t young_count, young_cap;
    uint64_t live; /* entries whose row still exists */
};

void history_index_init(struct history_index *x);
void history_index_fini(struct history_index *x);
/* Returns 0 if adding these entries next cannot fail; otherwise MUSTER_ENOMEM. */
int history_index_reserve(struct history_index *x, const struct history_entry *entries,
                          size_t count) MUSTER_MUSTCHECK;
/* Adds entries that are sorted by id, and drops existing ones that it comes across if their row is
 * before `first` (lower half of a row number). Returns 0, or MUSTER_ENOMEM if nothing was added. */
int history_index_add(struct history_index *x, const struct history_entry *entries, size_t count,
                      uint32_t first) MUSTER_MUSTCHECK;
/* Call when the rows of `jobs` entries were deleted. */
void history_index_trimmed(struct history_index *x, uint64_t jobs, uint32_t first);
/* Changes the row of an entry. With one before `first`, the entry counts as deleted. */
void history_index_move(struct history_index *x, uint64_t id, uint32_t row);
/* Finds the entry of a job whose row still exists; false if there is none. */
bool history_index_find(const struct history_index *x, uint64_t id, uint32_t first,
                        struct history_entry *ret);
void history_sort(struct history_entry *entries, size_t count);
/* Returns the index of the first entry with an id >= `id`; entries are sorted. */
size_t history_place(const struct history_entry *entries, size_t count, uint64_t id);
/* Whether `row` is before `first`; both may wrap around. */
static inline bool history_row_gone(uint32_t row, uint32_t first)
{
    return (int32_t)(row - first) < 0;
}

#endif
