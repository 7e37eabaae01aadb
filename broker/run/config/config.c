/* config.c: the table of settings, environment variables, and checks that involve several
 * settings. */
#include "broker/run/config/config.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "broker/run/config/endpoint.h"
#include "proto/base/limits.h"
#include "proto/base/text/text.h"
#include "proto/conn/endpoint_parse.h"
#include "proto/settings/setting_name.h"
#include "proto/settings/variables.h"

static const struct setting rows[] = {
#define SETTING(field, key, kind, def, least, most, said, about)                                   \
    {key, SETTING_##kind, offsetof(struct config, field), def, least, most, said, about, 0, NULL,  \
     ""},
#include "broker/run/config/config.def"
};
const struct setting_table config_settings = {rows, sizeof rows / sizeof *rows, SECTION_BROKER};

int config_init(struct config *c)
{
    memset(c, 0, sizeof *c);
    return settings_init_defaults(&config_settings, c);
}

void config_fini(struct config *c)
{
    settings_fini(&config_settings, c);
}

int config_take(void *config, const struct setting *row, const char *value, char *why,
                size_t why_size)
{
    if (row->kind == SETTING_ENDPOINT && endpoint_check_for_bind(value, why, why_size))
        return MUSTER_EINVAL;
    if (row->offset == offsetof(struct config, retain_args))
        ((struct config *)config)->retain_args_given = true;
    return setting_set(config, row, value, why, why_size);
}

int config_from_file(struct config *c, const char *path, char *why, size_t why_size)
{
    return settings_read_file(&config_settings, path, config_take, c, why, why_size);
}

/* ---- variables ---- */

/* The variable's name: MUSTERD_RESTART_GRACE. */
static void config_variable(const struct setting *setting, char *out, size_t out_size)
{
    snprintf(out, out_size, "MUSTERD_%s", setting->key);
    for (char *p = out; *p; p++)
        *p = *p == '-' ? '_' : (char)toupper((unsigned char)*p);
}

int config_from_environment(struct config *c, char *why, size_t why_size)
{
    for (size_t i = 0; i < config_settings.count; i++) {
        char name[64], reason[256];
        config_variable(&rows[i], name, sizeof name);
        const char *value = getenv(name);
        if (!value || !*value)
            continue;
        int error = config_take(c, &rows[i], value, reason, sizeof reason);
        if (error) {
            snprintf(why, why_size, "%s: %s", name, reason);
            return error;
        }
    }
    return 0;
}

void config_stray_variables(void (*tell)(const char *name, const char *nearest))
{
    struct variable found;
    for (size_t cursor = 0; variables_next(&config_settings, "MUSTERD_", &cursor, &found);) {
        char nearest[VARIABLE_NAME_BYTES];
        config_variable(found.nearest, nearest, sizeof nearest);
        if (strcmp(found.name, nearest) != 0)
            tell(found.name, nearest);
    }
}

/* ---- checks ---- */

static int check_socket(const char *key, const char *endpoint, bool allowed, char *why,
                        size_t why_size)
{
    bool local = false;
    int error = endpoint_check(endpoint, &local, why, why_size);
    if (error || local || allowed)
        return error;
    snprintf(why, why_size,
             "%s: %s may be reachable from other machines, and without keys anyone could use it. "
             "Set `key` and `keys`, bind 127.0.0.1 or ipc://, or set `insecure: true`%s on "
             "a trusted network",
             key, endpoint, flag_or_key(" (--insecure)", ""));
    return MUSTER_EINVAL;
}

int config_check(const struct config *c, char *why, size_t why_size)
{
    if (c->lease < 3 * c->heartbeat) {
        char lease[DURATION_TEXT_BYTES], heartbeat[DURATION_TEXT_BYTES];
        duration_format(c->lease, lease);
        duration_format(c->heartbeat, heartbeat);
        snprintf(why, why_size,
                 "lease must be at least 3 times heartbeat: %s is too short for a heartbeat of %s",
                 lease, heartbeat);
        return MUSTER_EINVAL;
    }
    if (!c->key != !c->keys) {
        snprintf(why, why_size,
                 "%s is missing: the broker's own key (key) and the file of accepted keys (keys) "
                 "must be set together",
                 c->key ? "keys" : "key");
        return MUSTER_EINVAL;
    }
    if (c->sql_views && !c->store) {
        snprintf(why, why_size,
                 "sql-views requires a PostgreSQL database, but `store` is not set: the jobs are "
                 "in the data directory");
        return MUSTER_EINVAL;
    }
    for (size_t i = 0; i < config_settings.count; i++) {
        const struct setting *setting = &rows[i];
        if (setting->kind != SETTING_ENDPOINT)
            continue;
        const char *endpoint = *(char *const *)((const char *)c + setting->offset);
        int error = check_socket(setting->key, endpoint, c->insecure || c->key, why, why_size);
        if (error)
            return error;
    }
    return 0;
}

int config_default_data(struct config *c, char *why, size_t why_size)
{
    if (c->data)
        return 0;
    return setting_default_data_dir(&c->data, why, why_size);
}

bool config_restores_database(const struct config *c)
{
    return c->restore && (strchr(c->restore, '=') || strstr(c->restore, "://")) &&
           access(c->restore, F_OK) != 0;
}
