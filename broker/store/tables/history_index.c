/* history_index.c: the sorted arrays of the index. */
#include "broker/store/tables/history_index.h"

#include <stdlib.h>
#include <string.h>

#define NEAR_THE_END 16384 /* entries that may be moved to insert a new one */
/* Minimum size of the small array before it is merged into the large one. */
#define YOUNG_MIN 4096

void history_index_init(struct history_index *x)
{
    *x = (struct history_index){0};
}

void history_index_fini(struct history_index *x)
{
    free(x->entries);
    free(x->young);
    history_index_init(x);
}

static int compare(const void *a, const void *b)
{
    const struct history_entry *l = a, *r = b;
    return (l->id > r->id) - (l->id < r->id);
}

/* Most commits end jobs in order, so checking first is cheaper than sorting. */
void history_sort(struct history_entry *entries, size_t count)
{
    for (size_t i = 1; i < count; i++) {
        if (entries[i - 1].id > entries[i].id) {
            qsort(entries, count, sizeof(*entries), compare);
            return;
        }
    }
}

size_t history_place(const struct history_entry *entries, size_t count, uint64_t id)
{
    size_t low = 0, high = count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (entries[middle].id < id)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static int reserve(struct history_entry **entries, size_t *cap, size_t need)
{
    if (need <= *cap)
        return 0;
    size_t wanted = *cap ? *cap : 1024;
    while (wanted < need)
        wanted *= 2;
    struct history_entry *bigger = realloc(*entries, wanted * sizeof(**entries));
    if (!bigger)
        return MUSTER_ENOMEM;
    *entries = bigger;
    *cap = wanted;
    return 0;
}

/* Merges two sorted arrays; `into` has enough space. Starts at the end, so that each entry moves
 * only once. */
static void merge(struct history_entry *into, size_t *count, const struct history_entry *from,
                  size_t more)
{
    size_t i = *count, j = more, k = i + j;
    while (j) {
        if (i && into[i - 1].id > from[j - 1].id)
            into[--k] = into[--i];
        else
            into[--k] = from[--j];
    }
    *count += more;
}

/* Removes entries whose row was deleted. */
static void compact(struct history_entry *entries, size_t *count, uint32_t first)
{
    size_t kept = 0;
    for (size_t i = 0; i < *count; i++)
        if (!history_row_gone(entries[i].row, first))
            entries[kept++] = entries[i];
    *count = kept;
}

static void add_young(struct history_index *x, const struct history_entry *entries, size_t count,
                      uint32_t first)
{
    merge(x->young, &x->young_count, entries, count);
    if (x->young_count > YOUNG_MIN + x->count / 16) {
        compact(x->entries, &x->count, first);
        compact(x->young, &x->young_count, first);
        merge(x->entries, &x->count, x->young, x->young_count);
        x->young_count = 0;
    }
}

static bool goes_to_young(const struct history_index *x, uint64_t id)
{
    return x->count - history_place(x->entries, x->count, id) > NEAR_THE_END;
}

int history_index_reserve(struct history_index *x, const struct history_entry *entries,
                          size_t count)
{
    if (!count)
        return 0;
    int error = reserve(&x->entries, &x->cap, x->count + x->young_count + count);
    if (!error && goes_to_young(x, entries[0].id))
        error = reserve(&x->young, &x->young_cap, x->young_count + count);
    return error;
}

int history_index_add(struct history_index *x, const struct history_entry *entries, size_t count,
                      uint32_t first)
{
    int error = history_index_reserve(x, entries, count);
    if (error || !count)
        return error;
    if (goes_to_young(x, entries[0].id))
        add_young(x, entries, count, first);
    else
        merge(x->entries, &x->count, entries, count);
    x->live += count;
    return 0;
}

void history_index_trimmed(struct history_index *x, uint64_t jobs, uint32_t first)
{
    x->live -= jobs < x->live ? jobs : x->live;
    if (x->count + x->young_count > 1024 + x->live + x->live / 2) {
        compact(x->entries, &x->count, first);
        compact(x->young, &x->young_count, first);
    }
}

static void move(struct history_entry *entries, size_t count, uint64_t id, uint32_t row)
{
    size_t at = history_place(entries, count, id);
    if (at < count && entries[at].id == id)
        entries[at].row = row;
}

void history_index_move(struct history_index *x, uint64_t id, uint32_t row)
{
    move(x->entries, x->count, id, row);
    move(x->young, x->young_count, id, row);
}

static bool find(const struct history_entry *entries, size_t count, uint64_t id, uint32_t first,
                 struct history_entry *ret)
{
    for (size_t i = history_place(entries, count, id); i < count && entries[i].id == id; i++) {
        if (!history_row_gone(entries[i].row, first)) {
            *ret = entries[i];
            return true;
        }
    }
    return false;
}

bool history_index_find(const struct history_index *x, uint64_t id, uint32_t first,
                        struct history_entry *ret)
{
    return find(x->entries, x->count, id, first, ret) ||
           find(x->young, x->young_count, id, first, ret);
}
