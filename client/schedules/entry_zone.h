/* entry_zone.h: finds a time zone that has no effect, because an interval counts from 1970 in UTC.
 */
#ifndef CLIENT_SCHEDULES_ENTRY_ZONE_H
#define CLIENT_SCHEDULES_ENTRY_ZONE_H

#include "client/schedules/entry.h"

/* Returns true if an entry that entry_check() has accepted has `every` and a zone other than UTC.
 * *ret then suggests a cron expression. Such a schedule is valid, since earlier releases accepted
 * it: only `muster schedule check` counts this as an error. */
bool entry_zone_is_ignored(const struct entry *e, struct zones *zones, struct entry_fault *ret);

#endif
