/* notify.h: reports this process's state to its supervisor, such as systemd: datagrams to
 * $NOTIFY_SOCKET, as described in sd_notify(3). Without that variable, these functions do nothing.
 * There is one supervisor, so the state is global. */
#ifndef PROTO_BASE_OS_NOTIFY_H
#define PROTO_BASE_OS_NOTIFY_H

#include <stdint.h>

/* Removes systemd's variables from the environment, since they are meant for this process and not
 * for its children. Call before there are threads. */
void notify_open(void);

/* Sends lines of NAME=VALUE, such as "READY=1\\nSTATUS=serving". Never include text from a peer,
 * which could add lines. If nobody accepts it within half a second, it is dropped. Any thread, and
 * signal handlers. */
void notify_state(const char *state);

/* The watchdog, for the thread that proves that the process is alive. */

/* When the next sign of life is due (clock_ms()); UINT64_MAX: none is expected. */
uint64_t notify_deadline(void);
/* Sends one if it is due. */
void notify_alive(uint64_t now_ms);

#endif
