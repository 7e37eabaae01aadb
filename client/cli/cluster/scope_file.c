/* scope_file.c: reads the maps `kinds` and `queues`, and reports all mistakes by line. */
#include "client/cli/cluster/scope_file.h"

#include <limits.h>
#include <stdlib.h>

#include "proto/base/text/text.h"

#define FAULTS_MAX   20
#define MESSAGES_MAX DEFAULTS_MAX /* A broker keeps as many limits as defaults. */
#define TWO_MAPS     "expected a %s file of the form %s"

#define KIND_PREFIX       "kind "
#define QUEUE_PREFIX      "queue "
#define EACH_GROUP_PREFIX "each group of " QUEUE_PREFIX

void scope_format(struct scope scope, char ret[SCOPE_LABEL_BYTES])
{
    const char *queue_prefix = scope.each_group ? EACH_GROUP_PREFIX : QUEUE_PREFIX;
    (void)snprintf(ret, SCOPE_LABEL_BYTES, "%s%.*s", scope.kind.len ? KIND_PREFIX : queue_prefix,
                   SLICE_FMT(scope.kind.len ? scope.kind : scope.queue));
}

/* Returns an empty slice if the label has another prefix. */
static struct slice name_after(const char *prefix, const char *label)
{
    size_t len = strlen(prefix);
    return strncmp(label, prefix, len) == 0 ? slice_str(label + len) : SLICE_EMPTY;
}

struct scope scope_parse(const char *label)
{
    struct slice with_groups = name_after(EACH_GROUP_PREFIX, label);
    if (with_groups.len)
        return (struct scope){.queue = with_groups, .each_group = true};
    return (struct scope){.kind = name_after(KIND_PREFIX, label),
                          .queue = name_after(QUEUE_PREFIX, label)};
}

static void add_settings_as_text(struct scope_file *f, const struct yaml_node *map,
                                 struct scope scope)
{
    char label[SCOPE_LABEL_BYTES];
    struct yaml_pair pair = {0};
    json_t *texts = json_object();
    int error = 0;
    while (yaml_next_pair(&f->tree, map, &pair))
        if (pair.value->kind == YAML_TEXT)
            error |= json_object_set_new(texts, yaml_cstr(&f->tree, pair.key),
                                         json_string(yaml_cstr(&f->tree, pair.value)));
    scope_format(scope, label);
    error |= json_object_set_new(f->settings, label, texts);
    if (error && !yaml_faults_any(&f->faults))
        SCOPE_FAULT(f, map, "out of memory");
}

void scope_file_add_message(struct scope_file *f, const struct yaml_node *map, struct scope scope,
                            const struct msg *message)
{
    add_settings_as_text(f, map, scope);
    if (f->count < MESSAGES_MAX)
        f->messages[f->count++] = *message;
    else if (!yaml_faults_any(&f->faults))
        SCOPE_FAULT(f, map, "the file lists more than %d kinds and queues", MESSAGES_MAX);
}

static void parse_kinds_or_queues_map(struct scope_file *f, const struct scope_form *form,
                                      const struct yaml_pair *all)
{
    struct yaml_pair one = {0};
    bool of_kinds = slice_is(yaml_text(&f->tree, all->key), "kinds");
    if ((!of_kinds && !slice_is(yaml_text(&f->tree, all->key), "queues")) ||
        all->value->kind != YAML_MAP) {
        SCOPE_FAULT(f, all->key, TWO_MAPS, section_names[form->section], form->example);
        return;
    }
    while (yaml_next_pair(&f->tree, all->value, &one)) {
        struct slice name = yaml_text(&f->tree, one.key);
        if (!name_valid(name))
            SCOPE_FAULT(f, one.key, "\"%.*s\" is not a valid name", SCOPE_KEY_FMT(name));
        if (one.value->kind != YAML_MAP || one.value->count == 0)
            SCOPE_FAULT(f, one.value, "expected a map of options, as in %s", form->example);
        else
            form->parse_scope(f, of_kinds ? name : SLICE_EMPTY, of_kinds ? SLICE_EMPTY : name,
                              one.value);
    }
}

static void parse_kinds_and_queues(struct scope_file *f, const struct scope_form *form)
{
    struct yaml_pair pair = {0};
    const struct yaml_node *root = yaml_root(&f->tree);
    if (sections_are_used(&f->tree, SECTION_COUNT)) {
        sections_check(&f->tree, &f->faults);
        root = section_find(&f->tree, form->section);
    } else if (!root || root->kind != YAML_MAP) {
        yaml_faults_add(&f->faults, 1, 1, TWO_MAPS, section_names[form->section], form->example);
    }
    while (root && root->kind == YAML_MAP && yaml_next_pair(&f->tree, root, &pair))
        parse_kinds_or_queues_map(f, form, &pair);
    yaml_faults_sort(&f->faults);
}

static const char *path_of(const char *name)
{
    return strcmp(name, "-") == 0 ? "/dev/stdin" : name;
}

int scope_file_read(struct scope_file *f, const struct cli *cli, const char *name,
                    const struct scope_form *form)
{
    char line[PATH_MAX + 1000];
    int status = 0;
    *f = (struct scope_file){.messages = calloc(MESSAGES_MAX, sizeof *f->messages),
                             .settings = json_object()};
    yaml_faults_init(&f->faults, FAULTS_MAX);
    int error = f->messages && f->settings ? yaml_tree_read(&f->tree, path_of(name), &f->faults)
                                           : MUSTER_ENOMEM;
    if (!error)
        parse_kinds_and_queues(f, form);
    for (uint32_t i = 0; i < f->faults.count; i++) {
        yaml_fault_print(&f->faults.list[i], path_of(name), line, sizeof line);
        status = cli_error(cli, MUSTER_EINVAL, "%s", line);
    }
    if (!status && (error || yaml_faults_any(&f->faults)))
        /* Any other error has added a fault. */
        status = cli_error(cli, MUSTER_ENOMEM, "out of memory");
    return status;
}

void scope_file_fini(struct scope_file *f)
{
    yaml_tree_fini(&f->tree);
    yaml_faults_fini(&f->faults);
    json_decref(f->settings);
    free(f->messages);
}

int scope_file_read_and_send(struct cli *cli, const char *name, const struct scope_form *form,
                             bool replace, scope_send_fn *send)
{
    struct scope_file f;
    int status = scope_file_read(&f, cli, name, form);
    if (!status && !f.count && !replace)
        status = cli_error(cli, MUSTER_EINVAL, "%s: the file contains no %s", path_of(name),
                           section_names[form->section]);
    status = status || !send ? status : send(cli, f.messages, f.count, replace);
    scope_file_fini(&f);
    return status;
}
