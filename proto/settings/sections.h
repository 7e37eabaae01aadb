/* sections.h: muster.yaml, which has the files of all programs as sections of one map. Each reader
 * of a separate file also takes such a file, and reads its own section. */
#ifndef PROTO_SETTINGS_SECTIONS_H
#define PROTO_SETTINGS_SECTIONS_H

#include "proto/settings/yaml/yaml_tree.h"

#define CONFIG_FILE_NAME "muster.yaml"

enum section {
    SECTION_BROKER,
    SECTION_WEB,
    SECTION_WORKER,
    SECTION_SCHEDULES,
    SECTION_DEFAULTS,
    SECTION_LIMITS,
    SECTION_ALERTS,
    SECTION_COUNT
};

extern const char *const section_names[SECTION_COUNT];

/* Whether the file has a section, not counting `except` (SECTION_COUNT: count all). In a separate
 * file, `broker` is never a map. An empty section counts if the file has no other kind of key. */
bool sections_are_used(const struct yaml_tree *t, enum section except);
/* Adds to `faults` what is wrong at the top level: other keys, and sections that are not maps. */
void sections_check(const struct yaml_tree *t, struct yaml_faults *faults);
/* Returns the section's map; NULL if it is missing, has no value, or is not a map. */
const struct yaml_node *section_find(const struct yaml_tree *t, enum section section);
/* Whether a key at the top level begins with x-. Such keys hold anchors, and are not read. */
bool section_is_extension(struct slice key);

#endif
