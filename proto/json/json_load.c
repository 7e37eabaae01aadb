/* json_load.c: runs jansson's parser so that it never sees an allocation fail. If one did, it would
 * drop a character of a string and carry on, call the text wrong, or abort. So the allocator leaves
 * the parser with longjmp(), and what the parser still holds is freed here. */
#include <setjmp.h>
#include <stdlib.h>

#include "proto/json/json.h"

struct parser {
    jmp_buf back;
    struct buf held; /* pointers that jansson has not freed */
};

static _Thread_local struct parser *parser; /* NULL: this thread is not parsing */

static void *allocate(size_t size)
{
    void *memory = malloc(size);
    if (parser && (!memory || buf_append(&parser->held, &memory, sizeof memory) != 0)) {
        free(memory);
        longjmp(parser->back, 1);
    }
    return memory;
}

/* The parser mostly frees what it has just allocated. */
static void release(void *memory)
{
    void **held = parser ? (void **)(void *)parser->held.data : NULL;
    size_t count = parser ? parser->held.len / sizeof *held : 0;
    for (size_t i = count; i-- > 0;) {
        if (held[i] == memory) {
            held[i] = held[count - 1];
            parser->held.len -= sizeof *held;
            break;
        }
    }
    free(memory);
}

/* Before there are threads. libmuster does not contain this file. */
__attribute__((constructor)) static void install(void)
{
    json_set_alloc_funcs(allocate, release);
}

static int parse(struct slice text, size_t flags, json_t **ret, json_error_t *problem)
{
    if (setjmp(parser->back) != 0)
        return MUSTER_ENOMEM;
    *ret = json_loadb((const char *)text.data, text.len, flags, problem);
    return *ret ? 0 : MUSTER_EINVAL;
}

int json_load(struct slice text, size_t flags, json_t **ret, json_error_t *problem)
{
    struct parser p;
    buf_init(&p.held, SIZE_MAX);
    *ret = NULL;
    parser = &p;
    int error = parse(text, flags, ret, problem);
    parser = NULL;
    void **held = (void **)(void *)p.held.data;
    for (size_t i = 0; error == MUSTER_ENOMEM && i < p.held.len / sizeof *held; i++)
        free(held[i]);
    buf_fini(&p.held);
    return error;
}
