/* options.c: finds the rows for options, and checks their values. */
#include "client/cli/options.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/relative_time.h"
#include "proto/base/os/clock.h"
#include "proto/base/text/duration.h"
#include "proto/base/text/help.h"
#include "proto/base/text/nearest.h"
#include "proto/base/text/text.h"
#include "proto/base/text/timestamp.h"
#include "proto/base/text/words.h"
#include "proto/model/job_batch_names.h"
#include "proto/settings/option_hints.h"

#define HELP_COLUMN 34
#define HELP_WIDTH  79

static bool looks_like_option(const char *word)
{
    /* "-" is standard input, and "-5" a JSON number */
    return word[0] == '-' && (word[1] == '-' || isalpha((unsigned char)word[1]));
}

/* Returns the row with that name, and its set. */
static const struct option_row *find(const struct option_set *sets, size_t set_count,
                                     const char *name, size_t len,
                                     const struct option_set **ret_set)
{
    for (size_t s = 0; s < set_count; s++) {
        for (const struct option_row *row = sets[s].rows; row && row->name; row++) {
            if (strlen(row->name) == len && memcmp(row->name, name, len) == 0) {
                *ret_set = &sets[s];
                return row;
            }
        }
    }
    return NULL;
}

static int unknown(const struct option_set *sets, size_t set_count, const char *word, size_t len,
                   char *why, size_t why_size)
{
    struct nearest best;
    nearest_init(&best, slice_of(word, len));
    for (size_t s = 0; s < set_count; s++)
        for (const struct option_row *row = sets[s].rows; row && row->name; row++)
            option_add_suggestion_candidates(&best, row->name);
    const char *near = nearest_close(&best);
    bool args = !near && slice_is(best.word, "args");
    (void)snprintf(why, why_size, "unknown option --%.*s%s%s%s", (int)len, word,
                   near   ? "; did you mean --"
                   : args ? "; pass ARGS as a positional argument after KIND"
                          : "",
                   near ? near : "", near ? "?" : "");
    return -1;
}

static int bad_value(const struct option_row *row, const char *value, const char *wanted, char *why,
                     size_t why_size)
{
    (void)snprintf(why, why_size, "--%s: \"%s\" is not %s", row->name, value, wanted);
    return -1;
}

/* The reason contains everything except the option's name. */
static int bad_text(const struct option_row *row, const char *reason, char *why, size_t why_size)
{
    (void)snprintf(why, why_size, "--%s: %s", row->name, reason);
    return -1;
}

/* The warning does not repeat the values, since a key is secret. */
static void warn_of_repeat(const struct option_row *row, char *why, size_t why_size)
{
    (void)snprintf(why, why_size, "--%s was given more than once; using only the last value",
                   row->name);
}

static int set_text(const struct option_row *row, const char **to, const char *value, char *why,
                    size_t why_size)
{
    if (*to && strcmp(*to, value) != 0)
        warn_of_repeat(row, why, why_size);
    *to = value;
    return 0;
}

static int set_number(const struct option_row *row, struct option_number *to, uint64_t value,
                      char *why, size_t why_size)
{
    if (to->given && to->value != value)
        warn_of_repeat(row, why, why_size);
    *to = (struct option_number){.value = value, .given = true};
    return 0;
}

static int set_count(const struct option_row *row, struct option_number *to, const char *value,
                     char *why, size_t why_size)
{
    char wanted[80], *end;
    (void)snprintf(wanted, sizeof wanted, "a number from %" PRIu64 " to %" PRIu64, row->min,
                   row->max);
    if (!isdigit((unsigned char)value[0]) || strlen(value) > 18)
        return bad_value(row, value, wanted, why, why_size);
    uint64_t number = strtoull(value, &end, 10);
    if (*end || number < row->min || number > row->max)
        return bad_value(row, value, wanted, why, why_size);
    return set_number(row, to, number, why, why_size);
}

static int add_text(const struct option_row *row, struct option_texts *to, const char *value,
                    char *why, size_t why_size)
{
    if (to->count == OPTION_TEXTS_MAX)
        return bad_text(row, "specified too many times", why, why_size);
    to->list[to->count++] = value;
    return 0;
}

/* Returns false without memory. */
static bool add_items(char **list, const char *items)
{
    if (!*list)
        return (*list = strdup(items)) != NULL;
    for (struct slice item; item_take(&items, &item);) {
        char *longer;
        if (job_batch_names_contain(slice_str(*list), item))
            continue;
        if (asprintf(&longer, "%s,%.*s", *list, SLICE_FMT(item)) < 0)
            return false;
        free(*list);
        *list = longer;
    }
    return true;
}

