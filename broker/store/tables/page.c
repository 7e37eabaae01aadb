/* page.c: an arena of chunks that is freed as a blob. */
#include "broker/store/tables/page.h"

#include <stdlib.h>

#include "proto/base/compare.h"
#include "proto/base/err.h"
#include "proto/base/value_cut.h"

#define CHUNK_BYTES_MIN 512
#define CHUNK_BYTES_MAX 65536
#define ALIGNMENT       16

struct chunk {
    struct chunk *next;
    size_t used, cap;
    _Alignas(ALIGNMENT) uint8_t data[];
};

struct page {
    struct blob blob;
    struct chunk *chunks; /* the first one is in use */
    size_t used;
    bool incomplete; /* an allocation has failed */
};

static void release(struct blob *b)
{
    struct page *p = (struct page *)(void *)b;
    for (struct chunk *c = p->chunks, *next; c; c = next) {
        next = c->next;
        free(c);
    }
    free(p);
}

struct page *page_new(void)
{
    struct page *p = calloc(1, sizeof(*p));
    if (p)
        p->blob = (struct blob){.refs = 1, .release = release};
    return p;
}

/* Chunks grow with the page, since the core may keep very many small pages. */
static struct chunk *chunk_add(struct page *p, size_t size)
{
    size_t usual = min_u64(max_u64(p->used, CHUNK_BYTES_MIN), CHUNK_BYTES_MAX);
    size_t cap = size > usual / 4 ? size : usual;
    struct chunk *c = malloc(sizeof(*c) + cap);
    if (!c)
        return NULL;
    c->used = 0;
    c->cap = cap;
    p->blob.bytes.len += sizeof(*c) + cap;
    /* A piece with its own chunk goes after the first one, which still has space. */
    struct chunk **place = p->chunks && cap == size ? &p->chunks->next : &p->chunks;
    c->next = *place;
    *place = c;
    return c;
}

static void *take(struct page *p, size_t size)
{
    if (size > SIZE_MAX / 2)
        return NULL;
    size = size ? (size + ALIGNMENT - 1) & ~(size_t)(ALIGNMENT - 1) : ALIGNMENT;
    struct chunk *c = p->chunks;
    if (!c || size > c->cap - c->used)
        c = chunk_add(p, size);
    if (!c) {
        p->incomplete = true;
        return NULL;
    }
    void *place = c->data + c->used;
    c->used += size;
    p->used += size;
    return place;
}

void *page_alloc(struct page *p, size_t size)
{
    void *place = take(p, size);
    return place ? memset(place, 0, size) : NULL;
}

struct slice page_copy(struct page *p, struct slice bytes)
{
    void *place = bytes.len ? take(p, bytes.len) : NULL;
    return place ? slice_of(memcpy(place, bytes.data, bytes.len), bytes.len) : SLICE_EMPTY;
}

bool page_cut(struct page *p, struct slice value, uint32_t preview, struct cut_value *ret)
{
    if (!preview || value.len <= preview)
        return false;
    uint8_t *place = take(p, preview);
    *ret = (struct cut_value){value.len, place ? value_cut(value, place, preview) : SLICE_EMPTY};
    return true;
}

void page_spec(struct page *p, struct job_spec *spec)
{
    struct slice *slices[JOB_SPEC_SLICES];
    job_spec_slice_pointers(spec, slices);
    for (size_t i = 0; i < JOB_SPEC_SLICES; i++)
        *slices[i] = page_copy(p, *slices[i]);
}

struct record page_record(struct page *p, const struct record *job)
{
    struct record copy = {.head = job->head, .spec = job->spec};
    page_spec(p, &copy.spec);
    return copy;
}

struct blob *page_blob(struct page *p)
{
    return &p->blob;
}

size_t page_used(const struct page *p)
{
    return p->used;
}

void page_free(struct page *p)
{
    if (p)
        blob_unref(&p->blob);
}

int page_error(const struct page *p)
{
    return p->incomplete ? MUSTER_ENOMEM : 0;
}

int page_answer(struct page *p, struct op *op, int error)
{
    if (!error)
        error = page_error(p);
    if (error)
        page_free(p);
    else
        op->memory = page_blob(p);
    return error;
}
