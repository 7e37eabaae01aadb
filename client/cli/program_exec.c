/* program_exec.c: prefers the program next to this one, which has the same version and may not be
 * on PATH. */
#include "client/cli/program_exec.h"

#include <errno.h>
#include <limits.h>
#include <string.h>
#include <unistd.h>

static void exec_beside(char **words)
{
    char path[PATH_MAX];
    size_t name_size = strlen(words[0]) + 1;
    ssize_t len = readlink("/proc/self/exe", path, sizeof path - name_size);
    if (len <= 0)
        return;
    path[len] = '\0';
    char *slash = strrchr(path, '/');
    if (!slash)
        return;
    memcpy(slash + 1, words[0], name_size);
    (void)execv(path, words);
}

int program_exec(const struct cli *cli, char **words)
{
    exec_beside(words);
    (void)execvp(words[0], words);
    if (errno != ENOENT)
        return cli_error(cli, MUSTER_EIO, "%s cannot be started: %s", words[0], strerror(errno));
    return cli_error(cli, MUSTER_ENOTFOUND,
                     "there is no %s beside this program or on PATH; it is a package of its own: "
                     "apt install %s",
                     words[0], words[0]);
}
