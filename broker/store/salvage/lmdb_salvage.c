/* lmdb_salvage.c: walks the trees of a data file as far as they lead, and then scans the remaining
 * pages. Pages are read with pread(), because a bad sector in a memory map would raise SIGBUS. */
#include "broker/store/salvage/lmdb_salvage.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/store/engine/files.h"
#include "broker/store/lmdb/lmdb_layout.h"
#include "broker/store/tables/codec.h"
#include "proto/base/compare.h"

#define VALUE_BYTES_MAX      (1u << 30)
#define SMALLEST_SYSTEM_PAGE 4096u
#define ALL_TABLES           ((1ull << TABLE_COUNT) - 1)

enum page_use { PAGE_UNKNOWN, PAGE_FREE, PAGE_READ };

struct node {
    struct slice key, value; /* the value is empty if it cannot be read */
    uint64_t large;          /* the first page of a value that is outside of the leaf; or 0 */
    uint32_t size;           /* the node's bytes in its page; 0: it does not fit there */
};

/* One pass over the leaves of a tree, or over pages outside of all trees. */
struct walk {
    bool (*on_node)(struct lmdb_salvage *, struct walk *, const struct node *); /* true: valid */
    uint64_t tables; /* a bit for each table that the rows may belong to */
    uint64_t nodes;  /* how many valid nodes were found */
    bool in_tree, damaged, gap_open;
    struct gap gap; /* `low` is the last valid key */
};

struct lmdb_salvage {
    int fd, error;
    uint32_t page_bytes;
    uint64_t file_bytes;
    uint64_t pages;    /* how many whole pages the file has */
    struct meta meta;  /* its page_bytes is 0 if no meta page is intact */
    uint8_t *uses;     /* an enum page_use for each page */
    uint8_t *stack;    /* room for one page at each depth */
    struct buf value;  /* the last value that was read from pages of its own */
    bool free_known;   /* no tree has led to a page that is listed as free */
    bool meta_damaged; /* a meta page is damaged, so `meta` may be the older one */
    bool out_of_order; /* a tree has pages from different commits */
    row_reader *on_row, *on_damaged;
    void *user;
    struct {
        bool has_root;
        struct db root; /* of its tree */
        uint64_t found; /* how many current rows were found */
        struct buf gaps;
    } tables[TABLE_COUNT];
};

static bool has_table(uint64_t tables, int table)
{
    return tables >> table & 1;
}

/* Returns a bit for each table in the tree with this name. */
static uint64_t table_bits_of_tree(struct slice tree)
{
    uint64_t tables = 0;
    for (int t = 0; t < TABLE_COUNT; t++)
        if (slice_is(tree, table_tree_name((enum table)t)))
            tables |= 1ull << t;
    return tables;
}

/* ---- gaps ---- */

static void pad_key(uint8_t ret[GAP_KEY_BYTES], struct slice key)
{
    memset(ret, 0, GAP_KEY_BYTES);
    if (key.len)
        memcpy(ret, key.data, min_u64(key.len, GAP_KEY_BYTES));
}

static struct gap gap_of_all_keys(void)
{
    struct gap gap = {0};
    memset(gap.high, 0xff, sizeof gap.high);
    return gap;
}

static void add_gap(struct lmdb_salvage *x, uint64_t tables, struct gap gap)
{
    for (int t = 0; t < TABLE_COUNT; t++) {
        struct buf *gaps = &x->tables[t].gaps;
        uint8_t prefix = (uint8_t)table_prefix((enum table)t);
        bool outside = prefix && (gaps->len || prefix < gap.low[0] || prefix > gap.high[0]);
        struct gap own = prefix ? gap_of_all_keys() : gap;
        if (has_table(tables, t) && !outside && buf_append(gaps, &own, sizeof own))
            x->error = MUSTER_ENOMEM;
    }
}

static void open_gap(struct walk *w)
{
    w->damaged = w->gap_open = w->in_tree;
}

/* Closes the open gap, if any, at this key. A key that is out of order is on a page that a later
 * commit has overwritten. */
static void close_gap_at_key(struct lmdb_salvage *x, struct walk *w, struct slice key)
{
    pad_key(w->gap.high, key);
    if (memcmp(w->gap.high, w->gap.low, GAP_KEY_BYTES) < 0)
        x->out_of_order = true;
    else if (w->gap_open)
        add_gap(x, w->tables, w->gap);
    w->gap_open = false;
    pad_key(w->gap.low, key);
}

