/* limit_file.c: a file has no holds, which pass, and no single groups, which come and go. */
#include "client/cli/cluster/limit_file.h"

#include <stdlib.h>

#include "client/lib/limits.h"
#include "proto/base/text/text.h"
#include "proto/settings/sections.h"

#define FORM     "queues: {QUEUE: {concurrency: 20}}, kinds: {KIND: {rate: 5/s}}"
#define SETS_MAX 1000 /* as many as a broker takes */

#define FAULT(r, node, ...) yaml_faults_add((r)->faults, (node)->line, (node)->column, __VA_ARGS__)

struct reader {
    struct limit_file *file;
    const struct yaml_tree *tree;
    struct yaml_faults *faults;
};

static void take_setting(const struct reader *r, const struct yaml_pair *pair,
                         struct msg_limit_set *to)
{
    char why[LIMIT_WHY_SIZE];
    const char *key = yaml_cstr(r->tree, pair->key);
    enum limit_setting i = 0;
    while (i < LIMIT_HOLD && strcmp(key, limit_setting_names[i]) != 0)
        i++;
    if (i == LIMIT_HOLD && strcmp(key, "groups") == 0)
        FAULT(r, pair->key,
              "a file has only each_group; for a single group, use muster limit set --group");
    else if (i == LIMIT_HOLD)
        FAULT(r, pair->key, "unknown key \"%.64s\"; a limit has concurrency, rate and burst%s", key,
              to->each_group ? "" : ", and a queue also each_group");
    else if (pair->value->kind != YAML_TEXT || yaml_is_null(r->tree, pair->value))
        FAULT(r, pair->value, "%s takes one value", key);
    else if (limit_read_setting(to, i, yaml_cstr(r->tree, pair->value), false, why))
        FAULT(r, pair->value, "%s", why);
}

/* `set` says whose limit it is. */
static void take_limit(const struct reader *r, const struct yaml_node *map,
                       struct msg_limit_set set)
{
    struct yaml_pair pair = {0};
    uint32_t faults = r->faults->count;
    if (map->kind != YAML_MAP || map->count == 0)
        FAULT(r, map, "this must be a map such as {concurrency: 20, rate: 600/1m}");
    while (map->kind == YAML_MAP && yaml_next_pair(r->tree, map, &pair))
        if (set.queue.len && !set.each_group &&
            slice_is(yaml_text(r->tree, pair.key), "each_group"))
            take_limit(r, pair.value, (struct msg_limit_set){.queue = set.queue, .each_group = 1});
        else
            take_setting(r, &pair, &set);
    if (set.burst && !set.rate_count && r->faults->count == faults)
        FAULT(r, map, "burst needs a rate");
    if (!set.has && !set.unset)
        return;
    if (r->file->count < SETS_MAX)
        r->file->sets[r->file->count++] = set;
    else
        FAULT(r, map, "more than %d limits", SETS_MAX);
}

static void take_all(const struct reader *r, const struct yaml_pair *all)
{
    struct yaml_pair one = {0};
    bool of_kinds = slice_is(yaml_text(r->tree, all->key), "kinds");
    if ((!of_kinds && !slice_is(yaml_text(r->tree, all->key), "queues")) ||
        all->value->kind != YAML_MAP) {
        FAULT(r, all->key, "limits are in two maps: " FORM);
        return;
    }
    while (yaml_next_pair(r->tree, all->value, &one)) {
        struct msg_limit_set set = {0};
        struct slice name = yaml_text(r->tree, one.key);
        *(of_kinds ? &set.kind : &set.queue) = name;
        if (!name_valid(name))
            FAULT(r, one.key, "\"%.64s\" is not a valid name", yaml_cstr(r->tree, one.key));
        take_limit(r, one.value, set);
    }
}

int limit_file_read(struct limit_file *ret, const char *path, struct yaml_faults *faults)
{
    struct reader r = {.file = ret, .tree = &ret->tree, .faults = faults};
    struct yaml_pair pair = {0};
    *ret = (struct limit_file){.sets = calloc(SETS_MAX, sizeof *ret->sets)};
    int error = ret->sets ? yaml_tree_read(&ret->tree, path, faults) : MUSTER_ENOMEM;
    if (error)
        return error;
    const struct yaml_node *root = yaml_root(r.tree);
    if (sections_used(r.tree, SECTION_COUNT)) {
        sections_check(r.tree, faults);
        if (!(root = section_find(r.tree, SECTION_LIMITS)))
            yaml_faults_add(faults, 1, 1, "there is no section `limits`");
    } else if (!root || root->kind != YAML_MAP) {
        yaml_faults_add(faults, 1, 1, "limits are in two maps: " FORM);
    }
    while (root && root->kind == YAML_MAP && yaml_next_pair(r.tree, root, &pair))
        take_all(&r, &pair);
    yaml_faults_sort(faults);
    return yaml_faults_any(faults) ? MUSTER_EINVAL : 0;
}

void limit_file_fini(struct limit_file *file)
{
    yaml_tree_fini(&file->tree);
    free(file->sets);
}
