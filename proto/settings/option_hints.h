/* option_hints.h: finds the option that is meant by a mistyped one, or by the name that other
 * programs have for it. */
#ifndef PROTO_SETTINGS_OPTION_HINTS_H
#define PROTO_SETTINGS_OPTION_HINTS_H

#include "proto/base/text/nearest.h"

/* Offers our option `name`, without dashes, also under the names that other programs have. */
void option_hints_offer(struct nearest *n, const char *name);

#endif
