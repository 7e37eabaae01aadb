/* cron_quartz.h: weekdays as numbers. Quartz and EventBridge count from Sunday = 1, cron from
 * Sunday = 0. */
#ifndef CLIENT_CRON_CRON_QUARTZ_H
#define CLIENT_CRON_CRON_QUARTZ_H

#include "client/cron/cron.h"

#define CRON_QUARTZ_SIZE 200

/* Returns the names of the weekdays in the last field as meant in Quartz, such as "mon-fri" for
 * 2-6. `cron` is the expression as read here. False: it has names already, or no weekdays. */
bool cron_quartz_weekdays(struct slice text, const struct cron *cron, char ret[CRON_QUARTZ_SIZE]);
/* An expression is valid, but has a "?" and numbers for weekdays, so it may come from Quartz. True:
 * *ret explains both meanings. */
bool cron_check_quartz_weekdays(struct slice text, const struct cron *cron, struct cron_error *ret);

#endif
