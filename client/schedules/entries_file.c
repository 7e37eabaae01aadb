/* entries_file.c: reads the tree of a file, schedule by schedule, and continues after errors. */
#include "client/schedules/entries_file.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "client/cron/crontab_detect.h"
#include "client/schedules/entry_zone.h"
#include "proto/base/map.h"
#include "proto/base/text/lookalike.h"
#include "proto/base/text/nearest.h"
#include "proto/settings/sections.h"
#include "proto/settings/yaml/yaml_value.h"
#include "proto/settings/yaml/yaml_warnings.h"
#include "proto/wire/wire.h"

#define TOP_KEY     "schedules"
#define ARGS_MAX    ((size_t)64 << 20) /* above any limit; the broker's own is checked there */
#define FIRST_COUNT 64
#define FORM        TOP_KEY ": {NAME: {cron: \"0 9 * * *\", kind: ...}}"

enum read_mode { READ_PLAIN, READ_OPTIONAL, READ_STRICT };

struct reader {
    enum read_mode mode;
    const struct yaml_tree *tree;
    struct yaml_faults *faults, *warnings;
    bool doubting; /* messages are warnings */
    struct entries *entries;
    struct zones *zones;
    int64_t now;
    struct buf args; /* of the current schedule */
    bool no_memory;
    uint32_t misplaced; /* maps next to the top key */
    /* of the current schedule: */
    struct slice name;
    const struct yaml_node *key, *values[ENTRY_FIELDS];
};

/* ---- what is wrong ---- */

/* Warns only once about a schedule that others merge. */
static bool is_told(const struct yaml_faults *warnings, uint32_t line, uint32_t column)
{
    for (uint32_t i = 0; i < warnings->count; i++)
        if (warnings->list[i].line == line && warnings->list[i].column == column)
            return true;
    return false;
}

static void fault(struct reader *r, const struct yaml_node *at, size_t beyond, const char *text)
{
    uint32_t column = at->column + (uint32_t)beyond;
    if (r->doubting && is_told(r->warnings, at->line, column))
        return;
    yaml_faults_add(r->doubting ? r->warnings : r->faults, at->line, column, "%.*s%s%s",
                    SLICE_FMT(slice_of(r->name.data, r->name.len < 128 ? r->name.len : 128)),
                    r->name.len ? ": " : "", text);
}

/* Reports an error at the field's value and, if possible, at the position inside it. */
static void fault_of_field(void *user, const struct entry_fault *found)
{
    struct reader *r = user;
    const struct yaml_node *value = found->field == ENTRY_FIELDS ? NULL : r->values[found->field];
    if (!value) {
        fault(r, r->key, 0, found->text);
        return;
    }
    bool exact = found->position && value->style != YAML_BLOCK && !value->apart;
    size_t quote = value->style == YAML_QUOTED;
    fault(r, value, exact ? found->position - 1 + quote : 0, found->text);
}

/* Reports a key with lookalike characters, and returns true. */
static bool fault_lookalike(struct reader *r, const struct yaml_node *key)
{
    struct lookalike found;
    char text[LOOKALIKE_TEXT_SIZE];
    if (!lookalike_find(yaml_text(r->tree, key), 0, &found))
        return false;
    lookalike_describe(&found, text);
    fault(r, key, found.at + (key->style == YAML_QUOTED), text);
    return true;
}

void entries_note_first(void *why, const struct entry_fault *fault)
{
    if (!*(char *)why)
        (void)snprintf(why, ENTRY_WHY_SIZE, "%s", fault->text);
}

void entries_unknown_field(struct slice key, char text[ENTRY_WHY_SIZE])
{
    const char *nearest = entry_field_nearest(key);
    key.len = key.len < 64 ? key.len : 64;
    size_t len = (size_t)snprintf(text, ENTRY_WHY_SIZE, "unknown field \"%.*s\"; %s",
                                  SLICE_FMT(key), nearest ? "did you mean \"" : "valid fields are");
    if (nearest)
        (void)snprintf(text + len, ENTRY_WHY_SIZE - len, "%s\"?", nearest);
    for (unsigned i = 0; i < ENTRY_FIELDS && !nearest && len < ENTRY_WHY_SIZE; i++)
        len += (size_t)snprintf(text + len, ENTRY_WHY_SIZE - len, "%s %s", i ? "," : "",
                                entry_rows[i].key);
}

