/* defaults.c: reads defaults like the fields of schedules, which are the same. */
#include "client/cli/cluster/defaults.h"

#include <stdio.h>
#include <stdlib.h>

#include "client/schedules/entry.h"
#include "proto/base/limits.h"
#include "proto/settings/sections.h"

#define FORM "kinds: {KIND: {max_attempts: 5}}, queues: {QUEUE: {run_timeout: 5m}}"

/* ---- one option ---- */

static const enum entry_field fields[JOB_OPTIONS] = {
#define FIELD_KEPT(key)   ENTRY_##key
#define FIELD_BOTH(key)   ENTRY_##key
#define FIELD_SUBMIT(key) ENTRY_FIELDS
#define FIELD_ALONE(key)  ENTRY_FIELDS
#define JOB_OPTION(key, flag, KIND, member, place, unsaid, least, most, argument, about)           \
    [JOB_OPTION_##key] = FIELD_##place(key),
#include "proto/model/job_options.def"
};

/* Returns the number of its members in the messages. */
static unsigned members_of(const struct job_option_row *row)
{
    return row->kind == JOB_OPTION_IS_BACKOFF ? 4 : 1;
}

static void copy_option(struct msg_defaults_set *to, const struct msg_schedule *from,
                        const struct job_option_row *row)
{
    size_t bytes = row->kind == JOB_OPTION_IS_META ? sizeof(struct slice) : sizeof(uint64_t);
    for (unsigned i = 0; i < members_of(row); i++) {
        if (!(from->has & row->schedule.bit << i))
            continue;
        memcpy((char *)to + row->defaults.at + i * bytes,
               (const char *)from + row->schedule.at + i * bytes, bytes);
        to->has |= row->defaults.bit << i;
    }
}

int defaults_read(struct msg_defaults_set *to, enum job_option option, const char *text, bool flags,
                  char why[DEFAULTS_WHY_SIZE])
{
    const struct job_option_row *row = &job_option_rows[option];
    struct entry e;
    struct entry_fault fault;
    entry_init(&e, SLICE_EMPTY, flags);
    if (job_option_is_none(option, slice_str(text))) {
        (void)snprintf(why, DEFAULTS_WHY_SIZE, "%s: to remove a default, use muster defaults unset",
                       entry_field_name(&e, fields[option]));
        return MUSTER_EINVAL;
    }
    int error = entry_set(&e, fields[option], slice_str(text), &fault);
    if (error)
        (void)snprintf(why, DEFAULTS_WHY_SIZE, "%s", fault.text);
    else
        copy_option(to, &e.schedule, row);
    return error;
}

/* ---- files ---- */

struct reader {
    struct defaults_file *file;
    struct yaml_faults *faults;
};

/* Returns JOB_OPTIONS, after naming the most similar key, if no option with this key can have a
 * default. */
static enum job_option option_of(const struct reader *r, const struct yaml_node *key)
{
    struct nearest near;
    nearest_init(&near, yaml_text(&r->file->tree, key));
    for (enum job_option i = 0; i < JOB_OPTIONS; i++) {
        if (!job_option_rows[i].defaults.bit)
            continue;
        if (slice_is(yaml_text(&r->file->tree, key), job_option_rows[i].key))
            return i;
        nearest_offer(&near, job_option_rows[i].key);
    }
    const char *best = nearest_close(&near);
    yaml_faults_add(r->faults, key->line, key->column,
                    "\"%.64s\" is not an option that can have a default%s%s%s",
                    yaml_cstr(&r->file->tree, key), best ? "; the nearest is \"" : "",
                    best ? best : "", best ? "\"" : "");
    return JOB_OPTIONS;
}

static void take_option(const struct reader *r, const struct yaml_pair *pair,
                        struct msg_defaults_set *to)
{
    char why[DEFAULTS_WHY_SIZE];
    const struct yaml_node *value = pair->value;
    enum job_option option = option_of(r, pair->key);
    if (option == JOB_OPTIONS)
        return;
    if (value->kind != YAML_TEXT || yaml_is_null(&r->file->tree, value))
        yaml_faults_add(r->faults, value->line, value->column, "%s takes one value",
                        job_option_rows[option].key);
    else if (defaults_read(to, option, yaml_cstr(&r->file->tree, value), false, why))
        yaml_faults_add(r->faults, value->line, value->column, "%s", why);
}

/* Reads the options of one kind or queue. */
static void take_one(const struct reader *r, const struct yaml_pair *pair, bool of_kind)
{
    struct msg_defaults_set *to = &r->file->sets[r->file->count++];
    struct slice name = yaml_text(&r->file->tree, pair->key);
    struct yaml_pair option = {0};
    *to = (struct msg_defaults_set){.kind = of_kind ? name : SLICE_EMPTY,
                                    .queue = of_kind ? SLICE_EMPTY : name};
    if (!name_valid(name))
        yaml_faults_add(r->faults, pair->key->line, pair->key->column,
                        "\"%.64s\" is not a valid name", yaml_cstr(&r->file->tree, pair->key));
    if (pair->value->kind != YAML_MAP || pair->value->count == 0) {
        yaml_faults_add(r->faults, pair->value->line, pair->value->column,
                        "this must be a map of options: " FORM);
        return;
    }
    while (yaml_next_pair(&r->file->tree, pair->value, &option))
        take_option(r, &option, to);
}

static int take_group(const struct reader *r, const struct yaml_pair *pair)
{
    const struct yaml_node *map = pair->value;
    struct yaml_pair one = {0};
    bool of_kind = slice_is(yaml_text(&r->file->tree, pair->key), "kinds");
    if ((!of_kind && !slice_is(yaml_text(&r->file->tree, pair->key), "queues")) ||
        map->kind != YAML_MAP) {
        yaml_faults_add(r->faults, pair->key->line, pair->key->column,
                        "a file of defaults has two maps: " FORM);
        return 0;
    }
    size_t count = r->file->count + map->count / 2;
    if (count > DEFAULTS_MAX) {
        yaml_faults_add(r->faults, map->line, map->column, "more than %d kinds and queues",
                        DEFAULTS_MAX);
        return 0;
    }
    struct msg_defaults_set *sets = realloc(r->file->sets, (count + 1) * sizeof *sets);
    if (!sets)
        return MUSTER_ENOMEM;
    r->file->sets = sets;
    while (yaml_next_pair(&r->file->tree, map, &one))
        take_one(r, &one, of_kind);
    return 0;
}

int defaults_file_read(struct defaults_file *ret, const char *path, struct yaml_faults *faults)
{
    struct reader r = {.file = ret, .faults = faults};
    struct yaml_pair pair = {0};
    *ret = (struct defaults_file){0};
    int error = yaml_tree_read(&ret->tree, path, faults);
    if (error)
        return error;
    const struct yaml_node *root = yaml_root(&ret->tree);
    if (sections_used(&ret->tree, SECTION_COUNT)) {
        sections_check(&ret->tree, faults);
        root = section_find(&ret->tree, SECTION_DEFAULTS);
    } else if (!root || root->kind != YAML_MAP) {
        yaml_faults_add(faults, 1, 1, "a file of defaults has two maps: " FORM);
    }
    while (root && root->kind == YAML_MAP && !error && yaml_next_pair(&ret->tree, root, &pair))
        error = take_group(&r, &pair);
    yaml_faults_sort(faults);
    return error ? error : yaml_faults_any(faults) ? MUSTER_EINVAL : 0;
}

void defaults_file_fini(struct defaults_file *file)
{
    yaml_tree_fini(&file->tree);
    free(file->sets);
    *file = (struct defaults_file){0};
}
