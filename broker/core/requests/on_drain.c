/* on_drain.c: carries out the order to drain or resume workers. */
#include "broker/core/requests/inner.h"

void core_on_drain(struct core *core, const struct event *e)
{
    uint64_t after = 0;
    bool found = false;
    if (!request_require_session(core, e))
        return;
    LIST_FOREACH (it, &core->sessions) {
        struct session *s = CONTAINER_OF(it, struct session, link);
        if (!session_meant(s, e->drain.who))
            continue;
        session_set_drained(core, s, e->drain.drained);
        if (!e->drain.drained)
            set_aside_resume(core, s);
        after = s->batch > after ? s->batch : after;
        found = true;
    }
    if (!found) {
        request_refuse(core, e, MUSTER_ENOTFOUND, WHY_NO_WORKER);
        return;
    }
    struct slice who = core_copy(core, after, e->drain.who);
    core_emit_after(core, after, ACT_REPLY_WORKERS, e->route, e->request)->who = who;
}
