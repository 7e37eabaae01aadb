/* setting_table.h: the settings of a program as a table; musterd and muster-worker have one each
 * (config.def). A row is an option, a key of the YAML file and usually an environment variable.
 * Each kind of value is read in one place. */
#ifndef PROTO_SETTINGS_SETTING_TABLE_H
#define PROTO_SETTINGS_SETTING_TABLE_H

#include <stdint.h>

#include "proto/base/err.h"
#include "proto/base/slice.h"
#include "proto/settings/sections.h"

/* The first six kinds are stored as a char * that the struct owns, and the next six as uint64_t. */
enum setting_kind {
    SETTING_ENDPOINT,
    SETTING_PATH,
    SETTING_FILE,
    SETTING_ADDRESS,
    SETTING_COMMAND,
    SETTING_NAME,
    SETTING_DURATION, /* in milliseconds */
    SETTING_SIZE,     /* in bytes */
    SETTING_NUMBER,
    SETTING_FORMAT,
    SETTING_LEVEL,
    SETTING_SWITCH,
    /* The kinds from here on may be repeated, or be a list. The program itself stores them. */
    SETTING_ENDPOINTS,
    SETTING_QUEUES,
    SETTING_KEYS,
    /* These two have the form NAME=VALUE, and may be a map in a file. */
    SETTING_COMMANDS,
    SETTING_QUEUE_SLOTS
};

struct setting {
    const char *key;
    enum setting_kind kind;
    size_t offset;   /* of the field in the program's struct */
    const char *def; /* "": none */
    uint64_t least, most;
    const char *default_text; /* describes the default if it depends on the machine */
    const char *about;
    /* for program_options.h */
    int letter;           /* the short option, or 0 */
    const char *value;    /* what the value is called; NULL: it may be left out */
    const char *variable; /* "": none */
};

struct setting_table {
    const struct setting *rows;
    size_t count;
    enum section section; /* of muster.yaml; SECTION_COUNT: there is no --config */
};

/* Returns what --help calls a value of this kind, such as "DURATION". */
const char *setting_kind_placeholder(enum setting_kind kind);
/* Reads a value into the row's field of `config`. On MUSTER_EINVAL and MUSTER_ENOMEM the field is
 * unchanged, and `why` says what is allowed. */
int setting_set(void *config, const struct setting *row, const char *value, char *why,
                size_t why_size) MUSTER_MUSTCHECK;

/* Sets all defaults in a zeroed struct. Returns 0 or MUSTER_ENOMEM. */
int settings_init_defaults(const struct setting_table *t, void *config) MUSTER_MUSTCHECK;
/* Frees the strings in `config`. */
void settings_fini(const struct setting_table *t, void *config);
/* Returns NULL if there is no such key. */
const struct setting *settings_find(const struct setting_table *t, struct slice key);
/* Returns the known key that is most similar to this one. */
const char *settings_nearest_key(const struct setting_table *t, struct slice key);

/* Makes the path of the broker's default data directory, which the caller frees. Returns 0, or
 * MUSTER_EINVAL or MUSTER_ENOMEM with `why`. */
int setting_default_data_dir(char **ret, char *why, size_t why_size) MUSTER_MUSTCHECK;

/* Stores one value. Returns the same as setting_set(). */
typedef int setting_store_fn(void *user, const struct setting *row, const char *value, char *why,
                             size_t why_size);
/* Reads a YAML file with one map of the table's keys, or the table's section of a muster.yaml.
 * Stops at the first error; `why` then begins with file:line:column. Prints warnings about
 * characters that only look like quotes or spaces. Returns MUSTER_EINVAL, MUSTER_EIO,
 * MUSTER_ETOOBIG or MUSTER_ENOMEM. */
int settings_read_file(const struct setting_table *t, const char *path, setting_store_fn *store,
                       void *user, char *why, size_t why_size) MUSTER_MUSTCHECK;

#endif