const struct gap *lmdb_salvage_gaps(const struct lmdb_salvage *file, enum table table,
                                    size_t *ret_count)
{
    *ret_count = file->tables[table].gaps.len / sizeof(struct gap);
    return (const struct gap *)file->tables[table].gaps.data;
}

static int compare_with_gap(const void *key, const void *element)
{
    const struct gap *gap = element;
    return memcmp(key, gap->low, GAP_KEY_BYTES) < 0 ? -1
                                                    : memcmp(key, gap->high, GAP_KEY_BYTES) > 0;
}

bool lmdb_salvage_is_in_gap(const struct lmdb_salvage *file, enum table table, struct slice key)
{
    size_t count;
    uint8_t padded[GAP_KEY_BYTES];
    const struct gap *gaps = lmdb_salvage_gaps(file, table, &count);
    pad_key(padded, key);
    return count && bsearch(padded, gaps, count, sizeof *gaps, compare_with_gap);
}

/* ---- pages ---- */

static bool read_bytes(const struct lmdb_salvage *x, uint8_t *to, size_t bytes, uint64_t offset)
{
    return pread(x->fd, to, bytes, (off_t)offset) == (ssize_t)bytes;
}

static bool read_raw_page(const struct lmdb_salvage *x, uint64_t number, uint8_t *to)
{
    return read_bytes(x, to, x->page_bytes, number * x->page_bytes);
}

static struct slice read_large_value(struct lmdb_salvage *x, uint64_t page, uint64_t size)
{
    if (page >= x->pages || count_overflow_pages(size, x->page_bytes) > x->pages - page ||
        size > VALUE_BYTES_MAX)
        return SLICE_EMPTY;
    uint8_t *to = buf_reserve(&x->value, size);
    if (!to)
        x->error = MUSTER_ENOMEM;
    bool read = to && read_bytes(x, to, size, page * x->page_bytes + PAGE_HEAD);
    return read ? slice_of(to, size) : SLICE_EMPTY;
}

/* Returns how many entries the page's header announces, but no more than fit. */
static uint32_t entry_count(const struct lmdb_salvage *x, const uint8_t *page)
{
    uint32_t lower = (uint32_t)min_u64(number_at(page + 12, 2), x->page_bytes);
    return lower > PAGE_HEAD ? (lower - PAGE_HEAD) / 2 : 0;
}

static uint32_t entry_offset(const uint8_t *page, uint32_t index)
{
    return (uint32_t)number_at(page + PAGE_HEAD + 2 * index, 2);
}

static struct node parse_leaf_node(struct lmdb_salvage *x, const uint8_t *page, uint32_t offset)
{
    if (offset < PAGE_HEAD || offset + NODE_HEAD > x->page_bytes)
        return (struct node){0};
    const uint8_t *at = page + offset;
    uint64_t bytes = number_at(at, 4), key_len = number_at(at + 6, 2);
    bool large = number_at(at + 4, 2) & NODE_LARGE;
    uint64_t size = NODE_HEAD + key_len + (large ? 8 : bytes);
    if (size > x->page_bytes - offset)
        return (struct node){0};
    struct node n = {.key = slice_of(at + NODE_HEAD, key_len), .size = (uint32_t)(size + 1) & ~1u};
    n.large = large ? number_at(n.key.data + key_len, 8) : 0;
    n.value = large ? read_large_value(x, n.large, bytes) : slice_of(n.key.data + key_len, bytes);
    return n;
}

static bool visit_node(struct lmdb_salvage *x, struct walk *w, const struct node *n)
{
    if (!n->size || x->error || !w->on_node(x, w, n))
        return false;
    /* A value may look like a page, so its pages must not be scanned. */
    if (n->large && w->in_tree)
        memset(x->uses + n->large, PAGE_READ, count_overflow_pages(n->value.len, x->page_bytes));
    return true;
}

/* A leaf's nodes lie one after the other at the end of the page, and its entries point to them in
 * key order. If entries and nodes disagree, both are followed, because either may still lead to
 * intact rows. */
