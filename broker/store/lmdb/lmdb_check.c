/* lmdb_check.c: the page checker. Versions other than that of lmdb_layout.h are left to LMDB, which
 * rejects those that it does not know. */
#include "broker/store/lmdb/lmdb_check.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/store/lmdb/lmdb_layout.h"

struct checking {
    const uint8_t *map;
    uint64_t size, pages; /* file size in bytes; pages in use */
    uint32_t page_bytes;
    uint8_t *seen; /* one bit per page */
    uint64_t bad_page;
    const char *fault; /* NULL: none so far */
};

enum tree { TREE_FREE, TREE_MAIN, TREE_TABLE };

struct walk { /* of one tree */
    enum tree tree;
    uint64_t branches, leaves, large, entries;
};

static bool bad(struct checking *c, uint64_t page, const char *fault)
{
    if (!c->fault) {
        c->fault = fault;
        c->bad_page = page;
    }
    return false;
}

/* Marks a page as seen, and fails if it already was: each page has one use. */
static bool claim(struct checking *c, uint64_t page)
{
    if (page < 2 || page >= c->pages)
        return bad(c, page, "a page reference is out of range");
    uint8_t bit = (uint8_t)(1u << (page & 7));
    if (c->seen[page >> 3] & bit)
        return bad(c, page, "a page is used twice");
    c->seen[page >> 3] |= bit;
    return true;
}

static const uint8_t *page_at(const struct checking *c, uint64_t page)
{
    return c->map + page * c->page_bytes;
}

static int key_order(enum tree tree, struct slice a, struct slice b)
{
    if (tree == TREE_FREE) {
        uint64_t l = number_at(a.data, 8), r = number_at(b.data, 8);
        return (l > r) - (l < r);
    }
    return slice_compare(a, b);
}

static bool check_tree(struct checking *c, struct db db, enum tree tree);

/* Checks a value that has its own pages. *ret is its length. */
static bool check_large(struct checking *c, struct walk *w, uint64_t page, uint64_t size,
                        struct slice *ret)
{
    uint64_t count = count_overflow_pages(size, c->page_bytes);
    for (uint64_t i = 0; i < count; i++)
        if (!claim(c, page + i))
            return false;
    const uint8_t *p = page_at(c, page);
    if (!page_header_matches(p, page, PAGE_LARGE) || number_at(p + 12, 4) != count)
        return bad(c, page, "the header of a large value is invalid");
    w->large += count;
    *ret = slice_of(p + PAGE_HEAD, (size_t)size);
    return true;
}

/* Checks a list of free pages, which is in descending order: LMDB will overwrite these pages. */
static bool check_free_list(struct checking *c, uint64_t page, struct slice list)
{
    uint64_t count = list.len >= 8 ? number_at(list.data, 8) : UINT64_MAX;
    if (count > list.len / 8 - (list.len >= 8))
        return bad(c, page, "a list of free pages is truncated");
    uint64_t before = UINT64_MAX;
    for (uint64_t i = 1; i <= count; i++) {
        uint64_t free_page = number_at(list.data + i * 8, 8);
        if (free_page >= before)
            return bad(c, page, "a list of free pages is out of order");
        if (!claim(c, free_page))
            return false;
        before = free_page;
    }
    return true;
}

static bool check_leaf_node(struct checking *c, struct walk *w, uint64_t page, const uint8_t *node,
                            struct slice key, uint32_t room, uint32_t *ret_size)
{
    uint64_t size = number_at(node, 4), flags = number_at(node + 4, 2);
    uint64_t inside = flags & NODE_LARGE ? 8 : size;
    if (flags & ~(uint64_t)(NODE_LARGE | NODE_DB) || (flags & NODE_DB && size != DB_BYTES) ||
        (flags & NODE_DB) != (w->tree == TREE_MAIN ? NODE_DB : 0))
        return bad(c, page, "a row has an unknown type");
    if (inside > room - NODE_HEAD - key.len)
        return bad(c, page, "a row is longer than its page");
    *ret_size = (uint32_t)(NODE_HEAD + key.len + inside);
    struct slice value = slice_of(key.data + key.len, (size_t)inside);
    if (flags & NODE_LARGE && !check_large(c, w, number_at(value.data, 8), size, &value))
        return false;
    w->entries++;
    if (w->tree == TREE_FREE)
        return check_free_list(c, page, value);
    return w->tree == TREE_MAIN ? check_tree(c, parse_tree_root(value.data), TREE_TABLE) : true;
}

