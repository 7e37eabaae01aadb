/* cmd_web.c: web: this process becomes muster-web, which is a separate program so that this one
 * needs no HTTP library. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/commands.h"
#include "proto/base/text/text.h"

#define PROGRAM "muster-web"

/* Runs the one next to this program, which has the same version and may not be on PATH. */
static void run_beside(char **words)
{
    char path[PATH_MAX];
    ssize_t len = readlink("/proc/self/exe", path, sizeof path - sizeof PROGRAM);
    if (len <= 0)
        return;
    path[len] = '\0';
    char *name = strrchr(path, '/');
    if (!name)
        return;
    memcpy(name + 1, PROGRAM, sizeof PROGRAM);
    (void)execv(path, words);
}

/* Options before the word "web" are passed on. The program reads the variables itself. */
static int run(struct cli *cli, const void *values, char **args, int count)
{
    (void)values;
    char timeout[DURATION_TEXT_BYTES];
    const char *const before[][2] = {
        {"--broker", cli->broker != cli->broker_unasked ? cli->broker : NULL},
        {"--key", cli->key},
        {"--server-key", cli->server_key},
        {"--timeout", cli->timeout.given ? timeout : NULL}};
    const size_t pairs = sizeof before / sizeof before[0];
    char **words = calloc((size_t)count + 2 * pairs + 2, sizeof *words);
    int at = 0;
    if (!words)
        return cli_error(cli, MUSTER_ENOMEM, "out of memory");
    duration_format(cli->timeout.value, timeout);
    words[at++] = (char *)(uintptr_t)PROGRAM;
    for (size_t i = 0; i < pairs; i++) {
        if (!before[i][1])
            continue;
        words[at++] = (char *)(uintptr_t)before[i][0];
        words[at++] = (char *)(uintptr_t)before[i][1];
    }
    memcpy(words + at, args, (size_t)count * sizeof *words);
    run_beside(words);
    (void)execvp(PROGRAM, words);
    int error = errno;
    free(words);
    return error == ENOENT
               ? cli_error(cli, MUSTER_ENOTFOUND,
                           "there is no " PROGRAM
                           " beside this program or on PATH; it is a package "
                           "of its own: apt install " PROGRAM)
               : cli_error(cli, MUSTER_EIO, PROGRAM " cannot be started: %s", strerror(error));
}

const struct cli_command cmd_web = {
    .max_args = -1,
    .raw = true,
    .run = run,
    .details = "The options are those of " PROGRAM ": muster web --help tells them.",
};