/* If schedules are not below the top key, as in sidekiq-cron, one error is enough. */
static void fault_unknown_key(struct reader *r, const struct yaml_pair *pair)
{
    struct nearest near;
    char text[ENTRY_WHY_SIZE];
    const char *key = yaml_cstr(r->tree, pair->key);
    if (fault_lookalike(r, pair->key))
        return;
    nearest_init(&near, yaml_text(r->tree, pair->key));
    nearest_offer(&near, TOP_KEY);
    if (nearest_close(&near))
        (void)snprintf(text, sizeof text, "unknown key \"%.64s\"; did you mean \"" TOP_KEY "\"?",
                       key);
    else if (pair->value->kind == YAML_MAP && r->misplaced++)
        return;
    else
        (void)snprintf(text, sizeof text,
                       "unknown key \"%.64s\"; put schedules under the key \"" TOP_KEY
                       "\" (any other top-level key must begin with \"x-\")",
                       key);
    fault(r, pair->key, 0, text);
}

/* ---- one entry ---- */

static void doubt_args(void *user, const struct yaml_node *at, const char *what)
{
    char text[ENTRY_WHY_SIZE];
    (void)snprintf(text, sizeof text, "args: %s", what);
    fault(user, at, 0, text);
}

static void take_args(struct reader *r, struct entry *e, const struct yaml_node *value)
{
    const struct yaml_node *at;
    char why[200], text[ENTRY_WHY_SIZE];
    buf_reset(&r->args);
    int error = yaml_to_msgpack(r->tree, value, &r->args, &at, why, sizeof why);
    if (!error) {
        entry_set_args(e, buf_slice(&r->args));
        r->doubting = true;
        yaml_find_warnings(r->tree, value, doubt_args, r);
        r->doubting = false;
        return;
    }
    entry_set_wrong(e, ENTRY_args);
    if (error == MUSTER_ENOMEM)
        r->no_memory = true;
    (void)snprintf(text, sizeof text, "args: %s", error == MUSTER_EINVAL ? why : err_text(error));
    fault(r, at, 0, text);
}

static void take_field(struct reader *r, struct entry *e, const struct yaml_pair *pair)
{
    struct entry_fault found;
    enum entry_field field = entry_field_of(yaml_text(r->tree, pair->key));
    if (field == ENTRY_FIELDS) {
        entries_unknown_field(yaml_text(r->tree, pair->key), found.text);
        if (!fault_lookalike(r, pair->key))
            fault(r, pair->key, 0, found.text);
        return;
    }
    r->values[field] = pair->value;
    if (field == ENTRY_args) {
        take_args(r, e, pair->value);
    } else if (pair->value->kind != YAML_TEXT || yaml_is_null(r->tree, pair->value)) {
        (void)snprintf(found.text, sizeof found.text, "%s %s", entry_field_name(e, field),
                       pair->value->kind == YAML_TEXT
                           ? "has no value"
                           : "must be a single value, not a list or map");
        entry_set_wrong(e, field);
        fault(r, pair->value, 0, found.text);
    } else if (entry_set(e, field, yaml_text(r->tree, pair->value), &found)) {
        fault_of_field(r, &found);
    }
}

/* Adds the file's defaults of one kind or queue to the fields that the entry lacks. Their errors
 * are left to the reader of that section. */
static void add_defaults(const struct reader *r, struct entry *e, const char *scopes,
                         struct slice name)
{
    const struct yaml_node *section = section_find(r->tree, SECTION_DEFAULTS);
    const struct yaml_node *all = yaml_find(r->tree, section, slice_str(scopes));
    const struct yaml_node *map = yaml_find(r->tree, all, name);
    struct yaml_pair pair = {0};
    struct entry_fault ignored;
    while (map && yaml_next_pair(r->tree, map, &pair)) {
        enum entry_field field = entry_field_of(yaml_text(r->tree, pair.key));
        if (field != ENTRY_FIELDS && !(e->given >> field & 1) && pair.value->kind == YAML_TEXT)
            (void)!entry_set(e, field, yaml_text(r->tree, pair.value), &ignored);
    }
}

/* Refuses what the broker would refuse once it has the defaults of the same muster.yaml. */
static void check_with_defaults(struct reader *r, struct entry copy)
{
    char why[EXPIRY_WHY_SIZE], text[ENTRY_WHY_SIZE];
    add_defaults(r, &copy, "kinds", copy.schedule.kind);
    add_defaults(r, &copy, "queues", copy.schedule.queue);
    if (!entry_check_expiry(&copy, why))
        return;
    (void)snprintf(text, sizeof text, SCHEDULE_WITH_DEFAULTS "%s", why);
    fault(r, r->key, 0, text);
}

