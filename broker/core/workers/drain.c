/* drain.c: a person has ordered that a worker gets no more jobs. The session remembers this across
 * reconnects and restarts of the broker, until it is resumed or its process ends. Running jobs
 * continue, and the worker returns by itself what it has not started. */
#include <stdio.h>

#include "broker/core/state.h"
#include "proto/base/text/text.h"

#define DIGITS_MIN 8 /* of a session; fewer might match another one */

static bool is_session(const struct session *s, struct slice digits)
{
    char text[SESSION_ID_BYTES + 1];
    if (digits.len < DIGITS_MIN || digits.len > SESSION_ID_BYTES)
        return false;
    hex_format(slice_of(s->id, SESSION_ID_BYTES / 2), text);
    return memcmp(text, digits.data, digits.len) == 0;
}

bool session_meant(const struct session *s, struct slice who)
{
    return who.len == 0 || slice_eq(s->name, who) || is_session(s, who);
}

void drain_tell(struct core *core, const struct session *s, uint64_t after)
{
    enum topic topic = !s->drained ? TOPIC_WORKER_RESUMED
                       : s->out    ? TOPIC_WORKER_DRAINING
                                   : TOPIC_WORKER_DRAINED;
    struct action *a = publish_worker(core, topic, after, s->name);
    if (topic != TOPIC_WORKER_DRAINING)
        return;
    char text[40];
    int len = snprintf(text, sizeof text, "%u job%s still run%s", s->out, s->out == 1 ? "" : "s",
                       s->out == 1 ? "s" : "");
    a->event.text = core_copy(core, after, slice_of(text, (size_t)len));
}

bool drain_keeps(const struct core *core, const struct lane *lane)
{
    LIST_FOREACH (it, &core->sessions) {
        const struct session *s = CONTAINER_OF(it, const struct session, link);
        if (s->drained && s->state != SESSION_DRAINING && session_handles(s, lane))
            return true;
    }
    return false;
}

static void set(struct core *core, struct session *s, bool drained)
{
    if (s->drained == drained)
        return;
    s->drained = drained;
    session_refresh(core, s);
    session_write(core, s, false);
    drain_tell(core, s, s->batch);
}

void core_on_drain(struct core *core, const struct event *e)
{
    uint64_t after = 0;
    bool found = false;
    if (!request_greeted(core, e))
        return;
    LIST_FOREACH (it, &core->sessions) {
        struct session *s = CONTAINER_OF(it, struct session, link);
        if (!session_meant(s, e->drain.who))
            continue;
        set(core, s, e->drain.drained);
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
