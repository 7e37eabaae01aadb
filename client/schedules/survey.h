/* survey.h: reads the brokers' schedules in order to warn about them. It stops silently at an error
 * or at until_ms (monotonic), since a warning must not fail or delay its command. */
#ifndef CLIENT_SCHEDULES_SURVEY_H
#define CLIENT_SCHEDULES_SURVEY_H

#include "client/schedules/status.h"

/* Passes the schedules of that broker to the reader. `zones` may be NULL. */
void survey_read_broker_schedules(muster_client_t *client, size_t broker, struct zones *zones,
                                  const struct schedules_reader *reader, uint64_t until_ms);
/* Returns a warning about a schedule that exists at two shards, as a new JSON string, or NULL if
 * there is no such schedule. */
json_t *survey_duplicate_schedule_warning(muster_client_t *client, uint64_t until_ms);

#endif
