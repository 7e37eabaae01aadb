/* option_hints.h: finds the option that is meant by a mistyped one (argp only says that it does not
 * know it), or by the name that other programs have for it. */
#ifndef PROTO_SETTINGS_OPTION_HINTS_H
#define PROTO_SETTINGS_OPTION_HINTS_H

#include <argp.h>
#include <stdbool.h>
#include <stddef.h>

#include "proto/base/slice.h"

/* Whether other programs say `word` for our option `name`; both without dashes. */
bool option_hints_means(struct slice word, const char *name);

/* Returns false if `options` (as for argp) has no option with the name of a word, also shortened;
 * `why` then has the most similar one. */
bool option_hints_check(const struct argp_option *options, int argc, char *const *argv, char *why,
                        size_t why_size);

#endif
