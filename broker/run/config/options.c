/* options.c: options and help are generated from the table of settings. */
#include "broker/run/config/options.h"

#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/net/keyring.h"
#include "broker/store/pg/pg.h"
#include "proto/base/text/help.h"
#include "proto/conn/curve.h"
#include "proto/settings/option_hints.h"

#define WHY_BYTES    640
#define SETTINGS_MAX 64
#define HELP_COLUMN  28
#define FIRST_CODE   256 /* for settings; smaller numbers are options that are not settings */

enum {
    CODE_CONFIG = 'c',
    CODE_CHECK = 'k',
    CODE_VERIFY = 'v',
    CODE_COMPACT = 'm',
    CODE_SALVAGE = 's',
    CODE_RESTORE = 'r',
    CODE_MIGRATE = 'g',
    CODE_PROBE = 'p',
    CODE_VERSION = 'V',
    CODE_HELP = 'h'
};

/* The options on the command line. */
struct flags {
    const char *values[FIRST_CODE + SETTINGS_MAX]; /* by code; NULL: not given */
};

static int complain(const char *what)
{
    fprintf(stderr, "musterd: %s\n", what);
    return MUSTER_EINVAL;
}

static void fill_table(struct option *table)
{
    static const struct option extra[] = {
        {"config", required_argument, NULL, CODE_CONFIG},
        {"check-config", required_argument, NULL, CODE_CHECK},
        {"verify", no_argument, NULL, CODE_VERIFY},
        {"compact", no_argument, NULL, CODE_COMPACT},
        {"salvage", no_argument, NULL, CODE_SALVAGE},
        {"restore", required_argument, NULL, CODE_RESTORE},
        {"migrate", no_argument, NULL, CODE_MIGRATE},
        {"probe", no_argument, NULL, CODE_PROBE},
        {"version", no_argument, NULL, CODE_VERSION},
        {"help", no_argument, NULL, CODE_HELP},
        {NULL, 0, NULL, 0},
    };
    for (size_t i = 0; i < config_settings.count; i++) {
        const struct setting *row = &config_settings.rows[i];
        int value = row->kind == SETTING_SWITCH ? optional_argument : required_argument;
        table[i] = (struct option){row->key, value, NULL, FIRST_CODE + (int)i};
    }
    memcpy(table + config_settings.count, extra, sizeof extra);
}

/* Returns the setting that is probably meant: by its name in other servers, or the most similar
 * one. */
static const char *nearest_setting(struct slice name)
{
    if (slice_is(name, "data-dir") || slice_is(name, "datadir") || slice_is(name, "dir"))
        return "data";
    for (size_t i = 0; i < config_settings.count; i++)
        if (option_hints_means(name, config_settings.rows[i].key))
            return config_settings.rows[i].key;
    return settings_nearest(&config_settings, name);
}

/* getopt found an unknown option, or one without its value. A value may be secret. */
static int explain_wrong(const char *word, bool missing)
{
    char what[256];
    if (missing)
        snprintf(what, sizeof what, "%s needs a value; see musterd --help", word);
    else if (strncmp(word, "--", 2) == 0)
        snprintf(what, sizeof what, "unknown option %.*s; did you mean --%s? See musterd --help",
                 (int)strcspn(word, "="), word,
                 nearest_setting(slice_of(word + 2, strcspn(word + 2, "="))));
    else
        snprintf(what, sizeof what, "unknown option %s; see musterd --help", word);
    return complain(what);
}

/* Another option follows instead of a value, and getopt takes it for the value. */
static int refuse_flag_as_value(int code, const char *flag)
{
    if (code == CODE_CHECK)
        return complain("--check-config needs a file: musterd --check-config FILE");
    return explain_wrong(flag, true);
}

static int read_flags(struct flags *flags, int argc, char **argv)
{
    struct option table[SETTINGS_MAX + 11];
    fill_table(table);
    opterr = 0;
    optind = 1;
    int code;
    while ((code = getopt_long(argc, argv, ":h", table, NULL)) != -1) {
        if (code == '?' || code == ':')
            return explain_wrong(argv[optind - 1], code == ':');
        if (optarg && optarg == argv[optind - 1] && strncmp(optarg, "--", 2) == 0)
            return refuse_flag_as_value(code, argv[optind - 2]);
        flags->values[code] = optarg ? optarg : "true";
    }
    if (optind == argc)
        return 0;
    char what[256];
    const char *word = argv[optind];
    int shown = (int)strcspn(word, ":="); /* the rest may have a password */
    snprintf(what, sizeof what, "unexpected argument \"%.*s%s\"; see musterd --help", shown, word,
             word[shown] ? "..." : "");
    return complain(what);
}

static void print_setting(const struct setting *s)
{
    char flag[64], text[256];
    if (s->kind == SETTING_SWITCH)
        snprintf(flag, sizeof flag, "--%s", s->key);
    else
        snprintf(flag, sizeof flag, "--%s %s", s->key, setting_kind_name(s->kind));
    snprintf(text, sizeof text, "%s (%s)", s->about, *s->def ? s->def : s->said);
    printf("  %-*s", HELP_COLUMN - 2, flag);
    help_print(text, HELP_COLUMN);
}

