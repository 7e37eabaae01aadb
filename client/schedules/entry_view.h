/* entry_view.h: prints a schedule of the broker with the fields of a file. */
#ifndef CLIENT_SCHEDULES_ENTRY_VIEW_H
#define CLIENT_SCHEDULES_ENTRY_VIEW_H

#include "proto/json/json.h"
#include "proto/wire/msg.h"

/* Returns an object with the name and every field, under their keys and in the form used in files
 * ("1h30m", "2030-01-31T09:00:00Z"). Missing fields have their default, or null. If meta is not
 * text, it is base64. A new reference; NULL: out of memory. */
json_t *entry_view(const struct msg_schedule *schedule);

#endif