/* A blank value, as from a script's unset variable, would match every job. */
static int add_words(const struct option_row *row, char **to, const char *words, char *why,
                     size_t why_size)
{
    char *all;
    if (!words[strspn(words, " \t\r\n")]) {
        (void)snprintf(why, why_size, "--%s must contain at least one word", row->name);
        return -1;
    }
    if (asprintf(&all, "%s%s%s", *to ? *to : "", *to ? " " : "", words) < 0)
        return bad_text(row, "out of memory", why, why_size);
    free(*to);
    *to = all;
    return 0;
}

/* The clock is read once, so that "1h" means the same time wherever it appears. */
static uint64_t command_time_ms(void)
{
    static uint64_t now_ms;
    if (!now_ms)
        now_ms = clock_wall_ms();
    return now_ms;
}

static int set_value(const struct option_row *row, void *to, const char *value, char *why,
                     size_t why_size)
{
    uint64_t number;
    char reason[DURATION_WHY_SIZE > TIME_WHY_SIZE ? DURATION_WHY_SIZE : TIME_WHY_SIZE];
    switch (row->kind) {
    case OPTION_FLAG:
        *(bool *)to = true;
        return 0;
    case OPTION_NAME:
        if (!name_valid(slice_str(value)))
            return bad_value(row, value, "a valid name: use " NAME_RULE, why, why_size);
        return set_text(row, to, value, why, why_size);
    case OPTION_TEXT:
        return set_text(row, to, value, why, why_size);
    case OPTION_TEXTS:
        return add_text(row, to, value, why, why_size);
    case OPTION_LIST:
        return add_items(to, value) ? 0 : bad_text(row, "out of memory", why, why_size);
    case OPTION_WORDS:
        return add_words(row, to, value, why, why_size);
    case OPTION_DURATION:
        if (duration_read(value, row->max ? row->max : UINT64_MAX, &number, reason))
            return bad_text(row, reason, why, why_size);
        return set_number(row, to, number, why, why_size);
    case OPTION_SIZE:
        if (size_parse(value, &number))
            return bad_value(row, value, "a valid size; use a value such as 100, 64KiB or 1GiB",
                             why, why_size);
        return set_number(row, to, number, why, why_size);
    case OPTION_TIME:
        if (time_read(value, &number, reason))
            return bad_text(row, reason, why, why_size);
        return set_number(row, to, number, why, why_size);
    case OPTION_PAST:
        if (relative_time_parse(value, command_time_ms(), &number, reason))
            return bad_text(row, reason, why, why_size);
        return set_number(row, to, number, why, why_size);
    case OPTION_COUNT:
        return set_count(row, to, value, why, why_size);
    }
    return -1;
}

int options_take(const struct option_set *sets, size_t set_count, char **args, int count, char *why,
                 size_t why_size)
{
    *why = '\0';
    if (!looks_like_option(args[0]))
        return 0;
    if (args[0][1] != '-') {
        if (strcmp(args[0], "-h") == 0)
            return options_take(sets, set_count, (char *[]){"--help"}, 1, why, why_size);
        if (strcmp(args[0], "-f") == 0 &&
            options_take(sets, set_count, (char *[]){"--follow"}, 1, why, why_size) == 1)
            return 1;
        (void)snprintf(why, why_size, "unknown option %s; options begin with two dashes", args[0]);
        return -1;
    }
    const char *name = args[0] + 2;
    const char *equals = strchr(name, '=');
    size_t len = equals ? (size_t)(equals - name) : strlen(name);
    const struct option_set *set = NULL;
    const struct option_row *row = find(sets, set_count, name, len, &set);
    if (!row)
        return unknown(sets, set_count, name, len, why, why_size);
    const char *value = equals ? equals + 1 : NULL;
    int words = 1;
    if (row->kind == OPTION_FLAG && value) {
        (void)snprintf(why, why_size, "--%s takes no value", row->name);
        return -1;
    }
    if (row->kind != OPTION_FLAG && !value) {
        if (count < 2) {
            (void)snprintf(why, why_size, "--%s needs a value: %s", row->name, row->argument);
            return -1;
        }
        value = args[1];
        words = 2;
    }
    if (set_value(row, (char *)set->values + row->offset, value, why, why_size))
        return -1;
    if (*why && set->refuses_repeats)
        return bad_text(row, "only one value is allowed; run the command once for each value", why,
                        why_size);
    return words;
}

void options_free(const struct option_set *set)
{
    for (const struct option_row *row = set->rows; row && row->name; row++)
        if (row->kind == OPTION_LIST || row->kind == OPTION_WORDS)
            free(*(char **)(void *)((char *)set->values + row->offset));
}

void options_print(const struct option_row *rows)
{
    for (const struct option_row *row = rows; row && row->name; row++) {
        char left[HELP_COLUMN * 2];
        (void)snprintf(left, sizeof left, "  --%s%s%s", row->name, row->argument ? " " : "",
                       row->argument ? row->argument : "");
        help_print_option(left, row->help, HELP_COLUMN, HELP_WIDTH);
    }
}
