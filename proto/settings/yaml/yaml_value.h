/* yaml_value.h: converts YAML values to msgpack, by the core schema of YAML 1.2. */
#ifndef PROTO_SETTINGS_YAML_YAML_VALUE_H
#define PROTO_SETTINGS_YAML_YAML_VALUE_H

#include "proto/settings/yaml/yaml_tree.h"

/* Appends the node as one msgpack value. Texts in quotes and all keys are strings. Otherwise null,
 * ~, true, false and numbers have their usual meaning (010 is ten; yes, on and 12:30 are strings).
 * Returns 0; MUSTER_EINVAL: `why` says what is wrong with *ret_at: an integer beyond 64 bits, .inf,
 * .nan, or more than 32 nested lists and maps; MUSTER_ETOOBIG if it does not fit into `out`;
 * MUSTER_ENOMEM. On an error, `out` is as before. */
int yaml_to_msgpack(const struct yaml_tree *t, const struct yaml_node *node, struct buf *out,
                    const struct yaml_node **ret_at, char *why, size_t why_size) MUSTER_MUSTCHECK;

#endif
