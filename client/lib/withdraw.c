/* withdraw.c: decides when a SUBMIT is withdrawn, and whether it was certainly not stored.
 *
 * An in_order SUBMIT that is already on its way cannot overtake a withdrawn one: the broker defers
 * it until it is resent with a `confirmed` that covers the gap. Passing the gaps one by one would
 * take a commit for each. So such SUBMITs are held until nothing is on its way, and are then resent
 * together under new, consecutive numbers. */
#include "client/lib/withdraw.h"

#include "client/lib/client.h"
#include "client/lib/placement/sequence.h"
#include "proto/base/os/clock.h"

#define FOLLOWER_TEXT "the job is ordered after an earlier job that was refused"
#define HELD          UINT64_MAX /* as retry_at_ms */

static struct outbox_batch *batch_of(struct list *link)
{
    return CONTAINER_OF(link, struct outbox_batch, submit.link);
}

/* Whether this reason for BUSY is likely to last until somebody makes room. */
static bool is_lack_of_room(int error)
{
    return error == MUSTER_EPARKED_FULL || error == MUSTER_EDISK_RESERVE ||
           error == MUSTER_ENOSPACE || error == MUSTER_ELANES;
}

/* BUSY does not say which copy of a SUBMIT it answers, so one without an answer may be stored. */
static void withdraw_submit(struct route *r, struct outbox_batch *b, int error, const char *why)
{
    sequence_record_gaps(b, error);
    client_core_refuse(&r->core, &b->submit, b->unanswered_copies ? MUSTER_ETIMEOUT : error,
                       slice_str(why));
}

/* Withdraws the jobs that would overtake a withdrawn one. Returns true if nothing is left to send.
 * A SUBMIT that the broker may have stored cannot change, so that is withdrawn as a whole. */
static bool withdraw_followers(struct route *r, struct outbox_batch *b)
{
    bool followers[BATCH_JOBS_MAX];
    int error = 0;
    uint32_t count = sequence_mark_followers(b, followers, &error);
    if (count == 0)
        return false;
    struct outbox_batch *part = NULL;
    if (count < b->count && !b->unanswered_copies) {
        client_lock(r->client);
        part = outbox_split(b, followers);
        client_unlock(r->client);
    }
    if (part)
        told_batch(r, part, &(struct verdict){.error = error, .text = slice_str(FOLLOWER_TEXT)});
    else
        withdraw_submit(r, b, error, FOLLOWER_TEXT);
    return !part;
}

bool withdraw_on_busy(struct route *r, struct outbox_batch *b, int error)
{
    if (b->unanswered_copies)
        b->unanswered_copies--;
    if (b->sent_early)
        b->submit.retry_at_ms = HELD;
    if (!b->template.withdrawable || !is_lack_of_room(error))
        return false;
    withdraw_submit(r, b, error, err_text(error));
    return true;
}

bool withdraw_on_send(struct route *r, struct outbox_batch *b)
{
    bool may_follow = b->template.withdrawable && b->template.in_order;
    if (may_follow && withdraw_followers(r, b))
        return true;
    b->unanswered_copies++;
    b->sent_early = may_follow && b->submit.number > client_core_confirmed(&r->core) + 1;
    return false;
}

bool withdraw_to_next_route(const struct route *r, struct outbox_batch *b, int error)
{
    struct client *c = r->client;
    if (!is_lack_of_room(error) || b->outbox != &c->outbox || b->template.in_order ||
        b->template.notify)
        return false;
    for (size_t i = r->index + 1; ++b->routes_passed < c->route_count; i++) {
        struct client_core *next = &c->routes[i % c->route_count].core;
        if (next->phase != CLIENT_SERVING || !client_core_has_room(next, b->submit.bytes))
            continue;
        buf_reset(&b->frame); /* it gets a new number */
        client_core_submit(next, &b->submit, clock_ms());
        return true;
    }
    return false;
}

bool withdraw_is_draining(const struct route *r)
{
    if (r->core.deferred_count == 0 || r->core.phase != CLIENT_SERVING)
        return false;
    const struct client_submit *oldest = &batch_of(r->core.submits.next)->submit;
    return oldest->state == CLIENT_SUBMIT_DEFERRED && oldest->retry_at_ms == HELD;
}

void withdraw_resend_held(struct route *r)
{
    struct client_core *core = &r->core;
    if (!withdraw_is_draining(r) || core->deferred_count < core->unsettled_count)
        return;
    bool in_doubt = false; /* then only its number keeps a SUBMIT from being stored twice */
    LIST_FOREACH (it, &core->submits) {
        struct outbox_batch *b = batch_of(it);
        in_doubt = in_doubt || b->unanswered_copies;
        b->submit.retry_at_ms = 0;
        buf_reset(&b->frame);
    }
    if (!in_doubt)
        client_core_renumber(core);
}
