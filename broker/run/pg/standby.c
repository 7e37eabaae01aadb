/* standby.c: reads signals in a thread of their own while the broker waits to serve, because libpq
 * may block for long. That thread can end the process at any time, since a standby's copy of the
 * data survives a crash. */
#include "broker/run/pg/standby.h"

#include <poll.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "broker/run/log.h"
#include "broker/run/pg/outage.h"
#include "broker/run/probe.h"
#include "proto/base/os/notify.h"

#define CHECK_MS  250   /* between checks of the database's state */
#define EXTEND_MS 10000 /* between two requests for more time to start */

static void exit_on_stop_signal(int signal_fd)
{
    struct signalfd_siginfo info;
    while (read(signal_fd, &info, sizeof info) == (ssize_t)sizeof info) {
        if (info.ssi_signo == SIGHUP)
            continue; /* the keys are read when the broker begins to serve */
        log_write(LEVEL_INFO, "stopped", LOG_FIELDS(log_number("signal", info.ssi_signo)));
        _exit(EXIT_STOPPED);
    }
}

static enum probe_state current_probe_state(const struct broker *b)
{
    if (outage_reason(b))
        return PROBE_WAITING;
    if (b->serving.keys_digest == DIGEST_MISCONFIGURED)
        return PROBE_MISCONFIGURED;
    return b->serving.stood_by && b->serving.until_ms == SERVING_ALWAYS ? PROBE_STANDBY
                                                                        : PROBE_STARTING;
}

static void *standby_thread_main(void *arg)
{
    struct standby *s = arg;
    struct pollfd fds[] = {{.fd = s->stop_fd, .events = POLLIN},
                           {.fd = s->broker->signal_fd, .events = POLLIN}};
    uint64_t extended_ms = 0;
    while (poll(fds, 2, CHECK_MS) < 0 || !fds[0].revents) {
        if (clock_ms() >= extended_ms + EXTEND_MS) {
            extended_ms = clock_ms();
            notify_state("EXTEND_TIMEOUT_USEC=60000000"); /* loading the copy may take long */
        }
        exit_on_stop_signal(s->broker->signal_fd);
        outage_update_and_log(s->broker);
        probe_record_heartbeat(s->broker->config->data, current_probe_state(s->broker), clock_ms());
    }
    return NULL;
}

int standby_start_signal_thread(struct standby *s, struct broker *b)
{
    s->broker = b;
    s->stop_fd = eventfd(0, EFD_CLOEXEC);
    if (s->stop_fd >= 0 && pthread_create(&s->thread, NULL, standby_thread_main, s) == 0)
        return 0;
    if (s->stop_fd >= 0)
        close(s->stop_fd);
    return MUSTER_ENOMEM;
}

void standby_stop_signal_thread(struct standby *s)
{
    (void)eventfd_write(s->stop_fd, 1);
    pthread_join(s->thread, NULL);
    close(s->stop_fd);
}
