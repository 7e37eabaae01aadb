/* option_hints.c: what other programs call our options, for suggestions after an unknown option. */
#include "proto/settings/option_hints.h"

#include <string.h>

/* Our options, and what other programs call them. */
static const struct {
    const char *name, *others[6]; /* `others` ends with NULL */
} synonyms[] = {
    {"frontend", {"port", "listen", "bind", "address", "host"}},
    {"listen", {"port", "bind", "address", "host"}},
    {"data", {"data-dir", "datadir", "dir"}},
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

void option_add_suggestion_candidates(struct nearest *n, const char *name)
{
    nearest_offer(n, name);
    for (const char *const *other = synonyms_of(name); *other; other++)
        nearest_offer_as(n, *other, name);
}
