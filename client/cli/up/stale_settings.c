/* stale_settings.c: compares whatever keys a section has, so it needs no list of settings. */
#include "client/cli/up/stale_settings.h"

#include <string.h>

#include "proto/base/buf.h"
#include "proto/base/os/log_line.h"

#define KEY_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"

/* Returns 0 if the setting is missing. */
static uint64_t find_hash(const struct settings_snapshot *s, const char *key)
{
    for (size_t i = 0; i < s->count; i++)
        if (strcmp(s->settings[i].key, key) == 0)
            return s->settings[i].hash;
    return 0;
}

/* Keeps only the key's first word: after a typo such as {store:URL}, the key includes the value. */
static void add_setting(struct settings_snapshot *s, const char *key, uint64_t hash)
{
    if (s->count == SNAPSHOT_SETTINGS_MAX || find_hash(s, key))
        return;
    (void)snprintf(s->settings[s->count].key, SNAPSHOT_KEY_BYTES, "%.*s",
                   (int)strspn(key, KEY_CHARACTERS), key);
    s->settings[s->count++].hash = hash;
}

static struct settings_snapshot take_snapshot(const struct config_file *c, enum section section)
{
    struct settings_snapshot snapshot = {0};
    const struct yaml_node *map = section_find(&c->tree, section);
    struct yaml_pair pair = {0};
    while (map && yaml_next_pair(&c->tree, map, &pair))
        add_setting(&snapshot, yaml_cstr(&c->tree, pair.key), config_file_hash(c, pair.value));
    return snapshot;
}

/* The part reads the file itself, which may have changed since `config` was read. It is not given
 * the file if its section was missing then. */
void stale_settings_record_start(struct started_settings *started, const struct config_file *config,
                                 enum section section)
{
    struct config_file on_disk = {.path = config->path};
    bool reread = config->hashes[section] && config_file_read(&on_disk, NULL, true);
    started->latest = take_snapshot(reread ? &on_disk : config, section);
    config_file_fini(&on_disk);
    if (!started->recorded)
        started->first = started->latest;
    started->recorded = true;
}

/* Adds the settings of `a` that are missing or different in `b`. */
static void add_differences(struct settings_snapshot *to, const struct settings_snapshot *a,
                            const struct settings_snapshot *b)
{
    for (size_t i = 0; i < a->count; i++)
        if (find_hash(b, a->settings[i].key) != a->settings[i].hash)
            add_setting(to, a->settings[i].key, a->settings[i].hash);
}

void stale_settings_warn(const struct started_settings *started, const struct config_file *config,
                         enum section section)
{
    if (!started->recorded)
        return;
    struct settings_snapshot now = take_snapshot(config, section), changed = {0};
    add_differences(&changed, &now, &started->first);
    add_differences(&changed, &now, &started->latest);
    add_differences(&changed, &started->first, &now);
    add_differences(&changed, &started->latest, &now);
    if (!changed.count)
        return;
    struct buf keys;
    buf_init(&keys, sizeof changed);
    for (size_t i = 0; i < changed.count; i++)
        (void)buf_printf(&keys, "%s%s", i ? ", " : "", changed.settings[i].key);
    log_line("warn", "%s: restart `muster up` to apply the changes under `%s`: %.*s", config->path,
             section_names[section], SLICE_FMT(buf_slice(&keys)));
    buf_fini(&keys);
}
