/* options.h: command line options as tables, with one parser for all commands. The values of a
 * command are in a struct of its own, which is zeroed before parsing; the rows say where. */
#ifndef CLIENT_CLI_OPTIONS_H
#define CLIENT_CLI_OPTIONS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum option_kind {
    OPTION_FLAG,     /* bool */
    OPTION_TEXT,     /* const char * */
    OPTION_TEXTS,    /* struct option_texts: may be repeated */
    OPTION_LIST,     /* char *: items between commas; a repeat adds those that are new */
    OPTION_WORDS,    /* char *: words between spaces, at least one; a repeat adds more */
    OPTION_NAME,     /* const char *: a queue, kind or worker name */
    OPTION_DURATION, /* struct option_number, milliseconds */
    OPTION_COUNT,    /* struct option_number, min to max of the row */
    OPTION_SIZE,     /* struct option_number, bytes */
    OPTION_TIME,     /* struct option_number, Unix milliseconds */
    OPTION_PAST      /* the same, also as "yesterday" or "90m" */
};

struct option_number {
    uint64_t value;
    bool given;
};

#define OPTION_TEXTS_MAX 256

struct option_texts {
    const char *list[OPTION_TEXTS_MAX];
    size_t count;
};

struct option_row {
    const char *name; /* without dashes; NULL ends a table */
    enum option_kind kind;
    const char *argument; /* how help calls the value; NULL for flags */
    const char *help;
    size_t offset; /* of the value in the struct */
    uint64_t min, max;
};

/* A table and the struct that it fills in. */
struct option_set {
    const struct option_row *rows;
    void *values;
    bool refuses_repeats; /* a second value for an option is an error instead of a warning */
};

/* Reads args[0] if it is an option in one of the sets (global ones first), with its value from the
 * same or the next word. Returns the number of words used, 0 if args[0] is not an option, or -1
 * with the error in `why`. After an option, `why` is empty, or warns that another value was
 * replaced. */
int options_take(const struct option_set *sets, size_t set_count, char **args, int count, char *why,
                 size_t why_size);

/* Frees what options_take() has allocated for the set. */
void options_free(const struct option_set *set);

/* Prints the rows of a table for --help. */
void options_print(const struct option_row *rows);

#endif
