/* standby.h: the server of a `muster up` that waits for another one to stop. */
#ifndef CLIENT_WEB_STANDBY_H
#define CLIENT_WEB_STANDBY_H

#include "client/web/web.h"

/* Serves until one of the signals arrives. Returns 0 or MUSTER_EIO. */
int standby_run(struct web *w, int signal_fd) MUSTER_MUSTCHECK;

#endif
