/* zone_aliases.h: names of time zones that Windows, Rails and people use instead of those in
 * tzdata. */
#ifndef CLIENT_CRON_ZONE_ZONE_ALIASES_H
#define CLIENT_CRON_ZONE_ZONE_ALIASES_H

#include "proto/base/slice.h"

/* Returns tzdata's zone for a name such as "W. Europe Standard Time", "Eastern Time (US & Canada)",
 * "Boston" or "America/Boston", or NULL if the name is unknown. Case is ignored. */
const char *zone_of_alias(struct slice written);
/* Returns a zone whose clock is usually meant by an abbreviation such as PST, or NULL if the
 * abbreviation is unknown. */
const char *zone_of_abbreviation(struct slice written);

#endif
