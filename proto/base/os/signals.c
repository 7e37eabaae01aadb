/* signals.c: signal handling that all programs share. */
#include "proto/base/os/signals.h"

#include <errno.h>
#include <signal.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/signalfd.h>

#include "proto/base/err.h"

#define ECHO_MS 5000

static void (*_Atomic app_fn)(int);
static atomic_bool follows_app;

static void unblock_all(void)
{
    sigset_t none;

    sigemptyset(&none);
    (void)sigprocmask(SIG_SETMASK, &none, NULL);
}

static bool may_stay_ignored(int number)
{
    return number == SIGHUP || number == SIGINT || number == SIGQUIT || number == SIGPIPE;
}

void signals_unignore_and_unblock(void)
{
    struct sigaction now;

    /* Only ignored signals are reset. A handler cannot be inherited, so it belongs to this process,
     * for example to a sanitizer. */
    for (int number = 1; number < NSIG; number++)
        if (!may_stay_ignored(number) && sigaction(number, NULL, &now) == 0 &&
            now.sa_handler == SIG_IGN)
            (void)signal(number, SIG_DFL);
    unblock_all();
}

int signals_open_fd(void)
{
    sigset_t set;

    sigemptyset(&set);
    sigaddset(&set, SIGTERM);
    sigaddset(&set, SIGINT);
    sigaddset(&set, SIGHUP);
    if (sigprocmask(SIG_BLOCK, &set, NULL))
        return MUSTER_EIO;
    int fd = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
    return fd < 0 ? MUSTER_EIO : fd;
}

void signals_reset_to_default(void)
{
    for (int number = 1; number < NSIG; number++)
        (void)signal(number, SIG_DFL);
    unblock_all();
}

static void call_app_fn(int number)
{
    int saved = errno;

    app_fn(number);
    errno = saved;
}

static void call_app_fn_and_suspend(int number)
{
    call_app_fn(number);
    (void)raise(number);
}

void signals_follow_app(void (*fn)(int))
{
    struct sigaction action = {.sa_handler = fn ? call_app_fn : SIG_DFL, .sa_flags = SA_RESTART};

    if (fn)
        app_fn = fn;
    follows_app = fn != NULL;
    (void)sigaction(SIGTSTP, &action, NULL);
    (void)sigaction(SIGTTIN, &action, NULL);
}

bool signals_are_following_app(void)
{
    return follows_app;
}

void sigtstp_observe(void (*fn)(int))
{
    struct sigaction action = {.sa_handler = call_app_fn_and_suspend,
                               .sa_flags = (int)(SA_RESTART | SA_RESETHAND)};

    app_fn = fn;
    (void)sigaction(SIGTSTP, &action, NULL);
}

bool sigterm_is_duplicate(struct sigterm_senders *s, bool from_parent, uint64_t now_ms)
{
    /* The other time is read before our own is stored, so that two threads cannot both take their
     * signal for an echo. */
    uint64_t other = atomic_load(&s->last_ms[!from_parent]);
    uint64_t own = atomic_exchange(&s->last_ms[from_parent], now_ms);

    if (follows_app)
        return own || other;
    return !own && other && now_ms < other + ECHO_MS;
}
