/* interrupt.c: what signal handlers do is prepared in advance, because they may do little. */
#include "client/cli/interrupt.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static char words[400];

static void on_interrupt(int number)
{
    (void)!write(STDERR_FILENO, words, strlen(words));
    (void)raise(number); /* the signal has its default effect again */
}

void interrupt_say(const char *format, ...)
{
    struct sigaction action = {.sa_handler = on_interrupt, .sa_flags = (int)SA_RESETHAND}, now;
    char text[sizeof words - sizeof "\nmuster: \n"];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    (void)snprintf(words, sizeof words, "\nmuster: %s\n", text);
    if (sigaction(SIGINT, NULL, &now) == 0 && now.sa_handler == SIG_DFL)
        (void)sigaction(SIGINT, &action, NULL);
}

/* ---- to end in order ---- */

static const int ends[] = {SIGINT, SIGTERM};
static volatile sig_atomic_t caught; /* the signal, or 0 */
static int late_stream;

/* read() is started again after this, and then finds the end. */
static void on_end(int number)
{
    int kept = errno, nothing = late_stream < 0 ? -1 : open("/dev/null", O_RDONLY | O_CLOEXEC);
    caught = number;
    if (nothing >= 0)
        (void)dup2(nothing, late_stream);
    errno = kept;
}

/* Replaces one handler by another. */
static void change(void (*from)(int), void (*to)(int))
{
    struct sigaction action = {.sa_handler = to, .sa_flags = (int)SA_RESETHAND | SA_RESTART}, now;
    for (size_t i = 0; i < sizeof ends / sizeof ends[0]; i++)
        if (sigaction(ends[i], NULL, &now) == 0 && now.sa_handler == from)
            (void)sigaction(ends[i], &action, NULL);
}

void interrupt_catch(int stream)
{
    late_stream = stream;
    change(SIG_DFL, on_end);
}

bool interrupt_caught(void)
{
    return caught;
}

void interrupt_release(void)
{
    change(on_end, SIG_DFL);
}

void interrupt_resume(void)
{
    if (!caught)
        return;
    (void)fflush(NULL);
    (void)raise(caught); /* it has its default effect again, or that of interrupt_say() */
}
