/* entry_json.h: reads a schedule from a JSON object, with the keys of a file and values that are
 * spelled as for a job in JSON. */
#ifndef CLIENT_SCHEDULES_ENTRY_JSON_H
#define CLIENT_SCHEDULES_ENTRY_JSON_H

#include "client/schedules/entries_file.h"

/* Checks a schedule, and adds it. `object` is from json_to_msgpack(). Returns 0, or an error with
 * the first fault in `why`, which names the key but not the schedule. `why` is empty if no key is
 * at fault, as for MUSTER_ENOMEM. The warning's text is empty if there is none. */
int entries_add_json(struct entries *to, struct slice name, struct slice object,
                     struct zones *zones, char why[ENTRY_WHY_SIZE],
                     struct entry_fault *ret_warning) MUSTER_MUSTCHECK;

#endif
