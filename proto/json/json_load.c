/* json_load.c: runs jansson's parser so that it never sees an allocation fail. If one did, it would
 * drop a character of a string and carry on, call the text wrong, or abort. So the allocator leaves
 * the parser with longjmp(), and what the parser still holds is freed here. */
#include <setjmp.h>
#include <stdlib.h>
#include <string.h>

#include "proto/json/json.h"

struct parser {
    jmp_buf back;
    struct buf log; /* each pointer when it is allocated, and again when it is freed */
};

static _Thread_local struct parser *parser; /* NULL: this thread is not parsing */

static void *tracked_malloc(size_t size)
{
    void *memory = malloc(size);
    if (parser && (!memory || buf_append(&parser->log, &memory, sizeof memory) != 0)) {
        free(memory);
        longjmp(parser->back, 1);
    }
    return memory;
}

/* A freed pointer is logged a second time instead of being removed. Searching the log would take
 * quadratic time when the parser frees a large tree. */
static void tracked_free(void *memory)
{
    if (parser && buf_append(&parser->log, &memory, sizeof memory) != 0)
        longjmp(parser->back, 1);
    free(memory);
}

static int compare_pointers(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(void *));
}

/* Frees what the parser still holds: the pointers that are in the log an odd number of times. */
static void free_leaked_allocations(struct buf *log)
{
    void **pointers = (void **)(void *)log->data;
    size_t count = log->len / sizeof *pointers;
    if (count)
        qsort(log->data, count, sizeof *pointers, compare_pointers);
    for (size_t i = 0; i < count; i++) {
        if (i + 1 < count && pointers[i] == pointers[i + 1])
            i++;
        else
            free(pointers[i]);
    }
}

/* Runs before main(), when there are no threads yet. libmuster does not contain this file, so the
 * jansson of its users is not affected. */
__attribute__((constructor)) static void install_allocator(void)
{
    json_set_alloc_funcs(tracked_malloc, tracked_free);
}

static int parse_catching_out_of_memory(struct slice text, size_t flags, json_t **ret)
{
    if (setjmp(parser->back) != 0)
        return MUSTER_ENOMEM;
    *ret = json_loadb((const char *)text.data, text.len, flags, NULL);
    return *ret ? 0 : MUSTER_EINVAL;
}

int json_load(struct slice text, size_t flags, json_t **ret)
{
    struct parser p;
    buf_init(&p.log, SIZE_MAX);
    *ret = NULL;
    parser = &p;
    int error = parse_catching_out_of_memory(text, flags, ret);
    parser = NULL;
    if (error == MUSTER_ENOMEM)
        free_leaked_allocations(&p.log);
    buf_fini(&p.log);
    return error;
}
