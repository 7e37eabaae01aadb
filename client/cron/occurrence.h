/* occurrence.h: a time of a schedule, as local time and in UTC. */
#ifndef CLIENT_CRON_OCCURRENCE_H
#define CLIENT_CRON_OCCURRENCE_H

#include "proto/json/json.h"

#include "client/cron/plan.h"

#define OCCURRENCE_TEXT_BYTES 64

/* Writes the time in UTC, such as "2026-03-29T01:00:00Z". */
void occurrence_format_utc(const struct occurrence *o, char text[OCCURRENCE_TEXT_BYTES]);
/* Writes the local time, such as "2026-03-29T03:00:00+02:00". It works from 1969 on; the offset has
 * seconds if necessary. */
void occurrence_format_local(const struct occurrence *o, char text[OCCURRENCE_TEXT_BYTES]);
/* Returns a new object with the keys "utc", "local" and "dst", or NULL if memory is short. */
json_t *occurrence_to_json(const struct occurrence *o);
/* Returns a table row: {"local", "utc", "note"}. The note says if the local clock changes; "brief"
 * is a short form of it. NULL: out of memory. */
json_t *occurrence_to_table_row(const struct occurrence *o);

#endif