int entries_add(struct entries *to, const struct entry *e)
{
    if (to->count == to->cap) {
        uint32_t cap = to->cap ? 2 * to->cap : FIRST_COUNT;
        uint32_t *ends = realloc(to->ends, cap * sizeof *ends);
        if (!ends)
            return MUSTER_ENOMEM;
        to->ends = ends;
        to->cap = cap;
    }
    int error = wire_encode_schedule(&to->bytes, &e->schedule);
    if (error)
        return error;
    to->ends[to->count++] = (uint32_t)to->bytes.len;
    return 0;
}

/* Returns 0, or an error that ends the reading. */
static int take_entry(struct reader *r, const struct yaml_pair *pair)
{
    struct yaml_pair field = {0};
    struct entry e;
    struct entry_fault ignored_zone;
    r->key = pair->key;
    r->name = yaml_text(r->tree, pair->key);
    memset(r->values, 0, sizeof r->values);
    if (pair->value->kind != YAML_MAP) {
        fault(r, pair->value, 0,
              "a schedule must be a map of fields: {cron: \"0 9 * * *\", kind: ...}");
        return 0;
    }
    entry_init(&e, r->name, false);
    while (yaml_next_pair(r->tree, pair->value, &field))
        take_field(r, &e, &field);
    if (r->no_memory)
        return MUSTER_ENOMEM;
    if (entry_check(&e, r->zones, r->now, fault_of_field, r))
        return 0;
    check_with_defaults(r, e);
    r->doubting = r->mode != READ_STRICT;
    if (entry_zone_is_ignored(&e, r->zones, &ignored_zone))
        fault_of_field(r, &ignored_zone);
    r->doubting = true;
    entry_doubts(&e, r->zones, r->now, fault_of_field, r);
    r->doubting = false;
    /* after any error, nothing is kept, so no room is needed */
    if (yaml_faults_any(r->faults))
        return 0;
    int error = entries_add(r->entries, &e);
    if (error == MUSTER_EFULL) {
        fault(r, r->key, 0, "the schedules add up to more than 256 MiB");
        error = MUSTER_ETOOBIG;
    }
    return error;
}

/* ---- the file ---- */

static int take_entries(struct reader *r, const struct yaml_node *map)
{
    struct yaml_pair pair = {0};
    int error = 0;
    if (map->kind != YAML_MAP) {
        yaml_faults_add(
            r->faults, map->line, map->column, TOP_KEY " must be a map of names to schedules%s",
            map->kind == YAML_LIST ? ", as in " FORM : "; if you have none, write " TOP_KEY ": {}");
        return 0;
    }
    if (map->count / 2 > SCHEDULES_MAX) {
        yaml_faults_add(r->faults, map->line, map->column, "the file has more than %d entries",
                        SCHEDULES_MAX);
        return 0;
    }
    while (!error && yaml_next_pair(r->tree, map, &pair))
        error = take_entry(r, &pair);
    r->name = SLICE_EMPTY;
    return error;
}

/* A muster.yaml need not have schedules. */
static int take_section(struct reader *r)
{
    const struct yaml_node *map = section_find(r->tree, SECTION_SCHEDULES);
    sections_check(r->tree, r->faults);
    return map ? take_entries(r, map) : 0;
}

/* An empty file may just be being written, so it does not mean that all schedules should be
 * removed. */
static int take_root(struct reader *r)
{
    const struct yaml_node *root = yaml_root(r->tree);
    struct yaml_pair pair = {0};
    bool found = false;
    int error = 0;
    if (root && root->kind != YAML_MAP) {
        yaml_faults_add(r->faults, root->line, root->column,
                        "the file must be a map of the form " FORM);
        return 0;
    }
    while (root && !error && yaml_next_pair(r->tree, root, &pair)) {
        bool known = slice_is(yaml_text(r->tree, pair.key), TOP_KEY);
        found = found || known;
        if (known)
            error = take_entries(r, pair.value);
        else if (!section_is_extension(yaml_text(r->tree, pair.key)))
            fault_unknown_key(r, &pair);
    }
    if (!error && !found && !yaml_faults_any(r->faults))
        yaml_faults_add(r->faults, 1, 1,
                        "the key \"" TOP_KEY
                        "\" is missing; if you have no schedules, write " TOP_KEY ": {}");
    return error;
}

/* YAML would treat its lines as a single text, or report a misleading error. */
static int refuse_crontab(const struct crontab_entry *first, struct yaml_faults *faults)
{
    yaml_faults_add(
        faults, first->line, 1,
        "this is a crontab; schedules are written in YAML. For this line, write " TOP_KEY
        ": {%s: {cron: \"%s\", kind: %s}}, and start a worker with the command: muster-worker "
        "--exec %s=COMMAND",
        first->name, first->times, first->name, first->name);
    return MUSTER_EINVAL;
}

