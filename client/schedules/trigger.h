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
    char job[JOB_ID_TEXT_BYTES];     /* "" until there is one */
    uint8_t revision[8], nominal[8]; /* of the message */
};

enum trigger_step {
    TRIGGER_DONE,        /* `job` has its ID */
    TRIGGER_AGAIN,       /* try again after a moment, with the current schedule */
    TRIGGER_READ_LEDGER, /* it was started before, but the answer was lost; the ledger has the job
                          */
    TRIGGER_FULL,        /* there is no room for the job */
    TRIGGER_UNREADABLE
};

/* Creates the FIRE; it is borrowed from `t`. */
struct msg trigger_message(struct trigger *t, const struct schedule_status *seen);
/* Handles the body of the answer. */
enum trigger_step trigger_on_fire_reply(struct trigger *t, struct slice body);
/* Takes the ledger's row for this run; it may be empty. Call again while there is no job yet. */
enum trigger_step trigger_on_ledger_row(struct trigger *t, struct slice row);

#endif