static bool check_page(struct checking *c, struct walk *w, uint64_t page, unsigned depth,
                       struct slice low, struct slice high);

struct node { /* an entry of a page */
    const uint8_t *at;
    struct slice key;
    uint32_t room; /* bytes from its start to the end of the page */
};

static bool node_at(struct checking *c, enum tree tree, uint64_t page, const uint8_t *p,
                    uint32_t index, struct node *ret)
{
    uint32_t upper = (uint32_t)number_at(p + 14, 2);
    uint32_t offset = (uint32_t)number_at(p + PAGE_HEAD + index * 2, 2);
    if (offset < upper || offset & 1 || offset + NODE_HEAD > c->page_bytes)
        return bad(c, page, "a row offset is out of bounds");
    ret->at = p + offset;
    ret->room = c->page_bytes - offset;
    uint32_t len = (uint32_t)number_at(ret->at + 6, 2);
    bool first_of_branch = index == 0 && number_at(p + 10, 2) == PAGE_BRANCH;
    if (len > ret->room - NODE_HEAD || (tree == TREE_FREE && len != 8 && !first_of_branch))
        return bad(c, page, "a key is longer than its page");
    ret->key = slice_of(ret->at + NODE_HEAD, len);
    return true;
}

/* Checks that a page's nodes are in order, and within the bounds set by its parent. */
static bool check_nodes(struct checking *c, struct walk *w, uint64_t page, unsigned depth,
                        struct slice low, struct slice high, uint32_t count)
{
    const uint8_t *p = page_at(c, page);
    bool branch = depth > 1;
    struct slice before = low;
    uint32_t used = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct node n, next;
        if (!node_at(c, w->tree, page, p, i, &n))
            return false;
        bool implicit = branch && i == 0; /* its key is implicit: below all others */
        if (!implicit) {
            int order = before.data ? key_order(w->tree, n.key, before) : 1;
            bool may_equal = i == 0; /* the first key may be equal to the one in the parent */
            if (order < 0 || (order == 0 && !may_equal) ||
                (high.data && key_order(w->tree, n.key, high) >= 0))
                return bad(c, page, "keys are out of order");
            before = n.key;
        }
        uint32_t size = (uint32_t)(NODE_HEAD + n.key.len);
        if (branch) {
            uint64_t child = number_at(n.at, 4) | number_at(n.at + 4, 2) << 32;
            struct slice to = high;
            if (i + 1 < count) {
                if (!node_at(c, w->tree, page, p, i + 1, &next))
                    return false;
                to = next.key;
            }
            if (!check_page(c, w, child, depth - 1, implicit ? low : n.key, to))
                return false;
        } else if (!check_leaf_node(c, w, page, n.at, n.key, n.room, &size)) {
            return false;
        }
        used += (size + 1) & ~1u;
    }
    return used == c->page_bytes - number_at(p + 14, 2) ||
           bad(c, page, "the row sizes do not match the page header");
}

static bool check_page(struct checking *c, struct walk *w, uint64_t page, unsigned depth,
                       struct slice low, struct slice high)
{
    if (!claim(c, page))
        return false;
    const uint8_t *p = page_at(c, page);
    uint32_t lower = (uint32_t)number_at(p + 12, 2), upper = (uint32_t)number_at(p + 14, 2);
    bool branch = depth > 1;
    if (!page_header_matches(p, page, branch ? PAGE_BRANCH : PAGE_LEAF))
        return bad(c, page, "the page header has the wrong page number or type");
    if (lower <= PAGE_HEAD || lower & 1 || lower > upper || upper > c->page_bytes)
        return bad(c, page, "the page bounds are invalid");
    if (branch)
        w->branches++;
    else
        w->leaves++;
    return check_nodes(c, w, page, depth, low, high, (lower - PAGE_HEAD) / 2);
}

