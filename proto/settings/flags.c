/* flags.c: parses flags with getopt_long(). It gets one flag at a time, and never reorders the
 * words, because C libraries differ in how they skip arguments and in where they stand after an
 * error. */
#include "proto/settings/flags.h"

#include <assert.h>
#include <getopt.h>
#include <stdio.h>
#include <string.h>

#include "proto/base/commit.h"
#include "proto/base/text/help.h"
#include "proto/settings/option_hints.h"

#define FIRST_CODE  256 /* getopt's code for the first flag; smaller ones are letters */
#define HELP_COLUMN 32
#define HELP_WIDTH  79
#define FORM_BYTES  64 /* "  -q, --queue NAME[:WEIGHT]" */

enum { HELP, USAGE, VERSION, COMMON_COUNT };

static const struct flag common[COMMON_COUNT] = {
    [HELP] = {"help", 'h', .about = "print this help and exit"},
    [USAGE] = {"usage", .about = "print only the names of the options and exit"},
    [VERSION] = {"version", 'V', .about = "print the version and exit"},
};

/* Abbreviations that worked in a release, before a newer flag began with the same letters. */
static const struct {
    const char *program, *abbreviation, *name;
} released[] = {
    {"musterd", "com", "commit-limit"},
    {"musterd", "retain-a", "retain-age"},
    {"musterd", "s", "shard"},
    {"muster-worker", "st", "strict"},
    {"muster-worker", "q", "queue"},
    {"muster-worker", "qu", "queue"},
    {"muster-worker", "que", "queue"},
    {"muster-worker", "queu", "queue"},
    {"muster-worker", "app-", "app-listen"},
    {"muster-worker", "m", "max-memory"},
    {"muster-worker", "ma", "max-memory"},
    {"muster-worker", "max", "max-memory"},
    {"muster-worker", "max-", "max-memory"},
    {"muster-worker", "n", "name"},
};
#define RELEASED_COUNT (sizeof released / sizeof released[0])

struct parser {
    const struct command_line *line;
    size_t count; /* of the program's flags and the common ones */
    struct option names[FLAGS_MAX + COMMON_COUNT + RELEASED_COUNT + 1];
    char letters[2 * (FLAGS_MAX + COMMON_COUNT) + sizeof "+:"];
    void *user;
    char *why;
    size_t why_size;
};

static const struct flag *flag_at(const struct parser *p, size_t index)
{
    return index < p->line->count ? &p->line->flags[index] : &common[index - p->line->count];
}

/* ---- help ---- */

static void print_synopsis(const struct command_line *line)
{
    const char *form = line->arguments ? line->arguments : "", *title = "Usage:";
    do {
        int len = (int)strcspn(form, "\n");
        printf("%6s %s [options]%s%.*s\n", title, line->program, len ? " " : "", len, form);
        title = "or:";
        form += len;
    } while (*form++);
}

static void print_flag(const struct flag *f)
{
    char letter[sizeof "-x,"] = "", form[FORM_BYTES], about[512];
    if (f->letter)
        (void)snprintf(letter, sizeof letter, "-%c,", f->letter);
    (void)snprintf(form, sizeof form, "  %3s --%s%s%s", letter, f->name, f->value ? " " : "",
                   f->value ? f->value : "");
    if (f->def)
        (void)snprintf(about, sizeof about, "%s (%s)", f->about, f->def);
    help_print_option(form, f->def ? about : f->about, HELP_COLUMN, HELP_WIDTH);
}

static void print_help(const struct parser *p)
{
    struct slice before = slice_of(p->line->about, strcspn(p->line->about, "\v"));
    print_synopsis(p->line);
    (void)putchar('\n');
    help_print(before, 0, HELP_WIDTH);
    (void)putchar('\n');
    for (size_t i = 0; i < p->count; i++)
        print_flag(flag_at(p, i));
    (void)putchar('\n');
    help_print(slice_str(p->line->about + before.len + 1), 0, HELP_WIDTH);
}

static void print_option_names(const struct parser *p)
{
    char forms[(FLAGS_MAX + COMMON_COUNT) * FORM_BYTES] = "";
    for (size_t i = 0; i < p->count; i++) {
        const struct flag *f = flag_at(p, i);
        (void)snprintf(forms + strlen(forms), FORM_BYTES, "%s[--%s%s%s]", i ? " " : "", f->name,
                       f->value ? "=" : "", f->value ? f->value : "");
    }
    print_synopsis(p->line);
    help_print(slice_str(forms), printf("Options: "), HELP_WIDTH);
}

void flags_print_version(const char *program)
{
    printf("%s %s (commit %s)\n", program, MUSTER_VERSION, build_commit);
}

static enum flags_result print_help_or_version(const struct parser *p, const struct flag *f)
{
    if (f == &common[HELP])
        print_help(p);
    else if (f == &common[USAGE])
        print_option_names(p);
    else
        flags_print_version(p->line->program);
    return FLAGS_PRINTED;
}

/* ---- mistakes; no message repeats a value, which may be secret ---- */

static enum flags_result refuse_unknown_option(const struct parser *p, struct slice name)
{
    struct nearest n;
    nearest_init(&n, name);
    for (size_t i = 0; i < p->count; i++)
        option_add_suggestion_candidates(&n, flag_at(p, i)->name);
    const char *near = nearest_close(&n);
    (void)snprintf(p->why, p->why_size, "unknown option --%.*s; %s%s%s", (int)name.len,
                   (const char *)name.data, near ? "did you mean --" : "see ",
                   near ? near : p->line->program, near ? "?" : " --help");
    return FLAGS_WRONG;
}

