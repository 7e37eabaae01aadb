/* cron_from_interval.h: writes an interval as a cron expression. */
#ifndef CLIENT_CRON_CRON_FROM_INTERVAL_H
#define CLIENT_CRON_CRON_FROM_INTERVAL_H

#include <stdbool.h>
#include <stdint.h>

#define CRON_INTERVAL_SIZE 96

/* Writes the expression that has the same times in UTC. Returns false if there is none, as for 90
 * minutes. `offset_s` is less than `every_s`. */
bool cron_from_interval(uint64_t every_s, uint64_t offset_s, char ret[CRON_INTERVAL_SIZE]);

#endif
