/* variables.c: walks the environment, and matches its names with a table of settings. */
#include "proto/settings/variables.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Kubernetes and Docker set variables with these names in every container if there is a service
 * with the program's name. */
static bool describes_service(const char *suffix)
{
    return strncmp(suffix, "SERVICE_", 8) == 0 || strncmp(suffix, "PORT", 4) == 0;
}

static const struct setting *find_nearest(const struct setting_table *t, const char *suffix)
{
    char key[VARIABLE_NAME_BYTES];
    (void)snprintf(key, sizeof key, "%s", suffix);
    for (char *c = key; (c = strchr(c, '_'));)
        *c = '-';
    return settings_find(t, slice_str(settings_nearest_key(t, slice_str(key))));
}

bool variables_next(const struct setting_table *t, const char *prefix, size_t *cursor,
                    struct variable *ret)
{
    size_t len = strlen(prefix);
    while (environ && environ[*cursor]) {
        const char *entry = environ[(*cursor)++], *equals = strchr(entry, '=');
        if (strncmp(entry, prefix, len) != 0 || !equals || !equals[1] ||
            describes_service(entry + len))
            continue;
        (void)snprintf(ret->name, sizeof ret->name, "%.*s", (int)(equals - entry), entry);
        ret->nearest = find_nearest(t, ret->name + len);
        return true;
    }
    return false;
}
