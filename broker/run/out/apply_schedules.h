/* apply_schedules.h: log lines about schedules. */
#ifndef BROKER_RUN_OUT_APPLY_SCHEDULES_H
#define BROKER_RUN_OUT_APPLY_SCHEDULES_H

#include "broker/run/broker.h"

/* Logs an ACT_PUBLISH about a schedule, if it is a change or an error, up to a hundred per
 * second. */
void schedules_log(struct broker *b, const struct action *a);

#endif
