/* trigger.h: starts a run by hand. Its nominal time stays the same however often it is requested,
 * so there is only one run. */
#ifndef CLIENT_SCHEDULES_TRIGGER_H
#define CLIENT_SCHEDULES_TRIGGER_H

#include "client/schedules/status.h"
#include "proto/base/text/text.h"
#include "proto/wire/msg.h"

struct trigger {
    uint64_t after_ms;               /* nominal time of the previous run started by hand, or 0 */
    uint64_t nominal_ms;             /* 0: not chosen yet */
    char job[JOB_ID_TEXT_BYTES];     /* the ID of the run's job; "" until it is known */
    uint8_t revision[8], nominal[8]; /* the columns of the FIRE request */
};

enum trigger_step {
    TRIGGER_DONE,        /* the run has started, and `job` has its ID */
    TRIGGER_AGAIN,       /* try again after a moment, with the current schedule */
    TRIGGER_READ_LEDGER, /* an earlier reply was lost; the ledger has the job's ID */
    TRIGGER_FULL,        /* there is no room for the job */
    TRIGGER_UNREADABLE
};

/* Builds the FIRE request, which borrows from `t`. The first call chooses the run's nominal
 * time. */
struct msg trigger_make_fire_request(struct trigger *t, const struct schedule_status *status);
/* Interprets the body of the reply to FIRE, and returns what the caller must do next. */
enum trigger_step trigger_on_fire_reply(struct trigger *t, struct slice body);
/* Takes the job's ID from the ledger's row for this run. Returns TRIGGER_AGAIN if the row is empty
 * or has no job yet. */
enum trigger_step trigger_read_job_from_ledger(struct trigger *t, struct slice row);

#endif
