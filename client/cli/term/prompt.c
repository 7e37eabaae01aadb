/* prompt.c: tells a typed command from a script's, and reads the answer to a question. A terminal
 * alone proves nothing: scripts inherit one, and ssh -t, sudo and Docker create one. */
#include "client/cli/term/prompt.h"

#include <poll.h>
#include <string.h>
#include <strings.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "proto/base/compare.h"
#include "proto/base/os/file.h"

#define ANSWER_WAIT_MS     60000
#define COMMAND_LINE_BYTES 4096

static bool is_one_of(const char *word, const char *const *words)
{
    while (*words && strcmp(*words, word) != 0)
        words++;
    return *words;
}

/* Whether a command line, with a NUL after each word, starts a shell that reads its commands from
 * the terminal. With job control (set -m), a script would otherwise look like a person. */
static bool is_interactive_shell(const char *word, const char *end)
{
    static const char *const shells[] = {"sh",  "ash",  "bash", "csh",  "dash", "fish",
                                         "ksh", "mksh", "nu",   "tcsh", "zsh",  NULL};
    static const char *const take_value[] = {"--rcfile", "--init-file", "--init-command", NULL};
    const char *name = word + (*word == '-'); /* the dash marks a login shell */
    if (!is_one_of(strrchr(name, '/') ? strrchr(name, '/') + 1 : name, shells))
        return false;
    for (const char *last = word; (word += strlen(word) + 1) < end; last = word)
        if (*word != '-' && !is_one_of(last, take_value))
            return false; /* a script, or the text of -c */
    return true;
}

static bool is_parent_interactive_shell(void)
{
    char path[32];
    struct buf words;
    buf_init(&words, COMMAND_LINE_BYTES);
    (void)snprintf(path, sizeof path, "/proc/%d/cmdline", (int)getppid());
    bool is_shell =
        !file_read(path, &words) && !buf_append(&words, "", 1) &&
        is_interactive_shell((const char *)words.data, (const char *)words.data + words.len - 1);
    buf_fini(&words);
    return is_shell;
}

/* A script that is fed to a shell's terminal, as by ssh -tt, has sent its next lines already. One
 * byte is only a second Enter. */
static bool is_more_input_waiting(void)
{
    int bytes = 0;
    return ioctl(STDIN_FILENO, FIONREAD, &bytes) == 0 && bytes > 1;
}

bool prompt_is_command_typed(const struct cli *cli)
{
    bool leads_foreground = tcgetpgrp(STDIN_FILENO) == getpid() && getsid(0) != getpid();
    return cli->terminal && !cli->json && isatty(STDERR_FILENO) && leads_foreground &&
           is_parent_interactive_shell() && !is_more_input_waiting();
}

bool prompt_confirm(const struct cli *cli, const char *question)
{
    char answer[256] = "";
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
    (void)fflush(stdout);
    (void)fprintf(stderr, "%s [y/N] ", question);
    if (poll(&input, 1, (int)min_u64(cli_wait_ms(cli), ANSWER_WAIT_MS)) != 1 ||
        read(STDIN_FILENO, answer, sizeof answer - 1) <= 0)
        (void)fputc('\n', stderr);
    return strcasecmp(answer, "y\n") == 0 || strcasecmp(answer, "yes\n") == 0;
}
