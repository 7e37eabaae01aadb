/* yaml_warnings.h: finds YAML values that are read correctly, by the core schema of YAML 1.2, but
 * perhaps not as they were meant. */
#ifndef PROTO_SETTINGS_YAML_YAML_WARNINGS_H
#define PROTO_SETTINGS_YAML_YAML_WARNINGS_H

#include "proto/settings/yaml/yaml_tree.h"

/* `text` says how the value at this place is read, and what to write instead. */
typedef void yaml_warning_fn(void *user, const struct yaml_node *at, const char *text);
/* Reports each plain value in a node accepted by yaml_to_msgpack() that YAML 1.1 would read
 * differently (no, 0755, 1_000), or that loses part of its text as a number (08901, +49, 1.10). */
void yaml_find_warnings(const struct yaml_tree *t, const struct yaml_node *node,
                        yaml_warning_fn *warn, void *user);

#endif
