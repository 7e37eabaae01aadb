/* withdraw.c: decides when a SUBMIT is withdrawn, and whether it was certainly not stored.
 *
 * An in_order SUBMIT that is already on its way cannot overtake a withdrawn one: the broker defers
 * it until it is resent with a `confirmed` that covers the gap. */
#include "client/lib/withdraw/withdraw.h"

#include "client/lib/outbox.h"
#include "client/lib/withdraw/sequence.h"

/* BUSY does not say which copy of a SUBMIT it answers, so one without an answer may be stored. */
static void withdraw(struct client_core *core, struct outbox_batch *b, int error, const char *why)
{
    sequence_record_gaps(b, error);
    client_core_refuse(core, &b->submit, b->unanswered_copies ? MUSTER_ETIMEOUT : error,
                       slice_str(why));
}

bool withdraw_is_reason(int error)
{
    return error == MUSTER_EPARKED_FULL || error == MUSTER_EDISK_RESERVE ||
           error == MUSTER_ENOSPACE || error == MUSTER_ELANES;
}

bool withdraw_on_busy(struct client_core *core, struct outbox_batch *b, int error)
{
    if (b->unanswered_copies)
        b->unanswered_copies--;
    if (!b->template.fail_fast || !withdraw_is_reason(error))
        return false;
    withdraw(core, b, error, err_text(error));
    return true;
}

bool withdraw_on_send(struct client_core *core, struct outbox_batch *b)
{
    int error = sequence_check(b);
    if (error) {
        withdraw(core, b, error, "the job must follow an earlier one that was refused");
        return true;
    }
    b->unanswered_copies++;
    b->sent_early = b->template.in_order && b->submit.number > client_core_confirmed(core) + 1;
    return false;
}

void withdraw_resume_next(struct client_core *core)
{
    if (core->deferred_count == 0)
        return;
    struct outbox_batch *next = CONTAINER_OF(core->submits.next, struct outbox_batch, submit.link);
    if (next->template.fail_fast && next->sent_early)
        next->submit.retry_at_ms = 0;
}
