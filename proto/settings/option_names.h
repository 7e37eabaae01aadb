/* option_names.h: finds mistyped options of programs whose command line is read by argp, which only
 * says that it does not know them. */
#ifndef PROTO_SETTINGS_OPTION_NAMES_H
#define PROTO_SETTINGS_OPTION_NAMES_H

#include <argp.h>
#include <stdbool.h>
#include <stddef.h>

/* Returns false if `options` (as for argp) has no option with the name of a word, also shortened;
 * `why` then has the most similar one. */
bool option_names_check(const struct argp_option *options, int argc, char *const *argv, char *why,
                        size_t why_size);

#endif