static int read_tree(struct yaml_tree *ret, const char *path, struct yaml_faults *faults)
{
    struct buf bytes;
    struct crontab_entry first;
    *ret = (struct yaml_tree){0};
    int error = yaml_file_read_bytes(path, &bytes, faults);
    if (!error)
        error = crontab_parse_first_entry(buf_slice(&bytes), &first)
                    ? refuse_crontab(&first, faults)
                    : yaml_tree_parse(ret, buf_slice(&bytes), faults);
    buf_fini(&bytes);
    return error;
}

static int read_entries(struct entries *ret, const char *path, enum read_mode mode,
                        struct zones *zones, int64_t now, struct yaml_faults *faults,
                        struct yaml_faults *warnings)
{
    struct yaml_tree tree = {0};
    struct reader r = {.mode = mode,
                       .tree = &tree,
                       .faults = faults,
                       .warnings = warnings,
                       .entries = ret,
                       .zones = zones,
                       .now = now};
    *ret = (struct entries){0};
    buf_init(&ret->bytes, SCHEDULES_BYTES_MAX);
    buf_init(&r.args, ARGS_MAX);
    bool optional = mode == READ_OPTIONAL;
    bool absent = optional && access(path, F_OK) && errno == ENOENT;
    int error = absent ? 0 : read_tree(&tree, path, faults);
    if (!error && !absent)
        error = optional || sections_are_used(&tree, SECTION_SCHEDULES) ? take_section(&r)
                                                                        : take_root(&r);
    yaml_tree_fini(&tree);
    buf_fini(&r.args);
    yaml_faults_sort(faults);
    yaml_faults_sort(warnings);
    if (!error && yaml_faults_any(faults))
        error = MUSTER_EINVAL;
    if (error == MUSTER_ENOMEM && !yaml_faults_any(faults))
        yaml_faults_add(faults, 0, 0, "out of memory");
    if (error)
        entries_fini(ret);
    return error;
}

int entries_read(struct entries *ret, const char *path, struct zones *zones, int64_t now,
                 struct yaml_faults *faults, struct yaml_faults *warnings)
{
    return read_entries(ret, path, READ_PLAIN, zones, now, faults, warnings);
}

int entries_read_optional(struct entries *ret, const char *path, struct zones *zones, int64_t now,
                          struct yaml_faults *faults, struct yaml_faults *warnings)
{
    return read_entries(ret, path, READ_OPTIONAL, zones, now, faults, warnings);
}

int entries_read_strict(struct entries *ret, const char *path, struct zones *zones, int64_t now,
                        struct yaml_faults *faults, struct yaml_faults *warnings)
{
    return read_entries(ret, path, READ_STRICT, zones, now, faults, warnings);
}

struct slice entries_at(const struct entries *e, uint32_t index)
{
    uint32_t start = index ? e->ends[index - 1] : 0;
    return slice_of(e->bytes.data + start, e->ends[index] - start);
}

struct msg_schedule entries_decode(const struct entries *e, uint32_t index)
{
    struct msg_schedule s;
    return wire_decode_schedule(entries_at(e, index), &s, NULL, 0) ? (struct msg_schedule){0} : s;
}

struct msg entries_message(const struct entries *e, const char *source, uint32_t from,
                           uint32_t max_payload, uint8_t lengths[ENTRIES_LENGTHS_BYTES])
{
    struct msg m = {.type = MSG_SCHEDULE_PUT};
    uint32_t count = 0;
    size_t bytes = 0;
    for (; from + count < e->count && count < SCHEDULES_PER_PUT; count++) {
        size_t len = entries_at(e, from + count).len;
        if (count && bytes + len > max_payload + ENTRIES_BESIDE_BYTES)
            break;
        column_put_u32(lengths, count, (uint32_t)len);
        bytes += len;
    }
    m.schedule_put.source = slice_str(source);
    m.schedule_put.count = count;
    m.schedule_put.lengths = slice_of(lengths, (size_t)4 * count);
    m.schedule_put.schedules = slice_of(entries_at(e, from).data, bytes); /* they are adjacent */
    return m;
}

uint64_t entries_hash(const struct entries *e)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < e->count; i++)
        sum += hash_bytes(entries_at(e, i));
    return sum;
}

void entries_fini(struct entries *e)
{
    free(e->ends);
    buf_fini(&e->bytes);
    *e = (struct entries){0};
}
