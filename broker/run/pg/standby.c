/* standby.c: libpq may block for long, so signals are read in a thread of their own. It can end the
 * process without the main thread, because the copy of a standby survives that like a crash. */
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

#define LOOK_MS   250   /* between checks of the database's state */
#define EXTEND_MS 10000 /* between two requests for more time to start */

static void read_signals(int signal_fd)
{
    struct signalfd_siginfo info;
    while (read(signal_fd, &info, sizeof info) == (ssize_t)sizeof info) {
        if (info.ssi_signo == SIGHUP)
            continue; /* the keys are read when it serves */
        log_write(LEVEL_INFO, "stopped", LOG_FIELDS(log_number("signal", info.ssi_signo)));
        _exit(EXIT_STOPPED);
    }
}

static enum probe_state state_of(const struct broker *b)
{
    if (outage_reason(b))
        return PROBE_WAITING;
    return b->serving.stood_by && b->serving.until_ms == SERVING_ALWAYS ? PROBE_STANDBY
                                                                        : PROBE_STARTING;
}

static void *run(void *arg)
{
    struct standby *s = arg;
    struct pollfd fds[] = {{.fd = s->stop_fd, .events = POLLIN},
                           {.fd = s->broker->signal_fd, .events = POLLIN}};
    uint64_t extended_ms = 0;
    while (poll(fds, 2, LOOK_MS) < 0 || !fds[0].revents) {
        if (clock_ms() >= extended_ms + EXTEND_MS) {
            extended_ms = clock_ms();
            notify_state("EXTEND_TIMEOUT_USEC=60000000"); /* loading the copy may take long */
        }
        read_signals(s->broker->signal_fd);
        outage_look(s->broker);
        probe_alive(s->broker->config->data, state_of(s->broker), clock_ms());
    }
    return NULL;
}

int standby_begin(struct standby *s, struct broker *b)
{
    s->broker = b;
    s->stop_fd = eventfd(0, EFD_CLOEXEC);
    if (s->stop_fd >= 0 && pthread_create(&s->thread, NULL, run, s) == 0)
        return 0;
    if (s->stop_fd >= 0)
        close(s->stop_fd);
    return MUSTER_ENOMEM;
}

void standby_end(struct standby *s)
{
    (void)eventfd_write(s->stop_fd, 1);
    pthread_join(s->thread, NULL);
    close(s->stop_fd);
}
