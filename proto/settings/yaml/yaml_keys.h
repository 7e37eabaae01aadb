/* yaml_keys.h: completes a YAML map that has just been read: finds duplicate keys, and merges other
 * maps (`<<`). */
#ifndef PROTO_SETTINGS_YAML_YAML_KEYS_H
#define PROTO_SETTINGS_YAML_YAML_KEYS_H

#include "proto/settings/yaml/yaml_tree.h"

/* Memory for sorting, reused from map to map. */
struct yaml_keys {
    uint32_t *numbers;
    size_t count, cap;
};

void yaml_keys_fini(struct yaml_keys *k);
/* Reports an error for each duplicate key. Then each plain key `<<`, whose value is a map or a list
 * of maps, is replaced by their pairs. The map's own keys win, then those of earlier maps. Returns
 * 0; MUSTER_EINVAL if the value is anything else, which is reported; MUSTER_ETOOBIG;
 * MUSTER_ENOMEM. */
int yaml_keys_close(struct yaml_keys *k, struct yaml_tree *t, uint32_t map,
                    struct yaml_faults *faults) MUSTER_MUSTCHECK;

#endif
