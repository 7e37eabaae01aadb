/* interrupt.c: the handlers for SIGINT and SIGTERM. Their message is formatted in advance, because
 * a signal handler must not call printf(). */
#include "client/cli/interrupt.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static char message[512];

static void print_message_and_reraise(int number)
{
    (void)!write(STDERR_FILENO, message, strlen(message));
    (void)raise(number); /* SA_RESETHAND has restored the signal's default effect. */
}

void interrupt_install_sigint_message(const char *format, ...)
{
    struct sigaction action = {.sa_handler = print_message_and_reraise,
                               .sa_flags = (int)SA_RESETHAND},
                     now;
    char text[sizeof message - sizeof "\nmuster: \n"];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    (void)snprintf(message, sizeof message, "\nmuster: %s\n", text);
    if (sigaction(SIGINT, NULL, &now) == 0 && now.sa_handler == SIG_DFL)
        (void)sigaction(SIGINT, &action, NULL);
}

/* ---- stopping gracefully ---- */

static const int stop_signals[] = {SIGINT, SIGTERM};
static volatile sig_atomic_t caught; /* the signal, or 0 */
static int input_fd;

/* Replaces the input by /dev/null, so that a blocked read(), which restarts after the signal, finds
 * the end of the file. */
static void on_stop_signal(int number)
{
    int saved_errno = errno, null_fd = input_fd < 0 ? -1 : open("/dev/null", O_RDONLY | O_CLOEXEC);
    caught = number;
    if (null_fd >= 0)
        (void)dup2(null_fd, input_fd);
    errno = saved_errno;
}

/* For SIGINT and SIGTERM, installs the handler `to` if the current one is `from`. */
static void replace_stop_signal_handlers(void (*from)(int), void (*to)(int))
{
    struct sigaction action = {.sa_handler = to, .sa_flags = (int)SA_RESETHAND | SA_RESTART}, now;
    for (size_t i = 0; i < sizeof stop_signals / sizeof stop_signals[0]; i++)
        if (sigaction(stop_signals[i], NULL, &now) == 0 && now.sa_handler == from)
            (void)sigaction(stop_signals[i], &action, NULL);
}

void interrupt_install_graceful_handlers(int stream)
{
    input_fd = stream;
    replace_stop_signal_handlers(SIG_DFL, on_stop_signal);
}

bool interrupt_caught(void)
{
    return caught;
}

void interrupt_restore_defaults(void)
{
    replace_stop_signal_handlers(on_stop_signal, SIG_DFL);
}

void interrupt_exit_if_caught(void)
{
    if (!caught)
        return;
    (void)fflush(NULL);
    /* The signal has its default effect again, or prints the interrupt message first. */
    (void)raise(caught);
}
