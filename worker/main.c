/* main.c: muster-worker, which runs jobs with commands on this machine. */
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

#include "proto/base/os/clock.h"
#include "proto/base/os/notify.h"
#include "proto/base/os/signals.h"
#include "proto/base/os/writable.h"
#include "proto/conn/transport.h"
#include "proto/settings/setting_name.h"
#include "worker/app/app.h"
#include "worker/drain_status.h"
#include "worker/handlers.h"
#include "worker/job_io/log_out.h"
#include "worker/lib/worker.h"
#include "worker/options.h"
#include "worker/own_secrets.h"
#include "worker/process/pipes.h"
#include "worker/working_dir.h"

#define STATUS_ERROR 1
#define LEAVE_MS     2000u /* time for processes of --serve to end when there are no more jobs */

/* What runs the jobs: handlers, or an application. */
struct runners {
    struct command_host host;
    struct handlers handlers;
    struct app *app;
    struct queue_list queues;
};

static bool has_terminal;                     /* then SIGHUP means that it was closed */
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
    bool tells_up = getenv(UNDER_UP_VARIABLE) && signals_are_following_app();

    (void)user;
    if (fd_is_writable(STDOUT_FILENO, 0)) { /* this thread also sends the heartbeats */
        printf("muster-worker: ready name=%s session=%s slots=%u%s\n", name, session, slots,
               tells_up ? QUIETS_ON_TSTP : "");
        fflush(stdout);
    }
    notify_state("READY=1");
}

/* ---- stopping ---- */

static void on_drain(void *user, const struct worker_wait *wait)
{
    const char *after_sigterm = signals_are_following_app() ? "send SIGINT" : "send SIGTERM again";

    (void)user;
    drain_status_report(wait,
                        atomic_load(&last_signal) == SIGINT ? "press Ctrl-C again" : after_sigterm);
}

/* The first signal lets handlers finish, the second does not. */
static void stop_for(int sig)
{
    muster_worker_t *w = atomic_load(&the_worker);
    bool first = atomic_fetch_add(&signals_taken, 1) == 0;

    if (!w)
        return;
    atomic_store(&last_signal, sig);
    notify_state("STOPPING=1");
    if (first)
        muster_worker_drain(w);
    else
        muster_worker_stop(w);
}

static bool is_stopping(void *user)
{
    (void)user;
    return atomic_load(&signals_taken) > 0;
}

static bool got_second_signal(void)
{
    return atomic_load(&signals_taken) > 1;
}

static void on_signal(int sig, siginfo_t *info, void *context)
{
    static struct sigterm_senders senders;

    (void)context;
    if (sig != SIGTERM || !sigterm_is_duplicate(&senders, info->si_pid == getppid(), clock_ms()))
        stop_for(sig);
}

/* Stops the jobs like a second signal, but idle processes still have their time to exit. */
static void on_stop_jobs(int sig)
{
    muster_worker_t *w = atomic_load(&the_worker);

    (void)sig;
    if (w)
        muster_worker_stop(w);
}

/* A closed terminal may cause several. */
static void on_hangup(int sig)
{
    muster_worker_t *w = atomic_load(&the_worker);

    (void)sig;
    if (w && !has_terminal)
        (void)worker_reload(w);
    else if (!atomic_load(&signals_taken))
        stop_for(SIGHUP);
}

static void block_hangup(int how)
{
    sigset_t set;

    sigemptyset(&set);
    sigaddset(&set, SIGHUP);
    pthread_sigmask(how, &set, NULL);
}

static void take_signals(void)
{
    struct sigaction action = {.sa_sigaction = on_signal, .sa_flags = SA_SIGINFO};

    sigemptyset(&action.sa_mask);
    sigaction(SIGTERM, &action, NULL);
    sigaction(SIGINT, &action, NULL);
    sigaction(SIGUSR1, &(struct sigaction){.sa_handler = on_stop_jobs}, NULL);
    sigaction(SIGHUP, NULL, &action);
    if (!has_terminal || action.sa_handler != SIG_IGN) {
        action = (struct sigaction){.sa_handler = on_hangup, .sa_flags = SA_RESTART};
        sigaction(SIGHUP, &action, NULL);
    }
    block_hangup(SIG_UNBLOCK);
}

