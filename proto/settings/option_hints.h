/* option_hints.h: finds the option that is meant by a mistyped one, or by the name that other
 * programs have for it. */
#ifndef PROTO_SETTINGS_OPTION_HINTS_H
#define PROTO_SETTINGS_OPTION_HINTS_H

#include "proto/base/text/nearest.h"

/* Makes our option `name`, without dashes, a candidate for the suggestion. It also matches by the
 * names that other programs have for it. */
void option_add_suggestion_candidates(struct nearest *n, const char *name);

#endif
