/* lmdb_layout.h: which tree of a data file holds each table, and the layout of the file's pages, as
 * in LMDB 0.9 (data version 1) on 64-bit machines. It is for code that reads pages without LMDB. */
#ifndef BROKER_STORE_LMDB_LMDB_LAYOUT_H
#define BROKER_STORE_LMDB_LMDB_LAYOUT_H

#include "broker/store/engine/engine.h"

#define MAGIC       0xBEEFC0DEu
#define VERSION     1u
#define PAGE_HEAD   16u /* u64 number, u16, u16 flags, then u16 lower and u16 upper, or u32 pages */
#define NODE_HEAD   8u /* u16 low, u16 high (of a size or page number), u16 flags, u16 key length */
#define DB_BYTES    48u
#define DEPTH_MAX   32u
#define PAGE_MIN    512u
#define PAGE_MAX    65536u
#define PAGE_BRANCH 1u
#define PAGE_LEAF   2u
#define PAGE_LARGE  4u
#define PAGE_META   8u
#define NODE_LARGE  1u
#define NODE_DB     2u
#define NO_ROOT     UINT64_MAX

struct db { /* the root of one tree */
    uint16_t flags, depth;
    uint64_t branches, leaves, large, entries, root;
};

struct meta {
    uint64_t txn, last_page;
    uint32_t page_bytes;
    struct db free_db, main_db;
};

/* Returns the first byte of the table's keys in a shared tree, or 0 if the table has a tree of its
 * own. */
static inline char table_prefix(enum table table)
{
    static const char prefixes[TABLE_COUNT] = {
#define TABLE(symbol, name, prefix, about) prefix,
#include "broker/store/engine/tables.def"
    };
    return prefixes[table];
}

static inline const char *table_tree_name(enum table table)
{
    char prefix = table_prefix(table);
    return !prefix ? table_name(table) : prefix >= 'a' ? "small" : "flow";
}

static inline uint64_t number_at(const uint8_t *p, unsigned bytes)
{
    uint64_t value = 0;
    memcpy(&value, p, bytes); /* the file uses the native byte order, which is little-endian */
    return value;
}

static inline struct db parse_tree_root(const uint8_t *p)
{
    return (struct db){.flags = (uint16_t)number_at(p + 4, 2),
                       .depth = (uint16_t)number_at(p + 6, 2),
                       .branches = number_at(p + 8, 8),
                       .leaves = number_at(p + 16, 8),
                       .large = number_at(p + 24, 8),
                       .entries = number_at(p + 32, 8),
                       .root = number_at(p + 40, 8)};
}

/* Whether the page's header has this page number and this type, such as PAGE_LEAF. */
static inline bool page_header_matches(const uint8_t *page, uint64_t number, unsigned type)
{
    return number_at(page, 8) == number && number_at(page + 10, 2) == type;
}

/* Returns how many pages a value of this size takes if it is stored outside of its leaf. */
static inline uint64_t count_overflow_pages(uint64_t size, uint32_t page_bytes)
{
    return (PAGE_HEAD - 1 + size) / page_bytes + 1;
}

/* Parses the first PAGE_MIN bytes of page 0 or 1. Returns what is wrong, or NULL. */
static inline const char *meta_parse(const uint8_t *page, uint64_t index, struct meta *ret)
{
    const uint8_t *m = page + PAGE_HEAD;
    if (!page_header_matches(page, index, PAGE_META) || number_at(m, 4) != MAGIC)
        return "it is not a meta page";
    if (number_at(m + 4, 4) != VERSION)
        return "its version is unknown";
    uint32_t bytes = (uint32_t)number_at(m + 24, 4);
    *ret = (struct meta){.free_db = parse_tree_root(m + 24),
                         .main_db = parse_tree_root(m + 24 + DB_BYTES),
                         .page_bytes = bytes,
                         .last_page = number_at(m + 24 + 2 * DB_BYTES, 8),
                         .txn = number_at(m + 32 + 2 * DB_BYTES, 8)};
    if (bytes < PAGE_MIN || bytes > PAGE_MAX || (bytes & (bytes - 1)))
        return "the page size is invalid";
    /* Transactions alternate between the two meta pages. */
    return ret->txn == 0 || ret->txn % 2 == index ? NULL : "its transaction ID is invalid";
}

/* The two meta pages are one transaction apart, except in a new file. */
static inline bool metas_are_consistent(const struct meta *a, const struct meta *b)
{
    uint64_t apart = a->txn > b->txn ? a->txn - b->txn : b->txn - a->txn;
    return a->page_bytes == b->page_bytes && (apart == 1 || (apart == 0 && a->txn == 0));
}

#endif
