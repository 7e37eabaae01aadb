/* probe.h: lets `musterd --probe` see whether the broker of a data directory is alive. It needs no
 * port, since those of a standby are closed. */
#ifndef BROKER_RUN_PROBE_H
#define BROKER_RUN_PROBE_H

#include <stdint.h>

enum probe_state {
    PROBE_STARTING = 1,
    PROBE_STANDBY,
    PROBE_SERVING,
    PROBE_WAITING,
    PROBE_HANGS,
    PROBE_MISCONFIGURED,
    PROBE_END
};

/* Records a heartbeat, and also sends one to systemd's watchdog. Call at least once a second, from
 * one thread at a time. `now_ms` is from clock_ms(). */
void probe_record_heartbeat(const char *data, enum probe_state state, uint64_t now_ms);
/* Prints the state of the broker that uses `data`, and returns the exit status. */
int probe_check_liveness(const char *data);

#endif
