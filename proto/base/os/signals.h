/* signals.h: undoes unwanted signal settings that a program inherits: launchers pass on which
 * signals they ignore and block. */
#ifndef PROTO_BASE_OS_SIGNALS_H
#define PROTO_BASE_OS_SIGNALS_H

/* Call this first in main(). It unblocks all signals, and ignores only those that are ignored for a
 * reason: SIGHUP (nohup), SIGINT and SIGQUIT (background jobs of a shell), SIGPIPE (service
 * managers). */
void signals_begin(void);
/* Blocks SIGTERM, SIGINT and SIGHUP in this thread and those that it creates from now on, and
 * returns a signalfd that reports them, or MUSTER_EIO. */
int signals_open(void);
/* For a child that will run another program: no signal is blocked or ignored. */
void signals_default(void);

#endif
