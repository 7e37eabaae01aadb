/* drain_status.h: reports on a drain: people read the log, and systemd allows the service more time
 * to stop. For the thread that runs the worker; a program has only one drain. */
#ifndef WORKER_DRAIN_STATUS_H
#define WORKER_DRAIN_STATUS_H

#include "worker/lib/worker.h"

/* Called by worker_on_drain(). `signal` stops the worker at once if it is sent again. */
void drain_tell(const struct worker_wait *wait, const char *signal);
/* Everything is done and acknowledged. */
void drain_tell_end(void);

#endif
