/* main.c: muster-worker, which runs jobs with commands on this machine. */
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

#include "proto/base/os/notify.h"
#include "proto/base/os/signals.h"
#include "proto/base/os/writable.h"
#include "proto/conn/transport.h"
#include "worker/drain_status.h"
#include "worker/exec/log_out.h"
#include "worker/handlers.h"
#include "worker/lib/worker.h"
#include "worker/options.h"
#include "worker/process/pipes.h"

#define STATUS_ERROR 1
#define LEAVE_MS     2000u /* time for processes that stay to end when there are no more jobs */

static _Atomic(muster_worker_t *) the_worker; /* for signal handlers */
static atomic_int signals_taken, last_signal;
static atomic_bool orphaned; /* the supervisor has died */

static void on_log(void *user, bool trouble, const char *text)
{
    (void)user;
    log_out_line(trouble ? "warn" : "info", text);
}

/* Reports that the worker is ready even without a broker, so that startup does not wait for another
 * machine. */
static void on_connection(void *user, bool trouble, const char *text)
{
    on_log(user, trouble, text);
    notify_state("READY=1");
}

static void on_ready(void *user, const char *name, const char *session, uint32_t slots)
{
    (void)user;
    if (has_room(STDOUT_FILENO, 0)) { /* this thread also sends the heartbeats */
        printf("muster-worker: ready name=%s session=%s slots=%u\n", name, session, slots);
        fflush(stdout);
    }
    notify_state("READY=1");
}

/* ---- stopping ---- */

static void on_drain(void *user, const struct worker_wait *wait)
{
    (void)user;
    drain_tell(wait, atomic_load(&last_signal) == SIGINT ? "Ctrl-C" : "SIGTERM");
}

/* The first signal lets handlers finish, the second does not. */
static void on_signal(int sig)
{
    muster_worker_t *w = atomic_load(&the_worker);

    if (!w)
        return;
    atomic_store(&last_signal, sig);
    notify_state("STOPPING=1");
    if (atomic_fetch_add(&signals_taken, 1) == 0)
        muster_worker_drain(w);
    else
        muster_worker_stop(w);
}

static void take_signals(void)
{
    struct sigaction action = {.sa_handler = on_signal};

    sigemptyset(&action.sa_mask);
    sigaction(SIGTERM, &action, NULL);
    sigaction(SIGINT, &action, NULL);
}

/* ---- commands ---- */

static void on_orphaned(void *user)
{
    muster_worker_t *w = atomic_load(&the_worker);

    (void)user;
    if (!w)
        return; /* we have ended it ourselves */
    if (!atomic_exchange(&orphaned, true))
        log_out_line("error", "the supervisor process was killed; stopping, because commands could "
                              "outlive the worker");
    muster_worker_stop(w);
}

/* Starts the supervisor with all commands. Call this before there is any thread. */
static int start_supervisor(const struct config *config, struct supervisor *ret)
{
    const char **commands = calloc(config->exec_count, sizeof *commands);
    int err;

    if (!commands)
        return MUSTER_ENOMEM;
    for (size_t i = 0; i < config->exec_count; i++)
        commands[i] = config->execs[i].command;
    err = supervisor_start(commands, config->exec_count, ret);
    free(commands); /* the child has a copy */
    return err;
}

/* Commands themselves have the original limit, like the supervisor. */
static void raise_descriptors(void)
{
    struct rlimit limit;

    if (getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur < limit.rlim_max) {
        limit.rlim_cur = limit.rlim_max;
        setrlimit(RLIMIT_NOFILE, &limit);
    }
}

static void check_descriptors(unsigned slots, size_t served)
{
    unsigned needed = slots * slot_fds(served) + OTHER_FDS;
    struct rlimit limit;
    char text[200];

    if (getrlimit(RLIMIT_NOFILE, &limit) || limit.rlim_cur >= needed)
        return;
    snprintf(text, sizeof text,
             "%u slots need about %u file descriptors, but the limit is %lu: raise it (ulimit -n, "
             "or LimitNOFILE in systemd), or lower --slots",
             slots, needed, (unsigned long)limit.rlim_cur);
    log_out_line("warn", text);
}

/* Runs the worker until it ends. */
static int work(muster_worker_t *worker)
{
    int err;

    atomic_store(&the_worker, worker);
    take_signals();
    err = muster_worker_run(worker);
    if (!err)
        drain_tell_end();
    if (err == MUSTER_ETIMEOUT)
        log_out_line("error", "stopped with unacknowledged work, which will run again elsewhere");
    return err;
}

static int run(const struct config *config, const struct supervisor *supervisor)
{
    struct muster_worker_options options = {
        .brokers = (const char *const *)config->brokers.list,
        .broker_count = config->brokers.count,
        .queues = config->queues,
        .queue_count = config->queue_count,
        .strict = config->strict,
        .slots = (uint32_t)config->slots,
        .name = config->name,
        .drain_ms = config->drain_ms ? config->drain_ms : 1, /* there, 0 means the default */
        .key = config->key,
        .server_key = config->server_key,
        .on_ready = on_ready,
        .on_log = on_connection,
    };
    struct command_host host = {supervisor, COMMAND_GRACE_DEFAULT, on_log, on_orphaned, NULL};
    struct handlers handlers = {0};
    muster_worker_t *worker = NULL;
    char why[256] = "";
    int err;

    signal(SIGPIPE, SIG_IGN);
    if (config->key)
        prctl(PR_SET_DUMPABLE, 0); /* the secret key must not get into core dumps */
    err = muster_worker_new(&options, &worker, why, sizeof why);
    if (!err)
        err =
            handlers_init(&handlers, config, &host, (uint32_t)muster_worker_slots(worker), worker);
    if (!err)
        check_descriptors((unsigned)muster_worker_slots(worker), handlers.served);
    if (!err)
        err = worker_on_drain(worker, on_drain);
    if (!err)
        err = work(worker);
    if (err && err != MUSTER_ETIMEOUT)
        log_out_line("error", *why ? why : transport_error_text(err));
    atomic_store(&the_worker, NULL);
    if (err == MUSTER_ETIMEOUT)
        supervisor_end(supervisor); /* does not wait for commands that cannot be ended */
    muster_worker_destroy(&worker);
    handlers_fini(&handlers, err || atomic_load(&signals_taken) > 1 ? 0 : LEAVE_MS);
    return err;
}

int main(int argc, char **argv)
{
    struct config config;
    struct supervisor supervisor;
    int err;

    signals_begin();
    notify_open();
    options_read(argc, argv, &config);
    if (start_supervisor(&config, &supervisor)) {
        perror("muster-worker: the supervisor process cannot be started");
        return STATUS_ERROR;
    }
    raise_descriptors();
    err = run(&config, &supervisor);
    supervisor_stop(&supervisor);
    config_fini(&config);
    return err || atomic_load(&orphaned) ? STATUS_ERROR : 0;
}
