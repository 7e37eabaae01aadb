/* boot_schedules.h: reads stored definitions for the core's first step. */
#ifndef BROKER_RUN_BOOT_SCHEDULES_H
#define BROKER_RUN_BOOT_SCHEDULES_H

#include "broker/core/event.h"
#include "proto/base/err.h"

/* Fills in boot->schedules[].def. Their data is in *ret_defs, which the caller frees after the core
 * has copied it. Returns MUSTER_ENOMEM, or MUSTER_EDAMAGED with `why` (at least WHY_BYTES), which
 * names the schedule. The broker must not start then, because runs would be lost silently. */
int boot_schedules_read(struct boot *boot, struct schedule_def **ret_defs, char *why,
                        size_t why_size) MUSTER_MUSTCHECK;
/* Whether boot_schedules_read() would accept this schedule. */
bool boot_schedule_valid(struct slice name, struct slice definition);

#endif
