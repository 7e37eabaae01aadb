/* interrupt.h: what Ctrl-C does to a command that waits, or that sends many jobs. */
#ifndef CLIENT_CLI_INTERRUPT_H
#define CLIENT_CLI_INTERRUPT_H

#include <stdbool.h>

/* From now on, SIGINT prints this line to standard error before it ends the program, unless it is
 * ignored. Longer lines are cut. */
void interrupt_install_sigint_message(const char *format, ...)
    __attribute__((format(printf, 1, 2)));

/* From now on, the first SIGINT or SIGTERM only makes interrupt_caught() true, and the second one
 * ends the program. `stream` is a descriptor on which a read may block, or -1; the first signal
 * makes it reach its end. Ignored signals stay ignored. */
void interrupt_install_graceful_handlers(int stream);
bool interrupt_caught(void);
/* Gives the signals their default effects again. */
void interrupt_restore_defaults(void);
/* Ends the program by the signal that was caught, if any was. */
void interrupt_exit_if_caught(void);

#endif
