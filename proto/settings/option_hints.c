/* option_hints.c: looks at the words as getopt does, which passes over the values of options. */
#include "proto/settings/option_hints.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/text/nearest.h"

/* argp adds these. */
static const struct argp_option added[] = {{"help", '?', NULL, 0, NULL, 0},
                                           {"usage", 0, NULL, 0, NULL, 0},
                                           {"version", 'V', NULL, 0, NULL, 0},
                                           {0}};

static bool ends(const struct argp_option *o)
{
    return !o->name && !o->key;
}

/* Returns the option that a word such as "--name=value" or "-n" begins with. */
static const struct argp_option *find(const struct argp_option *options, const char *word)
{
    size_t len = strcspn(word + 2, "=");
    for (const struct argp_option *o = options; !ends(o); o++) {
        bool named = o->name && strncmp(o->name, word + 2, len) == 0;
        if (word[1] == '-' ? named : o->key == word[1])
            return o;
    }
    return options == added ? NULL : find(added, word);
}

/* Our options, and what other programs call them. */
static const struct {
    const char *name, *others[6]; /* NULL ends them */
} synonyms[] = {
    {"frontend", {"port", "listen", "bind", "address", "host"}},
    {"listen", {"port", "bind", "address", "host"}},
    {"slots", {"concurrency", "threads"}},
    {"exec", {"command", "run"}},
    {"timezone", {"tz", "time-zone"}},
    {"every", {"interval"}},
    {"from", {"since"}},
    {"to", {"until"}},
    {"max-attempts", {"retries", "retry", "attempts", "tries", "max-retries"}},
    {"at", {"eta"}},
    {"delay", {"countdown", "in"}},
};

static const char *const *synonyms_of(const char *name)
{
    static const char *const none[] = {NULL};
    for (size_t i = 0; i < sizeof synonyms / sizeof synonyms[0]; i++)
        if (strcmp(synonyms[i].name, name) == 0)
            return synonyms[i].others;
    return none;
}

bool option_hints_means(struct slice word, const char *name)
{
    const char *const *other = synonyms_of(name);
    while (*other && !slice_is(word, *other))
        other++;
    return *other != NULL;
}

static void offer(struct nearest *n, const char *name)
{
    nearest_offer(n, name);
    for (const char *const *other = synonyms_of(name); *other; other++)
        nearest_offer_as(n, *other, name);
}

static void tell(const struct argp_option *options, const char *word, char *why, size_t why_size)
{
    struct nearest n;
    int len = (int)strcspn(word, "=");
    nearest_init(&n, slice_of(word + 2, (size_t)len - 2));
    for (const struct argp_option *o = options; !ends(o); o++)
        if (o->name)
            offer(&n, o->name);
    const char *near = nearest_close(&n);
    (void)snprintf(why, why_size, "unknown option %.*s%s%s%s", len, word,
                   near ? "; did you mean --" : "; see --help", near ? near : "", near ? "?" : "");
}

bool option_hints_check(const struct argp_option *options, int argc, char *const *argv, char *why,
                        size_t why_size)
{
    for (int i = 1; i < argc && strcmp(argv[i], "--") != 0; i++) {
        const char *word = argv[i];
        if (word[0] != '-' || !word[1])
            continue;
        const struct argp_option *o = find(options, word);
        if (!o && word[1] == '-') {
            tell(options, word, why, why_size);
            return false;
        }
        bool apart = word[1] == '-' ? !strchr(word, '=') : !word[2];
        i += o && o->arg && apart; /* the next word is the value */
    }
    return true;
}
