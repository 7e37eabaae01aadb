/* options.c: options and help are generated from the table of settings. */
#include "broker/run/config/options.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/run/config/key_files.h"
#include "broker/store/pg/pg.h"
#include "proto/base/text/text.h"
#include "proto/settings/flags.h"
#include "proto/settings/setting_name.h"

#define WHY_BYTES 640

/* The flags that are no settings. Those of the settings follow them. */
enum {
    CODE_CONFIG,
    CODE_CHECK,
    CODE_ONLY_CHECK,
    CODE_VERIFY,
    CODE_COMPACT,
    CODE_SALVAGE,
    CODE_RESTORE,
    CODE_MIGRATE,
    CODE_PROBE,
    FIRST_SETTING
};

static const struct flag own_flags[FIRST_SETTING] = {
    [CODE_CONFIG] = {"config", 0, "FILE", .about = "read settings from this YAML file"},
    [CODE_CHECK] = {"check-config", 0, "FILE", .about = "check the file and exit"},
    [CODE_ONLY_CHECK] = {"only-check",
                         .about = "check the config file, environment and options, and exit"},
    [CODE_VERIFY] = {"verify",
                     .about = "check every record of the data directory or a backup, and exit"},
    [CODE_COMPACT] = {"compact", .about = "shrink the data file to fit its contents, and exit"},
    [CODE_SALVAGE] = {"salvage",
                      .about = "recover readable data from a damaged data directory, and exit"},
    [CODE_RESTORE] = {"restore", 0, "SOURCE",
                      .about = "restore a backup to an empty data directory or database, and exit; "
                               "can also move a stopped broker's jobs from its data directory to "
                               "the database, or back from postgresql://..."},
    [CODE_MIGRATE] = {"migrate",
                      .about = "prepare the --store database for this version, and exit"},
    [CODE_PROBE] = {"probe", .about = "exit with status 0 if the broker using the data directory "
                                      "is alive (even as a standby), or 1 otherwise"},
};

static const char about[] =
    "The muster broker. Keeps jobs on disk and hands them to workers.\v"
    "Options with a default in parentheses are settings. Each is also an environment variable "
    "(MUSTERD_LEASE) and a key in the file (lease: 10s). Options override variables, and variables "
    "override the file.\n\n"
    "Write sizes as 256KiB, and durations as 250ms, 10s or 1h30m. Port * means any free port. When "
    "musterd is ready, it prints one line with its endpoints. SIGTERM stops it.\n\n"
    "Exit status: 0 stopped, or success; 1 the store failed; 2 usage or configuration error; 3 the "
    "data directory is in use, damaged or from a newer version, or the database is a copy; 4 "
    "cannot bind a socket.";

/* The options on the command line. */
struct flags {
    const char *values[FLAGS_MAX]; /* by code; NULL: not given */
};

static int complain(const char *what)
{
    fprintf(stderr, "musterd: %s\n", what);
    return MUSTER_EINVAL;
}

static struct flag flag_of(const struct setting *row)
{
    bool is_switch = row->kind == SETTING_SWITCH;
    return (struct flag){
        .name = row->key,
        .value = is_switch ? NULL : setting_kind_placeholder(row->kind),
        .about = row->about,
        .def = *row->def ? row->def : row->default_text,
        .optional_value = is_switch,
    };
}

/* The value is checked later, since it overrides those of the file and the environment. */
static bool set_flag(void *flags, size_t code, const char *value, char *why, size_t why_size)
{
    (void)why;
    (void)why_size;
    ((struct flags *)flags)->values[code] = value;
    return true;
}

static enum flags_result read_flags(struct flags *flags, int argc, char **argv, char *why,
                                    size_t why_size)
{
    struct flag table[FLAGS_MAX];
    const struct command_line line = {
        .program = "musterd",
        .about = about,
        .flags = table,
        .count = FIRST_SETTING + config_settings.count,
        .refuses_flag_as_value = true,
        .set_flag = set_flag,
    };
    assert(line.count <= FLAGS_MAX);
    for (size_t i = 0; i < line.count; i++)
        table[i] =
            i < FIRST_SETTING ? own_flags[i] : flag_of(&config_settings.rows[i - FIRST_SETTING]);
    return flags_parse(&line, argc, argv, flags, why, why_size);
}

#define PASSWORD_ADVICE                                                                            \
    "the password is visible to all users in ps; move it to the file named by PGPASSFILE "         \
    "(host:port:database:user:password)"

/* Every user of the machine can see the options of a process. */
static int check_password(const struct setting *setting, const char *value)
{
    if (setting->kind != SETTING_ADDRESS || !value || !pg_has_password(value))
        return 0;
    return complain("--store: " PASSWORD_ADVICE ", or set `store` in the --config file");
}

