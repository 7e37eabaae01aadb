/* drain.c: a person has ordered that a worker gets no more jobs. The session remembers this across
 * reconnects and restarts of the broker, until it is resumed or its process ends. Running jobs
 * continue, and the worker returns by itself what it has not started. */
#include "broker/core/workers/inner.h"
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

void drain_set(struct core *core, struct session *s, bool drained)
{
    if (s->drained == drained)
        return;
    s->drained = drained;
    session_refresh(core, s);
    session_write(core, s, false);
    drain_tell(core, s, s->batch);
}
