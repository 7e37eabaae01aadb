/* drain.c: drains a worker, which then gets no more jobs. The session stays drained across
 * reconnects and restarts of the broker, until it is resumed or its process ends. Running jobs
 * continue, and the worker itself returns those that it has not started. */
#include "broker/core/workers/inner.h"

void session_set_drained(struct core *core, struct session *s, bool drained)
{
    if (s->drained == drained)
        return;
    s->drained = drained;
    session_refresh(core, s);
    session_write(core, s, false);
    drain_tell(core, s, s->batch);
}