/* With --app-fd, signals are for the parent, which says on the channel when to stop. */
static void ignore_signals(void)
{
    static const int ignored[] = {SIGTERM, SIGINT, SIGHUP, SIGQUIT, SIGUSR1};

    for (size_t i = 0; i < sizeof ignored / sizeof *ignored; i++)
        signal(ignored[i], SIG_IGN);
}

static void on_reload(void *user)
{
    struct runners *r = user;

    working_dir_log_path();
    if (r->app)
        app_reload_processes(r->app);
    else
        handlers_reload(&r->handlers, &r->host);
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

static void set_queue_slots_variable(const struct queue_list *l)
{
    char text[QUEUES_PER_WORKER * (NAME_MAX_BYTES + sizeof ",=65536")];
    size_t len = 0;

    for (uint32_t i = 0; i < l->count; i++)
        len += (size_t)snprintf(text + len, sizeof text - len, "%s%.*s=%u", i ? "," : "",
                                SLICE_FMT(l->names[i]), l->slots[i]);
    (void)(len ? setenv("MUSTER_QUEUE_SLOTS", text, 1) : unsetenv("MUSTER_QUEUE_SLOTS"));
}

/* An application needs to know if its slots were replaced. In a command, MUSTER_TOKEN is the run's
 * token, so the API token that it would have inherited moves to its other name. */
static void set_variables(const struct config *config)
{
    const char *inherited = getenv("MUSTER_TOKEN"), *api = getenv("MUSTER_API_TOKEN");
    char slots[24], stop_ms[24], drain_ms[24];

    snprintf(slots, sizeof slots, "%u", (unsigned)config->slots);
    snprintf(stop_ms, sizeof stop_ms, "%u", (unsigned)config->stop_ms);
    snprintf(drain_ms, sizeof drain_ms, "%llu", (unsigned long long)config->drain_ms);
    (void)unsetenv("MUSTERD_STORE"); /* it may have the password of the broker's database */
    if (config->app) {
        set_queue_slots_variable(&config->queue_slots);
        (void)setenv("MUSTER_STOP_TIMEOUT_MS", stop_ms, 1);
        (void)setenv("MUSTER_DRAIN_TIMEOUT_MS", drain_ms, 1);
        (void)setenv("MUSTER_CHANNEL_SIGNALS", "1", 1);
    }
    if (config->app && config->processes <= 1 && !config->queues.count)
        (void)setenv("MUSTER_CHANNEL_UPDATES", "1", 1);
    else
        (void)unsetenv("MUSTER_CHANNEL_UPDATES");
    if (config->app && config->slots)
        (void)setenv("MUSTER_SLOTS", slots, 1);
    else if (config->app)
        (void)unsetenv("MUSTER_SLOTS");
    else if (inherited && !(api && *api))
        (void)setenv("MUSTER_API_TOKEN", inherited, 1);
}

/* Returns a copy of an application's command, or NULL without memory. A shell that stays as its
 * parent must not die of a SIGTERM to every process, or the application would be killed with it. */
static char *outlast_sigterm(const char *command)
{
    const char *trap = strncmp(command, "exec ", strlen("exec ")) ? "trap : TERM; " : "";
    char *copy;

    return asprintf(&copy, "%s%s", trap, command) < 0 ? NULL : copy;
}

/* Starts the supervisor with all commands. Call this before there is any thread. */
static int start_supervisor(const struct config *config, struct supervisor *ret)
{
    const char **commands = calloc(config->exec_count + 1, sizeof *commands);
    char *app = config->app ? outlast_sigterm(config->app) : NULL;
    int err = MUSTER_ENOMEM;

    if (commands && (app || !config->app)) {
        commands[0] = app;
        for (size_t i = 0; i < config->exec_count; i++)
            commands[i] = config->execs[i].command;
        err = supervisor_start(commands, config->app ? 1 : config->exec_count, ret);
    }
    free(commands); /* the child has a copy */
    free(app);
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
    unsigned needed = slots * fds_per_slot(served) + OTHER_FDS;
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

static int start_app(const struct config *config, struct runners *r, char *why, size_t why_size)
{
    struct app_options options = {
        .host = &r->host,
        .command = config->app,
        .listen = config->app_listen,
        .token = getenv(APP_TOKEN_VARIABLE),
        .parent_fd = (int)config->app_fd,
        .processes = config->processes ? (uint32_t)config->processes : 1,
        .slots = (uint32_t)config->slots,
        .queues = &r->queues,
        .queue_slots = &config->queue_slots,
        .with_default_queue = config->with_default_queue,
        .max_memory = config->max_memory,
        .drain_ms = config->drain_ms,
        .drain_ms_given = config->drain_ms_given,
        .stop_ms = config->stop_ms,
        .stop_ms_given = config->stop_ms_given,
        .load_ms = config->load_ms,
    };
    int err = app_new(&options, &r->app, why, why_size);

    if (!err && config->app_listen) {
        printf("muster-worker: listening channel=%s\n", app_listen_address(r->app));
        fflush(stdout);
        notify_state("READY=1");
    }
    return err;
}

static int start_runners(struct runners *r, const struct config *config, muster_worker_t *worker,
                         char *why, size_t why_size)
{
    struct worker_extras extras = {config->app_fd ? NULL : on_drain, on_reload, NULL,
                                   config->exec_count ? &r->queues : NULL};
    uint32_t slots = (uint32_t)muster_worker_slots(worker);
    int err = config->exec_count ? handlers_init(&r->handlers, config, &r->host, slots, worker)
                                 : start_app(config, r, why, why_size);

    if (err)
        return err;
    if (r->app)
        extras.pool = app_pool(r->app);
    else
        check_descriptors(slots, r->handlers.served);
    return worker_extend(worker, &extras);
}

/* Runs the worker until it ends. */
static int work(const struct config *config, muster_worker_t *worker)
{
    int err;

    atomic_store(&the_worker, worker);
    if (!config->app_fd)
        take_signals();
    err = muster_worker_run(worker);
    if (!err)
        drain_status_log_end();
    if (err == MUSTER_ETIMEOUT)
        log_out_line("error", "stopped with unacknowledged work, which will run again elsewhere");
    return err;
}

static void await_stop_hooks(struct app *app)
{
    drain_status_extend_for_stop_hooks(app_stop_ms(app));
    while (!got_second_signal() && !app_close_and_await_processes(app))
        continue;
}

static int run(const struct config *config, const struct supervisor *supervisor)
{
    struct runners runners = {
        .host = {supervisor, COMMAND_GRACE_DEFAULT, on_log, on_orphaned, is_stopping, NULL}};
    (void)config_queues(config, &runners.queues); /* options_read() has checked them */
    struct muster_worker_options options = {
        .brokers = (const char *const *)config->brokers.list,
        .broker_count = config->brokers.count,
        .strict = config->strict,
        .slots = queue_list_total_slots(&runners.queues, (uint32_t)config->slots),
        .name = config->name,
        .drain_ms = config->drain_ms ? config->drain_ms : 1, /* there, 0 means the default */
        .key = config->key,
        .server_key = config->server_key,
        .on_ready = on_ready,
        .on_log = on_connection,
        .user = &runners,
    };
    muster_worker_t *worker = NULL;
    char why[400] = "";
    int err;

    signal(SIGPIPE, SIG_IGN);
    if (!getenv(UNDER_UP_VARIABLE))
        working_dir_log_unapplied_sections();
    if (config->key)
        prctl(PR_SET_DUMPABLE, 0); /* the secret key must not get into core dumps */
    own_secrets_mask_from_now(config);
    err = muster_worker_new(&options, &worker, why, sizeof why);
    if (!err)
        err = muster_worker_set_max_silence(worker, config->max_silence_ms);
    if (!err)
        err = start_runners(&runners, config, worker, why, sizeof why);
    if (!err)
        err = work(config, worker);
    if (err && err != MUSTER_ETIMEOUT)
        log_out_line("error", *why ? why : transport_error_text(err));
    atomic_store(&the_worker, NULL);
    if (err == MUSTER_ETIMEOUT)
        supervisor_end(supervisor); /* does not wait for commands that cannot be ended */
    if (runners.app && !err)
        await_stop_hooks(runners.app);
    if (runners.app && app_has_failed(runners.app))
        err = MUSTER_EPROTO;
    muster_worker_destroy(&worker);
    handlers_fini(&runners.handlers, err || got_second_signal() ? 0 : LEAVE_MS);
    return err;
}

int main(int argc, char **argv)
{
    struct config config;
    struct supervisor supervisor;
    int err;

    signals_unignore_and_unblock();
    block_hangup(SIG_BLOCK); /* until it can be handled */
    has_terminal = isatty(STDIN_FILENO);
    options_read(argc, argv, &config);
    if (config.app_fd)
        ignore_signals();
    else
        notify_open();
    set_variables(&config);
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
