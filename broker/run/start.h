/* start.h: starts a broker from its settings, and stops it. */
#ifndef BROKER_RUN_START_H
#define BROKER_RUN_START_H

#include "broker/run/config/config.h"

/* Opens the store, binds the sockets, reports that it is ready, and runs until it is stopped.
 * Returns the exit status. Signals must be blocked; they arrive at `signal_fd`. `handed_over`:
 * the last call returned EXIT_HANDOVER. */
int start_broker(const struct config *config, int signal_fd, bool handed_over);

#endif
