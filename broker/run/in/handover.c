/* handover.c: handles HANDOVER. Once the client has read the reply, this broker stops as after
 * SIGTERM, so that a standby takes over. Then it becomes a standby itself. */
#include "broker/run/in/translate_parts.h"
#include "broker/run/out/apply.h"

/* how long the broker goes on serving while it waits for the client's GOODBYE */
#define GOODBYE_MS 500

static void reply_to_handover(struct broker *b, const struct action *a)
{
    struct standbys standbys = serving_copy_standbys(&b->serving);
    buf_reset(&b->body);
    if (!standbys_count_ready(&standbys)) {
        apply_reply(b, a->route, a->request, MUSTER_ENOTFOUND,
                    standbys.count ? standby_watch_why_unready(&standbys)
                                   : "no standby is available to take over; start another musterd "
                                     "with the same store");
        return;
    }
    apply_reply(b, a->route, a->request, 0, NULL);
    b->handover_route = a->route;
    b->handover_ms = b->now_ms + GOODBYE_MS;
}

int translate_handover(struct translation *r)
{
    set_audit_text(r, "hand over to a standby");
    return set_answer_fn(r, reply_to_handover);
}
