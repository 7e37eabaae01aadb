/* sweep.c: decides which call fails, and stands between our code and libc's allocator. */
#include "tests/lib/sweep.h"

#include <errno.h>
#include <execinfo.h>
#include <stdlib.h>

#include "proto/base/err.h"
#include "proto/base/map.h"

#define STACK_DEPTH 8
#define CALLS_MAX   4096 /* only so many calls of a round are tried as the first to fail */

static struct sweep *_Atomic armed;

static bool record_stack_if_new(unsigned kind)
{
    static struct idmap tried; /* hashes of stacks */
    void *frames[STACK_DEPTH];
    size_t depth = (size_t)backtrace(frames, STACK_DEPTH);
    uint64_t hash = hash_bytes(slice_of(frames, depth * sizeof frames[0])) + kind;
    struct sweep *s = sweep_arm(NULL);
    bool is_new = !idmap_get(&tried, hash) && idmap_put(&tried, hash, &tried) == 0;
    sweep_arm(s);
    return is_new;
}

static bool is_thread_spared(const struct sweep *s)
{
    return pthread_equal(s->spared[0], pthread_self()) ||
           pthread_equal(s->spared[1], pthread_self());
}

bool sweep_should_fail(void)
{
    struct sweep *s = armed;
    if (!s || is_thread_spared(s))
        return false;
    uint32_t call = ++s->calls;
    if (s->round == 1) {
        if (s->new_stacks_only && call <= CALLS_MAX && record_stack_if_new(s->kind))
            s->chosen[s->chosen_count++] = call;
        return false;
    }
    if (s->lasting ? call < s->failing : call != s->failing)
        return false;
    s->failed = true;
    errno = ENOMEM;
    return true;
}

struct sweep *sweep_arm(struct sweep *s)
{
    return atomic_exchange(&armed, s);
}

bool sweep_next(struct sweep *s)
{
    if (s->round == 0) {
        s->new_stacks_only = s->new_stacks_only && !getenv("MUSTER_EVERY_CALL");
        s->chosen = s->new_stacks_only ? malloc(CALLS_MAX * sizeof *s->chosen) : NULL;
        s->round = 1;
        return true;
    }
    if (s->round == 1 && !s->chosen)
        s->chosen_count = s->calls < CALLS_MAX ? s->calls : CALLS_MAX;
    uint32_t index = (s->round - 1) / 2;
    if (index == s->chosen_count) {
        free(s->chosen);
        return false;
    }
    s->failing = s->chosen ? s->chosen[index] : index + 1;
    s->lasting = s->round % 2 == 0;
    s->failed = false;
    s->calls = 0;
    s->round++;
    return true;
}

SWEEP_WRAP(void *, malloc, (size_t size), (size), true, NULL)
SWEEP_WRAP(void *, calloc, (size_t count, size_t size), (count, size), true, NULL)
SWEEP_WRAP(void *, realloc, (void *old, size_t size), (old, size), true, NULL)
SWEEP_WRAP(char *, strdup, (const char *text), (text), true, NULL)

/* A map allocates only when it grows, but any insertion of a new key could be the one, so each can
 * be made to fail. */
SWEEP_WRAP(int, idmap_put, (struct idmap * m, uint64_t key, void *value), (m, key, value),
           !idmap_get(m, key), MUSTER_ENOMEM)
SWEEP_WRAP(int, strmap_put, (struct strmap * m, struct slice key, void *value), (m, key, value),
           !strmap_get(m, key), MUSTER_ENOMEM)
