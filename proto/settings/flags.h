/* flags.h: parses the command line of musterd, muster-worker, muster-web and muster-alerts, and
 * adds --help, --usage and --version to each. A flag may follow the arguments. */
#ifndef PROTO_SETTINGS_FLAGS_H
#define PROTO_SETTINGS_FLAGS_H

#include <stdbool.h>
#include <stddef.h>

#define FLAGS_MAX 64

struct flag {
    const char *name;  /* without dashes */
    int letter;        /* the short form of a flag that needs a value, or 0 */
    const char *value; /* the value's name in --help; NULL: the flag needs no value */
    const char *about;
    const char *def;     /* the default, for --help; NULL if `about` has it, or there is none */
    bool optional_value; /* the flag needs no value, but --name=VALUE is allowed */
};

struct command_line {
    const char *program;
    const char *arguments; /* the arguments' forms for --help, one per line; NULL: none */
    const char *about;     /* for --help; what follows \v comes after the flags */
    const struct flag *flags;
    size_t count;
    bool refuses_flag_as_value; /* in `--data --lease=1s`, the value is missing */
    /* Stores the value of flags[index], which is "true" if none was given. Returns false, with
     * `why`, if it is wrong. */
    bool (*set_flag)(void *user, size_t index, const char *value, char *why, size_t why_size);
    /* Returns false if the argument is one too many. Only with `arguments`. */
    bool (*add_argument)(void *user, const char *argument);
};

enum flags_result {
    FLAGS_PARSED,
    FLAGS_PRINTED, /* help, usage or version was printed; later words are ignored */
    FLAGS_WRONG    /* `why` has the mistake, and may quote control characters */
};

/* argv[argc] must be NULL, as it is in main(). */
enum flags_result flags_parse(const struct command_line *line, int argc, char **argv, void *user,
                              char *why, size_t why_size);
/* Prints the line of --version, for a program that parses its flags in another way. */
void flags_print_version(const char *program);

#endif
