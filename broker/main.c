/* main.c: musterd, the broker. */
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "broker/run/broker.h"
#include "broker/run/config/options.h"
#include "broker/run/offline.h"
#include "broker/run/preflight.h"
#include "broker/run/probe.h"
#include "broker/run/resources.h"
#include "broker/run/start.h"
#include "proto/base/os/notify.h"
#include "proto/base/os/signals.h"

#define GIVE_WAY_MS 1000 /* time for the standby to take over */

/* SIGHUP stops a broker without keys when its terminal is closed; for a service, it means "reload
 * the keys". Signals are blocked in all threads, so call this before the first thread starts; they
 * are read from a descriptor. -1 on failure. */
static int take_signals(bool reload)
{
    sigset_t set;
    signal(SIGPIPE, SIG_IGN);
    signal(SIGXFSZ, SIG_IGN); /* the store gets EFBIG instead, and treats it like a full disk */
    sigemptyset(&set);
    sigaddset(&set, SIGTERM);
    sigaddset(&set, SIGINT);
    if (reload)
        sigaddset(&set, SIGHUP);
    if (sigprocmask(SIG_BLOCK, &set, NULL))
        return -1;
    return signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC);
}

static void warn_of_variable(const char *name, const char *nearest)
{
    log_write(LEVEL_WARN, "ignoring an unknown environment variable",
              LOG_FIELDS(log_text("variable", name), log_text("nearest", nearest)));
}

static int run(const struct config *config, bool only_check)
{
    log_setup((enum log_level)config->log_level, (enum log_format)config->log_format);
    config_stray_variables(warn_of_variable);
    if (only_check)
        return preflight_only_check(config);
    resources_raise_descriptors(false);
    if (config->key)
        (void)prctl(PR_SET_DUMPABLE, 0); /* a core dump would contain the secret key */
    int signal_fd = take_signals(config->keys || !isatty(STDIN_FILENO));
    if (signal_fd < 0) {
        perror("musterd: cannot handle signals");
        return EXIT_STORE;
    }
    int status = start_broker(config, signal_fd, false);
    while (status == EXIT_HANDOVER) {
        struct pollfd signals = {.fd = signal_fd, .events = POLLIN};
        (void)poll(&signals, 1, GIVE_WAY_MS);
        status = start_broker(config, signal_fd, true);
    }
    return status;
}

int main(int argc, char **argv)
{
    struct config config;
    signals_unignore_and_unblock();
    notify_open();
    enum options_verdict verdict = options_read(&config, argc, argv);
    int status = verdict == OPTIONS_DONE ? EXIT_STOPPED : EXIT_USAGE;
    if (verdict == OPTIONS_RUN || verdict == OPTIONS_CHECK)
        status = run(&config, verdict == OPTIONS_CHECK);
    else if (verdict == OPTIONS_VERIFY)
        status = offline_verify(config.data);
    else if (verdict == OPTIONS_COMPACT)
        status = offline_compact(config.data);
    else if (verdict == OPTIONS_SALVAGE)
        status = offline_salvage(&config);
    else if (verdict == OPTIONS_RESTORE)
        status = offline_restore(&config);
    else if (verdict == OPTIONS_MIGRATE)
        status = offline_migrate(config.store);
    else if (verdict == OPTIONS_PROBE)
        status = probe_check_liveness(config.data);
    config_fini(&config);
    return status;
}