static void print_help(void)
{
    printf(
        "Usage: musterd [options]\n\n"
        "The muster broker. Keeps jobs on disk and hands them to workers.\n\n"
        "  --config FILE          read settings from this YAML file\n"
        "  --check-config FILE    check the file and exit\n"
        "  --verify               check every record of the data directory or a backup, and exit\n"
        "  --compact              shrink the data file to what it contains, and exit\n"
        "  --salvage              save what can be read of a damaged data directory, and exit\n"
        "  --restore SOURCE       copy a backup to the empty data directory or database;\n"
        "                         or move a stopped broker's jobs: from its data directory to the\n"
        "                         database, or from postgresql://... back; and exit\n"
        "  --migrate              prepare the database of --store for this version, and exit\n"
        "  --probe                exit with 0 if the broker of the data directory is alive, even "
        "as\n"
        "                         a standby, and otherwise with 1\n"
        "  --version              print the version and exit\n"
        "  --help                 print this help and exit\n\n"
        "Settings. Each is also an environment variable (MUSTERD_LEASE) and a key in the file\n"
        "(lease: 10s). Options override variables, and variables override the file:\n\n");
    for (size_t i = 0; i < config_settings.count; i++)
        print_setting(&config_settings.rows[i]);
    printf(
        "\n"
        "Sizes are written 256KiB, durations 250ms, 10s or 1h30m. Port * means any free port.\n"
        "When musterd is ready, it prints one line with its endpoints. SIGTERM stops it.\n\n"
        "Exit status: 0 stopped, or success; 1 the store failed; 2 usage or configuration error;\n"
        "3 the data directory is in use, damaged or newer; 4 cannot bind a socket.\n");
}

#define PASSWORD_ADVICE                                                                            \
    "ps shows everybody the password in it; leave it out, and put it into a file that PGPASSFILE " \
    "names (host:port:database:user:password)"

/* Every user of the machine can see the options of a process. */
static int check_password(const struct setting *setting, const char *value)
{
    if (setting->kind != SETTING_ADDRESS || !value || !pg_has_password(value))
        return 0;
    return complain("--store: " PASSWORD_ADVICE ", or set `store` in the file of --config");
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
        const char *value = flags->values[CODE_CHECK] ? NULL : flags->values[FIRST_CODE + i];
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
    struct curve_identity identity;
    struct keyring *keys = NULL;
    if (!c->key)
        return 0;
    int error = curve_read(c->key, &identity, why, sizeof why);
    explicit_bzero(&identity, sizeof identity);
    if (!error)
        error = keyring_read(c->keys, &keys, why, sizeof why);
    keyring_free(&keys);
    return error ? complain(why) : 0;
}

static int check_task(const struct config *c, const struct flags *flags)
{
    const char *const *given = flags->values;
    int offline = !!given[CODE_VERIFY] + !!given[CODE_COMPACT] + !!given[CODE_SALVAGE];
    if (offline + !!given[CODE_MIGRATE] + !!given[CODE_PROBE] + !!given[CODE_RESTORE] > 1)
        return complain(
            "use only one of --verify, --compact, --salvage, --restore, --migrate and --probe");
    if (given[CODE_MIGRATE] && !c->store)
        return complain("--migrate prepares a database: say which with --store");
    if (config_restores_database(c) && pg_has_password(c->restore))
        return complain("--restore: " PASSWORD_ADVICE);
    if (config_restores_database(c) && c->store)
        return complain("--restore moves the jobs of a database to the data directory: remove "
                        "`store` from the settings");
    if (given[CODE_SALVAGE] && c->store)
        return complain("--salvage is not needed with `store`: the jobs are in PostgreSQL, and a "
                        "broker fetches a damaged local copy again when it starts");
    if (offline && c->store)
        return complain(
            "--verify and --compact are for a data directory, and `store` says that the "
            "jobs are in PostgreSQL");
    return 0;
}

enum options_verdict options_read(struct config *c, int argc, char **argv)
{
    struct flags flags = {0};
    const char *const *given = flags.values;
    char why[WHY_BYTES];
    memset(c, 0, sizeof *c);
    if (read_flags(&flags, argc, argv))
        return OPTIONS_WRONG;
    if (given[CODE_HELP] || given[CODE_VERSION]) {
        if (given[CODE_HELP])
            print_help();
        else
            printf("musterd " MUSTER_VERSION "\n");
        return OPTIONS_DONE;
    }
    if (gather(c, &flags, given[CODE_CHECK] ? given[CODE_CHECK] : given[CODE_CONFIG]))
        return OPTIONS_WRONG;
    if (given[CODE_CHECK]) {
        if (check_keys(c))
            return OPTIONS_WRONG;
        printf("%s: ok\n", given[CODE_CHECK]);
        return OPTIONS_DONE;
    }
    if (config_default_data(c, why, sizeof why)) {
        complain(why);
        return OPTIONS_WRONG;
    }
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