static void read_leaf(struct lmdb_salvage *x, struct walk *w, const uint8_t *page)
{
    uint32_t upper = (uint32_t)number_at(page + 14, 2), used = 0, count = entry_count(x, page);
    bool ordered = w->in_tree && w->tables;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t offset = entry_offset(page, i);
        struct node n = parse_leaf_node(x, page, offset);
        uint64_t before = w->nodes;
        used += n.size;
        if (!visit_node(x, w, &n))
            open_gap(w);
        else if (ordered && w->nodes > before)
            close_gap_at_key(x, w, n.key);
    }
    if (count && upper + used == x->page_bytes)
        return;
    open_gap(w);
    while (w->tables) {
        struct node n = parse_leaf_node(x, page, upper);
        if (!n.size)
            break;
        (void)visit_node(x, w, &n);
        upper += n.size;
    }
}

static void walk_page(struct lmdb_salvage *x, struct walk *w, uint64_t number, unsigned depth)
{
    uint8_t *page = x->stack + (size_t)depth * x->page_bytes;
    if (number < 2 || number >= x->pages || x->uses[number] != PAGE_UNKNOWN || depth == DEPTH_MAX ||
        !read_raw_page(x, number, page)) {
        x->free_known &= number >= x->pages || x->uses[number] != PAGE_FREE;
        open_gap(w);
    } else if (page_header_matches(page, number, PAGE_BRANCH)) {
        x->uses[number] = PAGE_READ;
        for (uint32_t i = 0; i < entry_count(x, page) && !x->error; i++) {
            uint32_t offset = entry_offset(page, i);
            bool fits = offset + NODE_HEAD <= x->page_bytes;
            walk_page(x, w, fits ? number_at(page + offset, 6) : 0, depth + 1);
        }
    } else {
        uint64_t before = w->nodes;
        read_leaf(x, w, page);
        if (w->nodes > before) /* otherwise a wrong reference may have led to another tree's page */
            x->uses[number] = PAGE_READ;
    }
}

static void walk_tree(struct lmdb_salvage *x, struct walk *w, struct db db)
{
    w->in_tree = true;
    if (db.root != NO_ROOT)
        walk_page(x, w, db.root, 0);
    w->damaged |= w->nodes != db.entries;
}

/* Reads the unread leaves before page `end`. Free pages are read only with `free_too`. */
static void scan_unvisited_leaves(struct lmdb_salvage *x, struct walk *w, uint64_t end,
                                  bool free_too)
{
    for (uint64_t number = 2; number < end && !x->error; number++) {
        bool wanted = x->uses[number] == PAGE_UNKNOWN || (free_too && x->uses[number] == PAGE_FREE);
        if (!wanted || !read_raw_page(x, number, x->stack) ||
            !page_header_matches(x->stack, number, PAGE_LEAF))
            continue;
        x->uses[number] = PAGE_READ;
        read_leaf(x, w, x->stack);
    }
}

/* ---- nodes ---- */

/* Marks the pages of a free list as free. The node's value is a count, followed by that many page
 * numbers in descending order. */
static bool mark_free_pages(struct lmdb_salvage *x, struct walk *w, const struct node *n)
{
    uint64_t count = n->value.len >= 8 ? slice_u64_at(n->value, 0) : UINT64_MAX;
    if (n->key.len != 8 || count >= n->value.len / 8)
        return false;
    uint64_t before = x->meta.last_page + 1;
    for (uint32_t i = 1; i <= count; before = slice_u64_at(n->value, i++))
        if (slice_u64_at(n->value, i) >= before)
            return false;
    for (uint32_t i = 1; i <= count; i++)
        if (slice_u64_at(n->value, i) < x->pages)
            x->uses[slice_u64_at(n->value, i)] = PAGE_FREE;
    w->nodes++;
    return true;
}

static bool record_tree_root(struct lmdb_salvage *x, struct walk *w, const struct node *n)
{
    uint64_t tables = n->value.len == DB_BYTES ? table_bits_of_tree(n->key) : 0;
    for (int t = 0; t < TABLE_COUNT; t++) {
        if (has_table(tables, t)) {
            x->tables[t].has_root = true;
            x->tables[t].root = parse_tree_root(n->value.data);
        }
    }
    if (tables)
        w->nodes++;
    return tables != 0;
}

