/* signals.h: undoes unwanted signal settings that a program inherits: launchers pass on which
 * signals they ignore and block. And they pass on signals that the program has got already. */
#ifndef PROTO_BASE_OS_SIGNALS_H
#define PROTO_BASE_OS_SIGNALS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

/* Call this first in main(). It unblocks all signals, and ignores only those that are ignored for a
 * reason: SIGHUP (nohup), SIGINT and SIGQUIT (background jobs of a shell), SIGPIPE (service
 * managers). */
void signals_init(void);
/* Blocks SIGTERM, SIGINT and SIGHUP in this thread and those that it creates from now on, and
 * returns a signalfd that reports them, or MUSTER_EIO. */
int signals_open(void);
/* For a child that will run another program: no signal is blocked or ignored. */
void signals_reset_to_default(void);

/* When the parent [1] and anybody else [0] last sent SIGTERM. Begins zeroed. */
struct sigterm_senders {
    _Atomic uint64_t last_ms[2];
};

/* Call it for each SIGTERM. Returns whether it only repeats the one before: where a platform sends
 * SIGTERM to every process, a parent that passes it on makes two of it. `now_ms` is not 0.
 * Async-signal-safe. */
bool sigterm_is_echo(struct sigterm_senders *s, bool from_parent, uint64_t now_ms);

#endif
