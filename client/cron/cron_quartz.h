/* cron_quartz.h: weekdays as numbers. Quartz and EventBridge count from Sunday = 1, cron from
 * Sunday = 0. */
#ifndef CLIENT_CRON_CRON_QUARTZ_H
#define CLIENT_CRON_CRON_QUARTZ_H

#include "client/cron/cron.h"

#define CRON_QUARTZ_SIZE 200

/* Writes the names of the weekdays that the last field would mean in Quartz, such as "mon-fri" for
 * 2-6. `cron` is the expression as muster has parsed it. Returns false unless that field has only
 * numbers from 1 to 7. */
bool cron_format_quartz_weekdays(struct slice text, const struct cron *cron,
                                 char ret[CRON_QUARTZ_SIZE]);
/* Returns true if a valid expression may come from Quartz, where it would mean other weekdays: it
 * has a "?", and numbers for weekdays. *ret then explains both meanings. */
bool cron_detect_ambiguous_weekdays(struct slice text, const struct cron *cron,
                                    struct cron_error *ret);

#endif