static bool check_tree(struct checking *c, struct db db, enum tree tree)
{
    struct walk w = {.tree = tree};
    if (db.root == NO_ROOT)
        return (db.depth == 0 && db.entries == 0) || bad(c, 0, "an empty tree has rows");
    if (db.depth == 0 || db.depth > DEPTH_MAX || (tree == TREE_TABLE && db.flags != 0))
        return bad(c, db.root, "the root of a tree is invalid");
    if (!check_page(c, &w, db.root, db.depth, SLICE_EMPTY, SLICE_EMPTY))
        return false;
    bool adds_up = w.branches == db.branches && w.leaves == db.leaves && w.large == db.large &&
                   w.entries == db.entries;
    return adds_up || bad(c, db.root, "the recorded size of a tree is incorrect");
}

static bool read_meta(struct checking *c, uint64_t index, struct meta *ret)
{
    if (c->size < index * c->page_bytes + PAGE_MIN)
        return bad(c, index, "the file is truncated");
    const char *fault = meta_parse(page_at(c, index), index, ret);
    return !fault || bad(c, index, fault);
}

/* Chooses the newer of the two meta pages. */
static bool choose_meta(struct checking *c, struct meta *ret)
{
    struct meta first, second;
    if (!read_meta(c, 0, &first))
        return false;
    c->page_bytes = first.page_bytes;
    if (!read_meta(c, 1, &second))
        return false;
    *ret = first.txn > second.txn ? first : second;
    if (!metas_are_consistent(&first, &second))
        return bad(c, 1, "the two meta pages are inconsistent");
    if (ret->last_page >= c->size / c->page_bytes)
        return bad(c, 1, "the file is truncated");
    c->pages = ret->last_page + 1;
    return true;
}

/* In a file that is only damaged, the second meta page has our version. */
static bool is_of_newer_version(const struct checking *c)
{
    struct meta meta;
    for (uint64_t at = PAGE_MIN; at <= PAGE_MAX && at + PAGE_MIN <= c->size; at *= 2)
        if (!meta_parse(c->map + at, 1, &meta))
            return false;
    return c->size >= PAGE_MIN && number_at(c->map + PAGE_HEAD, 4) == MAGIC &&
           number_at(c->map + PAGE_HEAD + 4, 4) > VERSION;
}

static int check(struct checking *c, uint64_t max_bytes)
{
    struct meta meta;
    if (is_of_newer_version(c))
        return 0; /* leave this error to LMDB */
    if (!choose_meta(c, &meta))
        return MUSTER_EDAMAGED;
    if (c->pages * c->page_bytes > max_bytes)
        return 0;
    c->seen = calloc(c->pages / 8 + 1, 1);
    if (!c->seen)
        return MUSTER_ENOMEM;
    bool good = check_tree(c, meta.main_db, TREE_MAIN) && check_tree(c, meta.free_db, TREE_FREE);
    free(c->seen);
    return good ? 0 : MUSTER_EDAMAGED;
}

int lmdb_check(const char *path, uint64_t max_bytes, char *why, size_t why_size)
{
    struct stat st;
    struct checking c = {0};
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK), error = 0;
    if (fd < 0 && errno == ENOENT)
        return 0;
    if (fd < 0 || fstat(fd, &st) != 0) {
        error = MUSTER_EIO;
    } else if (st.st_size > 0) {
        void *map = mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_SHARED, fd, 0);
        c.size = (uint64_t)st.st_size;
        c.map = map;
        error = map == MAP_FAILED ? MUSTER_EIO : check(&c, max_bytes);
        if (map != MAP_FAILED)
            munmap(map, (size_t)st.st_size);
    }
    if (error == MUSTER_EDAMAGED)
        snprintf(why, why_size, "page %llu of %s is damaged (%s)", (unsigned long long)c.bad_page,
                 path, c.fault);
    else if (error)
        snprintf(why, why_size, "cannot read %s: %s", path, strerror(errno));
    if (fd >= 0)
        close(fd);
    return error;
}
