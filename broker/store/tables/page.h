/* page.h: the memory of the store's answers: an arena that is also a blob, so that the core can
 * keep it as long as it needs any part. */
#ifndef BROKER_STORE_TABLES_PAGE_H
#define BROKER_STORE_TABLES_PAGE_H

#include "broker/model/batch.h"

struct page; /* starts with its struct blob */

struct page *page_new(void); /* NULL if out of memory */
/* Returns aligned and zeroed memory that lives as long as the blob; NULL if out of memory. */
void *page_alloc(struct page *p, size_t size);
/* Returns a copy; if out of memory, it is empty, and the page keeps the error. */
struct slice page_copy(struct page *p, struct slice bytes);
/* If a msgpack value has more than `preview` bytes, copies its start to *ret and returns true. With
 * a `preview` of 0, nothing is cut. */
bool page_cut(struct page *p, struct slice value, uint32_t preview, struct cut_value *ret);
/* Copies the data of the spec's slices, as page_copy() does. */
void page_spec(struct page *p, struct job_spec *spec);
/* Copies a job without its args. */
struct record page_record(struct page *p, const struct record *job);
/* Returns the only reference to the caller. blob->bytes.len is the allocated size. */
struct blob *page_blob(struct page *p);
/* Bytes used so far. */
size_t page_used(const struct page *p);
void page_free(struct page *p);
/* MUSTER_ENOMEM if any allocation has failed; otherwise 0. */
int page_error(const struct page *p);
/* Ends an operation whose answer is in the page: attaches the page, or frees it after an error.
 * Returns `error`, or that of the page. */
int page_answer(struct page *p, struct op *op, int error);

#endif
