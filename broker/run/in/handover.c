/* handover.c: handles HANDOVER: once the answer has been read, this broker stops as after SIGTERM,
 * so that a standby takes over, and becomes a standby itself. */
#include "broker/run/in/translate_parts.h"
#include "broker/run/out/apply.h"

#define GOODBYE_MS 500 /* to come; the broker serves meanwhile */

static void answer_handover(struct broker *b, const struct action *a)
{
    struct standbys standbys = serving_standbys(&b->serving);
    buf_reset(&b->body);
    if (!standbys_ready(&standbys)) {
        apply_reply(b, a->route, a->request, MUSTER_ENOTFOUND,
                    standbys.count
                        ? "the standby lags behind and cannot take over; check its host and its log"
                        : "no standby is there to take over; start another musterd with the same "
                          "store");
        return;
    }
    apply_reply(b, a->route, a->request, 0, NULL);
    b->handover_route = a->route;
    b->handover_ms = b->now_ms + GOODBYE_MS;
}

int take_handover(struct request *r)
{
    about(r, "hand over to a standby");
    return answered_by(r, answer_handover);
}
