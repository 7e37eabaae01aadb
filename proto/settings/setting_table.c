/* setting_table.c: reads values according to their kind, and finds keys. */
#include "proto/settings/setting_table.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/text/nearest.h"
#include "proto/base/text/text.h"
#include "proto/base/text/words.h"

static const char *const format_names[] = {"text", "json", NULL};
static const char *const level_names[] = {"error", "warn", "info", "debug", NULL};

/* ---- values ---- */

struct value_kind {
    const char *name, *rule;
    int (*parse)(const char *text, uint64_t *ret); /* NULL: a text, or one of several names */
    void (*format)(uint64_t value, char *out, size_t out_size); /* NULL: the kind has no limits */
    const char *const *names;
};

static int parse_whole_number(const char *text, uint64_t *ret)
{
    if (*text < '0' || *text > '9')
        return MUSTER_EINVAL;
    char *end;
    errno = 0;
    unsigned long long value = strtoull(text, &end, 10);
    if (*end || errno)
        return MUSTER_EINVAL;
    *ret = value;
    return 0;
}

static int switch_parse(const char *text, uint64_t *ret)
{
    bool on;
    if (!switch_read(slice_str(text), &on))
        return MUSTER_EINVAL;
    *ret = on;
    return 0;
}

static void format_whole_number(uint64_t value, char *out, size_t out_size)
{
    snprintf(out, out_size, "%" PRIu64, value);
}

static void format_duration_value(uint64_t value, char *out, size_t out_size)
{
    char text[DURATION_TEXT_BYTES];
    duration_format(value, text);
    snprintf(out, out_size, "%s", text);
}

static const struct value_kind kinds[] = {
    [SETTING_ENDPOINT] = {.name = "ENDPOINT"},
    [SETTING_PATH] = {.name = "DIR"},
    [SETTING_FILE] = {.name = "FILE"},
    [SETTING_ADDRESS] = {.name = "ADDRESS"},
    [SETTING_COMMAND] = {.name = "COMMAND"},
    [SETTING_NAME] = {.name = "NAME"},
    [SETTING_DURATION] = {"DURATION", NULL, duration_parse, format_duration_value, NULL},
    [SETTING_SIZE] = {"SIZE", "a size such as 4096, 256KiB or 1GiB", size_parse, size_format, NULL},
    [SETTING_NUMBER] = {"NUMBER", "a whole number", parse_whole_number, format_whole_number, NULL},
    [SETTING_FORMAT] = {"FORMAT", "text or json", NULL, NULL, format_names},
    [SETTING_LEVEL] = {"LEVEL", "error, warn, info or debug", NULL, NULL, level_names},
    [SETTING_SWITCH] = {"true|false", "true or false", switch_parse, NULL, NULL},
    [SETTING_ENDPOINTS] = {.name = "ENDPOINT"},
    [SETTING_QUEUES] = {.name = "NAME[:WEIGHT]"},
    [SETTING_KEYS] = {.name = "KEY,..."},
    [SETTING_COMMANDS] = {.name = "KIND=COMMAND"},
    [SETTING_QUEUE_SLOTS] = {.name = "QUEUE=N,..."},
};

const char *setting_kind_placeholder(enum setting_kind kind)
{
    return kinds[kind].name;
}

static bool is_text_setting(const struct setting *row)
{
    return row->kind <= SETTING_NAME;
}

static int set_text(char **field, const struct setting *row, const char *value, char *why,
                    size_t why_size)
{
    if (!*value) {
        snprintf(why, why_size, "%s is empty", row->key);
        return MUSTER_EINVAL;
    }
    if (row->kind == SETTING_NAME && !name_valid(slice_str(value))) {
        snprintf(why, why_size, "%s must be " NAME_RULE ", not \"%.200s\"", row->key, value);
        return MUSTER_EINVAL;
    }
    char *copy = strdup(value);
    if (!copy) {
        snprintf(why, why_size, "out of memory");
        return MUSTER_ENOMEM;
    }
    free(*field);
    *field = copy;
    return 0;
}

