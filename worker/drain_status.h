/* drain_status.h: reports on a drain: people read the log, and systemd allows the service more time
 * to stop. For the thread that runs the worker; a program has only one drain. */
#ifndef WORKER_DRAIN_STATUS_H
#define WORKER_DRAIN_STATUS_H

#include "worker/lib/worker.h"

/* Reports what the drain still waits for. Call this from the worker's `on_drain` callback. `signal`
 * says what would stop the worker at once, such as "SIGTERM again". */
void drain_status_report(const struct worker_wait *wait, const char *signal);
/* Logs that the drain is complete, if it had to wait for anything. */
void drain_status_log_end(void);
/* Asks systemd to wait for stop hooks that may take this long. */
void drain_status_extend_for_stop_hooks(uint64_t stop_ms);

#endif
