/* screen.c: the terminal's modes, as ANSI codes. Only frames hide the cursor and stop lines from
 * wrapping, so even SIGKILL leaves a terminal that can be used. */
#include "client/cli/term/screen.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#define FRAME_BYTES 65536

#define ALTERNATE_SCREEN "\033[?1049h"
#define NORMAL_SCREEN    "\033[?1049l"
/* Holds back the display, hides the cursor, stops wrapping, and clears the screen. */
#define BEGIN_FRAME "\033[?2026h\033[?25l\033[?7l\033[H\033[J"
#define END_FRAME   "\033[0m\033[?7h\033[?25h\033[?2026l"

/* The signals that end or suspend the program. */
static const int signals[] = {SIGHUP,  SIGINT,  SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2, SIGALRM,
                              SIGXCPU, SIGABRT, SIGBUS,  SIGFPE,  SIGILL,  SIGSEGV, SIGTSTP};

static struct termios shell_mode;
static bool has_keys;
static volatile sig_atomic_t is_open;

/* The next three functions also run in a signal handler. */
static void write_codes(const char *codes)
{
    (void)!write(STDOUT_FILENO, codes, strlen(codes));
}

static void take_terminal(void)
{
    struct termios mode = shell_mode;
    mode.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
    mode.c_cc[VMIN] = 1;
    mode.c_cc[VTIME] = 0;
    if (has_keys)
        (void)tcsetattr(STDIN_FILENO, TCSANOW, &mode);
    write_codes(ALTERNATE_SCREEN);
}

static void release_terminal(void)
{
    write_codes(END_FRAME NORMAL_SCREEN);
    if (has_keys)
        (void)tcsetattr(STDIN_FILENO, TCSANOW, &shell_mode);
}

/* Lets the signal have its usual effect. Only after SIGTSTP does raise() return, when the program
 * is continued. */
static void on_signal(int number)
{
    int saved_errno = errno;
    struct sigaction usual = {.sa_handler = SIG_DFL}, own;
    if (is_open)
        release_terminal();
    (void)sigaction(number, &usual, &own);
    (void)raise(number);
    (void)sigaction(number, &own, NULL);
    if (is_open)
        take_terminal();
    errno = saved_errno;
}

void screen_open(void)
{
    static char frame[FRAME_BYTES];
    struct sigaction action = {.sa_handler = on_signal, .sa_flags = SA_NODEFER | SA_RESTART}, now;
    (void)setvbuf(stdout, frame, _IOFBF, sizeof frame);
    has_keys = tcgetattr(STDIN_FILENO, &shell_mode) == 0;
    for (size_t i = 0; i < sizeof signals / sizeof signals[0]; i++)
        if (sigaction(signals[i], NULL, &now) == 0 && now.sa_handler == SIG_DFL)
            (void)sigaction(signals[i], &action, NULL);
    is_open = true;
    take_terminal();
}

void screen_close(void)
{
    release_terminal();
    is_open = false;
}

struct screen_size screen_size(void)
{
    struct winsize size;
    if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0 || !size.ws_row)
        return (struct screen_size){.lines = 24, .columns = 80};
    return (struct screen_size){.lines = size.ws_row, .columns = size.ws_col};
}

bool screen_has_keys(void)
{
    return has_keys;
}

void screen_begin_frame(void)
{
    fputs(BEGIN_FRAME, stdout);
}

void screen_end_frame(void)
{
    fputs(END_FRAME, stdout);
    (void)fflush(stdout);
}

void screen_move_to_line(int line)
{
    printf("\033[%d;1H", line);
}