static int set_choice(uint64_t *field, const struct setting *row, const char *value, char *why,
                      size_t why_size)
{
    const struct value_kind *kind = &kinds[row->kind];
    for (uint64_t i = 0; kind->names[i]; i++) {
        if (strcmp(kind->names[i], value) == 0) {
            *field = i;
            return 0;
        }
    }
    snprintf(why, why_size, "%s must be %s, not \"%s\"", row->key, kind->rule, value);
    return MUSTER_EINVAL;
}

static void explain_parse_error(const struct setting *row, const char *text, char *why,
                                size_t why_size)
{
    char fault[DURATION_WHY_SIZE];
    uint64_t ignored;
    if (row->kind == SETTING_DURATION && duration_read(text, UINT64_MAX, &ignored, fault))
        snprintf(why, why_size, "%s %s", row->key, fault);
    else
        snprintf(why, why_size, "%s must be %s, not \"%s\"", row->key, kinds[row->kind].rule, text);
}

static int set_number(uint64_t *field, const struct setting *row, const char *text, char *why,
                      size_t why_size)
{
    const struct value_kind *kind = &kinds[row->kind];
    uint64_t value;
    if (kind->parse(text, &value)) {
        explain_parse_error(row, text, why, why_size);
        return MUSTER_EINVAL;
    }
    if (kind->format && (value < row->least || value > row->most)) {
        bool low = value < row->least;
        char limit[DURATION_TEXT_BYTES];
        kind->format(low ? row->least : row->most, limit, sizeof limit);
        snprintf(why, why_size, "%s must be %s %s, not %s", row->key, low ? "at least" : "at most",
                 limit, text);
        return MUSTER_EINVAL;
    }
    *field = value;
    return 0;
}

int setting_set(void *config, const struct setting *row, const char *value, char *why,
                size_t why_size)
{
    void *field = (char *)config + row->offset;
    if (is_text_setting(row))
        return set_text(field, row, value, why, why_size);
    if (kinds[row->kind].names)
        return set_choice(field, row, value, why, why_size);
    return set_number(field, row, value, why, why_size);
}

int settings_init_defaults(const struct setting_table *t, void *config)
{
    char why[256];
    for (const struct setting *row = t->rows; row < t->rows + t->count; row++) {
        if (*row->def && setting_set(config, row, row->def, why, sizeof why)) {
            settings_fini(t, config);
            return MUSTER_ENOMEM;
        }
    }
    return 0;
}

void settings_fini(const struct setting_table *t, void *config)
{
    for (const struct setting *row = t->rows; row < t->rows + t->count; row++) {
        char **field = (char **)(void *)((char *)config + row->offset);
        if (!is_text_setting(row))
            continue;
        free(*field);
        *field = NULL;
    }
}

/* ---- keys ---- */

const struct setting *settings_find(const struct setting_table *t, struct slice key)
{
    for (size_t i = 0; i < t->count; i++) {
        if (slice_is(key, t->rows[i].key))
            return &t->rows[i];
    }
    return NULL;
}

const char *settings_nearest_key(const struct setting_table *t, struct slice key)
{
    struct nearest nearest;
    nearest_init(&nearest, key);
    for (size_t i = 0; i < t->count; i++)
        nearest_offer(&nearest, t->rows[i].key);
    return nearest.best;
}

int setting_default_data_dir(char **ret, char *why, size_t why_size)
{
    const char *state = getenv("STATE_DIRECTORY"), *home = getenv("HOME");
    int printed = 0;
    if (state && *state) /* systemd gives several, separated by colons; the first is ours */
        printed = asprintf(ret, "%.*s", (int)strcspn(state, ":"), state);
    else if (home && *home)
        printed = asprintf(ret, "%s/.local/state/muster", home);
    if (printed > 0)
        return 0;
    *ret = NULL;
    (void)snprintf(why, why_size, "data: neither STATE_DIRECTORY nor HOME is set; use --data DIR");
    return printed < 0 ? MUSTER_ENOMEM : MUSTER_EINVAL;
}
