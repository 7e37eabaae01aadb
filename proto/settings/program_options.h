/* program_options.h: reads the settings of muster-worker, muster-web and muster-alerts. Options
 * override variables, which override the file. */
#ifndef PROTO_SETTINGS_PROGRAM_OPTIONS_H
#define PROTO_SETTINGS_PROGRAM_OPTIONS_H

#include "proto/settings/setting_table.h"

#define STATUS_USAGE 2 /* the exit status for wrong settings; systemd does not restart then */

struct program {
    const char *name;
    const char *about; /* for --help; what follows \v comes after the options */
    const struct setting_table *settings;
    setting_store_fn *store; /* stores a value in the program's struct */
    /* These two are only for a program with arguments that are not options. `words` has their forms
     * for --help, one per line. add_argument() stores one, or returns false if it is one too
     * many. */
    const char *words;
    bool (*add_argument)(void *config, const char *word);
};

/* Stores all values that are given in `config`. Those in the file that an option or variable
 * overrides are only checked, and stored in `checked`. Returns the path of the file, or NULL. After
 * an error, prints it and exits. Exits with 0 after --help and --version. */
const char *program_options_read(const struct program *p, int argc, char **argv, void *config,
                                 void *checked);
/* Prints what is wrong with the settings, and exits. */
_Noreturn void program_exit_usage_error(const struct program *p, const char *why);

#endif
