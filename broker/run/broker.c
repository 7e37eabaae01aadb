/* broker.c: reads the clocks for a turn, and handles what stops the broker: signals and a failed
 * store. */
#include "broker/run/broker.h"

#include <signal.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "broker/run/log.h"
#include "broker/store/salvage/salvage.h"
#include "proto/base/os/clock.h"

#define STOP_MS 2000 /* time for pending work when the broker is stopped */

void broker_read_clocks(struct broker *b)
{
    b->now_ms = clock_ms();
    b->wall_ms = clock_wall_ms();
}

void broker_add_salvage_advice(const struct config *c, int error, char *why, size_t why_size)
{
    if (!c->store)
        salvage_append_advice(error, c->data, why, why_size);
}

void broker_stop_if_store_failed(struct broker *b)
{
    char why[1024];
    int error = store_thread_error(b->store, why, sizeof why);
    if (error) {
        broker_add_salvage_advice(b->config, error, why, sizeof why);
        log_write(LEVEL_ERROR, "the store failed; no further requests will be acknowledged",
                  LOG_FIELDS(log_text("code", err_code(error)), log_text("reason", why)));
        b->exit_code = EXIT_STORE;
    }
}

void broker_begin_shutdown(struct broker *b, int status)
{
    b->stopping = true;
    b->stop_status = status;
    b->stop_ms = b->now_ms + STOP_MS;
    b->serving.ends_ms = b->now_ms + STORE_ENDS_MS;
}

void broker_handle_signals(struct broker *b)
{
    struct signalfd_siginfo info;
    while (read(b->signal_fd, &info, sizeof info) == (ssize_t)sizeof info) {
        if (info.ssi_signo == SIGHUP) {
            /* The reload is done later, because an action may be in progress. */
            b->reload_wanted = true;
            continue;
        }
        if (!b->stopping)
            log_write(LEVEL_INFO, "stopping", LOG_FIELDS(log_number("signal", info.ssi_signo)));
        broker_begin_shutdown(b, EXIT_STOPPED);
    }
}
