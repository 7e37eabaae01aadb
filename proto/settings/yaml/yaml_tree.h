/* yaml_tree.h: reads a YAML file into a tree of maps, lists and texts, each with its position in
 * the file.
 *
 * The file must be one document in UTF-8 of at most 64 MiB. Keys are texts, and unique in their
 * map. An alias (*name) is a node of its own, with the content of its anchor (&name). `<<` merges
 * maps and does not appear in the tree. The limits below apply to the file with all aliases
 * expanded, so code that walks the tree needs none. Tags are refused. The reader decides what a
 * text means, such as a number or null: see yaml_value.h. */
#ifndef PROTO_SETTINGS_YAML_YAML_TREE_H
#define PROTO_SETTINGS_YAML_YAML_TREE_H

#include "proto/base/buf.h"
#include "proto/base/err.h"
#include "proto/base/text/nearest.h"
#include "proto/settings/yaml/yaml_fault.h"
#include "proto/settings/yaml/yaml_file.h"

#define YAML_NODES_MAX (8u << 20)
#define YAML_DEPTH_MAX 64

enum yaml_kind { YAML_TEXT, YAML_LIST, YAML_MAP };
enum yaml_style { YAML_PLAIN, YAML_QUOTED, YAML_BLOCK };

/* Only 20 bytes, since a file may have millions of them. */
struct yaml_node {
    uint32_t line; /* from 1 */
    uint32_t column : 27;
    uint32_t apart : 1; /* the position is that of an anchor or alias, not of the text */
    uint32_t kind : 2, style : 2;
    uint32_t next;  /* number of the next node in the same list or map; 0: none */
    uint32_t first; /* number of the first node inside, or offset of the text */
    uint32_t count; /* nodes inside (in a map: keys and values in turn), or length of the text */
};

struct yaml_tree {
    struct yaml_node *nodes; /* number 1 is the root, 0 means none */
    uint32_t count, cap;
    struct buf text; /* all texts, each followed by a NUL */
};

/* Reads a file. Returns 0 if there is a tree, which may still have errors (duplicate keys).
 * Otherwise returns MUSTER_EINVAL, MUSTER_EIO, MUSTER_ETOOBIG or MUSTER_ENOMEM, with an error in
 * `faults` and no tree. Call yaml_tree_fini() in any case. */
int yaml_tree_read(struct yaml_tree *ret, const char *path,
                   struct yaml_faults *faults) MUSTER_MUSTCHECK;
/* The same for bytes in memory. */
int yaml_tree_parse(struct yaml_tree *ret, struct slice bytes,
                    struct yaml_faults *faults) MUSTER_MUSTCHECK;
void yaml_tree_fini(struct yaml_tree *t);
/* For code that builds a tree: appends a copy of a node. Returns 0; MUSTER_ETOOBIG above
 * YAML_NODES_MAX; MUSTER_ENOMEM. */
int yaml_tree_add(struct yaml_tree *t, const struct yaml_node *node,
                  uint32_t *ret_number) MUSTER_MUSTCHECK;

/* Returns NULL if the file contains only comments, or null. */
const struct yaml_node *yaml_root(const struct yaml_tree *t);
/* Returns the text of a node, "" for lists and maps. It contains no NUL, and is followed by one. */
struct slice yaml_text(const struct yaml_tree *t, const struct yaml_node *node);
const char *yaml_cstr(const struct yaml_tree *t, const struct yaml_node *node);
/* Whether it is a plain null: nothing, ~ or null. */
bool yaml_is_null(const struct yaml_tree *t, const struct yaml_node *node);

/* Iterates over a list: NULL is before the first and after the last node. */
const struct yaml_node *yaml_next(const struct yaml_tree *t, const struct yaml_node *list,
                                  const struct yaml_node *node);
struct yaml_pair {
    const struct yaml_node *key, *value;
};
/* Iterates over a map: start with a zeroed pair; returns false at the end. */
bool yaml_next_pair(const struct yaml_tree *t, const struct yaml_node *map, struct yaml_pair *pair);
/* Returns the value of a key, or NULL if `map` is NULL, is not a map or lacks that key. */
const struct yaml_node *yaml_find(const struct yaml_tree *t, const struct yaml_node *map,
                                  struct slice key);

#endif
