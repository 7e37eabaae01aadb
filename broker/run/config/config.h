/* config.h: the settings of musterd, from options, environment, file and defaults, in this order of
 * precedence. */
#ifndef BROKER_RUN_CONFIG_CONFIG_H
#define BROKER_RUN_CONFIG_CONFIG_H

#include <stdbool.h>
#include <stdint.h>

#include "broker/run/log.h"
#include "proto/base/buf.h"
#include "proto/settings/setting_table.h"

typedef char *config_ENDPOINT, *config_PATH, *config_FILE, *config_ADDRESS; /* owned */
typedef uint64_t config_DURATION, config_SIZE, config_NUMBER, config_FORMAT, config_LEVEL,
    config_SWITCH;

struct config {
#define SETTING(field, key, kind, def, least, most, said, about) config_##kind field;
#include "broker/run/config/config.def"
    const char *restore; /* not a setting: the source given with --restore; borrowed from argv */
    bool retain_args_given;
};

/* Whether --restore names a database, and not a directory. */
bool config_restores_database(const struct config *c);

extern const struct setting_table config_settings;

/* All defaults. MUSTER_ENOMEM. */
int config_init(struct config *c) MUSTER_MUSTCHECK;
void config_fini(struct config *c);

/* Stores one value: setting_store_fn for a struct config. */
int config_take(void *config, const struct setting *row, const char *value, char *why,
                size_t why_size) MUSTER_MUSTCHECK;
/* Reads MUSTERD_* variables. */
int config_from_environment(struct config *c, char *why, size_t why_size) MUSTER_MUSTCHECK;
/* Calls `tell` for each MUSTERD_* variable that is set but unknown, with the most similar variable
 * that exists. */
void config_stray_variables(void (*tell)(const char *name, const char *nearest));
/* Reads a YAML file. Returns the same as settings_read_file(). */
int config_from_file(struct config *c, const char *path, char *why,
                     size_t why_size) MUSTER_MUSTCHECK;
/* Checks what involves several settings: the lease and the heartbeat, sockets that others can
 * reach. Returns MUSTER_EINVAL. */
int config_check(const struct config *c, char *why, size_t why_size) MUSTER_MUSTCHECK;
/* Sets the default for `data` if it is empty. Returns MUSTER_EINVAL if there is no home
 * directory. */
int config_default_data(struct config *c, char *why, size_t why_size) MUSTER_MUSTCHECK;

#endif
