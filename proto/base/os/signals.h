/* signals.h: undoes what launchers do to signals. A program inherits which signals its launcher
 * ignores and blocks, and a launcher may forward a SIGTERM that the program has already got. */
#ifndef PROTO_BASE_OS_SIGNALS_H
#define PROTO_BASE_OS_SIGNALS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

/* Call this first in main(). It unblocks all signals, and ignores only those that are ignored for a
 * reason: SIGHUP (nohup), SIGINT and SIGQUIT (background jobs of a shell), SIGPIPE (service
 * managers). */
void signals_unignore_and_unblock(void);
/* Blocks SIGTERM, SIGINT and SIGHUP in this thread and those that it creates from now on, and
 * returns a signalfd that reports them, or MUSTER_EIO. */
int signals_open_fd(void);
/* Unblocks all signals and restores their default handling, for a child that will run another
 * program. */
void signals_reset_to_default(void);

/* The suffix of the worker's ready line that tells `muster up` to forward SIGTSTP. */
#define QUIETS_ON_TSTP " tstp=quiet"

/* Adopts the rules of an application whose hello has "signals": SIGTSTP and SIGTTIN call `fn` from
 * their handler instead of suspending the process, and each further SIGTERM is a duplicate. NULL
 * restores the defaults. */
void signals_follow_app(void (*fn)(int number));
bool signals_are_following_app(void);
/* Calls `fn` from the handler of the next SIGTSTP, which still has its default effect. */
void sigtstp_observe(void (*fn)(int number));

/* When SIGTERM last came from the parent (index 1) and from anybody else (index 0). Start with a
 * zeroed struct. */
struct sigterm_senders {
    _Atomic uint64_t last_ms[2];
};

/* Records a SIGTERM, and returns whether it only repeats the previous one. That happens where a
 * platform sends SIGTERM to every process and the parent forwards it, too. `now_ms` must not be 0.
 * This is safe in a signal handler. */
bool sigterm_is_duplicate(struct sigterm_senders *s, bool from_parent, uint64_t now_ms);

#endif
