/* yaml_anchor.h: the anchors (&name) of a YAML file, and how much an alias (*name) of each adds to
 * the tree. */
#ifndef PROTO_SETTINGS_YAML_YAML_ANCHOR_H
#define PROTO_SETTINGS_YAML_YAML_ANCHOR_H

#include "proto/base/map.h"

struct yaml_anchor {
    uint32_t number; /* number of its node in the tree */
    bool open;       /* its list or map has not ended, so the values below are not final */
    uint32_t height; /* nesting of lists and maps; 0: a text */
    uint32_t nodes;  /* number of nodes in it, with aliases expanded */
    uint32_t bytes;  /* total size of their texts */
};

struct yaml_anchors {
    struct strmap by_name;
};

void yaml_anchors_init(struct yaml_anchors *a);
void yaml_anchors_fini(struct yaml_anchors *a);
/* Returns NULL if there is no such anchor so far. */
const struct yaml_anchor *yaml_anchors_find(const struct yaml_anchors *a, const char *name);
/* Returns the anchor with this name, to be filled in; its address does not change. If a name is
 * used again, it refers to the new node from then on. NULL: out of memory. */
struct yaml_anchor *yaml_anchors_add(struct yaml_anchors *a, const char *name);

#endif
