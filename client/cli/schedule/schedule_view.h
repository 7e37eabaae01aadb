/* schedule_view.h: describes a schedule of the broker for people and programs. */
#ifndef CLIENT_CLI_SCHEDULE_SCHEDULE_VIEW_H
#define CLIENT_CLI_SCHEDULE_SCHEDULE_VIEW_H

#include <jansson.h>

#include "client/cli/schedule/schedules.h"

/* Unix ms for tables, without milliseconds; null for 0. */
json_t *schedule_seconds(uint64_t unix_ms);

/* The same in the schedule's time zone, "2026-11-23T09:00:00+09:00"; in UTC if it has none, or this
 * machine does not know it. */
json_t *schedule_local(const struct schedule_status *seen, uint64_t unix_ms);

/* "0 9 * * * Asia/Tokyo", "every 5m"; brief: "0 9 * * * Tokyo". */
json_t *schedule_rule(const struct msg_schedule *definition, bool brief);
/* Returns for how long a time has been due and not judged, in ms, if that is so long that no
 * scheduler can be running; otherwise 0. */
uint64_t schedule_overdue(const struct schedule_status *seen);
/* Prints a warning to standard error, unless `count` is 0 or JSON is requested. */
void schedule_tell_overdue(const struct cli *cli, uint64_t count, uint64_t longest_ms);

#endif