/* Applies defaults, file, environment and options; later ones override earlier ones. */
static int gather(struct config *c, const struct flags *flags, const char *file)
{
    char why[WHY_BYTES], what[WHY_BYTES + 64];
    if (config_init(c))
        return complain("out of memory");
    if (file && config_from_file(c, file, why, sizeof why))
        return complain(why);
    if (!flags->values[CODE_CHECK] && config_from_environment(c, why, sizeof why))
        return complain(why);
    for (size_t i = 0; i < config_settings.count; i++) {
        const struct setting *row = &config_settings.rows[i];
        const char *value = flags->values[CODE_CHECK] ? NULL : flags->values[FIRST_SETTING + i];
        if (check_password(row, value))
            return MUSTER_EINVAL;
        if (!value || config_take(c, row, value, why, sizeof why) == 0)
            continue;
        snprintf(what, sizeof what, "--%s: %s", row->key, why);
        return complain(what);
    }
    if (config_check(c, why, sizeof why))
        return complain(why);
    return 0;
}

/* Checks that the files named by the settings exist and are valid. */
static int check_keys(const struct config *c)
{
    char why[WHY_BYTES];
    return key_files_check(c, why, sizeof why) == DIGEST_MISCONFIGURED ? complain(why) : 0;
}

static int check_task(const struct config *c, const struct flags *flags)
{
    const char *const *given = flags->values;
    int offline = !!given[CODE_VERIFY] + !!given[CODE_COMPACT] + !!given[CODE_SALVAGE];
    if (offline + !!given[CODE_MIGRATE] + !!given[CODE_PROBE] + !!given[CODE_RESTORE] > 1)
        return complain(
            "use only one of --verify, --compact, --salvage, --restore, --migrate and --probe");
    if (given[CODE_MIGRATE] && !c->store)
        return complain("--migrate requires a database; specify one with --store");
    if (config_restores_database(c) && pg_has_password(c->restore))
        return complain("--restore: " PASSWORD_ADVICE);
    if (config_restores_database(c) && c->store)
        return complain("--restore from a database moves its jobs to the data directory; remove "
                        "`store` from the settings");
    if (given[CODE_SALVAGE] && c->store)
        return complain("--salvage is not needed with `store`: the jobs are in PostgreSQL, and the "
                        "broker rebuilds a damaged local copy at startup");
    if (offline && c->store)
        return complain("--verify and --compact apply only to a data directory, but `store` is "
                        "set, so the jobs are in PostgreSQL");
    return 0;
}

enum options_verdict options_read(struct config *c, int argc, char **argv)
{
    struct flags flags = {0};
    const char *const *given = flags.values;
    char why[WHY_BYTES];
    memset(c, 0, sizeof *c);
    enum flags_result result = read_flags(&flags, argc, argv, why, sizeof why);
    if (result == FLAGS_PRINTED)
        return OPTIONS_DONE;
    if (result == FLAGS_WRONG) {
        (void)control_chars_mask(why, "");
        complain(why);
        return OPTIONS_WRONG;
    }
    if (gather(c, &flags, given[CODE_CHECK] ? given[CODE_CHECK] : given[CODE_CONFIG]))
        return OPTIONS_WRONG;
    if (given[CODE_CHECK] && !given[CODE_ONLY_CHECK]) {
        if (check_keys(c))
            return OPTIONS_WRONG;
        printf("%s: ok\n", given[CODE_CHECK]);
        return OPTIONS_DONE;
    }
    /* The start of `muster up` may have a --data that its check was not given. */
    bool may_lack_data = given[CODE_ONLY_CHECK] && getenv(UNDER_UP_VARIABLE);
    if (!may_lack_data && config_default_data(c, why, sizeof why)) {
        complain(why);
        return OPTIONS_WRONG;
    }
    if (given[CODE_ONLY_CHECK])
        return check_keys(c) ? OPTIONS_WRONG : OPTIONS_CHECK;
    c->restore = given[CODE_RESTORE];
    if (check_task(c, &flags))
        return OPTIONS_WRONG;
    if (given[CODE_PROBE])
        return OPTIONS_PROBE;
    if (given[CODE_MIGRATE])
        return OPTIONS_MIGRATE;
    if (given[CODE_VERIFY] || given[CODE_COMPACT])
        return given[CODE_VERIFY] ? OPTIONS_VERIFY : OPTIONS_COMPACT;
    if (given[CODE_SALVAGE])
        return OPTIONS_SALVAGE;
    if (given[CODE_RESTORE])
        return OPTIONS_RESTORE;
    /* A standby uses them only when it takes over: too late to find that they are wrong. */
    return c->store && check_keys(c) ? OPTIONS_WRONG : OPTIONS_RUN;
}