/* getopt does not say whether a name is unknown, is ambiguous, or must not have a value. */
static enum flags_result refuse_long_option(const struct parser *p, const char *word)
{
    int len = (int)strcspn(word + 2, "=");
    const char *matches[2];
    size_t count = 0;
    for (size_t i = 0; len && i < p->count && count < 2; i++)
        if (strncmp(flag_at(p, i)->name, word + 2, (size_t)len) == 0)
            matches[count++] = flag_at(p, i)->name;
    if (count == 0)
        return refuse_unknown_option(p, slice_of(word + 2, (size_t)len));
    if (count == 1)
        (void)snprintf(p->why, p->why_size, "--%s takes no value", matches[0]);
    else
        (void)snprintf(p->why, p->why_size,
                       "--%.*s is ambiguous; use the full name, such as --%s or --%s", len,
                       word + 2, matches[0], matches[1]);
    return FLAGS_WRONG;
}

static enum flags_result refuse_short_option(const struct parser *p, const char *word)
{
    (void)snprintf(p->why, p->why_size, "unknown option -%c; see %s --help",
                   word[1] & 0x80 ? '?' : word[1], p->line->program);
    return FLAGS_WRONG;
}

static enum flags_result refuse_missing_value(const struct parser *p, const struct flag *f)
{
    (void)snprintf(p->why, p->why_size, "--%s needs a value: %s --%s %s", f->name, p->line->program,
                   f->name, f->value);
    return FLAGS_WRONG;
}

static enum flags_result refuse_argument(const struct parser *p, const char *word)
{
    int shown = (int)strcspn(word, ":=");
    (void)snprintf(p->why, p->why_size, "unexpected argument \"%.*s%s\"; see %s --help", shown,
                   word, word[shown] ? "..." : "", p->line->program);
    return FLAGS_WRONG;
}

/* ---- parsing ---- */

static void prepare_getopt(struct parser *p)
{
    char *end = stpcpy(p->letters, "+:"); /* keep the order; return ':' for a missing value */
    for (size_t i = 0; i < p->count; i++) {
        const struct flag *f = flag_at(p, i);
        int value = f->value            ? required_argument
                    : f->optional_value ? optional_argument
                                        : no_argument;
        p->names[i] = (struct option){f->name, value, NULL, FIRST_CODE + (int)i};
        if (f->letter)
            *end++ = (char)f->letter;
        if (f->letter && f->value)
            *end++ = ':';
    }
}

static void add_released_abbreviations(struct parser *p)
{
    struct option *end = p->names + p->count;
    for (size_t i = 0; i < p->count; i++) {
        for (size_t r = 0; r < RELEASED_COUNT; r++) {
            if (strcmp(p->line->program, released[r].program) != 0 ||
                strcmp(p->names[i].name, released[r].name) != 0)
                continue;
            *end = p->names[i];
            end->name = released[r].abbreviation;
            end++;
        }
    }
}

static size_t find_flag_by_code(const struct parser *p, int code)
{
    size_t i = 0;
    while (code != FIRST_CODE + (int)i && code != flag_at(p, i)->letter)
        i++;
    return i;
}

/* Parses the flag in argv[*at], and moves `at` to its last word. */
static enum flags_result parse_flag(const struct parser *p, int argc, char **argv, int *at)
{
    const char *word = argv[*at];
    /* Getopt starts afresh, and takes the word before the flag for the program's name. */
    optind = 0;
    optarg = NULL;
    int code = getopt_long(argc - *at + 1, argv + *at - 1, p->letters, p->names, NULL);
    if (code == '?' && word[1] == '?')
        return print_help_or_version(p, &common[HELP]);
    if (code == '?')
        return word[1] == '-' ? refuse_long_option(p, word) : refuse_short_option(p, word);
    size_t index = find_flag_by_code(p, code == ':' ? optopt : code);
    const struct flag *f = flag_at(p, index);
    if (index >= p->line->count)
        return print_help_or_version(p, f);
    bool separate = optarg && optarg == argv[*at + 1];
    if (code == ':' || (separate && p->line->refuses_flag_as_value && !strncmp(optarg, "--", 2)))
        return refuse_missing_value(p, f);
    if (separate)
        (*at)++;
    return p->line->set_flag(p->user, index, optarg ? optarg : "true", p->why, p->why_size)
               ? FLAGS_PARSED
               : FLAGS_WRONG;
}

enum flags_result flags_parse(const struct command_line *line, int argc, char **argv, void *user,
                              char *why, size_t why_size)
{
    struct parser p = {line, line->count + COMMON_COUNT, .user = user, why, why_size};
    enum flags_result result = FLAGS_PARSED;
    /* This is refused at the end, since --help may follow. */
    const char *unexpected = NULL;
    bool only_arguments = false;
    assert(line->count <= FLAGS_MAX);
    prepare_getopt(&p);
    add_released_abbreviations(&p);
    for (int at = 1; at < argc && result == FLAGS_PARSED; at++) {
        const char *word = argv[at];
        if (!only_arguments && strcmp(word, "--") == 0)
            only_arguments = true;
        else if (!only_arguments && word[0] == '-' && word[1])
            result = parse_flag(&p, argc, argv, &at);
        else if (!unexpected && !(line->add_argument && line->add_argument(user, word)))
            unexpected = word;
    }
    return result == FLAGS_PARSED && unexpected ? refuse_argument(&p, unexpected) : result;
}
