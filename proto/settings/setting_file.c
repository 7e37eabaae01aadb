/* setting_file.c: reads settings from a YAML file with one map. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "proto/base/text/lookalike.h"
#include "proto/settings/setting_table.h"
#include "proto/settings/yaml/yaml_tree.h"

struct reader {
    const struct setting_table *table;
    const struct yaml_tree *tree;
    const char *path;
    struct yaml_faults *faults;
    setting_store_fn *store;
    void *user;
};

static int report_fault(struct reader *r, const struct yaml_node *at, const char *what)
{
    yaml_faults_add(r->faults, at->line, at->column, "%s", what);
    return MUSTER_EINVAL;
}

/* A path or command may really contain a character that looks like ASCII, so this is only a
 * warning. */
static void warn_of_lookalike(const struct reader *r, const struct yaml_node *value)
{
    struct lookalike found;
    char what[200], line[1000];
    if (value->style != YAML_PLAIN || !lookalike_find(yaml_text(r->tree, value), 0, &found))
        return;
    (void)snprintf(what, sizeof what,
                   "U+%04X (%s) is used literally; if this is intended, put the value in quotes",
                   found.code, found.name);
    struct yaml_fault warning = {value->line, value->column, what};
    yaml_warning_print(&warning, r->path, line, sizeof line);
    fprintf(stderr, "%s: %s\n", program_invocation_short_name, line);
}

static int store_value(struct reader *r, const struct setting *row, const struct yaml_node *at,
                       const char *value)
{
    char what[512] = "";
    int error = r->store(r->user, row, value, what, sizeof what);
    return error == MUSTER_EINVAL ? report_fault(r, at, what) : error;
}

static int store_text_node(struct reader *r, const struct setting *row,
                           const struct yaml_node *node)
{
    char what[128];
    if (node->kind == YAML_TEXT) {
        warn_of_lookalike(r, node);
        return store_value(r, row, node, yaml_cstr(r->tree, node));
    }
    (void)snprintf(what, sizeof what,
                   row->kind >= SETTING_ENDPOINTS ? "%s takes a value or a list of values"
                                                  : "%s takes one value, not a list or map",
                   row->key);
    return report_fault(r, node, what);
}

static int store_list(struct reader *r, const struct setting *row, const struct yaml_node *list)
{
    int error = 0;
    for (const struct yaml_node *i = NULL; !error && (i = yaml_next(r->tree, list, i));)
        error = store_text_node(r, row, i);
    return error;
}

/* Stores each pair of the map as KEY=VALUE, the form that the option has. */
static int store_map(struct reader *r, const struct setting *row, const struct yaml_node *map)
{
    struct yaml_pair pair = {0};
    int error = 0;
    while (!error && yaml_next_pair(r->tree, map, &pair)) {
        const char *key = yaml_cstr(r->tree, pair.key);
        char *joined = NULL;
        if (pair.value->kind != YAML_TEXT || strchr(key, '='))
            return report_fault(r, pair.key,
                                row->kind == SETTING_COMMANDS
                                    ? "a kind and its command must be plain values"
                                    : "a queue and its slots must be plain values");
        if (asprintf(&joined, "%s=%s", key, yaml_cstr(r->tree, pair.value)) < 0)
            return MUSTER_ENOMEM;
        warn_of_lookalike(r, pair.value);
        error = store_value(r, row, pair.key, joined);
        free(joined);
    }
    return error;
}

static int store_setting(struct reader *r, const struct yaml_pair *pair)
{
    char what[384];
    struct slice key = yaml_text(r->tree, pair->key);
    const struct setting *row = settings_find(r->table, key);
    if (!row) {
        (void)snprintf(what, sizeof what, "unknown key \"%.64s\"; the closest match is \"%s\"",
                       yaml_cstr(r->tree, pair->key), settings_nearest_key(r->table, key));
        return report_fault(r, pair->key, what);
    }
    if (pair->value->kind == YAML_LIST && row->kind >= SETTING_ENDPOINTS)
        return store_list(r, row, pair->value);
    if (pair->value->kind == YAML_MAP && row->kind >= SETTING_COMMANDS)
        return store_map(r, row, pair->value);
    return store_text_node(r, row, pair->value);
}

static int store_all_settings(struct reader *r)
{
    const struct yaml_node *root = yaml_root(r->tree);
    struct yaml_pair pair = {0};
    if (sections_are_used(r->tree, SECTION_COUNT)) {
        sections_check(r->tree, r->faults);
        root = section_find(r->tree, r->table->section);
    }
    int error = yaml_faults_any(r->faults) ? MUSTER_EINVAL : 0;
    if (!root || error)
        return error;
    if (root->kind != YAML_MAP)
        return report_fault(r, root, "the file must consist of `key: value` lines");
    while (!error && yaml_next_pair(r->tree, root, &pair))
        error = store_setting(r, &pair);
    return error;
}

int settings_read_file(const struct setting_table *t, const char *path, setting_store_fn *store,
                       void *user, char *why, size_t why_size)
{
    struct yaml_faults faults;
    struct yaml_tree tree;
    struct reader r = {t, &tree, path, &faults, store, user};
    yaml_faults_init(&faults, 1);
    int error = yaml_tree_read(&tree, path, &faults);
    if (!error)
        error = store_all_settings(&r);
    yaml_tree_fini(&tree);
    if (error)
        yaml_faults_print(&faults, path, why, why_size);
    yaml_faults_fini(&faults);
    return error;
}
