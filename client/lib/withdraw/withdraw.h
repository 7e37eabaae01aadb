/* withdraw.h: gives up SUBMITs that the broker has no room for, instead of resending them until it
 * has. This applies to jobs with `fail_fast`, and runs in the handle's thread. */
#ifndef CLIENT_LIB_WITHDRAW_WITHDRAW_H
#define CLIENT_LIB_WITHDRAW_WITHDRAW_H

#include "client/lib/client_core.h"

struct outbox_batch;

/* Whether this reason for BUSY is likely to last until somebody makes room. */
bool withdraw_is_reason(int error);
/* Call this for each CLIENT_DO_DEFERRED. If it returns true, CLIENT_DO_REFUSED follows. */
bool withdraw_on_busy(struct client_core *core, struct outbox_batch *b, int error);
/* Call this for each CLIENT_DO_SUBMIT. Returns true if the SUBMIT must not be sent, since it would
 * overtake a withdrawn one. Then CLIENT_DO_REFUSED follows. */
bool withdraw_on_send(struct client_core *core, struct outbox_batch *b);
/* Call this after each answer to a SUBMIT. Ends the delay of an in_order SUBMIT whose turn has
 * come, which would otherwise wait once for each withdrawn one before it. */
void withdraw_resume_next(struct client_core *core);

#endif