/* Sets *ret to the key without the table's prefix. Returns false if the key cannot belong to the
 * table. */
static bool strip_table_prefix(enum table table, struct slice key, struct slice *ret)
{
    uint8_t prefix = (uint8_t)table_prefix(table);
    *ret = key;
    if (prefix && key.len)
        slice_skip(ret, 1);
    return ret->len && key.len <= KEY_BYTES_MAX && (!prefix || key.data[0] == prefix);
}

static bool pass_row_to_callback(struct lmdb_salvage *x, struct walk *w, const struct node *n)
{
    struct dec d;
    struct slice key;
    for (enum table t = 0; t < TABLE_COUNT; t++) {
        if (!has_table(w->tables, (int)t) || !strip_table_prefix(t, n->key, &key))
            continue;
        if (!frame_open(t, key, n->value, &d)) {
            x->error = w->in_tree ? x->on_damaged(x->user, t, key, n->value) : 0;
            continue;
        }
        int error = x->on_row(x->user, t, key, n->value);
        x->error = error == MUSTER_EINVAL ? 0 : error;
        if (!error) {
            x->tables[t].found++;
            w->nodes++;
        }
        return true;
    }
    return false;
}

/* ---- trees ---- */

static void read_tree(struct lmdb_salvage *x, uint64_t tables, struct db root)
{
    struct walk w = {.on_node = pass_row_to_callback, .tables = tables};
    walk_tree(x, &w, root);
    memset(w.gap.high, 0xff, GAP_KEY_BYTES);
    if (w.gap_open)
        add_gap(x, tables, w.gap);
}

/* A root knows how many rows its tree has. If all were found, the gaps have been filled. If some
 * are missing and the gaps do not say where, they may be anywhere. */
static void reconcile_gaps_with_row_count(struct lmdb_salvage *x, uint64_t tables,
                                          const struct db *root)
{
    uint64_t found = 0;
    bool has_gaps = false;
    for (int t = 0; t < TABLE_COUNT; t++) {
        found += has_table(tables, t) ? x->tables[t].found : 0;
        has_gaps |= has_table(tables, t) && x->tables[t].gaps.len;
    }
    bool complete = root && found == root->entries && !(has_gaps && x->out_of_order);
    if (!complete && has_gaps && !x->out_of_order)
        return;
    for (int t = 0; t < TABLE_COUNT; t++)
        if (has_table(tables, t))
            buf_reset(&x->tables[t].gaps);
    if (!complete)
        add_gap(x, tables, gap_of_all_keys());
}

/* Returns a bit for each table in this table's tree, if this table is the first of them; otherwise
 * 0. A loop over all tables thus handles each tree once. */
static uint64_t table_bits_once_per_tree(int table)
{
    uint64_t tables = table_bits_of_tree(slice_str(table_tree_name((enum table)table)));
    return tables & ((1ull << table) - 1) ? 0 : tables;
}

int lmdb_salvage_read_current_rows(struct lmdb_salvage *x, row_reader *on_current,
                                   row_reader *on_damaged, void *user)
{
    struct walk free_lists = {.on_node = mark_free_pages}, roots = {.on_node = record_tree_root};
    struct walk rest = {.on_node = pass_row_to_callback, .tables = ALL_TABLES};
    bool has_meta = x->meta.page_bytes;
    x->on_row = on_current;
    x->on_damaged = on_damaged;
    x->user = user;
    x->free_known = has_meta;
    if (has_meta) {
        walk_tree(x, &free_lists, x->meta.free_db);
        walk_tree(x, &roots, x->meta.main_db);
    }
    for (int t = 0; t < TABLE_COUNT; t++)
        if (table_bits_once_per_tree(t) && x->tables[t].has_root)
            read_tree(x, table_bits_once_per_tree(t), x->tables[t].root);
    if (x->free_known && !free_lists.damaged)
        scan_unvisited_leaves(x, &rest, min_u64(x->meta.last_page + 1, x->pages), false);
    for (int t = 0; t < TABLE_COUNT; t++) {
        bool known = x->tables[t].has_root ||
                     (has_meta && !roots.damaged); /* or the file has no such tree */
        if (table_bits_once_per_tree(t))
            reconcile_gaps_with_row_count(x, table_bits_once_per_tree(t),
                                          known ? &x->tables[t].root : NULL);
    }
    return x->error;
}

