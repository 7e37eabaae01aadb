/* sections.c: finds and checks the keys at the top of muster.yaml. */
#include "proto/settings/sections.h"

#include "proto/base/text/lookalike.h"

#define ALL "the sections are broker, web, worker, schedules, defaults, limits and alerts"

const char *const section_names[SECTION_COUNT] = {
    [SECTION_BROKER] = "broker",       [SECTION_WEB] = "web",           [SECTION_WORKER] = "worker",
    [SECTION_SCHEDULES] = "schedules", [SECTION_DEFAULTS] = "defaults", [SECTION_LIMITS] = "limits",
    [SECTION_ALERTS] = "alerts",
};

const struct yaml_node *section_find(const struct yaml_tree *t, enum section section)
{
    const struct yaml_node *value = yaml_find(t, yaml_root(t), slice_str(section_names[section]));
    return value && value->kind == YAML_MAP ? value : NULL;
}

/* Returns SECTION_COUNT for other keys. */
static enum section section_from_name(struct slice key)
{
    enum section i = 0;
    while (i < SECTION_COUNT && !slice_is(key, section_names[i]))
        i++;
    return i;
}

/* An empty `broker` beside other keys is a setting in a worker's own file, and not a section. */
bool sections_are_used(const struct yaml_tree *t, enum section except)
{
    const struct yaml_node *root = yaml_root(t);
    struct yaml_pair pair = {0};
    bool empty_section = false, other_key = false;
    while (root && root->kind == YAML_MAP && yaml_next_pair(t, root, &pair)) {
        struct slice key = yaml_text(t, pair.key);
        enum section section = section_from_name(key);
        if (section == SECTION_COUNT)
            other_key = other_key || !section_is_extension(key);
        else if (section != except && pair.value->kind == YAML_MAP)
            return true;
        else if (section != except && yaml_is_null(t, pair.value))
            empty_section = true;
    }
    return empty_section && !other_key;
}

bool section_is_extension(struct slice key)
{
    return key.len > 2 && memcmp(key.data, "x-", 2) == 0;
}

/* Reports a character that only looks like ASCII, and returns whether there is one. For example, a
 * no-break space after a colon turns what looks like a map into text. */
static bool report_lookalike(const struct yaml_tree *t, const struct yaml_node *node,
                             struct yaml_faults *faults)
{
    struct lookalike found;
    char text[LOOKALIKE_TEXT_SIZE];
    if (!lookalike_find(yaml_text(t, node), 0, &found))
        return false;
    lookalike_describe(&found, text);
    yaml_faults_add(faults, node->line, node->column, "%s", text);
    return true;
}

static void check_top_level_pair(const struct yaml_tree *t, const struct yaml_pair *pair,
                                 struct yaml_faults *faults)
{
    struct nearest near;
    char hint[NEAREST_HINT_SIZE];
    if (report_lookalike(t, pair->key, faults) || report_lookalike(t, pair->value, faults))
        return;
    nearest_init(&near, yaml_text(t, pair->key));
    for (enum section i = 0; i < SECTION_COUNT; i++) {
        nearest_offer(&near, section_names[i]);
        if (!slice_is(near.word, section_names[i]))
            continue;
        if (pair->value->kind != YAML_MAP && !yaml_is_null(t, pair->value))
            yaml_faults_add(faults, pair->value->line, pair->value->column,
                            "the section %s must be a map: indented lines with `key: value`",
                            section_names[i]);
        return;
    }
    const char *meant = nearest_close(&near);
    yaml_faults_add(faults, pair->key->line, pair->key->column, "unknown section \"%.64s\"%s",
                    yaml_cstr(t, pair->key),
                    meant ? nearest_hint(meant, hint)
                          : "; " ALL ", with their keys indented below them");
}

void sections_check(const struct yaml_tree *t, struct yaml_faults *faults)
{
    const struct yaml_node *root = yaml_root(t);
    struct yaml_pair pair = {0};
    if (root && root->kind != YAML_MAP && !report_lookalike(t, root, faults))
        yaml_faults_add(faults, root->line, root->column, "the file must be a map; " ALL);
    while (root && root->kind == YAML_MAP && yaml_next_pair(t, root, &pair))
        if (!section_is_extension(yaml_text(t, pair.key)))
            check_top_level_pair(t, &pair, faults);
}
