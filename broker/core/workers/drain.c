/* drain.c: a person has ordered that a worker gets no more jobs. The session remembers this across
 * reconnects and restarts of the broker, until it is resumed or its process ends. Running jobs
 * continue, and the worker returns by itself what it has not started. */
#include "broker/core/workers/inner.h"

void drain_set(struct core *core, struct session *s, bool drained)
{
    if (s->drained == drained)
        return;
    s->drained = drained;
    session_refresh(core, s);
    session_write(core, s, false);
    drain_tell(core, s, s->batch);
}
