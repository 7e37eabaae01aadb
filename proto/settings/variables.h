/* variables.h: finds the environment variables that seem to be meant for a program, so that it can
 * warn of those that it does not read. */
#ifndef PROTO_SETTINGS_VARIABLES_H
#define PROTO_SETTINGS_VARIABLES_H

#include "proto/settings/setting_table.h"

#define VARIABLE_NAME_BYTES 64

struct variable {
    char name[VARIABLE_NAME_BYTES]; /* a longer one is cut */
    const struct setting *nearest;  /* whose key is most similar to the name without the prefix */
};

/* Finds the next variable that begins with the prefix and is not empty. *cursor starts as 0.
 * Returns false after the last one. No other thread may change the environment meanwhile. */
bool variables_next(const struct setting_table *t, const char *prefix, size_t *cursor,
                    struct variable *ret);

#endif
