/* plan_of.h: when a schedule from the wire is due. */
#ifndef CLIENT_CRON_PLAN_OF_H
#define CLIENT_CRON_PLAN_OF_H

#include "client/cron/plan.h"
#include "client/cron/zone/zones.h"
#include "proto/wire/msg.h"

/* Returns 0; MUSTER_EINVAL with the reason in `why` if it cannot be read, or its time zone is
 * unknown here; MUSTER_ENOMEM. */
int plan_of(struct zones *zones, const struct msg_schedule *schedule, struct plan *ret, char *why,
            size_t why_size) MUSTER_MUSTCHECK;

#endif