int lmdb_salvage_read_stray_rows(struct lmdb_salvage *x, uint64_t tables, row_reader *on_stray,
                                 void *user)
{
    struct walk w = {.on_node = pass_row_to_callback, .tables = tables};
    x->on_row = on_stray;
    x->user = user;
    scan_unvisited_leaves(x, &w, x->pages, true);
    return x->error;
}

bool lmdb_salvage_may_lack_commits(const struct lmdb_salvage *file)
{
    return file->meta_damaged || file->out_of_order;
}

/* ---- the file ---- */

static bool read_meta(const struct lmdb_salvage *x, uint64_t index, uint32_t page_bytes,
                      struct meta *ret)
{
    uint8_t page[PAGE_MIN];
    return read_bytes(x, page, sizeof page, index * page_bytes) && !meta_parse(page, index, ret) &&
           (index == 0 || ret->page_bytes == page_bytes);
}

static uint64_t count_leaves(const struct lmdb_salvage *x, uint32_t page_bytes)
{
    uint8_t head[PAGE_HEAD];
    uint64_t leaves = 0;
    for (uint64_t number = 2; number < x->file_bytes / page_bytes; number++)
        if (read_bytes(x, head, sizeof head, number * page_bytes) &&
            page_header_matches(head, number, PAGE_LEAF))
            leaves++;
    return leaves;
}

/* The page size is that of the machine which created the file. A page begins with its own number,
 * so only the right size finds leaves where they belong. */
static uint32_t detect_page_size(const struct lmdb_salvage *x)
{
    uint32_t best = SMALLEST_SYSTEM_PAGE;
    uint64_t most = 0;
    for (uint32_t bytes = SMALLEST_SYSTEM_PAGE; bytes <= PAGE_MAX; bytes *= 2) {
        uint64_t leaves = count_leaves(x, bytes);
        if (leaves > most) {
            most = leaves;
            best = bytes;
        }
    }
    return best;
}

static void choose_meta(struct lmdb_salvage *x)
{
    struct meta first = {0}, second = {0};
    bool has_first = read_meta(x, 0, 0, &first), has_second = false;
    for (uint32_t bytes = PAGE_MIN; bytes <= PAGE_MAX && !has_second; bytes *= 2)
        has_second = read_meta(x, 1, bytes, &second);
    if (has_first || has_second)
        x->meta = has_first && (!has_second || first.txn > second.txn) ? first : second;
    x->meta_damaged = !has_first || !has_second || !metas_are_consistent(&first, &second);
    x->page_bytes = has_second  ? second.page_bytes
                    : has_first ? first.page_bytes
                                : detect_page_size(x);
}

int lmdb_salvage_open(struct lmdb_salvage **ret, const char *path, char *why, size_t why_size)
{
    struct stat st = {0};
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0 && errno != ENOENT)
        return file_failed(why, why_size, "open", path);
    struct lmdb_salvage *x = calloc(1, sizeof *x);
    if (x) {
        x->fd = fd;
        x->file_bytes = fd >= 0 && fstat(fd, &st) == 0 ? (uint64_t)st.st_size : 0;
        choose_meta(x);
        x->pages = x->file_bytes / x->page_bytes;
        x->uses = calloc(x->pages + 1, 1);
        x->stack = malloc((size_t)DEPTH_MAX * x->page_bytes);
        buf_init(&x->value, VALUE_BYTES_MAX);
        for (int t = 0; t < TABLE_COUNT; t++)
            buf_init(&x->tables[t].gaps, SIZE_MAX);
    } else if (fd >= 0) {
        close(fd);
    }
    *ret = x;
    if (x && x->uses && x->stack)
        return 0;
    lmdb_salvage_close(ret);
    snprintf(why, why_size, "out of memory");
    return MUSTER_ENOMEM;
}

void lmdb_salvage_close(struct lmdb_salvage **file)
{
    struct lmdb_salvage *x = *file;
    if (!x)
        return;
    if (x->fd >= 0)
        close(x->fd);
    for (int t = 0; t < TABLE_COUNT; t++)
        buf_fini(&x->tables[t].gaps);
    buf_fini(&x->value);
    free(x->stack);
    free(x->uses);
    free(x);
    *file = NULL;
}
